#!/bin/bash
# The ARM64 build under qemu-user: the unit tests, a cluster with two x86-64 nodes, and the same traces of five simulator seeds.
. "$(dirname "$0")/../build_lib.sh"

[ "$(uname -m)" = x86_64 ] || skip_step "this step compares with x86-64, and needs such a machine"
cross=build/release-arm64
sysroot=$PWD/build/sysroot-arm64
status=0

echo "Building for ARM64"
quietly build/arm64.log tools/release arm64 archive
archive=$(grep '^dist/.*\.tar\.gz$' build/arm64.log)
quietly build/arm64.log cmake -B $cross -DCLUSTERD_TESTS=ON
quietly build/arm64.log cmake --build $cross -j "$jobs" --target clusterd-sim
tar -xf "$archive" -C $cross
build dev clusterd clusterctl clusterd-sim

tests/own_network bash tests/install/mixed_cluster.sh "$PWD/build/dev/src/daemon/clusterd" "$PWD/build/dev/tools/clusterctl/clusterctl" \
	qemu-aarch64 "$PWD/$cross/$(basename "$archive" .tar.gz)/bin" || status=1

trace() { "${@:2}" --nodes 3 --seconds 20 --trace 2>"$1"; }
for ((seed = ${SEED:=1}; seed < SEED + 5; seed++)); do
	trace build/trace-x86_64 build/dev/tests/sim/clusterd-sim --seed $seed
	trace build/trace-arm64 qemu-aarch64 -L "$sysroot" $cross/tests/sim/clusterd-sim --seed $seed
	[ -s build/trace-x86_64 ]
	cmp build/trace-x86_64 build/trace-arm64
	echo "seed $seed: the same $(wc -l <build/trace-arm64) lines"
done

echo "Building the unit tests"
quietly build/arm64.log cmake --build $cross -j "$jobs" --target tests/unit/all
spawn=$sysroot/emulated_spawn.so
clang-22 --target=aarch64-linux-gnu -shared -fPIC -D_GNU_SOURCE -o "$spawn" tests/install/emulated_spawn.c
# qemu-user does not report a failed exec to the parent, adopt orphans, limit memory, pass on TCP_INFO, have openat2 or let a task
# execute an ARM64 program, which these need. CI on ARM64 runs them.
unemulated='^unit/(child|outside_program|executor|allocations|pool|supervisor|task_resources|client|channel|service|image_layers|guests)$'
echo "Left out: $unemulated"
CLUSTERD_TEST_SLOWNESS=${CLUSTERD_TEST_SLOWNESS:-6} QEMU_SET_ENV=LD_PRELOAD=$spawn ctest --test-dir $cross -R '^unit/' -E "$unemulated" \
	-j "$jobs" --output-on-failure --no-tests=error || status=1
exit $status
