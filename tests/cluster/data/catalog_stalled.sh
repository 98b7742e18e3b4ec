#!/bin/bash
# A leader whose catalog commit hangs keeps its leadership and applies plain puts. Requests that need the commit wait.
# shellcheck disable=SC2034,SC2154 # variables shared with node.sh
CLUSTERD=$1 CLUSTERCTL=$2 library=$3 bench=$4
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/nodes.sh"
background=()
trap 'exec 2>/dev/null; touch "$work/go"; kill "${background[@]}"; cleanup_nodes' EXIT

launch() {
	shift
	LD_PRELOAD=$library ASAN_OPTIONS=${ASAN_OPTIONS:-}:verify_asan_link_order=0 exec "$@"
}
start a --expect 3
start b --expect 3 --join "$(address_of a)"
start c --expect 3 --join "$(address_of a)"
until_true "three nodes form a cluster" agree a b c
until_true "all vote" voters_are 3 a

applied_beyond() { [ "$(status_field "$1" applied_index)" -gt "$2" ]; }
hashed() { [ "$(status_field "$1" compared_index)" -gt 0 ]; }
until_true "the first comparison of the tables is over" hashed "$leader"

# A step and a task that end during the stall, and a watch that no put wakes.
cat >"$work/gated.flow" <<END
process Gated(n: Number) -> Number { exec = ["sh", "-c", "touch $work/step; until [ -e $work/go ]; do sleep 0.1; done; echo 7"] }
workflow Main(n: Number) -> Number { Gated(n) }
END
of a kv put early value >/dev/null || fail "cannot put a key"
of a process register "$work/gated.flow" >/dev/null || fail "cannot register a process"
instance=$(of a workflow start Main 1) || fail "cannot start a workflow"
of a submit /bin/sh -- -c "touch $work/task; until [ -e $work/go ]; do sleep 0.1; done" >/dev/null || fail "cannot submit"
until_true "the step and the task run" test -e "$work/step" -a -e "$work/task"
recorded() {
	of a sql "SELECT 'recorded' AS x FROM allocation a, pi_call c WHERE a.state = 'running' AND c.state = 'running'" | grep -qx recorded
}
until_true "and both are recorded" recorded
"$CLUSTERCTL" --data-dir "$work/$leader" kv watch late >"$work/watch" &
background+=($!)

CLUSTERD_TOKEN=$(cat "$work/a/token") "$bench" --puts --seconds 100 --connections 1 --keys 10 \
	--address "$(address_of a)" >/dev/null 2>&1 &
background+=($!)
until_true "puts are applied" applied_beyond a $(($(status_field a applied_index) + 20))
until_true "there is one leader" agree a b c
term=$(status_field "$leader" term)
waits=$(status_field "$leader" catalog_commit_waits)
wal=$work/$leader/catalog.db-wal
touch "$wal.stall"
until_true "the leader's commit hangs" test -e "$wal.stalled"
stalled_at=$(status_field "$leader" applied_index)
until_true "it still applies puts" applied_beyond "$leader" $((stalled_at + 20))

of "$leader" sql "SELECT 'keys: ' || (count(*) > 0) FROM kv WHERE version > $stalled_at" >"$work/query" &
requests=($!)
while read -r -a command; do
	of "$leader" "${command[@]}" >/dev/null </dev/null &
	requests+=($!)
done <<END
kv put late value
kv get early
kv list
workflow start Main 2
workflow wait $instance
workflow show $instance
job list
member list
secret list
token list
END
touch "$work/go"
# More than an election timeout must pass.
until=$((SECONDS + 4))
while [ $SECONDS -lt $until ]; do
	[ "$(status_field "$leader" state)" = primary ] || fail_with "$leader" "the leader does not report that it leads"
	sleep 0.2
done
same "the query waits for the commit" "$(cat "$work/query")" ""
rm "$wal.stall"
for request in "${requests[@]}"; do
	wait "$request" || fail "a request that waited for the commit has failed"
done
until_true "the watch sees its key" grep -q late "$work/watch"
same "the event loop never waited for a commit" "$(status_field "$leader" catalog_commit_waits)" "$waits"
has "the query then sees the puts made during the stall" "$(cat "$work/query")" "keys: 1"
same "the put is in the file when its client has exited" \
	"$(sqlite3 -readonly "$work/$leader/catalog.db" "SELECT value FROM kv WHERE key = 'late'")" value
for name in a b c; do
	same "the term of $name is unchanged" "$(status_field "$name" term)" "$term"
done
finish
