#!/bin/bash
# The order in which tasks start and stop: `stop_first`, `drain`, `needs`, health checks that do not restart, canaries
# that are lost, and daemons that stop on purpose. Usage: service_order.sh CLUSTERD CLUSTERCTL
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
settled() { of a job rollout "$1" --wait 2>/dev/null; }
listed() { is a "$2" "SELECT count(*) AS n FROM endpoint WHERE job = '$1' ${3:-}"; } # JOB COUNT [CONDITION]
node_of() { value_of a "SELECT node FROM endpoint WHERE job = '$1' ${2:-}"; }
attempts() { value_of a "SELECT count(*) AS n FROM allocation WHERE job IN (SELECT id FROM job WHERE name = '$1')"; }
waits_for() { of a job status "$1" | grep -qF "$2"; }

# The task takes a while to exit, and records whether another copy has the lock.
cat >"$work/writer" <<EOF
exec 9>>$work/lock
flock -n 9 || echo overlap >>$work/overlaps
trap 'sleep 0.3; exit' TERM
while :; do sleep 0.1; done
EOF
db="job db { type = service exec = [\"sh\", \"$work/writer\"] update = {min_healthy: 200ms, stop_first: true} }"
run db "$db" >/dev/null
settled db >/dev/null
home=$(node_of db)
for _ in 1 2; do
	of a job restart db --wait >/dev/null 2>&1 || fail "the restart fails"
	same "a task that stops first stays on its node" "$(node_of db)" "$home"
done
of a job stop db
run db "$db" >/dev/null
settled db >/dev/null
same "no two copies ran together, even after a stop" "$(cat "$work/overlaps" 2>/dev/null)" ""

