#!/bin/bash
# Follows this task's share of the files, and adds each word to its partition. The collection does the counting.
set -eu
export LC_ALL=C
files=("$TEXTS"/*)

words() {
	for ((i = CLUSTERD_TASK; i < ${#files[@]}; i += CLUSTERD_TASKS)); do
		tail -n +1 -f "${files[i]}" | grep --line-buffered -aoE '[A-Za-z]+' | sed -u 's/.*/+\L&/' &
	done
	sleep infinity
}

exec clusterctl collection publish words --partition "$CLUSTERD_TASK/$CLUSTERD_TASKS" --reachable --drop-unreachable < <(words)
