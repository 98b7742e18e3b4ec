#!/bin/bash
# Damage that happens while a node runs, or between a crash and the next start: removed files, and changed values in the
# catalog. The node repairs itself or stops, and never serves the changed value.
# shellcheck disable=SC2034,SC2154 # variables of the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/node.sh"
cd "$work" || exit 1

# Overwrites the first byte of every occurrence.
flip() { # TEXT
	local offsets offset
	offsets=$(grep -boa "$1" "$data/catalog.db" | cut -d : -f 1)
	[ -n "$offsets" ] || fail "the catalog does not contain $1"
	for offset in $offsets; do
		printf X | dd of="$data/catalog.db" bs=1 seek="$offset" conv=notrunc status=none
	done
}
logged() { grep -q "$1" node.log; }
restarted_after() { sed -n "\\,$1,,\$p" node.log | grep -q "is ready on"; }
has_sums() { [ -s "$data/catalog.db-sums" ]; }
start_with_sums() {
	rm -f "$data/catalog.db-sums"
	: >node.log
	start_node
	until_true "the pages have sums" has_sums
}

echo "attached text" >note
cat >work.flow <<'END'
import File
process Cat(f: File) -> Text { exec = ["cat", f]  stdout = text  retries = 0 }
process Note() -> Text { exec = ["cat", "note"]  files = ["note"]  stdout = text }
workflow Read(f: File) -> Text { Cat(f) }
workflow Noted() -> Text { Note() }
process FarNote() -> Text { exec = ["cat", "note"]  files = ["note"]  stdout = text  on = "far" }
workflow FarNoted() -> Text { FarNote() }
END
echo 'job once { exec = ["echo", "output"] }' >once.flow
start_node
ctl process register work.flow >/dev/null || fail "the workflows are refused"
ctl kv put invoice "pay 1000" >/dev/null
stop_node

echo "# the catalog"
start_with_sums
kill_node
flip "pay 1000"
start_node
same "a value that changed after a crash is repaired" "$(ctl kv get invoice)" "pay 1000"
logged "does not match its checksum" || fail "the damage is not logged"
stop_node

start_with_sums
flip "pay 1000"
until_true "a running node notices a changed value" restarted_after "does not match its checksum"
same "and repairs it" "$(ctl kv get invoice)" "pay 1000"
stop_node

start_with_sums
stop_node
touch -r "$data/catalog.db" stamp
flip "pay 1000"
touch -r stamp "$data/catalog.db"
rm "$data/witness" # it has no hash of a large catalog either
start_node
until_true "the sums outlast a clean stop" restarted_after "does not match its checksum"
same "and lead to a repair" "$(ctl kv get invoice)" "pay 1000"
rm "$data"/catalog.db*
until_true "a removed catalog is noticed" restarted_after "catalog.db was removed"
same "and rebuilt" "$(ctl kv get invoice)" "pay 1000"
stop_node

start_with_sums
ctl kv put other "$(seq 20000)" >/dev/null
sql "SELECT 1" >/dev/null
sqlite3 "$data/catalog.db" "PRAGMA wal_checkpoint" >/dev/null
kill_node
start_node
! logged "checksum" || fail "another program's checkpoint is taken for damage"
stop_node

rm "$data/witness" # so that the start cannot notice
flip "attached text"
start_node
id=$(ctl workflow start Noted)
until_true "a damaged attachment is noticed" restarted_after "is damaged in the catalog"
same "and repaired" "$(ctl workflow wait "$id")" '"attached text"'

stop_node
sqlite3 "$data/catalog.db" "PRAGMA wal_checkpoint" >/dev/null # A node that stops during a search leaves its WAL.
rm "$data/witness"
flip "attached text"
: >node.log
address=$(head -n 1 "$data/endpoint")
start_node --listen "$address"
"$CLUSTERD" --data-dir agent --listen 127.0.0.1:0 --role agent --name agent --tag far=1 --join "$address" 2>agent.log &
agent=$!
id=$(ctl workflow start FarNoted)
until_true "so is one that an agent asks for" restarted_after "is damaged in the catalog"
same "which then gets it intact" "$(ctl workflow wait "$id")" '"attached text"'
kill "$agent"
wait "$agent"

echo "# removed files"
: >node.log
kill -STOP "$node" # or it may notice first, and release the directory for its restart
rm "$data/lock"
has "a second daemon is refused without the lock file" \
	"$(timeout $((20 * slowness)) "$CLUSTERD" --data-dir "$data" --listen 127.0.0.1:0 2>&1)" "is in use by"
rm -r "$data"/{work,allocations,programs,snapshot,step-logs}
kill -CONT "$node"
until_true "the node notices removed directories" restarted_after "was removed while the node was running"
same "steps work again" "$(ctl workflow start --wait Read note)" '"attached text"'
ctl job run once.flow >/dev/null
ctl job wait once >/dev/null || fail "a task cannot run"
ctl snapshot save backup.db >/dev/null 2>&1 || fail "a backup cannot be saved"

has_ended() { compgen -G "$data/allocations/ended/*" >/dev/null; }
until_true "the task's directory is kept" has_ended
stop_node
touch -d '-400 days' "$data"/allocations/ended/*
start_node
same "its output survives a start with a clock that is far ahead" "$(ctl job logs once)" output

ctl kv put invoice "pay 2000" >/dev/null
rm "$data"/log/*.seg
! "$CLUSTERCTL" --data-dir "$data" --timeout 2s kv put invoice "pay 3000" 2>/dev/null ||
	fail "a write to a deleted log is acknowledged"
wait "$node" && fail "the node stops without an error"
"$CLUSTERD" --data-dir "$data" --salvage saved.db >>node.log 2>&1 || fail "cannot salvage"
same "what was acknowledged can be salvaged" \
	"$(sqlite3 saved.db "SELECT value FROM kv WHERE key = 'invoice'")" "pay 2000"
finish
