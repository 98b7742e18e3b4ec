#!/bin/bash
# How fast a new server fetches the stored files, compared with another release.
#   new_server.sh BUILD OLD_BUILD [FILES [MB [RUNS]]]
#
# Each build has a cluster of one server, with 3,000 small files and a file of 1,000 MB. New servers join the two in turn.
# A run lasts until the new server's directory has all files. Its CPU time is that of both servers. The script exits
# with 1 if the median time of BUILD is longer. It needs room for four copies in TMPDIR.
# shellcheck disable=SC2034,SC2154 # variables of the sourced files
declare -A build=([new]=$1 [old]=$2)
files=${3:-3000} mb=${4:-1000} runs=${5:-5}
# shellcheck source=/dev/null
. "$(dirname "$0")/../../tests/cluster/lib/node.sh"
# shellcheck source=/dev/null
. "$here/nodes.sh"
timeout=10m

use() { CLUSTERD=${build[$1]}/src/daemon/clusterd CLUSTERCTL=${build[$1]}/tools/clusterctl/clusterctl; }
cpu_ms() { awk -v ticks="$(getconf CLK_TCK)" '{ print int(($14 + $15) * 1000 / ticks) }' "/proc/${pid_of[$1]}/stat"; }
median() { sort -n "$work/$1" | awk '{ all[NR] = $1 } END { print all[int((NR + 1) / 2)] }'; }

prepare() { # new|old
	use "$1"
	start "$1"
	of "$1" status --wait >/dev/null
	of "$1" run "$work/keep.flow" "$work/inputs" >/dev/null || fail "cannot upload"
}

measure() { # new|old RUN
	local began=${EPOCHREALTIME/[.,]/} deadline=$((SECONDS + 600)) joiner=$1-$2 cpu
	use "$1"
	cpu=$(cpu_ms "$1")
	start "$joiner" --join "$(address_of "$1")"
	until [ "$(find "$work/$joiner/programs" -type f ! -name 'part.*' 2>/dev/null | wc -l)" -gt "$files" ]; do
		[ $SECONDS -lt $deadline ] || fail "$joiner does not get the files"
		sleep 0.1
	done
	echo $(((${EPOCHREALTIME/[.,]/} - began) / 1000)) >>"$work/$1.ms"
	echo $(($(cpu_ms "$1") - cpu + $(cpu_ms "$joiner"))) >>"$work/$1.cpu"
	of "$joiner" member leave 2>"$work/leave.log" || fail "$joiner cannot leave"
	wait "${pid_of[$joiner]}"
	unset "pid_of[$joiner]"
	rm -rf "${work:?}/$joiner"
}

mkdir "$work/inputs"
head -c $((files * 1000)) /dev/urandom | split -a 4 -b 1000 - "$work/inputs/"
head -c "${mb}000000" /dev/urandom >"$work/inputs/large"
printf 'import Directory\nworkflow Keep(d: Directory) -> Text { d.name }' >"$work/keep.flow"
prepare new
prepare old
rm -r "$work/inputs"
for run in $(seq "$runs"); do
	measure old "$run"
	measure new "$run"
done
for which in old new; do
	echo "$which: $(median $which.ms) ms ($(sort -n "$work/$which.ms" | xargs)), CPU $(median $which.cpu) ms"
	stop_member $which
done
echo "time $((100 * $(median new.ms) / $(median old.ms))) % (target: at most 100 %), CPU $((100 * $(median new.cpu) / $(median old.cpu))) %"
[ "$(median new.ms)" -le "$(median old.ms)" ]
