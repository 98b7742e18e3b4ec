#!/bin/bash
# Contexts and empty nodes that know the id of their cluster accept only that one, or one that was restored from it.
#   cluster_identity.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables shared with the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
. "$(dirname "$0")/../lib/nodes.sh"
. "$(dirname "$0")/../lib/job_words.sh"
patience=60

through() { "$CLUSTERCTL" --context production --timeout $((30 * slowness))s "$@" 2>&1; }
set_context() { "$CLUSTERCTL" context set production --token-file "$work/a/token" "$@" 2>&1; }
id_of() { value_of "$1" "SELECT value FROM meta WHERE key = 'cluster_id'"; }
says() { [[ $(of "$1" status -o json 2>&1) == *"$2"* ]]; } # NODE TEXT
restore() { "$CLUSTERCTL" snapshot restore "$work/backup.db" --data-dir "$work/$1" >/dev/null 2>&1 || fail "cannot restore"; }

for name in a other; do
	start $name
	of $name kv put owner $name >/dev/null || fail "cannot write"
done
id=$(id_of a)
has "a context refuses a malformed id" "$(set_context --address "$(address_of a)" --cluster production)" "32 hexadecimal digits"
has "so does a node" "$("$CLUSTERD" --data-dir "$work/none" --cluster production 2>&1)" "32 hexadecimal digits"

start wiped --cluster "$id"
start misled --cluster "$id" --expect 1 --join "$(address_of other)"
until_true "an empty node founds no cluster" says wiped "waiting for cluster $id"
until_true "and joins no other" says misled "configured for cluster $id"
set_context --address "$(address_of wiped),$(address_of other),$(address_of a)" --cluster "$id"
same "a context skips such nodes, and other clusters" "$(through kv get owner)" a
set_context --address "$(address_of other)" --cluster "$id"
has "or says what it has found" "$(through kv put owner wrong)" "belongs to another cluster"
sed -i 's/,"cluster_id":"[^"]*"//' "$XDG_CONFIG_HOME/clusterd/contexts/production.json"
same "one of release 0.5 accepts any cluster" "$(through kv get owner)" other

printf swordfish | of a secret put password >/dev/null
of a snapshot save "$work/backup.db" 2>/dev/null || fail "cannot save a snapshot"
restore restored
start restored --cluster "$id"
of restored kv put owner restored >/dev/null || fail "cannot write"
set_context --address "$(address_of restored)" --cluster "$id"
same "a context accepts a restored cluster" "$(through kv get owner)" restored
stop_member wiped
restart wiped --cluster "$id" --join "$(address_of restored)"
of wiped status --wait >/dev/null
same "so does an empty node" "$(of wiped kv get owner)" restored
set_context --address "$(address_of a),$(address_of restored)" --cluster "$(id_of restored)"
same "a context of the restored cluster skips the earlier one" "$(through kv get owner)" restored

lacks_secret() { of "$1" problems -o jsonl | grep -q 'secrets_unreadable.*password'; }
has_secret() { is "$1" 0 "SELECT count(*) AS n FROM problem WHERE kind = 'secrets_unreadable'"; }
restore rekeyed
(umask 077 && head -c 32 /dev/urandom | base64 >"$work/new-secret")
secret=$work/new-secret start rekeyed
of rekeyed setting set problem_after 1s >/dev/null || fail "cannot set problem_after"
until_true "a cluster secret that opens no stored secret is a problem" lacks_secret rekeyed
stop_member rekeyed
restart rekeyed
until_true "until the node has the right one" has_secret rekeyed
finish
