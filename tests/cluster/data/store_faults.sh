#!/bin/bash
# The store with wrong clocks, nodes that restart alone, leave or have no store, copied files, backups and binary values.
#   store_faults.sh CLUSTERD CLUSTERCTL WALL_SHIFT_LIBRARY
# shellcheck disable=SC2034,SC2154 # variables shared with the sourced files
CLUSTERD=$1 CLUSTERCTL=$2 SHIFT=$3
# shellcheck source=/dev/null
. "$(dirname "$0")/store_lib.sh"
patience=40

launch() {
	ASAN_OPTIONS=${ASAN_OPTIONS:-}:verify_asan_link_order=0 LD_PRELOAD=$SHIFT WALL_SHIFT_FILE=$work/$1.shift exec "${@:2}"
}
shift_clock() { echo "$2" >"$work/shift" && mv "$work/shift" "$work/$1.shift"; } # NODE SECONDS
reload() { # NODE OPTION…
	of "$1" extension unload store >/dev/null 2>&1
	must of "$1" extension load store "${@:2}"
}
agent() { start "$1" --role agent --join "$(address_of a)" && must of "$1" status --wait; }
file_of() { echo "$work/$1/extensions/store/store.db"; }
replica_id() { sqlite3 "$(file_of "$1")" 'SELECT replica FROM state'; }
ids_differ() { [ "$(replica_id "$1")" != "$(replica_id "$2")" ]; }
writes() { of "$1" store put s "${@:2}" 2>/dev/null; }

# Only a is a server, so that the clocks of the others do not affect Raft.
mkdir "$work/own"
start a --extension-dir "$work/own"
must of a status --wait
for name in b c plain; do agent "$name"; done
must of a extension load store sync_interval=1d
ok "a bundled extension is found despite --extension-dir"
refused 1 "$work/own/missing.so does not exist" of a extension load missing
must of a store put s first v
for name in b c; do reload "$name" sync_interval=1d; done
for name in a b c; do until_true "$name counts only the nodes with the store" counts "$name" a b c; done
# A read at `quorum` counts a new replica only after it has copied the others, which takes rounds.
for name in a b c; do until_true "$name has copied the others" is_settled "$name" >/dev/null; done
must of a store put s k v --level all

# Binary values
printf '\377\0a\001' | must of a store put s binary
printf '\377\0a\001' | must of a kv put binary
must of a kv put text é
encoded='"value":null,"base64":"/wBhAQ=="'
same "store get" "$(of a store get s binary -o json)" "{\"key\":\"binary\",$encoded}"
same "store get of several keys" "$(of a store get s k binary -o jsonl | xargs -d '\n')" \
	"{\"key\":\"k\",\"value\":\"v\"} {\"key\":\"binary\",$encoded}"
has "kv get" "$(of a kv get binary -o json)" "$encoded"
has "kv watch" "$(of a kv watch binary --state --count 1 -o jsonl)" "$encoded"
has "kv list" "$(of a kv list binary -o json)" '"base64":"/wBhAQ=="}'
same "text has no base64" "$(of a kv list text -o json | grep -c base64)" 0

# A level succeeds if enough replicas answer.
reload a sync_interval=1d timeout=2s
kill -STOP "${pid_of[c]}"
for key in 1 2 3 4 5; do must of a store put s "$key" v --level quorum; done
kill -CONT "${pid_of[c]}"
ok "a quorum does not depend on a node that hangs"
reload a sync_interval=1d
until_true "the node is back" all_see 4 alive a b c
must of c extension unload store
for key in 1 2 3 4 5; do must of a store get s "$key" --level quorum; done
refused 1 "level all was not reached: node c" of a store put s k v --level all
reload c sync_interval=1d

# A later write wins against one from a clock that is ahead. Each round is further ahead than any clock has seen.
for ahead in 10 20 30; do
	shift_clock c "$ahead"
	must of c store put s skewed old
	must of a store delete s skewed --level all
	refused 1 "has no key" of b store get s skewed --level all
done
shift_clock c 0

# A clock that was a year ahead is corrected, without a restart.
for name in a b c; do reload "$name" sync_interval=50ms; done
shift_clock c 31536000
must of c store put s future v
shift_clock c 0
must of c store put s later v
until_true "a write after the correction is replicated" holds a later v
until_true "and so is the one from the future" holds a future v
must of a store put s future new --level all
must holds c future new

