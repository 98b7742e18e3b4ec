#!/bin/bash
# A replicated service: `max_per_node`, `serves` and `keys`, in rollouts, drains and the list of problems.
# Usage: replicas.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016 # conditions for eval, and a message
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=tests/cluster/lib/nodes.sh
. "$(dirname "$0")/../lib/nodes.sh"
# shellcheck source=tests/cluster/lib/job_words.sh
. "$(dirname "$0")/../lib/job_words.sh"
installed curl || exit 77

patience=60
agent() { "$1" "$2" --role agent --join "$(address_of a)" --http 127.0.0.1:0; } # start|restart NAME
start a --http 127.0.0.1:0
agent start b
until_true "two nodes are known" capacity_is_known a 2
until_true "the cluster supports it" is a 1 "SELECT value >= 6 AS n FROM meta WHERE key = 'machine_version'"
of a setting set problem_after 0s >/dev/null

# Task N serves while $work/primary.N exists. It notes its start and its environment.
run_db() { # VERSION [DEADLINE]
	job_file db "job db { type = service count = 3 max_per_node = 1 placement = pack keys = true
	  volumes = {d: \"d\"} ports = [\"sql\"] update = {min_healthy: 0s, drain: 0s, deadline: ${2:-5m}}
	  env = {V: \"$1\"}
	  exec = [\"sh\", \"-c\", \"env >$work/env.\$CLUSTERD_TASK; echo \$CLUSTERD_TASK >>$work/starts.\$V; exec sleep 1000\"]
	  serves = {exec: [\"sh\", \"-c\", \"test -e $work/primary.\$CLUSTERD_TASK\"], interval: 500ms, timeout: 1m} }"
	db=$(run_job a db)
}
serving() { is a "$1" "SELECT coalesce(group_concat(task), '') AS t FROM endpoint WHERE job = 'db'"; }
node_of() { value_of a "SELECT node FROM volume WHERE job = 'db' AND task = $1"; }
says() { of a "${@:2}" 2>&1 | grep -qF -- "$1"; } # TEXT COMMAND...
no_problem() { is a 0 "SELECT count(*) AS n FROM problem WHERE subject = 'db'"; }

run_db 1
until_true "two replicas run on two nodes" running_are a "$db" 2
until_true "the third says why it waits" says "2 of 2 nodes: max_per_node" job status db
agent start c
of a job rollout db --wait >/dev/null 2>&1 || fail "the rollout waits for a serving task"
is a 3 "SELECT count(DISTINCT node) AS n FROM volume" || fail "two volumes are on one node"
serving "" || fail "a task is an endpoint before it serves"
until_true "it is a problem that none serves" says 'no task passes the check `serves`' problems
until_true "with the cause" says "task 0 on $(node_of 0): sh: exit code 1" problems
job_file sick "job sick { type = service exec = [\"sleep\", \"1000\"] nodes = \"b\"
  health = {exec: [\"sh\", \"-c\", \"cat $work/cause >&2; false\"], interval: 200ms, restart: false} }"
echo "the disk is full" >"$work/cause"
run_job a sick >/dev/null
until_true "a problem has the output of a health check" says "healthy; task 0 on b: sh: exit code 1: the disk is full" problems
echo "the disk hangs" >"$work/cause"
until_true "and follows it" says "exit code 1: the disk hangs" problems
of a job stop sick >/dev/null

job_file app 'job app { needs = "db" exec = ["true"] }'
app=$(run_job a app)
until_true "a job that needs it waits" says "has no healthy task that serves" job status "$app"
touch "$work/primary.0"
until_true "the name leads to the serving task" serving 0
until_true "and the other job starts" state_is a "$app" completed
has "job status shows it" "$(of a job status db | grep -A2 '^Serving' | xargs)" "$(node_of 0) yes"
same "so does SQL" "$(value_of a "SELECT serving FROM allocation WHERE job = $db ORDER BY task" | xargs)" "1 0 0"
has "and HTTP" "$(curl -s -H "Authorization: Bearer $(cat "$work/a/token")" \
	"$(cat "$work/a/http-endpoint")/v1/allocations?job=$db")" '"serving":1'

run_db 2
of a job rollout db --wait >/dev/null 2>&1 || fail "the update fails"
until_true "all have started again" eval '[ "$(wc -l <"$work/starts.2")" = 3 ]'
same "the serving task is replaced last" "$(tail -n 1 "$work/starts.2")" 0

# --- Keys, through an agent, which forwards the requests
task=$(value_of a "SELECT task FROM volume WHERE node = 'b'")
variable() { sed -n "s/^CLUSTERD_$1=//p" "$work/env.$task"; }
ask() { curl -s -w ' %{http_code}' -H "Authorization: Bearer $(variable TOKEN)" -X "$1" "$(variable URL)/v1/$2" "${@:3}"; }
same "a task gets a prefix" "$(variable KEYS)" clusterd/jobs/db/
lease=$(ask POST leases -H 'Content-Type: application/json' -d '{"ttl": "10m"}' | grep -o '"id":[0-9]*' | cut -d : -f 2)
has "it writes a key with its lease" "$(ask PUT "kv/$(variable KEYS)leader?lease=$lease" -d me)" " 20"
same "which the cluster has" "$(of a kv get clusterd/jobs/db/leader)" me
has "other keys are refused" "$(ask PUT kv/clusterd/jobs/db2/leader -d me)" " 403"
has "and so are other requests" "$(ask GET jobs)" " 403"
stop_member b
agent restart b
until_true "its token and lease outlive the daemon" eval 'ask POST "leases/$lease/renew" | grep -q " 20.$"'
rm "$work"/primary.*
touch "$work/primary.$task"
until_true "and so does its check" serving "$task"

# --- Drains
first=$(node_of 0)
of a node drain "$first" 2>/dev/null || fail "the first drain fails"
output=$(of a node drain "$(node_of 1)" 2>&1) && fail "a second drain is accepted"
has "a second drain is refused" "$output" "would leave 2 of the 3 replicas of db down"
is a 1 "SELECT count(drain) AS n FROM node" || fail "the refused drain has begun"
of a node drain "$first" 2>/dev/null || fail "the first drain cannot be repeated"
touch "$work/primary.2"
until_true "a drained replica is no problem" no_problem
before=$(value_of a "SELECT max(id) AS n FROM allocation")
run_db 4 1s
of a job rollout db --wait >/dev/null 2>&1 && fail "an update has not waited for the drained replica"
is a 2 "SELECT count(*) AS n FROM allocation WHERE job = $db AND id <= $before AND state = 'running' AND NOT stopping" ||
	fail "an update has stopped a second replica"
of a node drain "$(node_of 1)" --force 2>/dev/null || fail "a forced drain fails"
running_are a "$db" 1 || fail "the forced drain has not stopped its replica"
of a node eligibility "$first" --disable >/dev/null
for name in a b c; do of a node drain $name --cancel; done
until_true "a missing replica is a problem otherwise" says "1 task cannot start" problems
of a node eligibility "$first" --enable >/dev/null

# --- A replica without a volume does not take the node of one that is about to start
of a job stop db --wait >/dev/null 2>&1
of a volume delete db d --task 0
of a node eligibility "$first" --disable >/dev/null
run_db 3
until_true "the others start" running_are a "$db" 2
until_true "both note their start" eval '[ "$(cat "$work/starts.3" 2>/dev/null | wc -l)" -ge 2 ]'
same "with their own volumes" "$(sort "$work/starts.3" | xargs)" "1 2"
of a node eligibility "$first" --enable >/dev/null
until_true "the new one gets the free node" running_are a "$db" 3
of a job stop db --wait >/dev/null 2>&1

# --- During the failover that the first drain causes, the other replicas may be unhealthy
job_file failover "job failover { type = service count = 3 max_per_node = 1 volumes = {d: \"d\"} exec = [\"sleep\", \"1000\"]
  update = {min_healthy: 0s, drain: 0s} serves = {exec: [\"true\"]}
  health = {exec: [\"test\", \"!\", \"-e\", \"$work/failover\"], interval: 500ms, failures: 1, timeout: 1m, restart: false} }"
id=$(run_job a failover)
of a job rollout failover --wait >/dev/null 2>&1 || fail "the replicas do not start"
touch "$work/failover"
until_true "no replica is healthy" is a 0 "SELECT sum(healthy) AS n FROM allocation WHERE job = $id"
of a node drain b --detach 2>/dev/null || fail "a broken service prevents the first drain"
has "a second drain is still refused" "$(of a node drain c --detach 2>&1)" "would leave 2 of the 3 replicas of failover down"
agent start d
until_true "a fourth node is known" capacity_is_known a 4
task=$(value_of a "SELECT task FROM volume WHERE job = 'failover' AND node = 'c'")
has "and so is a move" "$(of a volume move failover d --task "$task" --node d 2>&1)" "would leave 2 of the 3 replicas of failover down"
of a node eligibility d --disable >/dev/null
of a node drain b --cancel
of a job stop failover --wait >/dev/null 2>&1

# --- An update that cannot meet its limit stops nothing
web() { job_file web "job web { type = service count = 2 nodes = \"a\" exec = [\"sleep\", \"1000\"] $1 }" && run_job a web; }
id=$(web 'update = {min_healthy: 0s}')
of a job rollout web --wait >/dev/null 2>&1
web 'max_per_node = 1 update = {min_healthy: 0s, deadline: 1s}' >/dev/null
of a job rollout web --wait >/dev/null 2>&1 && fail "the update has ignored its limit"
is a 2/2 "SELECT sum(state = 'running') || '/' || count(*) AS n FROM allocation WHERE job = $id" || fail "it has stopped a task"

# --- A drain says why a task cannot move
job_file spread 'job spread { type = service count = 3 max_per_node = 1 exec = ["sleep", "1000"] update = {min_healthy: 0s} }'
run_job a spread >/dev/null
of a job rollout spread --wait >/dev/null 2>&1
of a node drain c >"$work/drain" 2>&1 &
until_true "the drain names the limit" grep -q "2 of 4 nodes: max_per_node" "$work/drain"
says "cannot leave c" job status spread || fail "the job's status does not explain the drain"
of a node drain c --cancel
wait $!
finish
