#!/bin/bash
# Follows this task's share of the files, and adds each word to its partition. The collection does the counting.
set -eu
export LC_ALL=C

if [ "${1:-}" != words ]; then
	clusterctl allocation ready
	exec clusterctl collection publish words --partition "$CLUSTERD_TASK/$CLUSTERD_TASKS" --drop-unreachable \
		--epoch-line . -- "$0" words
fi

words() { grep --line-buffered -aoE '[A-Za-z]+' | sed -u 's/.*/+\L&/'; }

files=("$TEXTS"/*)
counted=()
for ((i = CLUSTERD_TASK; i < ${#files[@]}; i += CLUSTERD_TASKS)); do
	[ -f "${files[i]}" ] || continue
	counted[i]=$(wc -l <"${files[i]}")
	head -n "${counted[i]}" "${files[i]}" | words
done
echo . # The state is whole, so subscribers may read it.

sleep infinity & # A task without files keeps its empty partition.
for i in "${!counted[@]}"; do
	tail -n +$((counted[i] + 1)) -f "${files[i]}" | words | sed -u 'a .' &
done
wait -n
exit 1 # None of them ends unless it fails.
