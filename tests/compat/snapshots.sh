#!/bin/bash
# A server of this build installs the snapshot of a leader of the last release, and repairs itself from one. That release restores
# a backup that today's clusterctl has saved from it. tools/checks/upgrade.sh runs this.
#   snapshots.sh NEW_BUILD OLD_BUILD
new=$1/src/daemon/clusterd old=$2/src/daemon/clusterd
CLUSTERD=$new CLUSTERCTL=$1/tools/clusterctl/clusterctl
# shellcheck source=/dev/null
. "$(dirname "$0")/../cluster/lib/node.sh"
# shellcheck source=/dev/null
. "$(dirname "$0")/../cluster/lib/nodes.sh"
: "${work:?}" "${secret:?}" "${CLUSTERD:?}" "${CLUSTERCTL:?}"

is_up() { [ -n "$(status_field "$1" state)" ]; }
leads() {
	timeout=2s of "$1" leader transfer "$1" >/dev/null 2>&1
	[ "$(status_field "$1" state)" = primary ]
}
# outrun LEADER INDEX: writes until the leader's log no longer has the entry after INDEX.
outrun() {
	for _ in $(seq 600); do
		[ "$(status_field "$1" log_first_index)" -gt $(($2 + 20)) ] && return
		of "$1" kv put filler <"$work/value" >/dev/null || fail "cannot write to $1"
	done
	fail "the log of $1 is not compacted"
}
head -c 1000000 /dev/urandom >"$work/value"

CLUSTERD=$old start a --expect 3 --log-tail 0
CLUSTERD=$old start b --expect 3 --log-tail 0 --join "$(address_of a)"
CLUSTERD=$old start c --expect 3 --log-tail 0 --join "$(address_of a)"
until_true "three old servers form a cluster" agree a b c
until_true "a leads" leads a
of a setting set change_bytes_kept 1048576 >/dev/null
index=$(status_field a applied_index)
stop_member c
of a kv put phase 1 >/dev/null
outrun a "$index"
restart c --log-tail 0
until_true "the upgraded server starts" is_up c
same "a new server installs an old leader's snapshot" "$(of c kv get phase)" 1
sqlite3 -cmd ".timeout 10000" "$work/c/catalog.db" "UPDATE kv SET value = 'oops' WHERE key = 'phase'"
serves() { of c kv get phase >"$work/phase" 2>/dev/null; } # The repair closes the connections of clients.
until_true "the changed server responds" serves
same "it detects a change, and repairs itself from an old server" "$(cat "$work/phase")" 1
has "as its log says" "$(cat "$work/c.log")" "replaced it with a snapshot"

of a snapshot save "$work/backup.db" 2>/dev/null || fail "cannot save a backup of an old server"
"$2/tools/clusterctl/clusterctl" snapshot restore "$work/backup.db" --data-dir "$work/back" >/dev/null 2>&1
CLUSTERD=$old start back
same "the old version restores a backup that the new clusterctl saved" "$(of back kv get phase)" 1
stop_member back
finish
