#!/bin/bash
# An HTTP service on three nodes is updated, broken, reverted, restarted and drained, while a client resolves it by DNS
# and requests it continuously. Usage: job_rollout.sh CLUSTERD CLUSTERCTL HTTP_SERVICE
CLUSTERD=$1 CLUSTERCTL=$2 service=$3
command -v dig >/dev/null || { echo "skipped: dig is not installed" && exit 77; }
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=tests/cluster/lib/nodes.sh
. "$(dirname "$0")/../lib/nodes.sh"
# shellcheck source=tests/cluster/lib/job_words.sh
. "$(dirname "$0")/../lib/job_words.sh"

# The nodes share one address, so each gets its own ports.
base=$((10000 + RANDOM % 60 * 150))
start a --expect 3 --dns 127.0.0.1:0 --task-ports "$base-$((base + 49))"
start b --expect 3 --join "$(address_of a)" --task-ports "$((base + 50))-$((base + 99))"
start c --expect 3 --join "$(address_of a)" --task-ports "$((base + 100))-$((base + 149))"
until_true "three nodes form a cluster" agree a b c
until_true "their capacity is known" capacity_is_known a 3
until_true "the cluster uses rollouts" is a 1 "SELECT value >= 3 AS n FROM meta WHERE key = 'machine_version'"
dns=$(head -n 1 "$work/a/dns-endpoint")

deploy() { # ARGUMENTS [UPDATE_SETTINGS] [COUNT]
	job_file web "job web { type = service count = ${3:-3} exec = [\"$service\"$1] ports = [\"http\"] stop_grace = 1s
		health = {http: \"http\", interval: 100ms, grace: 1s, failures: 3} update = {min_healthy: 200ms${2:-}} }"
	run_job a web >/dev/null
}
versions() { value_of a "SELECT group_concat(version) AS v FROM (SELECT version FROM endpoint ORDER BY version)"; }
versions_are() { [ "$(versions)" = "$1" ]; }
allocations() { value_of a "SELECT group_concat(allocation) AS v FROM (SELECT allocation FROM endpoint ORDER BY 1 LIMIT 3)"; }
rollout() { of b job rollout web --wait >"$work/rollout" 2>&1; }

resolve() { dig +short +time=5 +tries=2 "@${dns%:*}" -p "${dns##*:}" "$@"; }
get() { # ADDRESS PORT: prints the body of a successful response
	local response
	response=$({ exec 3<>"/dev/tcp/$1/$2" && printf 'GET / HTTP/1.0\r\n\r\n' >&3 && cat <&3; } 2>/dev/null) &&
		[[ $response == "HTTP/1.0 200"* ]] && echo "${response##*$'\n'}"
}
records() { resolve _http._tcp.web.service.clusterd SRV; }
# Requests every SRV record. One may fail only if it was withdrawn between the lookup and the request.
request() {
	local record port target listed
	listed=$(records)
	[ -n "$listed" ] || { echo "no records" && return; }
	while read -r record; do
		read -r _ _ port target <<<"$record"
		get "$(resolve "$target" A)" "$port" && continue
		if records | grep -qxF "$record"; then echo "dead endpoint $port"; fi
	done <<<"$listed"
}
has_answered() { grep -qx "$1" "$work/answers"; }

deploy ', "one"'
rollout || fail "the first rollout fails: $(cat "$work/rollout")"
same "each node has an endpoint" "$(of c job endpoints web | awk 'NR > 1 { print $1, $2, $3, $4 }' | sort | xargs)" \
	"web a 127.0.0.1 http web b 127.0.0.1 http web c 127.0.0.1 http"
: >"$work/answers"
while [ ! -e "$work/stop" ]; do request >>"$work/answers"; done &
client=$!
until_true "the client reaches the service" has_answered one

deploy ', "two"'
rollout || fail "the update fails: $(cat "$work/rollout")"
has "the rollout reports its progress" "$(cat "$work/rollout")" "web: rollout of version 2 is in progress"
same "all tasks are updated" "$(versions)" 2,2,2
same "they are still on three nodes" "$(value_of a "SELECT count(DISTINCT node) AS n FROM endpoint")" 3
until_true "the client sees the new version" has_answered two
before=$(allocations)

deploy ', "sick", "500"'
rollout
same "an update whose health check fails exits with 1" $? 1
has "job status reports it" "$(of c job status web)" "rollout of version 3 failed"
has "so does JSON" "$(of c job rollout web -o json)" '"state":"failed"'
has "its advice names the version" "$(cat "$work/rollout")" "job revert web 2\`"
until_true "and so does the remedy" eval 'of c problems | grep -q "job revert [0-9]* 2$"'
of c job revert web --wait >/dev/null 2>&1 || fail "the revert fails"
has "which is harmless when it is followed late" "$(of c job revert web 2 2>&1)" "is already at version 2"
same "the job is back at its version" "$(value_of a "SELECT version FROM job")" 2

deploy '' ', auto_revert: true'
rollout
same "an update that crashes exits with 1" $? 1
has "it is reverted" "$(cat "$work/rollout")" "version 4 failed and was reverted to version 2"
has "the reason is shown" "$(cat "$work/rollout")" "exit code 2"
same "the broken updates stopped no task" "$(allocations)" "$before"

deploy ', "three"' ', canary: 1, max_parallel: 3'
rollout || fail "the canary fails: $(cat "$work/rollout")"
same "a canary runs next to the old tasks" "$(versions)" 2,2,2,5
of c job promote web --wait >/dev/null 2>&1 || fail "the promotion fails"
same "promotion updates the rest" "$(versions)" 5,5,5

before=$(allocations)
deploy ', "three"' ', max_parallel: 3' 4
until_true "a higher count adds a task" versions_are 6,6,6,6
same "and restarts none" "$(allocations)" "$before"
of c job scale web 3 || fail "a job cannot be scaled by name"
of c job restart web --wait >/dev/null 2>&1 || fail "the restart fails"
same "a restart replaces all tasks" "$(value_of a "SELECT count(*) AS n FROM endpoint WHERE allocation NOT IN ($before)")" 3

node=$(value_of a "SELECT max(node) AS n FROM endpoint")
of a node drain "$node" 2>"$work/drain" || fail "the drain fails: $(cat "$work/drain")"
has "the drain reports its progress" "$(cat "$work/drain")" "$node: draining; tasks left:"
same "it returns when the replacements are healthy" "$(value_of a "SELECT count(*) AS n FROM endpoint WHERE node <> '$node'")" 3

until_true "the client sees the last version" has_answered three
touch "$work/stop"
wait "$client"
same "every one of $(wc -l <"$work/answers") requests was answered by a good version" "$(sort -u "$work/answers" | xargs)" "one three two"
of a job stop web
until_true "the job stops" is a stopped "SELECT state FROM job"
finish
