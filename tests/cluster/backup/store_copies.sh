#!/bin/bash
# A replica of the store that has gone with its member is noticed by `copies`, `problems`, `status --wait`, `member remove` and
# backups. unit/copy_inventory has the rules. The replicas are agents, so that no quorum is at stake.
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/backup/backup_lib.sh
. "$(dirname "$0")/backup_lib.sh"
installed restic || exit 77

must() { "$@" >said 2>&1 || fail "$*: $(tail -n 20 said)"; }
agent() { start "$1" --role agent --join "$(address_of a)" "${@:2}" && must of "$1" status --wait; }
store_is() { [ "$(of a copies | sed -n 's/^store  *//p' | xargs)" = "$1" ]; }
has_failed() { of a member list | grep -w "$1" | grep -qw failed; }
no_problem() { ! has_problem "$1"; }
wipe() { stop_member "$1" && rm -r "${work:?}/$1"; }
saves_key() { restic -r repository -p password.txt dump --tag clusterd latest /cluster/store.db | grep -qa open; }

start a
must of a status --wait
must of a setting set problem_after 0s
must of a secret put password <password.txt
must of a backup configure --later --repository "$work/repository" --password-secret password --schedule @yearly --keep-last 1 --node a
agent b --extension store
must of b store put sensors door open
rarely=(--extension store --extension-option store.sync_interval=1d)
agent c "${rarely[@]}"
same "status --wait brings the first copy, whatever the interval" "$(of c store get sensors door)" open
until_true "both replicas are whole" store_is "2 2 b, c"

agent f --extension store
must of f extension unload store
until_true "an unloaded replica may have writes of its own" eval 'of a copies | grep -q "^f .* no  *may have writes"'
fails "which its leave cannot hand over" "only copy of: its last writes to the store" of f member leave
succeeds "a forced leave names them" "leaves with: its last writes to the store" of f member leave --force

stop_member c
must of b store put sensors roof dry
agent c "${rarely[@]}"
until_true "a replica that has been away is behind" store_is "1 2 b, c (behind)"
same "copies has sent it the missing write" "$(of c store get sensors roof)" dry
has "so the other may not be lost" "$(of a copies | grep '^b ' | xargs)" "b alive no has the last copy of: store"
kill_member b
must of c store put sensors gate shut
agent b "${rarely[@]}"
until_true "each lacks a write of the other" store_is "0 2 b (behind), c (behind)"
agent e "${rarely[@]}"
same "a first copy has the writes of every replica" "$(of e store get sensors door roof gate -o jsonl | wc -l)" 3
kill_member e
until_true "e has failed" has_failed e
must of a member remove e
must of a store forget e
must backup run
same "a backup lets a replica catch up" "$(restic -r repository -p password.txt dump --tag clusterd latest /cluster/store.db | grep -aoE 'dry|shut' | sort -u | xargs)" "dry shut"
until_true "both replicas have caught up" eval 'of b rpc call store sync "" && of c rpc call store sync "" && store_is "2 2 b, c"'
has "either may be lost" "$(of a copies -o json)" '"node":"c","id":'"$(value_of a "SELECT id FROM node WHERE name = 'c'")"',"state":"alive","may_lose":true'

stop_member c
until_true "a replica is down" store_is "1 2 b, c (down)"
has "so the other has the last copy" "$(of a copies | grep '^b ' | xargs)" "b alive no has the last copy of: store"
has "and its own last writes are unknown" "$(of a copies | grep '^c ' | xargs)" "c down no may have writes to the store"
must no_problem replica_lost
must of a member remove c
until_true "a removed replica is a problem" has_problem "replica_lost c"
must of a store forget c
until_true "which store forget ends, also on a node without the store" no_problem replica_lost
same "the replicas forget it too" "$(of b store replicas -o jsonl | wc -l)" 1
fails "a replica is forgotten only once" "has no replica c" of a store forget c
fails "and not while it runs" "because it is alive" of a store forget b
must backup run
must saves_key

wipe b
agent b
has "status --wait warns a rebuilt node" "$(cat said)" "the former b had a replica of the store"
must has_problem "replica_lost b"
ok "and the problem is listed by then"
until_true "the former member has failed" has_failed b
succeeds "removing the former member names its data" "b has the last copy of the store" of a member remove b
fails "a backup without the store is incomplete" "b (gone)" backup run
must of b extension load store
must of b status --wait
until_true "an empty successor is not whole" eval 'of a copies | grep -q "^store  *0  *1 .*b (copying)"'
mkdir flaky
printf '#!/bin/sh\ncase "$*" in *--include=*store.db) exit 1 ;; esac\nexec %s "$@"\n' "$(command -v restic)" >flaky/restic
chmod +x flaky/restic
PATH=$work/flaky:$PATH fails "a restore does not go on without the earlier store" "give the store up with --without-store" \
	of drill backup restore --repository "$work/repository" --password-file password.txt
fails "nor does it complete a backup" "b (copying)" backup run
echo good >saved.db
fails "or replace a saved file" "does not have its first copy" of b store backup saved.db
same "which stays as it is" "$(cat saved.db)" good
succeeds "a restore takes the store from an earlier backup" "the store is taken from the backup" \
	of drill backup restore --repository "$work/repository" --password-file password.txt
must grep -qa open drill/extensions/store/store.db

export CLUSTERD_DATA_DIR=$work/b RESTIC_REPOSITORY=$work/repository RESTIC_PASSWORD_FILE=$work/password.txt
ID=$(backup list -o jsonl | grep -m 1 '"location":"repository","state":"complete"' | sed 's/.*"id":"\([^"]*\)".*/\1/')
export DIR=$work/b ID
must eval "$(recipe store)"
unset CLUSTERD_DATA_DIR RESTIC_REPOSITORY RESTIC_PASSWORD_FILE
same "the manual's recipe brings the store back" "$(of b store get sensors door)" open
until_true "and ends the problem" no_problem replica_lost
must backup run
must saves_key

rm b/extensions/store/store.db*
must store_is "1 1 b"
must grep -qa open b/extensions/store/store.db
ok "a running replica writes its deleted file again"

must of b extension unload store
must store_is "0 1 b (unloaded)"
fails "a backup without an unloaded store is incomplete" "b (unloaded)" backup run
rm b/extensions/store/store.db*
must of b extension load store
until_true "the only replica without its file is a problem" has_problem "replica_lost b"
must store_is "0 1 b (missing)"
fails "and completes no backup" "b (missing)" backup run
fails "nor does it leave" "only copy of: the store" of b member leave
fails "nor is it forgotten" "no running replica has a copy of the store" of a store forget b
must backup forget-store
until_true "until it is forgotten" store_is "1 1 b"
must backup run
must of b member leave

agent d --extension store
until_true "a replica with nothing to copy is whole" store_is "1 1 d"
must of d extension unload store
head -c 8192 /dev/urandom >d/extensions/store/store.db
must of d extension load store
until_true "the damage of the only replica is a problem" has_problem "replica of the store is damaged"
wipe d
agent d
must has_problem "replica_lost d"
must of d member leave
until_true "the successor has left" is a 0 "SELECT count(*) AS n FROM node WHERE name = 'd' AND state = 'alive'"
must store_is "0 1 d (gone)"
ok "its leave does not give up its predecessor's replica"
finish