has "an unknown need is refused" "$(run x 'job x { exec = ["true"] needs = ["nobody"] }')" "there is no job \`nobody\`"
has "so is a cycle" "$(run x 'job x { exec = ["true"] needs = ["y"] } job y { exec = ["true"] needs = ["x"] }')" "in turn"
run web "job migrate { exec = [\"sh\", \"-c\", \"until [ -e $work/migrated ]; do sleep 0.1; done\"] needs = [\"cache\"] }
job cache { type = service exec = [\"sleep\", \"300\"]
	health = {exec: [\"test\", \"-e\", \"$work/well\"], interval: 100ms, grace: 0s, failures: 1, restart: false} }
job web { type = service exec = [\"sh\", \"-c\", \"echo \$\$ >$work/pids/web.0; exec sleep 300\"] needs = [\"migrate\"]
	update = {drain: 1h} }" >/dev/null
until_true "a job waits for a service" waits_for migrate "it needs job cache, which has no healthy task"
touch "$work/well"
until_true "and starts when that is healthy" is a running "SELECT state FROM job WHERE name = 'migrate'"
has "a job waits for a batch job" "$(of a job status web)" "it needs job migrate, which has not completed yet"
run report 'job report { exec = ["true"] needs = ["migrate"] }' >/dev/null
has "a second run warns of the first" "$(of a job run "$work/jobs/report.flow" 2>&1)" "is still waiting and will run too"
of a job wait report 2>"$work/wait.err" &
of a job rollout web --wait >/dev/null 2>"$work/rollout.err" &
for command in wait rollout; do
	until_true "job $command says what it waits for" grep -q "it needs job migrate" "$work/$command.err"
done
same "it has no task meanwhile" "$(attempts web)" 0
touch "$work/migrated"
until_true "and starts when that has completed" listed web 1

rm "$work/well"
until_true "a failing check unlists the task" listed cache 0
touch "$work/well"
until_true "it is listed again when it recovers" listed cache 1
same "without a restart" "$(attempts cache)" 1

until_true "the task has started" test -s "$work/pids/web.0"
of a job stop web
listed web 0 || fail "a stopping task is still listed"

shop() { # VERSION COMMAND
	run shop "job schema { exec = [\"$2\"] retries = 0 } job shop { type = service needs = \"schema\" backoff = 100ms
		exec = [\"sh\", \"-c\", \"echo \$\$ >$work/pids/shop.$1; exec sleep 300\"] update = {min_healthy: 0s, drain: 0s} }"
}
shop 1 true >/dev/null
settled shop >/dev/null
shop 2 false >/dev/null
until_true "an update waits for a failed job" waits_for shop "it needs job schema, which has failed"
until_true "the old task is there" test -s "$work/pids/shop.1"
kill "$(pids_of shop)"
until_true "a task that exits meanwhile restarts with its old version" listed shop 1 "AND version = 1 AND allocation >
	(SELECT min(id) FROM allocation WHERE job = endpoint.job_id)"
has "and the update has failed" "$(of a job rollout shop 2>&1)" "waited for job schema"
of a job stop shop

canary() { run app "job app { type = service count = $2 exec = [\"sleep\", \"$1\"] update = {min_healthy: 200ms, $3} }"; }
canary 301 2 "canary: 1" >/dev/null
settled app >/dev/null
canary 302 2 "canary: 1" >/dev/null
has "the update waits for promotion" "$(settled app)" "its canaries are healthy"
lives "$(pids_of web)" || fail "a task got its stop signal before its drain was over"
kill "$(pids_of web)"
drained=$(node_of app "AND version = 2")
of a node drain "$drained" >/dev/null 2>&1 || fail "the drain fails"
until_true "a drained canary is replaced" listed app 1 "AND version = 2 AND node <> '$drained'"
has "and the update waits again" "$(settled app)" "its canaries are healthy"
of a node drain "$drained" --cancel
of a job promote app --wait >/dev/null 2>&1 || fail "the promotion fails"
canary 303 2 "canary: 2, stop_first: true" >/dev/null
has "it waits even if all tasks are canaries" "$(settled app)" "is paused"
of a job promote app --wait >/dev/null 2>&1 || fail "the promotion fails"

of a job scale app 1
sed -i 's/count = 2/count = 3/' "$work/jobs/app.flow"
has "a plan shows that the job was scaled" "$(of a job plan "$work/jobs/app.flow")" "\`count\` has no effect"
has "and job run warns" "$(of a job run "$work/jobs/app.flow" 2>&1)" "keeps the 1 tasks that \`job scale\` gave it"
for name in app cache db; do of a job stop $name; done

run shaky "job shaky { type = service backoff = 10ms update = {min_healthy: 1m}
	exec = [\"sh\", \"-c\", \"[ \$CLUSTERD_ATTEMPT != 1 ] && exec sleep 305\"] }" >/dev/null
until_true "a first task fails, and its second attempt runs" is a 1 \
	"SELECT count(*) AS n FROM endpoint JOIN allocation ON id = allocation WHERE endpoint.job = 'shaky' AND attempt = 2"
has "its rollout is not called failed" "$(of a job rollout shaky)" "is recovering from a failure"
of a job stop shaky

run far 'job far { type = service exec = ["sleep", "304"] nodes = ["c"] lost_after = 1h }' >/dev/null
until_true "a task runs on c" listed far 1
stop_member c
until_true "its daemon is gone" is a failed "SELECT state FROM node WHERE name = 'c'"
listed far 1 || fail "a planned stop of the daemon has unlisted its task"
restart c
until_true "it returns" is a alive "SELECT state FROM node WHERE name = 'c'"
kill_member c
until_true "a crash unlists the task" listed far 0
restart c
until_true "the task is adopted" listed far 1
until_true "the cluster is whole" agree a b c
stop_member c
mkdir "$work/bin" && printf '#!/bin/sh\necho stopping\nexit 1\n' >"$work/bin/systemctl" && chmod +x "$work/bin/systemctl"
PATH=$work/bin:$PATH NOTIFY_SOCKET=$work/unheard restart c
until_true "it returns under systemd" is a alive "SELECT state FROM node WHERE name = 'c'"
until_true "and has its orders" eval 'agree a b c && of c exec far true </dev/null'
stop_member c
until_true "a shutdown of the machine unlists the task" listed far 0
restart c
until_true "the cluster is whole again" eval 'listed far 1 && agree a b c'
of c member leave >/dev/null || fail "c cannot leave"
until_true "the task of a node that has left ends without waiting for lost_after" \
	is a 0 "SELECT running AS n FROM job WHERE name = 'far'"
of a job stop far
until_true "all jobs stop" is a 0 "SELECT count(*) AS n FROM job WHERE finished_ms IS NULL"
finish
