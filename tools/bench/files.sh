#!/bin/bash
# How fast a large file moves from a step on one node to a step on another, against a plain copy with SHA-256.
#   files.sh CLUSTERD CLUSTERCTL [MIB [RUNS]]
#
# Two servers run on this machine. The time is from the end of the step that writes the file to the start of the step
# that reads it, and includes hashing, the durable copy on both servers and the commit. The plain copy reads the same
# content once, writes it, hashes it with `openssl dgst` meanwhile, and syncs it. The best run of each counts. The script
# also prints how much the peak memory of the daemons grew. It exits with 1 if the speed is below half that of the plain
# copy, or if a daemon grew by more than 32 MiB. It needs free disk space for five copies of the file for each run.
# shellcheck disable=SC2034,SC2154 # variables of the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
mib=${3:-1024} runs=${4:-3}
# shellcheck source=/dev/null
. "$(dirname "$0")/../../tests/cluster/lib/node.sh"
# shellcheck source=/dev/null
. "$(dirname "$0")/../../tests/cluster/lib/nodes.sh"
trap 'exec 2>/dev/null; cleanup_nodes' EXIT
now_ms() { echo $(($(date +%s%N) / 1000000)); }
peak_kib() { awk '/^VmHWM/ { print $2 }' "/proc/${pid_of[$1]}/status"; }
command -v openssl >/dev/null || fail "the plain copy needs the openssl command"

start a --expect 2 --tag writer=1
start b --expect 2 --tag reader=1 --join "$(address_of a)"
until_true "two servers agree" agree a b >/dev/null
cat >"$work/bench.flow" <<END
import File
process Write() -> File {
  exec = ["sh", "-c", "cp '$work/source' big && date +%s%N >'$work/written' && echo big"]  stdout = text  on = "writer"
}
process Read(f: File) -> Number {
  exec = ["sh", "-c", "date +%s%N >'$work/reading' && cmp \"\$0\" '$work/source' && echo 1", f]  on = "reader"
}
workflow Move() -> Number { Read(Write()) }
END
of a process register "$work/bench.flow" >/dev/null || fail "the workflow is refused"
move() { timeout=30m of a workflow start --wait Move >/dev/null || fail "the workflow fails"; }

head -c 4194304 /dev/urandom >"$work/source"
move
before_a=$(peak_kib a) before_b=$(peak_kib b)
head -c $((mib << 20)) /dev/urandom >"$work/source"
plain=0 moved=0
for run in $(seq "$runs"); do
	printf %8d "$run" | dd of="$work/source" conv=notrunc status=none # new content, which no store has yet
	sync
	began=$(now_ms)
	tee "$work/copy" <"$work/source" | openssl dgst -sha256 >/dev/null && sync "$work/copy"
	took=$(($(now_ms) - began))
	[ "$plain" != 0 ] && [ "$plain" -le "$took" ] || plain=$took
	rm "$work/copy"
	sync
	move
	took=$((($(cat "$work/reading") - $(cat "$work/written")) / 1000000))
	[ "$moved" != 0 ] && [ "$moved" -le "$took" ] || moved=$took
done

grown_a=$((($(peak_kib a) - before_a) / 1024)) grown_b=$((($(peak_kib b) - before_b) / 1024))
percent=$((100 * plain / moved))
printf '%-28s %7d ms %6d MiB/s\n' "plain copy with SHA-256" "$plain" $((mib * 1000 / plain)) \
	"between steps on two nodes" "$moved" $((mib * 1000 / moved))
echo "$mib MiB at $percent % of the plain copy's speed (target: at least 50 %)"
echo "peak daemon memory: writer $(($(peak_kib a) / 1024)) MiB (+$grown_a), reader $(($(peak_kib b) / 1024)) MiB (+$grown_b)"
[ "$percent" -ge 50 ] && [ "$grown_a" -le 32 ] && [ "$grown_b" -le 32 ]