# A clock that is behind is no reason to change timestamps.
rewinds() { grep -c 'gave new timestamps' "$work/c.log"; }
before=$(rewinds)
shift_clock c -3600
until_true "a node runs with its clock behind" metric_reaches a sync_rounds $(($(metric a sync_rounds) + 30))
must holds c future new
same "and keeps its timestamps" "$(rewinds)" "$before"
shift_clock c 0

# A value that has changed on disk
must of a store put s pay 1000 --level all
must of b extension unload store
sqlite3 "$(file_of b)" "UPDATE records SET value = CAST('9000' AS BLOB) WHERE value = CAST('1000' AS BLOB)"
reload b sync_interval=1d
refused 1 "key pay of keyspace s is damaged" of b store get s pay
must metric_is b damaged 1
reload b sync_interval=1ms
until_true "it is repaired from another replica" holds b pay 1000
must metric_is b damaged 0
reload b sync_interval=50ms

# A node that returns with a new id replaces its old self.
kill_member c
until_true "c is down" all_see 1 failed a
rm -r "$work/c"
agent c
reload c sync_interval=50ms
until_true "the old id is not counted" counts a a b c
until_true "level all works again" writes a k v --level all

# Backups, and a node that starts with one
head -c 400000 /dev/urandom >"$work/large"
for key in 1 2 3 4; do must of a store put large "$key" <"$work/large"; done
must of a store backup "$work/backup.db"
same "the backup is intact" "$(sqlite3 "$work/backup.db" 'PRAGMA integrity_check')" ok
refused 1 "cannot write" of a store backup "$work/missing/backup.db"
refused 1 "the backup expired" of a rpc call store backup 0123456701234567
for name in d e; do
	agent "$name"
	mkdir -p "$work/$name/extensions/store"
	cp "$work/backup.db" "$(file_of "$name")"
done
sqlite3 "$(file_of e)" 'DROP TABLE owner'
reload d sync_interval=1d
of d store get large 4 | cmp - "$work/large" || fail "the backup has a different value"
must ids_differ a d
reload e sync_interval=1d
must holds e first v
until_true "a copy that does not name its owner gets another id too" ids_differ a e

# Leaving. Nobody pulls, so only the handover can move the writes.
for name in a b c; do reload "$name" sync_interval=1d; done
for key in 5 6 7; do must of d store put large "$key" <"$work/large"; done
must of d store put s last words
must of d store delete s first
must of d member leave
must holds b last words
must lacks b first
of a store get large 7 | cmp - "$work/large" || fail "the handover changed a value"
until_true "a node that left is not counted" counts a a b c e
refused 1 "last voter" of a member leave
must of a store put s stays v

# Replicas that are down count, also after a restart.
refused 1 "because it is alive" of a store forget e
refused 1 "has no replica" of a store forget nobody
for name in a b c; do until_true "$name has copied the others" is_settled "$name" >/dev/null; done
stop_member e
is_down() { of a store replicas | grep -q "^$1 .*down"; }
until_true "e is down" is_down e
refused 1 "level all needs 4 nodes" of a store put s k v --level all
must of a store forget e
until_true "the others learn that it is forgotten" counts b a b c
must of a store put s k v --level all
for name in a b c; do until_true "$name has copied the others" is_settled "$name" >/dev/null; done
for name in a b c plain; do kill_member "$name"; done
restart a
until_true "a restarts alone" holds a stays v
for level in quorum local_quorum each_quorum all; do
	refused 1 "level $level needs" of a store put s k v --level "$level"
done
refused 1 "the node stays" of a member leave
refused 1 "clusterctl node retire a" of a member leave
must of a extension unload store
echo garbage >>"$work/a/extensions/store/replicas"
reload a
refused 1 "the list of replicas is damaged" of a store get s k --level quorum
restart b --role agent --join "$(address_of a)"
until_true "two of three are a quorum" writes a k v --level quorum
must counts a a b c
for name in a b; do stop_member "$name" || fail_with "$name" "$name did not stop cleanly"; done
finish
