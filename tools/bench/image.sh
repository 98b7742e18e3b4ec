#!/bin/bash
# How fast a cached image starts, compared with `podman run`, and what many tasks of one image cost.
#   image.sh CLUSTERD CLUSTERCTL [STARTS [TASKS]]
#
# One node runs `true` in a busybox image STARTS times, one step after the other. podman, if it is installed, does the
# same with a store of its own. Then a job with TASKS tasks starts from a 33 MiB image that the node does not have yet.
# shellcheck disable=SC2016,SC2034,SC2154 # variables of the sourced file
CLUSTERD=$(realpath "$1") CLUSTERCTL=$(realpath "$2")
starts=${3:-100} tasks=${4:-100}
[ "$(id -u)" = 0 ] || mode=unprivileged
# shellcheck source=/dev/null
. "$(dirname "$0")/../../tests/cluster/images/images_lib.sh"
now_us() { echo $(($(date +%s%N) / 1000)); }
show() { awk -v what="$1" -v time="$2" -v starts="$starts" 'BEGIN { printf "%-12s %6.1f ms for each start\n", what, time / starts / 1000 }'; }
resident() { awk '$1 == "VmRSS:" { printf "%.1f MiB", $2 / 1024 }' "/proc/$node/status"; }

make_image true.tar '{"Cmd": ["true"]}' base
start_node --exec-slots 1
echo "idle node    $(resident)"
echo 'process Step(n: Number) -> () { image = "oci-archive:true.tar" exec = ["true"] retries = 0 }
	workflow Main(count: Number) -> [()] { each n in range(count) { Step(n) } }' >bench.flow
ctl run bench.flow 1 >/dev/null || fail "the image does not run"
start=$(now_us)
ctl run bench.flow "$starts" >/dev/null || fail "the steps have failed"
own=$(($(now_us) - start))
show clusterd $own

if command -v podman >/dev/null; then
	podman=(podman --root "$work/podman" --runroot "$work/podman-run" --tmpdir "$work/podman-tmp" --events-backend none)
	trap 'umount -l "$work/podman/overlay" 2>/dev/null; cleanup' EXIT
	id=$("${podman[@]}" pull --quiet oci-archive:true.tar) || fail "podman cannot load the image"
	# By default podman raises these limits, which a container or virtual machine may not allow.
	run=("${podman[@]}" run --rm --pull never --network host --ulimit nofile=1024:1024 --ulimit nproc=1024:1024 "$id")
	"${run[@]}" || fail "podman cannot run the image"
	start=$(now_us)
	for _ in $(seq "$starts"); do "${run[@]}" || fail "podman has failed"; done
	theirs=$(($(now_us) - start))
	"${podman[@]}" rmi --all >/dev/null
	show "podman run" $theirs
	awk -v own=$own -v theirs=$theirs 'BEGIN { printf "ratio        %6.1f\n", theirs / own }'
else
	echo "podman is not installed, so there is no comparison"
fi

mkdir bulk
head -c 32M /dev/urandom >bulk/data
make_image sleep.tar '{"Cmd": ["sleep", "600"]}' base bulk
start=$(now_us)
service many "image = \"oci-archive:sleep.tar\" count = $tasks stop_grace = 0s" >/dev/null
patience=300 until_true "the tasks run" eval '[ "$(running many | wc -l)" = "$tasks" ]' >/dev/null
echo "$tasks tasks    $((($(now_us) - start) / 1000)) ms, $(grep -c 'pulled oci-archive:sleep.tar' node.log) pull"
stop_job many >/dev/null
sleep 12 # the node gives memory back after an idle period of 5 s
echo "idle again   $(resident)"
stop_node
