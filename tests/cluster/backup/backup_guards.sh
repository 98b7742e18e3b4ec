#!/bin/bash
# A cluster with data gets its first backup, and no ordinary command takes away what its backups need.
# Usage: backup_guards.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
hash restic 2>/dev/null || { echo "skipped: restic is not installed" && exit 77; }
# shellcheck source=tests/cluster/backup/backup_lib.sh
. "$(dirname "$0")/backup_lib.sh"

(umask 077 && head -c 32 /dev/urandom | base64 >cluster.secret)
start a --secret-file "$work/cluster.secret"
of a status --wait >/dev/null
of a setting set problem_after 0s
mkdir host
job_file writer "job writer { type = service  exec = [\"sleep\", \"1000\"]  writable = [\"$work/host\"]  sandbox = true }"
if can_sandbox; then
	run_job a writer >/dev/null
	until_true "a host path without a backup is a problem" has_problem "such as the host path $work/host"
fi
job_file db 'job db { exec = ["touch", "data/rows"] volumes = {data: "data"} backup = {data: live} }'
run_job a db >/dev/null
until_true "data without a backup is a problem" has_problem "such as the volume db/data"
of a secret put pw <password.txt
succeeds "the configuration takes the first backup" "saved the backup" \
	backup configure --repository "$work/repository" --password-secret pw --no-prune --env NOTE=1 --schedule @yearly
has_backup() { ! has_problem backup_missing; }
until_true "which ends the problem" has_backup

# --- omitted options keep their values
declared() { value_of a "SELECT source FROM process WHERE name = 'cluster_backup' ORDER BY version DESC LIMIT 1" | tr -d '\\"'; }
succeeds "a repeat keeps the schedule and the node" 'at "@yearly" on a.' backup configure --time-limit 5h
has "and the variables" "$(declared)" "NOTE: 1"
has "and --no-prune" "$(declared)" "[take]"
same "and takes no backup" "$(backups_listed complete)" 1
succeeds "a --keep option ends --no-prune" "" backup configure --keep-monthly 24 --keep-hourly 2
succeeds "one changes, and an empty one goes" "" backup configure --keep-last 5 --keep-hourly '' --env NOTE=
has "the others stay" "$(declared)" "[take,--keep-last=5,--keep-monthly=24]"
has "so does the time limit" "$(declared)" "timeout = 5h"
of a job stop cluster_backup >/dev/null || fail "cannot stop the backups"
has "the repository counts while the backups are stopped" "$(of a copies)" "repository $work/repository"
succeeds "without options, the default retention applies" "" backup configure --keep-last '' --keep-monthly '' --later
succeeds "one option is added to the default ones" "" backup configure --keep-monthly 12 --later
has "which stay" "$(declared)" "--keep-daily=7"
same "the variable is gone" "$(declared | grep -c NOTE)" 0

# --- the repository's password
version() { value_of a "SELECT group_concat(name || version) AS v FROM secret"; }
printf 'battery staple' >new.txt
fails "the password is not deleted" "password of the backup repository" of a secret delete pw
fails "nor replaced by a wrong one" "has not opened it" of a secret put pw <new.txt
same "the secrets are unchanged" "$(version)" pw1
restic -q -r "$work/repository" -p password.txt key add --new-password-file new.txt >/dev/null || fail "no second key"
succeeds "a value that opens the repository replaces it" "" of a secret put pw <new.txt
same "and only it" "$(version)" pw2
succeeds "--force names what it gives up" "only with the old value" of a secret delete pw --force
succeeds "a missing password can be put" "" of a secret put pw <password.txt

# --- the cluster secret
old=$(value_of a "SELECT lower(key_id) AS id FROM encrypted_value")
new=$(of a cluster-secret add cluster.secret)
until_true "the new secret is used" of a cluster-secret use cluster.secret "$new"
until_true "the values have it" is a 0 "SELECT count(*) AS n FROM encrypted_value WHERE lower(key_id) = '$old'"
first=$(backup list -o jsonl | grep -o '[0-9]\{8\}T[0-9]\{6\}Z')
rotated=$SECONDS
until_true "the next backup has a later id" eval "[ \$SECONDS -gt $((rotated + 1)) ]"
succeeds "a backup is taken after the rotation" "saved the backup" backup run
before=$(cat cluster.secret)
said=$(of a cluster-secret remove cluster.secret "$old" 2>&1) && fail "the secret of a backup is removed"
same "the refusal names the backup that needs the secret" "$(grep -o '[0-9]\{8\}T[0-9]\{6\}Z' <<<"$said")" "$first"
for file in password.txt cluster.secret; do
	fails "--save does not take $file" "exists" of a cluster-secret remove cluster.secret "$old" --save $file
done
same "the file is unchanged" "$(cat cluster.secret)" "$before"
cp -p cluster.secret forced.secret
succeeds "--force names it too" "$first" of a cluster-secret remove forced.secret "$old" --force
succeeds "the repository changes" "" backup configure --repository "$work/second" --later
fails "an earlier repository may need the secret too" "used earlier" of a cluster-secret remove cluster.secret "$old"
succeeds "--save keeps the secret" "" of a cluster-secret remove cluster.secret "$old" --save old.secret
same "which can be added again" "$(of a cluster-secret add cluster.secret --from old.secret)" "$old"
finish
