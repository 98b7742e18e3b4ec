#!/bin/bash
# How `clusterctl dev` treats workers that fail or do not stop, and signals. dev_processes.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016 # the workers expand their own variables
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=dev_lib.sh
. "$(dirname "$0")/dev_lib.sh"

with_children='setsid sleep 300 & echo $! >../children; sleep 300 & echo $! >>../children'
note_processes() { mapfile -t processes < <(cat ../children && worker_pid && node_pid); }

echo 'if then' >worker.sh
start_dev -- sh worker.sh
until_true "a syntax error is reported" said "the worker exited with code 2; waiting for a file to change"
sleep 1.5
same "and is not retried" "$(grep -c '^dev: starting' "$log")" 1
write_worker
until_true "the corrected worker starts" has_started 1
kill -9 "$(worker_pid)"
until_true "a killed worker is replaced" has_started 2
has "with the reason" "$(cat "$log")" "the worker was ended by signal 9 (Killed); restarting it"
echo 'sleep 5.2; exit 7' >worker.sh
until_true "so is one that fails after its startup" said "the worker exited with code 7; restarting it"

write_worker "trap '' TERM; $with_children"
until_true "a worker that ignores SIGTERM starts" has_started 3
mapfile -t processes < <(cat ../children && worker_pid)
echo "# changed" >>worker.sh
until_true "it is replaced all the same" has_started 4
has "with a message" "$(cat "$log")" "killed the worker, which was still running 5 s after SIGTERM"
has "that says what it costs" "$(cat "$log")" "uses up a retry"
are_gone "${processes[@]}" || fail "the old worker or its children are left"

note_processes
kill -INT "$dev"
until_true "Ctrl-C is acknowledged" said "press Ctrl-C again"
sleep 0.2
kill -INT "$dev"
wait "$dev"
same "a second Ctrl-C ends dev" $? 130
same "without waiting for the grace period" "$(grep -c 'killed the worker' "$log")" 1
are_gone "${processes[@]}" || fail "processes are left after the second Ctrl-C"

# The outer shell ends at once on SIGTERM. The worker below it still has time to clean up, and a node to talk to.
export CLUSTERCTL
for signal in INT TERM HUP; do
	write_worker "trap 'sleep 0.2; \"\$CLUSTERCTL\" kv put stopped $signal; exit' TERM; $with_children"
	start_dev -- sh -c 'sh worker.sh; true'
	until_true "a wrapped worker starts" has_started 1
	note_processes
	kill "-$signal" "$dev"
	wait "$dev"
	same "SIG$signal stops dev" $? 0
	are_gone "${processes[@]}" || fail "processes are left after SIG$signal"
	same "after the worker has cleaned up" \
		"$(sqlite3 -readonly clusterd-data/catalog.db "SELECT value FROM kv WHERE key = 'stopped'")" "$signal"
done

# A task outlives an ordinary node, but not dev. It runs again with the next one.
echo 'job sleeper { type = service  exec = ["sh", "-c", "echo $$ >>'"$STARTS"'; exec sleep 300"] }' >sleeper.flow
start_dev
until_true "a node starts" said "the node is ready"
"$CLUSTERCTL" job run sleeper.flow >/dev/null || fail "the service is refused"
until_true "a service starts" has_started 1
stop_dev
are_gone "$(worker_pid)" || fail "the task is left"
start_dev
until_true "the service starts again with dev" has_started 1
"$CLUSTERCTL" job stop sleeper >/dev/null || fail "the service cannot be stopped"
until_true "and stops" are_gone "$(worker_pid)"
stop_dev

write_worker "$with_children"
start_dev -- sh worker.sh
until_true "the worker starts" has_started 1
note_processes
disown "$dev"
kill -9 "$dev"
start_dev -- sh worker.sh
until_true "nothing outlives a killed dev" are_gone "${processes[@]}"
until_true "and the next one, started at once, has a node" "$CLUSTERCTL" --data-dir clusterd-data kv put a b
has_worker() { has_started 1 && ! are_gone "$(worker_pid)"; }
until_true "and a worker" has_worker

note_processes
kill -9 "$(node_pid)"
wait "$dev"
same "the node's death ends dev" $? 1
has "with the reason" "$(cat "$log")" "the node was ended by signal 9"
are_gone "${processes[@]}" || fail "processes are left after the node's death"
finish
