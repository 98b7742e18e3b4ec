#!/bin/bash
# A server whose tables are not what the others have finds out, stops, and does not come back with them.
#   compare.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
. "$(dirname "$0")/../lib/nodes.sh"

number_of() { of "$1" status -o json | grep -o "\"$2\":[0-9]*" | cut -d: -f2; }
compared_after() { [ "$(number_of "$1" compared_index)" -gt "$2" ]; }

start a --expect 3
start b --expect 3 --join "$(address_of a)"
start c --expect 3 --join "$(address_of a)"
until_true "three nodes are a cluster" agree a b c
until_true "all know the newest version of the state machine" eval '[ "$(number_of a machine_version)" -ge 2 ]'
of a kv put color green >/dev/null || fail "nothing can be put"
of a setting set compare_every 1s >/dev/null || fail "it cannot be set how often tables are compared"
for name in a b c; do
	until_true "the tables of $name are what the others have" compared_after $name 0
done

# A server that can open no file for a while leaves it out.
files=$(prlimit --pid "${pid_of[c]}" --nofile --output SOFT --noheadings)
prlimit --pid "${pid_of[c]}" --nofile=3:
until_true "tables that cannot be read now are not compared" grep -q "skipping this replica consistency check" "$work/c.log"
prlimit --pid "${pid_of[c]}" --nofile="$((files)):"
until_true "they are the next time" compared_after c "$(number_of a compared_index)"

# One byte, where SQLite finds nothing wrong with it.
stop_member c
sqlite3 -cmd ".dbconfig enable_trigger off" "$work/c/catalog.db" "UPDATE kv SET value = CAST('grey' AS BLOB) WHERE key = 'color'" || fail "c's catalog cannot be changed"
rm "$work/c/witness" # or the start would notice the change
restart c
ended() { ! kill -0 "${pid_of[c]}" 2>/dev/null; }
until_true "the server with other tables ends" ended
wait "${pid_of[c]}"
same "as one that has failed" $? 1
has "it says why" "$(cat "$work/c.log")" "differ from those of the majority"
"$CLUSTERD" --data-dir "$work/c" --name c --secret-file "$secret" --listen 127.0.0.1:0 >"$work/again.log" 2>&1
same "it does not start again" $? 1
has "and says what to do" "$(cat "$work/again.log")" "Remove its data directory, and let it join with an empty one"

same "the others go on" "$(of a kv get color)" green
rm -r "$work/c"
start c --join "$(address_of a)"
until_true "it joins with an empty directory" eval '[ "$(of c kv get color 2>/dev/null)" = green ]'
before=$(number_of a compared_index)
until_true "and has what the others have" compared_after c "$before"
finish
