#!/bin/bash
# The log names an extension whose callback crashes the node, and three crashes in a row keep it unloaded.
# shellcheck disable=SC2154 # variables of the sourced files
. "$(dirname "$0")/probe_lib.sh"

ulimit -c 0
export CLUSTERD_EXTENSION_DIR=$libraries
state_of() { of a extension list -o jsonl | grep "\"name\":\"$1\"" | field state; }
blamed() { grep -c "extension $1 has crashed the node" "$work/a.log"; }
start_with() {
	rm -f "$work/a/endpoint"
	start a --extension probe,faulty --extension-option "faulty.in=$1"
	until_true "the node answers" answers a
}
crash_in() {
	start_with "$1"
	same "the extension is loaded before its crash in a $1" "$(state_of faulty)" running
	local before
	before=$(blamed faulty)
	touch "$work/a/extensions/faulty/armed"
	wait "${pid_of[a]}" 2>/dev/null
	same "the log names it" "$(blamed faulty)" $((before + 1))
}

crash_in timer
crash_in service
start_with timer
kill -SEGV "${pid_of[a]}"
wait "${pid_of[a]}" 2>/dev/null
same "a signal from outside is blamed on no extension, and ends the series" "$(blamed '.*')" 2

crash_in worker
crash_in descriptor
crash_in exit
has "exit() is named as the cause" "$(cat "$work/a.log")" "with a call of exit() with the status 3"
for round in first second; do
	start_with timer
	same "only that extension stays unloaded at the $round start" "$(state_of faulty) $(state_of probe)" "failed running"
	[ $round = second ] || stop_member a || fail "stop"
done
has "the list says why" "$(of a extension list)" "crashed the node 3 times in a row"

of a extension load faulty in=timer || fail "load"
touch "$work/a/extensions/faulty/armed"
wait "${pid_of[a]}" 2>/dev/null
start_with timer
same "loading it begins a new series" "$(state_of faulty)" running
finish
