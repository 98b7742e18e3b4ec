#!/bin/bash
# A change that another program makes to catalog.db is never served: a server repairs itself from another one, and a
# lone server refuses to start. Usage: catalog_changed.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2154 # variables of node.sh
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/nodes.sh"
: "${work:?}" "${secret:?}" "${CLUSTERCTL:?}"

edit() { sqlite3 -cmd ".timeout 10000" "$work/$1/${3:-catalog.db}" "$2" >/dev/null || fail "sqlite3 cannot run: $2"; }
on_disk() { [ "$(sqlite3 -readonly "$work/$1/catalog.db" "SELECT value FROM kv WHERE key = 'db'" 2>&1)" = prod ]; }
logged() { grep -q "$2" "$work/$1.log"; }
# serves NAME COMMAND...: the command fails while the node is down, but a wrong value fails the test.
serves() {
	local got
	got=$(timeout=1s of "$@" 2>/dev/null) || return 1
	[[ $got == *prod* ]] || fail_with "$1" "$1 served: $got"
}
refusal() { timeout $((20 * slowness)) "$CLUSTERD" --data-dir "$work/$1" --secret-file "$secret" --listen 127.0.0.1:0 2>&1 || :; }
compared_after() { [ "$(status_field "$1" compared_index)" -gt "$2" ]; }

start a --expect 3
start b --expect 3 --join "$(address_of a)"
start c --expect 3 --join "$(address_of a)"
until_true "three servers form a cluster" agree a b c
of a kv put db prod >/dev/null
for name in a b c; do until_true "$name has the key" on_disk $name; done

edit b "ANALYZE; PRAGMA wal_checkpoint(TRUNCATE); VACUUM"
of b kv put other 1 >/dev/null
same "maintenance does not stop a node" "$(of b kv get other) $(grep -c 'another program has written' "$work/b.log")" "1 0"

edit a "UPDATE kv SET value = 'oops'"
until_true "a running server repairs itself before a read" serves a --consistency local kv get db
until_true "it logs the repair" logged a "(kv); replaced it with a snapshot"
until_true "the cluster has a leader" agree a b c
edit b "UPDATE kv SET value = 'oops'"
until_true "a running server repairs itself before a query" \
	serves b --consistency local sql "SELECT value FROM kv WHERE key = 'db'"

# Only a and b acknowledge this key. b then crashes and is changed, and its only source is c, which lacks the key.
until_true "the cluster has a leader" agree a b c
stop_member c
of a kv put acknowledged yes >/dev/null || fail "two servers cannot commit"
kill_member b
kill_member a
edit b "DROP TABLE meta; DELETE FROM kv"
restart b
until_true "with no other server running, it waits" logged b "waiting for a snapshot"
restart c
until_true "it repairs itself from a server that has no quorum" serves b kv get db
same "and has kept the entries that it acknowledged" "$(of b kv get acknowledged)" yes

edit a "DELETE FROM kv"
restart a
until_true "a server that was changed while stopped repairs itself" serves a --consistency local kv get db
of a setting set compare_every 1s >/dev/null
index=$(status_field a applied_index)
for name in a b c; do
	until_true "$name is ready" of $name status --wait >/dev/null
	until_true "the tables of $name match the majority's" compared_after $name "$index"
done

start agent --role agent --join "$(address_of a)"
of agent status --wait >/dev/null
has "an agent has no file that could answer a query wrongly" \
	"$(sqlite3 -readonly "$work/agent/catalog.db" "SELECT count(*) FROM kv" 2>&1)" "unable to open"
stop_member agent
edit agent "INSERT INTO setting VALUES ('a', 'b')" agent.db
mv "$work/agent/agent.db" "$work/agent/catalog.db" # An earlier release has left it under this name.
restart agent --role agent --join "$(address_of a)"
until_true "an agent discards its changed catalog" logged agent "discarding this node's copy"
until_true "and carries on" serves agent kv get db
same "under the name for agents" "$(cd "$work/agent" && echo ./*.db)" ./agent.db

start lone
of lone kv put db prod >/dev/null
stop_member lone
edit lone "UPDATE kv SET value = 'oops'"
has "a lone server refuses to start" "$(refusal lone)" "another program has written to the catalog (kv)"
has "and explains how to undo the change" "$(refusal lone)" "delete catalog.db"
"$CLUSTERD" --data-dir "$work/lone" --salvage "$work/salvage.db" >/dev/null || fail "it cannot be salvaged"
of kept snapshot restore "$work/salvage.db" >/dev/null 2>&1 || fail "the salvaged file cannot be restored"
start kept
same "salvaging keeps the change" "$(of kept kv get db)" oops
rm "$work"/lone/catalog.db*
restart lone
until_true "rebuilding from the log undoes it" serves lone kv get db
stop_member lone
edit lone "CREATE INDEX report ON kv (value); ANALYZE; VACUUM"
restart lone
until_true "the only server starts after maintenance" serves lone kv get db
same "it has kept its catalog, with the index" "$(of lone sql -o jsonl "SELECT name FROM sqlite_schema WHERE name = 'report'")" '{"name":"report"}'
of lone sql "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n, kv" >/dev/null 2>&1 &
sleep 0.5 # The query must not keep the stopping node from noting the catalog's checksum.
stop_member lone
wait $!
edit lone "ANALYZE"
perl -0777 -pi -e 's/prod/prof/g' "$work/lone/catalog.db"
restart lone
until_true "damage beside maintenance is still found" logged lone "so it is damaged"
until_true "and repaired" serves lone kv get db
has "sql --help names the file" "$("$CLUSTERCTL" sql --help | xargs -0)" catalog.db
finish
