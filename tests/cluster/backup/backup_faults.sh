#!/bin/bash
# A backup does not pass for more than it is: damaged archives, skipped and shared volumes, and a run that cannot start.
# Usage: backup_faults.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/backup/backup_lib.sh
. "$(dirname "$0")/backup_lib.sh"
installed restic || exit 77

start a
of a status --wait >/dev/null
keep() { # METHODS
	job_file keep "job keep { type = service volumes = {one: \"one\", two: \"two\"} backup = {$1}
		exec = [\"sleep\", \"1000\"] }"
	run_job a keep >/dev/null
	until_true "the task runs" task_runs keep
}
cut_at() { echo "{exec: [\"sh\", \"-c\", \"tar -cC one text zeros | head -c $1\"]}"; } # BYTES
backup_has_failed() { of a problems | grep -q backup_failed; }

keep "one: live, two: skip"
echo precious >a-volumes/keep/one.0/text
head -c 200000 /dev/zero >a-volumes/keep/one.0/zeros
of a secret put pw <password.txt >/dev/null
succeeds "a repository is created" "created" backup configure --later --repository "$work/repository" --password-secret pw
succeeds "the first backup is good" "saved the backup" backup run

keep "one: $(cut_at 1024), two: $(cut_at 102400)"
output=$(backup run) && fail "archives that are cut short do not fail the run"
has "an archive that ends between two files" "$output" "keep/one of task 0: the command's archive is incomplete"
has "one that ends within a file of zeros" "$output" "keep/two of task 0: the command's archive is incomplete"
until_true "the failure is a problem" backup_has_failed
has "which has the first cause" "$(of a problems)" "cannot run the backup command of volume keep/one"

keep "one: skip, two: skip"
succeeds "volumes are skipped" "saved the backup" backup run
of a job stop keep >/dev/null
of a job wait keep 2>/dev/null
for name in one two; do of a volume delete keep $name || fail "cannot delete a volume"; done
fails "a skipped volume is not restored alone" "has skipped volume keep/one" backup restore --volume keep/one
first=$(backup list -o jsonl | grep '"complete"' | tail -n 1 | cut -d '"' -f 4)
succeeds "an earlier backup has it" "restored volume keep/one" backup restore "$first" --volume keep/one
same "with its files" "$(cat a-volumes/keep/one.0/text)" precious

# --- Shared volumes. `dirty` exists only while the writer runs.
share() { # METHOD
	job_file writer "job writer { type = service backup = {common: $1} backoff = 100ms update = {min_healthy: 0s}
		mounts = {\"/common\": {volume: \"common\", shared: true}}
		exec = [\"sh\", \"-c\", \"cd /common; trap 'rm dirty; exit' TERM; touch dirty kept; sleep 1000 & wait\"] }"
	run_job a writer >/dev/null
	until_true "the writer runs" test -e a-volumes/all-jobs/common.0/dirty
}
saved_files() {
	restic -r repository -p password.txt dump --tag volume=all-jobs/common.0 latest /volume.tar | tar -ti | sort | xargs
}
job_file reader 'job reader { type = service exec = ["sleep", "1000"] backup = {common: skip}
	mounts = {"/common": {volume: "common", shared: true}} }'
share stop
run_job a reader >/dev/null
until_true "the reader runs" task_runs reader
succeeds "a shared volume is saved" "saved the backup" backup run
same "while the job that asks for it is stopped" "$(saved_files)" "./ ./kept"
same "and no other" "$(value_of a "SELECT count(*) AS n FROM allocation AS a JOIN job AS j ON j.id = a.job WHERE j.name = 'reader'")" 1
share '{exec: ["ls", "/common"], file: "listing"}'
until_true "the writer runs again" task_runs writer
succeeds "a command saves it too" "saved the backup" backup run
same "with its output" "$(saved_files)" "./ ./listing"

keep "one: live, two: stop"
rm a-volumes/keep/.{one,two}.0.stamp
mv a-volumes/all-jobs/.common.0.stamp stamp
output=$(backup run --timeout $((60 * slowness))s)
has "volumes in doubt make a backup incomplete, whatever their method" "$output" "incomplete, because 3 of its parts"
of a job stop keep --wait >/dev/null
fails "a command does not save a directory that may not be the volume" "common of task 0: the directory on its node has no stamp" backup run
of a job stop writer --wait >/dev/null
of a job stop reader --wait >/dev/null
fails "nor are its files saved" "cannot read volume all-jobs/common of task 0: the directory on its node has no stamp" backup run
same "the last good copy stays" "$(saved_files)" "./ ./listing"

of a node drain a >/dev/null 2>&1
fails "a run that cannot start says so" "cluster_backup: waiting: " backup run --timeout 3s
finish
