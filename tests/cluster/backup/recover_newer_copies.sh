#!/bin/bash
# After the last backup, one volume moves to a node that survives the disaster, and another is created there.
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/backup/backup_lib.sh
. "$(dirname "$0")/backup_lib.sh"
installed restic || exit 77
direct=(--repository "$work/repository" --password-file "$work/password.txt")
join_b() { start b --role agent --join "$(address_of a)"; }
newest_id() { backup list "$@" -o json | grep -o '"id":"[^"]*' | cut -d '"' -f 4 | sort | tail -n 1; }
write() { # JOB NODE WORD
	job_file "$1" "job $1 { volumes = {d: \"d\"} nodes = [\"$2\"] exec = [\"sh\", \"-c\", \"echo $3 >>d/rows\"] }"
	of a job run "jobs/$1.flow" --wait >/dev/null 2>&1 || fail "cannot write $3"
}

start a
of a status --wait >/dev/null
join_b
of a setting set problem_after 100ms
write moved a saved
of a secret put password <password.txt >/dev/null
succeeds "backups are configured" created backup configure --later "${direct[@]:0:2}" --password-secret password --schedule @yearly --no-prune
succeeds "a backup is taken" "with 1 volume" backup run
first=$(newest_id "${direct[@]}")
fails "only a restored cluster takes over" "was not restored" backup take-over
of a volume export moved d | of a volume import moved d --node b 2>/dev/null
write moved b newer
write late b original
kill_member a
kill_member b
rm -r a a-volumes b
mv b-volumes/late late # It appears after its job has run again.

fails "the catalog is restored" "has not started" of a recover "${direct[@]}" -- false
start a
join_b
until_true "the moved volume is a problem" has_problem "volume adopt moved d --task 0 --node b"
fails "recover names the newer copy" "volume adopt moved d --task 0 --node b" of a recover "${direct[@]}"
is a true "SELECT value FROM setting WHERE name = 'paused'" || fail "the cluster is not paused"
until_true "restoring the backup does not end the problem" has_problem "on a may be older than another copy"
succeeds "the copy is chosen" "" of a volume adopt moved d --task 0 --node b
succeeds "recover then completes" "backup take-over" of a recover "${direct[@]}"
write moved b last
same "no write is lost" "$(xargs <b-volumes/moved/d.0/rows)" "saved newer last"

write late a again
stop_member b
mv late b-volumes
join_b
until_true "the volume of a job that the backup lacks is a problem" has_problem "volume adopt late d --task 0 --node b"
succeeds "it can be given up" "no longer reported" of a volume adopt late d
until_true "which ends the problem" eval '! has_problem volume_in_doubt'
same "and deletes nothing" "$(cat b-volumes/late/d.0/rows)" original

backup resume >/dev/null
succeeds "the recovered cluster takes a backup" "saved the backup" backup run
stop_member b
until_true "a node is away" is a 1 "SELECT count(*) AS n FROM node WHERE state = 'alive'"
rm -r a-volumes/moved
succeeds "its volume is restored elsewhere" "restored volume" backup restore --volume moved/d --node a
join_b
until_true "its copy is a problem when it returns" has_problem "volume adopt moved d --task 0 --node b"
stop_member b
rm -r b
join_b
names_b_once() { has_problem "copy on b:" && ! has_problem "b (away)"; }
until_true "and is listed once after a rebuild" names_b_once

# Two clusters are restored from one backup, in a copy of the repository.
cp -r repository shared
succeeds "a sibling is restored" "" of sibling backup restore "${direct[@]}" "$first"
start sibling --name a
until_true "its node is listed" is sibling 1 "SELECT count(*) AS n FROM node WHERE state = 'alive'"
of sibling volume forget moved d 2>/dev/null
succeeds "it uses the copy" "" of sibling backup configure --later --repository "$work/shared" --password-secret password --schedule @yearly --no-prune
of sibling backup resume >/dev/null
succeeds "and takes a backup" "saved the backup" of sibling backup run
stop_member sibling
copy=(--repository "$work/shared" "${direct[@]:2}")
said=$(of fourth recover "${copy[@]}" -- false 2>&1)
has "recover takes the newest backup of two siblings" "$said" "restoring the backup $(newest_id "${copy[@]}")"
has "and warns of the other" "$said" "has taken backups, most recently $(newest_id "${direct[@]}")"

# A drill wrongly takes over, and its parent then takes another backup.
succeeds "a drill is restored" "" of drill backup restore "${direct[@]}"
start drill --name a
until_true "its node is listed" is drill 1 "SELECT count(*) AS n FROM node WHERE state = 'alive'"
for job in moved late; do for name in a drill; do of $name volume forget $job d 2>/dev/null; done; done
succeeds "it takes over" "" of drill backup take-over
succeeds "and keeps one backup" "" of drill backup configure --later "${direct[@]:0:2}" --password-secret password --schedule @yearly --keep-last 1
of drill backup resume >/dev/null
sleep 1 # Times in the repository are whole seconds.
succeeds "the parent takes another" "saved the backup" backup run
sleep 1 # So are ids, and two equal ones are refused with another message.
succeeds "the drill notices" "was still running" of drill backup run
same "and removes none" "$(backup list "${direct[@]}" | grep -c complete)" 4
fails "recover does not choose a branch" "Add the id" of third recover "${direct[@]}"
sees_ancestor() { of drill problems | grep -qF "ancestor_running repository"; }
until_true "the parent's backup is a problem" sees_ancestor
succeeds "another take-over" "" of drill backup take-over
until_true "ends it" eval '! sees_ancestor'
finish
