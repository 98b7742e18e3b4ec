#!/bin/bash
# Whether the large files of steps use several cores, and leave room for small ones.
#   parallel_files.sh CLUSTERD CLUSTERCTL [MB [RUNS]]
#
# One node runs in /dev/shm, which needs room for six files. Each step gets a file and returns it, so the node verifies,
# copies, hashes and stores it. The medians count. The script exits with 1 if two steps take more than 1.3 times as long
# as one, or if they delay a step with a small file by 100 ms. It needs two idle cores.
# shellcheck disable=SC2034,SC2154 # variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
mb=${3:-200} runs=${4:-7}
export TMPDIR=/dev/shm
# shellcheck source=/dev/null
. "$(dirname "$0")/../../tests/cluster/lib/node.sh"

start_node --exec-slots 4
cat >"$work/bench.flow" <<'END'
import File
process Pass(f: File) -> File { exec = ["echo", f]  stdout = text }
workflow All(fs: [File]) -> [File] { each f in fs { Pass(f) } }
END
ctl process register "$work/bench.flow" >/dev/null || fail "the workflow is refused"
upload() { head -c "$1" /dev/urandom >"$work/input" && ctl file put "$work/input"; }
first=$(upload "${mb}000000") second=$(upload "${mb}000000") small=$(upload 1000)

measure() { # SERIES FILES
	local began=${EPOCHREALTIME/[.,]/}
	ctl workflow start --wait All "[$2]" >/dev/null || fail "the workflow fails"
	echo $(((${EPOCHREALTIME/[.,]/} - began) / 1000)) >>"$work/$1.ms"
}
median() { sort -n "$work/$1.ms" | awk '{ all[NR] = $1 } END { print all[int((NR + 1) / 2)] }'; }
# The node does not verify a file that it has just hashed, unless its inode has changed. This makes all runs alike.
expire_checks() { chmod u+r "$data"/programs/*; }

for _ in $(seq "$runs"); do
	measure alone "$small"
	expire_checks
	measure one "$first"
	expire_checks
	measure two "$first,$second"
	expire_checks
	measure load "$first,$second" &
	while kill -0 $! 2>/dev/null; do measure beside "$small"; done
	wait $! || exit 1
	sort -n "$work/beside.ms" | tail -n 1 >>"$work/slowest.ms"
	rm "$work/beside.ms"
done
stop_node

percent=$((100 * $(median two) / $(median one))) delay=$(($(median slowest) - $(median alone)))
echo "steps with $mb MB: one $(median one) ms, two $(median two) ms, which is $percent % (target: at most 130 %)"
echo "a small step: alone $(median alone) ms, the slowest beside those two $delay ms more (target: less than 100 ms)"
[ "$percent" -le 130 ] && [ "$delay" -lt 100 ]
