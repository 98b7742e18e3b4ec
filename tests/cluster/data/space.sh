#!/bin/bash
# `kv delete --prefix`, and that deleted data leaves the catalog's file and its backups.
# Usage: space.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/node.sh"
: "${work:?}" "${data:?}" "${CLUSTERD:?}" "${CLUSTERCTL:?}"
export patience=60 # each MiB that is returned takes two checkpoints

smaller_than() { [ "$(stat -c %s "$1")" -lt $(($2 << 20)) ]; }

start_node
for key in small small0 large/keep; do ctl kv put $key 1 >/dev/null; done
seq 130 | xargs -P 4 -I{} "$CLUSTERCTL" --data-dir "$data" kv put small/{} x >/dev/null || fail "cannot store keys"
from=$(ctl kv put marker 1)
same "the keys with the prefix are deleted" "$(ctl kv delete --prefix small/)" 130
same "the others stay" "$(ctl sql "SELECT count(*) AS n FROM kv" -o jsonl)" '{"n":4}'
ctl kv watch --prefix small/ --from "$from" --count 130 >"$work/events"
same "a watch sees every deletion" "$(grep -c ' delete small/' "$work/events")" 130
same "in batches" "$(cut -d ' ' -f 1 "$work/events" | uniq -c | awk '{ print $1 }' | xargs)" "128 2"
same "no match is not an error" "$(ctl kv delete --prefix small/ -o jsonl)" '{"prefix":"small/","deleted":0}'
has "an empty prefix is refused" "$(ctl kv delete --prefix '' 2>&1)" "must not be empty"
has "so is a prefix with a key" "$(ctl kv delete small --prefix small 2>&1)" "cannot be used with"
has "and neither of them" "$(ctl kv delete 2>&1)" "needs KEY or --prefix"

ctl snapshot save "$work/before.db" 2>/dev/null || fail "cannot save a backup"
head -c 1000000 /dev/urandom >"$work/value"
for i in $(seq 20); do ctl kv put "large/$i/value" <"$work/value" >/dev/null || fail "cannot store a key"; done
stop_node # moves everything from the SQLite WAL into the file
start_node
smaller_than "$data/catalog.db" 30 && fail "the file is too small for this test"
same "the large keys are deleted" "$(ctl kv delete --prefix large/)" 21
ctl snapshot save "$work/backup.db" 2>/dev/null || fail "cannot save a backup"
growth=$(($(stat -c %s "$work/backup.db") - $(stat -c %s "$work/before.db")))
[ "$growth" -lt 100000 ] || fail "the deleted keys have added $growth bytes to the backup"
ctl snapshot inspect "$work/backup.db" >/dev/null || fail "the backup is damaged"
until_true "the file shrinks to the history that watches need" smaller_than "$data/catalog.db" 24
ctl setting set change_bytes_kept 1048576 >/dev/null
for i in 1 2 3; do ctl kv put marker $i >/dev/null; done
until_true "and further when less history is kept" smaller_than "$data/catalog.db" 5
same "the file is intact" "$(sql "PRAGMA integrity_check")" ok
stop_node
finish
