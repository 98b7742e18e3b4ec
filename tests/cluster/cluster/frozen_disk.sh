#!/bin/bash
# A node whose event loop is blocked by a frozen file system is reported as a disk, and its steps run elsewhere.
#   frozen_disk.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154,SC2317 # variables of the sourced files; functions that are called by name
. "$(dirname "$0")/../lib/namespaces_lib.sh"
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
. "$(dirname "$0")/../lib/nodes.sh"
. "$(dirname "$0")/../lib/firewall_lib.sh"
. "$(dirname "$0")/../../stack/disks_lib.sh"
losetup --find >/dev/null 2>&1 || skip "this user has no loop devices"
namespaces_begin
patience=60 timeout=$((60 * slowness))s machines=(b c d)
hosts a b c d
provide_disks
for name in b c d; do need_own_disk $name; done
trap 'for name in b c d; do fsfreeze --unfreeze "$work/$name"; done 2>/dev/null; release_disks; cleanup_namespaces' EXIT

start a
start b --role agent --join "$(address_of a)"
until_true "the agent joins" agree a b
is_watched() { grep -qx disk-alarm /proc/"${pid_of[$1]}"/task/*/comm; }
until_true "it knows the server" is_watched b
for setting in problem_after lost_after; do of a setting set $setting 1s >/dev/null; done
echo 'process Step() -> () { exec = ["true"] } workflow One() -> () { Step() }' >"$work/one.flow"

fsfreeze --freeze "$work/b" || fail "cannot freeze the disk"
of a run "$work/one.flow" >/dev/null || fail "the step does not move"
until_true "the agent has stopped gossiping" all_see 1 failed a
until_true "the node is unreachable, and its disk is named" network_problems_are a "disk_hung b node_unreachable b"
fsfreeze --unfreeze "$work/b"
until_true "the problem ends" network_problems_are a ""

for name in c d; do start $name --join "$(address_of a)"; done
until_true "three servers vote" voters_are 3 a
for name in c d; do until_true "$name knows a server" is_watched $name; done
for name in c d; do fsfreeze --freeze "$work/$name"; done
! timeout=2s of a kv put colour blue 2>/dev/null || fail "a write succeeds without a majority of disks"
names_disks() { ! timeout=5s of a problems --check >"$work/said" 2>&1 && grep -q 'a disk hangs on [cd], [cd]' "$work/said"; }
until_true "a majority of hung disks is reported without the log" names_disks
finish
