#!/bin/bash
# A disk of the volumes that takes no writes is a problem, although it still answers stat.
#   hung_disk.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016,SC2034,SC2154 # texts for eval, and variables of the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
if [ -z "${OWN_MOUNTS:-}" ]; then
	unshare --mount losetup --find >/dev/null 2>&1 || { echo "skipped: it needs a loop device" && exit 77; }
	OWN_MOUNTS=1 exec unshare --mount bash "$0" "$@"
fi
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=/dev/null
. "$here/nodes.sh"
patience=120
disk=$work/volumes
truncate -s 64M "$work/image"
mkfs.ext4 -q "$work/image" || fail "cannot format the disk"
mount --mkdir -o loop "$work/image" "$disk" || fail "cannot mount the disk"
trap 'fsfreeze --unfreeze "$disk" 2>/dev/null; umount -l "$disk"; cleanup_nodes' EXIT
start a --volume-dir "$disk"
of a status --wait >/dev/null
has_problem() { sleep 1 && of a problems -o jsonl | grep '"kind":"disk_full".*does not respond' >/dev/null; }

fsfreeze --freeze "$disk" || fail "cannot freeze the disk"
until_true "a frozen disk is a problem" has_problem
fsfreeze --unfreeze "$disk"
until_true "until it answers again" eval '! has_problem'
finish
