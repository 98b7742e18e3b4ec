#!/bin/bash
# Templates: mistakes, inputs, the three reactions to a change, and what a failover or restart does to the files.
# Usage: templates.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=tests/cluster/lib/nodes.sh
. "$(dirname "$0")/../lib/nodes.sh"
# shellcheck source=tests/cluster/lib/job_words.sh
. "$(dirname "$0")/../lib/job_words.sh"

three_nodes
until_true "the cluster supports it" is a 1 "SELECT value >= 4 AS n FROM meta WHERE key = 'machine_version'"
run() { job_file "$1" "$2" && of a job run "$work/jobs/$1.flow" 2>&1; } # NAME TEXT
template() { printf '%s\n' "$2" >"$work/jobs/$1.in"; }                   # NAME TEXT
attempts() { value_of a "SELECT count(*) AS n FROM allocation WHERE job IN (SELECT id FROM job WHERE name = '$1')"; }
prints() { of a job logs "$1" 2>/dev/null | grep -qxF -- "$2"; } # JOB LINE
status_has() { of a job status "$1" | grep -qF -- "$2"; }
quick='update = {min_healthy: 100ms, drain: 0s}'

refused() { # TEMPLATE MESSAGE [SETTINGS]
	template x "$1"
	has "refused: $1 ${3:-}" "$(run x "job x { type = service exec = [\"true\"] ports = [\"p\"]
		templates = {\"${path:-x.conf}\": \"x.in\"} ${3:-} }")" "$2"
}
refused $'one\ntwo {{ 1 + "a" }}' "x.in:2:"
refused 'a {{ 1 } b' "is not closed"
for broken in '{{}}' '{{' '{{ key( }}' '{{ key("a"}}' '{{ "a }}' '{{ f"{key(1)}" }}' '{{ 1 2 }}'; do
	refused "$broken" "x.in:1:"
done
refused '{{ nobody }}' "nobody"
refused '{{ secret("a" + "b") }}' "error"
refused '{{ key() }}' "takes one name"
refused '{{ now() }}' "cannot contain"
refused '{{ env("HOME") }}' "cannot read the variable"
refused '{{ endpoints("nobody", "p") }}' "there is no job"
refused '{{ endpoints("x", "q") }}' "has no port"
refused '{{ endpoints("x", "p") }}' "would restart forever"
refused '{{ secret("s") }}' "needs a sandbox" "sandbox = false"
refused $'\xff' "is not UTF-8"
refused "$(head -c 300000 /dev/zero | tr '\0' a)" "larger than 256 KiB" >/dev/null
refused 'a' "takes restart, none, or a signal" 'on_change = "reload"'
path=../x refused 'a' "this path"
path=/srv/x refused 'a' "writable" 'writable = ["/srv"]'
template x "$(printf '{{ key("k%d") }}' {1..129})"
has "too many inputs" "$(run x 'job x { exec = ["true"] templates = {c: "x.in"} }')" "128 different inputs"
template x "$(printf '{{ key("k") ?? "" }}%.0s' {1..2000})end"
: >"$work/jobs/empty.in"
run many 'job many { exec = ["cat", "c", "e"] templates = {c: "x.in", e: "empty.in"} }' >/dev/null
until_true "many expressions, and an empty template" prints many end
template x '{{ endpoints("y", "p") }}'
template y '{{ endpoints("x", "p") }}'
has "two jobs may not restart each other" "$(run x '
job x { type = service exec = ["true"] ports = ["p"] templates = {"c": "x.in"} }
job y { type = service exec = ["true"] ports = ["p"] templates = {"c": "y.in"} }')" "would restart forever"

template once '{{ n * 2 }} {{ env("WHO") }} {{ env("CLUSTERD_TASK") }} {{ "{{" }} "q" \n {{ key("none") ?? "default" }} }}'
run once 'job once { parameters = {n: 21} env = {WHO: "me"} exec = ["cat", "in/a"] templates = {"in/a": "once.in"} }' >/dev/null
until_true "parameters, variables, braces and defaults" prints once '42 me 0 {{ "q" \n default }}'

cat >"$work/jobs/follow.sh" <<'EOF'
trap 'echo "reloaded $(cat conf)"' HUP
echo "started $(cat conf)"
while :; do sleep 0.1; done
EOF
template proxy '{{ key("mode") }}:{{ join(each e in endpoints("back", "http") { f" {e.host_port}" }, "") }}'
template app '{{ 10 / number(key("n")) }}'
follows='type = service exec = ["sh", "follow.sh"] files = ["follow.sh"]'
run stack "job back { type = service count = 2 exec = [\"sleep\", \"300\"] ports = [\"http\"] $quick }
job proxy { $follows templates = {conf: \"proxy.in\"} on_change = \"HUP\" needs = [\"back\"] }" >/dev/null
until_true "a missing key is explained" status_has proxy 'key "mode" does not exist'
same "and no task is placed" "$(attempts proxy)" 0
backends() { value_of a "SELECT address || ':' || port AS e FROM endpoint WHERE job = 'back' ORDER BY address, port" | xargs; }
until_true "the backends run" is a 2 "SELECT count(*) AS n FROM endpoint WHERE job = 'back'"
of a kv put mode one >/dev/null
until_true "the task starts with its file" prints proxy "started one: $(backends)"
of a job scale back 3
until_true "a third backend runs" is a 3 "SELECT count(*) AS n FROM endpoint WHERE job = 'back'"
until_true "new endpoints cause a signal" prints proxy "reloaded one: $(backends)"
of a kv delete mode >/dev/null
until_true "a deleted key is reported" status_has proxy 'key "mode" does not exist'
of a kv put mode two >/dev/null
until_true "a new value causes a signal" prints proxy "reloaded two: $(backends)"

of a kv put n 5 >/dev/null
run app "job app { $follows templates = {conf: \"app.in\"} $quick }
job still { type = service exec = [\"sh\", \"-c\", \"while :; do cat conf; sleep 0.1; done\"]
	templates = {conf: \"app.in\"} on_change = none }" >/dev/null
until_true "a service starts" prints app "started 2"
until_true "and another" prints still 2
of a kv put n 0 >/dev/null
until_true "a failing expression is reported" status_has app "division by zero"
of a kv put n 2 >/dev/null
until_true "a change restarts the task by default" prints app "started 5"
until_true "with none, only the file changes" prints still 5
of a job rollout app --wait >/dev/null 2>&1 || fail "the restart does not complete"

for name in a b c; do
	kill_member "$name"
	restart "$name"
	until_true "the cluster recovers" agree a b c
done
of a kv put mode three >/dev/null
until_true "files follow their inputs after restarts of all daemons" prints proxy "reloaded three: $(backends)"
same "no task was restarted needlessly" "$(attempts proxy) $(attempts app) $(attempts still)" "1 2 1"

template app '{{ 1 + "a" }}'
has "an update with a mistake is refused" "$(of a job run "$work/jobs/app.flow" 2>&1)" "app.in:1:"
template app 'new {{ key("later") }}'
has "a changed template is a new version" "$(of a job run "$work/jobs/app.flow")" "app@2"
until_true "its rollout waits for a key" status_has app 'key "later" does not exist'
same "and stops nothing" "$(value_of a "SELECT version FROM endpoint WHERE job = 'app'")" 1
of a kv put later 2 >/dev/null
until_true "then it is rolled out" prints app "started new 2"
finish
