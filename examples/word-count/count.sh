#!/bin/bash
# Follows this task's share of the files, and adds each word to its partition. The collection does the counting.
set -eu
export LC_ALL=C

if [ "${1:-}" != words ]; then
	clusterctl allocation ready
	exec clusterctl collection publish words --partition "$CLUSTERD_TASK/$CLUSTERD_TASKS" --reachable --drop-unreachable -- "$0" words
fi

files=("$TEXTS"/*)
sleep infinity & # A task without files keeps its empty partition.
for ((i = CLUSTERD_TASK; i < ${#files[@]}; i += CLUSTERD_TASKS)); do
	[ -f "${files[i]}" ] || continue
	tail -n +1 -f "${files[i]}" | grep --line-buffered -aoE '[A-Za-z]+' | sed -u 's/.*/+\L&/' &
done
wait -n
exit 1 # None of them ends unless it fails.
