#!/bin/bash
# A File is kept and backed up however it has entered a workflow or a key.
# shellcheck disable=SC2034,SC2154 # variables of the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/node.sh"

start_node --program-kept 4s
cd "$work" || exit 1
cat >ways.flow <<'END'
import File
workflow Signalled() -> Bool { f = signal("file") as File  (signal("end") as Bool) after f }
workflow Untyped(value: Json) -> Bool { signal("end") as Bool }
END
ctl process register ways.flow >/dev/null || fail "the workflows are refused"
put() { echo "$1" >"$1" && ctl file put "$1"; }
hash_of() { sha256sum <"$1" | cut -c 1-64; }
id=$(ctl workflow start Signalled)
ctl workflow signal "$id" file "$(put received)" || fail "the signal is refused"
ctl workflow signal "$id" file "$(put queued)" || fail "the second signal is refused"
ctl workflow start Untyped "{\"inner\": [$(put nested)]}" >/dev/null || fail "the argument is refused"
put sorted >/dev/null
ctl workflow start Untyped "{\"name\":\"sorted\",\"sha256\":\"$(hash_of sorted)\",\"size\":7}" >/dev/null
ctl kv put model "$(put keyed)" >/dev/null || fail "the key is refused"
ctl kv put dangling "{\"name\":\"x\",\"size\":1,\"sha256\":\"$(hash_of ways.flow)\"}" >/dev/null
put unused >/dev/null

patience=60 until_true "a file that nothing refers to is deleted" test ! -e "$data/programs/$(hash_of unused)"
has "a backup counts the others" "$(ctl snapshot save backup.db --without-files 2>&1)" "the 5 stored files"
ctl snapshot save backup.db --with-files 2>/dev/null || fail "no backup"
for file in received queued nested sorted keyed; do
	same "the $file file is kept" "$(ctl file get "$(hash_of $file)")" $file
	same "and backed up" "$(cat "backup.db.files/$(hash_of $file)")" $file
done
finish
