#!/bin/bash
# A data directory on a file system with `noexec`: the node warns, and every kind of work that is executed from there
# names the mount option. Usage: noexec.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables of the sourced file
if [ -z "${OWN_MOUNTS:-}" ]; then
	unshare --mount true || { echo "skipped: no right to create a mount namespace" && exit 77; }
	OWN_MOUNTS=1 exec unshare --mount bash "$0" "$@"
fi
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"

cd "$work" || exit 1
mkdir data
mount -t tmpfs -o noexec,mode=700 data data || fail "cannot mount a tmpfs"
trap 'umount -l "$data"; cleanup' EXIT
printf '#!/bin/sh\necho ran\n' >report
chmod 755 report
start_node
has "the node warns" "$(cat node.log)" "is on a file system that is mounted with noexec"

explains() { has "$1" "$2" "on a file system that is mounted with noexec"; }
step() {
	echo "process P() -> Text { $1 files = [\"report\"] retries = 0 } workflow Main() -> Text { P() }" >step.flow
	ctl run step.flow 2>&1
}
explains "a step" "$(step 'exec = ["./report"]')"
explains "a step that is found on its PATH" "$(step 'exec = ["report"] env = {PATH: ".:/bin"}')"
explains "a pool" "$(step 'pool = ["./report"]')"
! can_sandbox || explains "a sandbox" "$(step 'exec = ["./report"] sandbox = true')"
explains "another user" "$(step 'exec = ["./report"] user = "nobody"')"
has "an interpreter can still read the file" "$(step 'exec = ["sh", "report"] stdout = text')" '"ran'

echo 'job task { exec = ["./report"] files = ["report"] retries = 0 }' >task.flow
ctl job run task.flow >/dev/null
explains "a task" "$(ctl job wait task 2>&1)"
explains "a submitted program" "$(ctl submit ./report 2>&1)"
finish
