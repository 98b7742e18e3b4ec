#!/bin/bash
# A node whose event loop is blocked by a frozen file system is reported as a disk, and its steps run elsewhere.
#   hung_disk.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154,SC2317 # variables of the sourced files; functions that are called by name
. "$(dirname "$0")/../lib/namespaces_lib.sh"
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
. "$(dirname "$0")/../lib/nodes.sh"
. "$(dirname "$0")/../lib/firewall_lib.sh"
. "$(dirname "$0")/../../stack/disks_lib.sh"
losetup --find >/dev/null 2>&1 || skip "this user has no loop devices"
namespaces_begin
patience=60 timeout=60s machines=(b)
hosts a b
provide_disks
need_own_disk b
trap 'fsfreeze --unfreeze "$work/b" 2>/dev/null; release_disks; cleanup_namespaces' EXIT

start a
start b --role agent --join "$(address_of a)"
until_true "the agent joins" agree a b
is_watched() { grep -qx disk-alarm /proc/"${pid_of[b]}"/task/*/comm; }
until_true "it knows the server" is_watched
for setting in problem_after lost_after; do of a setting set $setting 1s >/dev/null; done
echo 'process Step() -> () { exec = ["true"] } workflow One() -> () { Step() }' >"$work/one.flow"

fsfreeze --freeze "$work/b" || fail "cannot freeze the disk"
of a run "$work/one.flow" >/dev/null || fail "the step does not move"
until_true "the agent has stopped gossiping" all_see 1 failed a
until_true "the disk is the only problem" network_problems_are a "disk_hung b"
fsfreeze --unfreeze "$work/b"
until_true "the problem ends" network_problems_are a ""
finish
