#!/bin/bash
# A kept workflow retains its files and reusable results, and a key outlasts the count. A failed workflow stays until it is purged.
#   retention.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables of the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/nodes.sh"
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/job_words.sh"

start a --program-kept 1s
of a status --wait >/dev/null || fail "the server does not get ready"
cat >"$work/make.flow" <<'END'
import File
process Draw(name: Text) -> File { exec = ["sh", "-c", "head -c 99 /dev/urandom >out; echo out"]  stdout = text  cache = 1h }
workflow Make(name: Text) -> File { Draw(name) }
END
make_file() { of a run "$work/make.flow" "$1" --output-dir "$work/$2" "${@:3}" >/dev/null || fail "cannot make $2"; } # NAME DIRECTORY
has_values() { [ "$(value_of a "$2" | xargs)" = "$1" ]; }                                                             # VALUES SQL

for name in kept lost last; do make_file $name $name --key $name; done
lost=$work/a/programs/$(sha256sum <"$work/lost/out" | cut -c 1-64)
[ -f "$lost" ] || fail "the node lacks $lost"
of a workflow keep kept || fail "cannot keep a workflow"
has "show says that it is kept" "$(of a workflow show kept | xargs)" "kept yes"
has "and so does its JSON" "$(of a workflow show kept -o jsonl)" '"kept":true,"keep_id":1'
same "a list tells which are kept" "$(of a workflow list -o jsonl | grep -o '"kept":[a-z]*' | xargs)" "kept:false kept:false kept:true"
of a workflow keep last
of a workflow keep last --undo || fail "cannot undo keeping"
same "keeping is audited" "$(value_of a "SELECT action || ' ' || object AS row FROM audit WHERE action LIKE 'workflow%'" | xargs)" \
	"workflow keep 1 workflow keep 3 workflow keep --undo 3"
of a workflow start Make gone --key gone --release-files --wait >/dev/null || fail "cannot start with --release-files"
has "keeping warns of files that are gone" "$(of a workflow keep gone 2>&1)" "were released before"
of a workflow keep gone --undo
of a workflow delete gone || fail "cannot delete a workflow"
of a setting set retention_count 1
until_true "the count spares the kept workflow" has_values "1 3" "SELECT id FROM pi_instance ORDER BY 1"
same "a repeated start gets the id of the deleted workflow" "$(of a workflow start Make lost --key lost)" 2
has "but not its result" "$(of a workflow wait 2 2>&1)" "is completed, but"
has "an expired id is explained" "$(of a workflow show 2 2>&1)" retention

until_true "the file of the expired workflow is deleted" test ! -e "$lost"
make_file kept again
cmp "$work"/{kept,again}/out || fail "the result of the kept workflow was not reused"

echo 'workflow Broken() -> Number { fail("declined") }' >"$work/broken.flow"
of a run "$work/broken.flow" --key ran 2>/dev/null
of a workflow start Broken --key paid --wait 2>/dev/null
make_file newest newest --key newest
until_true "only the failure of a run expires" has_values paid "SELECT key FROM pi_instance WHERE state = 'failed'"
has "a purge names what it would give up" "$(of a workflow purge 2>&1)" "give up 1 failed workflows"
of a workflow purge --force || fail "cannot purge"
has_values 0 "SELECT count(*) + (SELECT count(*) FROM remembered_key) AS n FROM pi_instance WHERE state = 'failed'" || fail "the purge leaves something"
finish
