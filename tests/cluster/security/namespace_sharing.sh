#!/bin/bash
# Namespaces share a node, but not its temporary files, its processes, its DNS answers or the hosts of routes. A quota limits
# a namespace, and its priorities stop no work of another.
#   namespace_sharing.sh CLUSTERD CLUSTERCTL [root]
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the tasks; variables of the sourced file
CLUSTERCTL=$2 mode=${3:-unprivileged}
export TMPDIR=/tmp # The node's files then lie in the directory that a namespace replaces.
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/node.sh"
skip() { echo "skipped: $1" && exit 77; }
as_daemon=() options=()
[ "$mode" != root ] || [ "$(id -u)" = 0 ] || skip "only root can start a root daemon"
[ "$mode" = root ] || [ "$(id -u)" != 0 ] || as_daemon=(setpriv --reuid daemon --regid daemon --clear-groups)
[ "$mode" != root ] || options=(--sandbox-user nobody)
"${as_daemon[@]}" unshare -Um true 2>/dev/null || skip "there are no user namespaces"

umask 022
cd "$work" && chmod 755 . && mkdir bin && cp "$1" "$2" bin/ || exit 1
[ ${#as_daemon[@]} = 0 ] || chown -R daemon: "$work"
mark=mark-${work##*/}
remove_marks() {
	rm -f "/tmp/$mark" "/var/tmp/$mark" "/dev/shm/$mark"
	for found in /dev/shm/clusterd-*/staging/"$mark"; do [ ! -e "$found" ] || rm -rf "${found%/staging/*}"; done
}
trap 'remove_marks; cleanup' EXIT
start_node() {
	PATH=$work/bin:/usr/bin:/bin "${as_daemon[@]}" bin/clusterd --data-dir "$data" --listen 127.0.0.1:0 --http off --name test \
		--offer-cpus 2 --offer-memory 1G "${options[@]}" >>node.log 2>&1 &
	node=$!
	ctl status --wait >/dev/null || fail "the node does not get ready"
}
of() { ctl --namespace "$1" "${@:2}" 2>&1 </dev/null; }
value() { of "$1" sql "$2" | tail -n +2 | xargs; }
is() { [ "$(value "$1" "$2")" = "$3" ]; }
# step NAMESPACE SETTINGS CODE: prints the output or the error of shell code that runs as a step.
step() {
	printf 'process S(code: Text) -> Text { exec = ["sh", "-c", code] stdout = text retries = 0 %s }
		workflow Main(code: Text) -> Text { S(code) }\n' "$2" >step.flow
	of "$1" run step.flow "$3" | sed '/^clusterctl: warning: /d; /^namespace: /d; s/^"//; s/"$//'
}
run() { echo "$2" >job.flow && of "$1" job run job.flow; }
beside() {
	local task
	task=$(value "$1" "SELECT max(a.id) FROM allocation AS a JOIN job AS j ON j.id = a.job WHERE name = 'db'")
	of "$1" allocation exec "$task" -- sh -c "$2" | sed '/^namespace: /d'
}
start_node

# ---- Temporary files ----
read_marks="echo \$(cat /tmp/$mark /var/tmp/$mark /dev/shm/$mark 2>/dev/null)."
for name in default staging; do
	run $name 'job db { type = service  cpu = 0.5  ports = ["sql"]  volumes = {data: "data"}  env = {CLUSTERD_DNS: "node"}
		stop_grace = 0s  update = {min_healthy: 0s, drain: 0s}
		script = "echo '$name' | tee /tmp/'"$mark"' /var/tmp/'"$mark"' /dev/shm/'"$mark"' $(realpath data)/rows $PWD/own; echo $$ >pid; exec sleep 600" }' >out || fail "db is refused: $(cat out)"
	has_written() { of "$name" job logs db | grep -qx "$name"; }
	until_true "the database of $name runs" has_written
done
same "default has the node's temporary files" "$(cat "/tmp/$mark" "/var/tmp/$mark" "/dev/shm/$mark" | xargs)" "default default default"
same "a step has those of the tasks of its namespace" "$(step staging '' "$read_marks")" "staging staging staging."
same "as has one with resources" "$(step staging 'cpu = 0.1' "$read_marks")" "staging staging staging."
same "and a command beside a task" "$(beside staging "$read_marks")" "staging staging staging."
same "another namespace has none" "$(step other '' "$read_marks")" .
same "trusted work has the node's" "$(step staging 'trusted = true' "$read_marks")" "default default default."
same "the working directory and the volume stay" "$(beside staging 'echo $(cat "$PWD/own" "$(realpath data)/rows")')" "staging staging"
same "the node's files stay hidden" "$(step other '' "cat $data/token $data/namespace-tmp/staging/$mark 2>/dev/null; echo .")" .
printf 'process P() -> () { exec = ["/tmp/%s"] retries = 0 } workflow Lost() -> () { P() }' "$mark" >lost.flow
has "a program in the node's /tmp explains itself" "$(of other run lost.flow)" "its namespace has its own /tmp"

# ---- Processes ----
until_true "the databases have written their ids" eval '[ -n "$(beside default "cat pid")" ] && [ -n "$(beside staging "cat pid")" ]'
of_default=$(beside default 'cat pid') of_staging=$(beside staging 'cat pid')
# reach PID: prints shell code that says whether it sees that process, and whether it may signal it.
reach() { echo "echo \$(test -e /proc/$1/cmdline && echo sees; kill -0 $1 2>/dev/null && echo signals)."; }
same "a step reaches no process of default" "$(step staging '' "$(reach "$of_default")")" .
same "nor does one with resources" "$(step staging 'cpu = 0.1' "$(reach "$of_default")")" .
same "nor a command beside a task" "$(beside staging "$(reach "$of_default")")" .
same "nor one of another namespace" "$(step other '' "$(reach "$of_staging")")" .
same "trusted work does" "$(step staging 'trusted = true' "$(reach "$of_default")")" "sees signals."
same "and so does default" "$(step default '' "$(reach "$of_default")")" "sees signals."
same "a command beside a task reaches that task" "$(beside staging "$(reach "$of_staging"); cat /proc/$of_staging/comm" | xargs)" "sees signals. sleep"
[ "$(step staging '' 'echo $$')" != "$(step staging '' 'echo $$')" ] || fail 'two steps share /tmp and have the same $$'
has "a step keeps its exit code" "$(step staging '' 'exit 7')" "code 7"
has "and the signal that has ended it" "$(step staging '' 'kill -USR1 $$')" "killed by SIGUSR1"
run staging 'job calm { type = service  cpu = 0.1  processes = 2  stop_signal = "SIGUSR1"  stop_grace = 1m  update = {min_healthy: 0s, drain: 0s}
	health = {exec: ["sh", "-c", "kill -USR2 $(cat pid)"], interval: 1s}
	script = "trap \"echo checked\" USR2; trap \"echo stopped; exit\" USR1; echo $$ >pid; while :; do sleep 0.1 || :; done" }' >out || fail "calm is refused: $(cat out)"
until_true "a check signals its task" eval 'of staging job logs calm | grep -qx checked'
of staging job stop calm >/dev/null
until_true "a task gets its stop signal" eval 'of staging job logs calm | grep -qx stopped'

# ---- DNS ----
port_of() { beside "$1" 'dig +short @${CLUSTERD_DNS%:*} -p ${CLUSTERD_DNS##*:} _sql._tcp.'"$2"'.service.clusterd SRV' | cut -d ' ' -f 3; }
until_true "both databases have endpoints" is '' "SELECT count(*) FROM endpoint" 2
own=$(value staging "SELECT port FROM endpoint") production=$(value default "SELECT port FROM endpoint")
same "a name is one of the task's namespace" "$(port_of staging db) $(port_of default db)" "$own $production"
same "unless it has another" "$(port_of staging db.default)" "$production"
stop_node
start_node
until_true "the tasks are adopted" eval '[ "$(port_of staging db)" = "$own" ]'
same "and keep their temporary files" "$(beside staging "$read_marks")" "staging staging staging."
same "and their processes" "$(beside staging "$(reach "$of_staging"); $(reach "$of_default")" | xargs)" "sees signals. ."
if [ "$mode" = root ]; then
	stop_node
	options=()
	start_node
	same "work that stays root is separated too" "$(step staging '' "$(reach "$of_default")")" .
	run other 'job db { type = service  cpu = 0.1  stop_grace = 0s  script = "echo $$ >pid; echo up; exec sleep 600" }' >out
	until_true "such a task runs" eval 'of other job logs db | grep -qx up'
	same "and a command joins it, with root's capabilities" "$(beside other 'kill -0 $(cat pid) && chown 1 pid && echo yes')" yes
	finish
	exit # The rest does not depend on the daemon's user.
fi

# ---- Quotas and priorities ----
tests() { run staging "job tests { count = 4  priority = 100  stop_grace = 0s  exec = [\"sleep\", \"600\"]  $1 }"; }
waits_for() { of staging job status tests | grep -q "$1"; }
of default quota set --everyone --memory 1M --cpu 0.1 || fail "the quota of everyone is refused"
of default quota set namespace:staging --cpu 1 || fail "the quota of a namespace is refused"
has "a job that can never fit is refused" "$(tests 'cpu = 2')" "the quota of namespace:staging is 1 CPU"
tests 'cpu = 0.5' >out || fail "the quota of everyone applies to a namespace: $(cat out)"
until_true "a task over the quota waits" waits_for "quota: namespace:staging may reserve 1 CPU"
has "the list has its use" "$(of default quota list -o jsonl)" '"owner":"namespace:staging","cpu":1,"reserved_cpu":1,"memory":null'
same "the quota of a future namespace says so" "$(of default quota set namespace:third --cpu 1; echo $?)" \
	"clusterctl: warning: there is no namespace third yet; the quota applies once it exists
0"
same "that of an existing one does not" "$(of default quota set namespace:staging --cpu 1)" ""
has "a namespace is not taken for a person" "$(of default quota set staging --cpu 1)" "give namespace:staging"
of default token create person --role submit --user other >out || fail "a personal token is refused: $(cat out)"
{ of default quota set other --cpu 1 && of default quota delete other; } || fail "a person cannot have the name of a namespace"
ctl --namespace staging token create deployer --role view >staging.token
same "a team lists only its own quota" "$("$CLUSTERCTL" --address "$(head -n 1 "$data/endpoint")" --token-file staging.token \
	quota list -o jsonl 2>&1 | cut -d, -f1-3)" '{"owner":"namespace:staging","cpu":1,"reserved_cpu":1'
for name in third default; do of $name token create deployer --role view >out || fail "$name cannot use staging's token name"; done
has "a namespace has a name once" "$(of third token create deployer --role view)" "token deployer@third already exists"
has "its links end with it" "$(of third token revoke deployer --links)" "revoked the links of token deployer@third"
has "it revokes no token of another" "$(of third token revoke deployer)" "there is no token deployer@third"
same "those stay" "$(ctl token list | awk '/^deployer/ { print $1 }' | xargs)" "deployer deployer@staging"
has "default has no quota" "$(of default quota set namespace:default --cpu 1)" "cannot have a quota"
has "a person has no highest priority" "$(of default quota set ann --max-priority 60)" "only a namespace"
ctl --namespace other token create other --role read >other.token
of default quota set ann --cpu 1 || fail "the quota of a person is refused"
quotas() { "$CLUSTERCTL" --address "$(head -n 1 "$data/endpoint")" --token-file "$1.token" sql "SELECT owner FROM quota" 2>&1 | xargs; }
same "SQL shows a confined token only its own quota" "$(quotas staging), $(quotas other)" "owner namespace:staging, owner"
of default quota delete namespace:staging
until_true "without it, the job preempts its own namespace" is staging "SELECT running FROM job WHERE name = 'tests'" 3
database="SELECT count(*) FROM allocation WHERE id = 1 AND state = 'running' AND NOT stopping"
same "but not default" "$(value default "$database")" 1
has "the reason names the cap" "$(of staging job status tests)" 'capped at 50 until an administrator runs `quota set namespace:staging --max-priority N`'
of default quota set namespace:staging --max-priority 60
until_true "unless the administrator allows it" is default "$database" 0
of staging job stop tests >/dev/null

# ---- Fixed ports ----
gate() { echo "job gate { type = service  ports = {http: 7411}  exec = [\"sleep\", \"600\"]  stop_grace = 0s
	update = {min_healthy: 0s, drain: 0s}  ${1:-} }"; }
runs() { is "$1" "SELECT count(*) FROM allocation AS a JOIN job AS j ON j.id = a.job WHERE name = '$2' AND a.state = 'running'" 1; }
has_ended() { is "$1" "SELECT count(*) FROM job WHERE name = '$2' AND finished_ms IS NULL" 0; }
run default "$(gate)" >out || fail "the job is refused: $(cat out)"
until_true "default has a fixed port" runs default gate
run staging "$(gate)" >out || fail "a job that may get the port on another node is refused: $(cat out)"
of default job restart gate --wait >out || fail "a restart loses the port: $(cat out)"
of default job stop gate >/dev/null
until_true "a stop frees it" runs staging gate
of default job start gate >/dev/null
until_true "the reason says how to get it back" eval 'of default job status gate | grep -q "needs a .priority. 10 above that work\.$"'
run default "$(gate 'priority = 60')" >out || fail "the job is refused: $(cat out)"
until_true "and that works" runs default gate

# ---- Problems ----
of default setting set problem_after 1s >out || fail "the setting is refused: $(cat out)"
of default quota set namespace:third --cpu 0.1
run third 'job api { type = service  count = 2  cpu = 0.1  exec = ["sleep", "600"]  stop_grace = 0s }' >out
until_true "a quota that is reached is a problem" is third "SELECT count(*) FROM problem WHERE cause LIKE '%quota%'" 1
same "but only a warning of the namespace" "$(value third "SELECT kind, severity, subject FROM problem")" "job_waiting warning api"
of third job stop api >/dev/null

# ---- Hosts ----
site() { echo "job site { type = service  ports = [\"http\"]  exec = [\"sleep\", \"600\"]  stop_grace = 0s
	update = {min_healthy: 0s, drain: 0s}  route = {port: \"http\", host: \"$1\"} }"; }
mkdir shop && site shop.test >shop/site.flow
of default apply --project shop shop >out || fail "the project is refused: $(cat out)"
of default job stop site >/dev/null
until_true "the project stops" has_ended default site
has "a stopped project keeps its host" "$(run staging "$(site '*.test')")" "overlaps a route of another namespace"
query=$(run staging "$(site shop.test)" | sed -n 's/.*find its job: clusterctl //p')
has "the refusal has a command that shows it" "$(eval "CLUSTERD_NAMESPACE=staging ctl $query" | xargs)" "site 1 shop.test"
site new.test >shop/site.flow
of default apply --project shop shop >out || fail "the project does not start again: $(cat out)"
run staging "$(site shop.test)" >out || fail "a host that the project has given up stays taken: $(cat out)"
of staging job stop site >/dev/null
until_true "a job without a project stops" has_ended staging site
has "it keeps its host too" "$(run other "$(site shop.test)")" "overlaps a route of another namespace"
of staging job start site >out || fail "it does not start again: $(cat out)"
run staging "$(site moved.test)" >out || fail "its new host is refused: $(cat out)"
run other "$(site shop.test)" >out || fail "its old host stays taken: $(cat out)"
has "a revert cannot take the host back" "$(of staging job revert site 1)" "overlaps a route of another namespace"
of default project remove shop >out || fail "the project is not removed: $(cat out)"
until_true "a job that its project has removed frees its host" eval 'run other "$(site new.test)" >out'

# ---- Shared memory ----
shared=$(echo /dev/shm/clusterd-*/staging/"$mark")
[ -e "$shared" ] || fail "the namespace's /dev/shm is missing"
for job in default:db default:gate staging:db staging:gate staging:site other:site; do of "${job%:*}" job stop "${job#*:}" >/dev/null; done
until_true "all jobs end" is '' "SELECT count(*) FROM job WHERE finished_ms IS NULL" 0
stop_node
same "a node that stops without tasks leaves nothing in /dev/shm" "$(ls -d "${shared%/staging/*}" 2>/dev/null)" ""

# ---- A node whose /proc is partly covered, as in a container ----
as_daemon+=(unshare -cm --keep-caps sh -c 'mount --bind /dev/null /proc/version && exec setpriv --inh-caps -all "$@"' -)
start_node
same "it runs the work of admin" "$(step staging '' 'echo runs')" runs
has "doctor says what it lacks" "$(of default doctor)" "cannot separate the processes of namespaces"
as_writer() { "$CLUSTERCTL" --address "$(head -n 1 "$data/endpoint")" --token-file writer.token --namespace "$1" run writer.flow 2>&1; }
ctl token create writer --role write >writer.token
echo 'process W() -> Text { exec = ["echo", "written"] stdout = text retries = 0 } workflow Writes() -> Text { W() }' >writer.flow
has "it refuses other work outside default" "$(as_writer staging)" "cannot separate the processes of namespaces"
has "but not in default" "$(as_writer default)" '"written'
finish
