#!/bin/bash
# One job's backup method does no harm: to the other jobs of a shared volume, to its own service, or to the node.
# Usage: backup_methods.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/backup/backup_lib.sh
. "$(dirname "$0")/backup_lib.sh"
installed restic || exit 77

start a --backup-every 5s
of a status --wait >/dev/null
of a secret put pw <password.txt >/dev/null
configure() { backup configure --later --password-secret pw --repository "$@"; }
succeeds "a repository is created" "created" configure "$work/repository"

service() { # NAME SETTINGS [MIN_HEALTHY]
	job_file "$1" "job $1 { type = service exec = [\"sleep\", \"1000\"] update = {min_healthy: ${3:-0s}} $2 }"
	run_job a "$1" >/dev/null
}
remove() { # JOB...: stops them, and deletes the volumes that are then unused
	local job name task
	for job; do of a job stop "$job" >/dev/null && of a job wait "$job" 2>/dev/null; done
	while read -r job name task _; do
		of a volume delete "$job" "$name" --task "$task"
	done < <(of a volume list | grep unused)
}
stops() { # JOB
	value_of a "SELECT count(*) AS n FROM allocation AS a JOIN job AS j ON j.id = a.job
		WHERE j.name = '$1' AND a.error LIKE 'backup:%'"
}

# --- Shared volumes
pair() { # VOLUME METHOD METHOD: the jobs VOLUME_1 and VOLUME_2 mount it; "" is no method
	local job
	for job in "$1_1:$2" "$1_2:$3"; do
		local method=${job#*:}
		service "${job%%:*}" "mounts = {\"/v\": {volume: \"$1\", shared: true}} ${method:+backup = {$1: $method\}}"
		until_true "${job%%:*} runs" task_runs "${job%%:*}"
	done
	echo kept >"a-volumes/all-jobs/$1.0/file"
}
saved() { restic -r repository -p password.txt dump --tag "volume=all-jobs/$1.0" latest /volume.tar | tar -ti | sort | xargs; }
dump='{exec: ["echo"], file: "dump"}'
pair skipped skip skip
pair wanted "" skip
pair unaware stop ""
pair both stop stop
pair dumped "$dump" ""
pair idle "$dump" skip
of a job stop idle_1 >/dev/null
of a job wait idle_1 2>/dev/null
output=$(backup run) || fail "the shared volumes are not saved: $output"
same "a volume is skipped if all its jobs say so" "$(saved skipped)" "./"
same "but not for one of them" "$(saved wanted)" "./ ./file"
has "a job that runs during a stop is reported" "$output" "the job unaware_2 keeps running"
same "every job that asks for a stop gets one" "$(stops both_1) $(stops both_2) $(stops unaware_2)" "1 1 0"
has "a job whose files a dump leaves out is reported" "$output" "may lack the files of dumped_2"
same "without the command's task, the files are saved" "$(saved idle)" "./ ./file"
has "the run does not count the skipped volume" "$output" "with 5 volumes"
has "nor does the list, which counts the reports" "$(backup list -o json)" '"volumes":5,"possibly_inconsistent":3'
remove {skipped,wanted,unaware,both,dumped}_{1,2} idle_2

pair torn "$dump" live
fails "methods that conflict fail the run" "torn_1 and torn_2 conflict" backup run
same "and the files are saved" "$(saved torn)" "./ ./file"
remove torn_{1,2}

until_true "the server has a snapshot" eval 'backup list | grep -q verified'
same "each backup has its own row beside the snapshots" "$(backup list | grep -c '^[0-9T]*Z .* repository')" 2

# --- Stops
service twins 'count = 2 volumes = {data: "data"} backup = {data: stop} backoff = 4s' 8s
until_true "both tasks run" is a 2 "SELECT running AS n FROM job WHERE name = 'twins'"
succeeds "a service is saved during its rollout" "with 2 volumes" backup run
twins="(SELECT id FROM job WHERE name = 'twins')"
same "which completes" "$(value_of a "SELECT count(*) AS n FROM rollout WHERE job = $twins AND state = 'completed'")" 1
same "the first task is back before the second one stops" "$(value_of a "SELECT count(*) AS n FROM allocation AS back,
	allocation AS next WHERE back.job = $twins AND back.task = 0 AND back.attempt = 2
	AND next.job = $twins AND next.task = 1 AND next.attempt = 1 AND back.started_ms <= next.finished_ms")" 1
remove twins

# --- Archives
cat >archive.py <<'PYTHON'
import os
import sys
import tarfile

members = {
    "device": [{"type": tarfile.CHRTYPE}],
    "setuid": [{"mode": 0o4755, "uid": 0}],
    "setgid": [{"mode": 0o2755, "gid": 12345}],
    "capability": [{"pax_headers": {"SCHILY.xattr.security.capability": "x"}}],
    "outside": [{"name": "a/../../b"}],
    "below": [{"type": tarfile.SYMTYPE, "linkname": "/", "name": "./link"}, {"name": "link/file"}],
    "global": [{"mode": 0o4755, "uid": os.getuid()}],
    "good": [
        {"mode": 0o6755 if os.getuid() else 0o755, "uid": os.getuid(), "gid": os.getgid()},
        {"mode": 0o2644, "name": "text", "pax_headers": {"SCHILY.xattr.user.note": "x"}},
        {"type": tarfile.DIRTYPE, "mode": 0o2775, "gid": 12345, "name": 'a "b"\n..'},
        {"type": tarfile.SYMTYPE, "linkname": "../file", "name": "link"},
        {"name": "links/file"},
    ],
}
shared = {"uid": "0"} if sys.argv[1] == "global" else {"comment": "as from git"}
with tarfile.open(fileobj=sys.stdout.buffer, mode="w|", format=tarfile.PAX_FORMAT, pax_headers=shared) as archive:
    for fields in members[sys.argv[1]]:
        member = tarfile.TarInfo("file")
        for name, value in fields.items():
            setattr(member, name, value)
        archive.addfile(member)
PYTHON
volumes='link: "link"' methods='link: {exec: ["tar", "-c", "link"]}'
for name in device setuid setgid capability outside below global good; do
	volumes+=", $name: \"$name\"" methods+=", $name: {exec: [\"python3\", \"$work/archive.py\", \"$name\"]}"
done
service odd "volumes = {$volumes} backup = {$methods}"
until_true "the task runs" task_runs odd
output=$(backup run) && fail "bad archives do not fail the run"
refused() { has "the archive $1 is refused" "$(grep "odd/$1 " <<<"$output")" "$2"; }
refused device "is a device"
refused setuid "sets a user or group ID"
refused setgid "sets a user or group ID"
refused capability "has a capability"
refused outside "in its name"
refused below "below a symbolic link"
refused global "read in different ways"
refused link "only a symbolic link"
has "an ordinary one is not" "$output" "because 8 of its parts"
until_true "the failure is a problem" eval 'of a problems | grep -q odd/'
has "whose cause is whole" "$(of a problems)" "cause:  cannot run the backup command of volume odd/below"
remove odd

# --- Commands that hang
service hung 'volumes = {one: "one", two: "two"} backup = {one: {exec: ["sleep", "1000"], file: "dump"}, two: live}'
until_true "the task runs" task_runs hung
succeeds "the time is limited" "Backups run" configure "$work/repository" --time-limit 40s
fails "a silent command is given up" "hung/one of task 0: it has printed nothing for 10 s" backup run
has "and the other volume is saved" "$(backup list -o jsonl | grep -m 1 repository)" '"state":"incomplete","volumes":1'

# --- Places and times that do not suit
fails "a repository is not put in the data directory" "data directory" configure "$work/a/new/repository"
ln -s a-volumes/hung/two.0 shortcut
fails "nor in a volume" "lies in a volume" configure "$work/shortcut/repository"

of a job stop hung >/dev/null
of a job wait hung 2>/dev/null
rm -r a-volumes/hung/two.0
of a setting set problem_after 0s
run_job a hung >/dev/null
until_true "a missing volume is named as the cause of a problem" eval 'of a problems | grep -q "cause:.*is missing on a"'

of a setting set paused true
for command in run verify "restore --volumes" "configure --password-secret pw --repository $work/other"; do
	# shellcheck disable=SC2086
	fails "a paused cluster refuses backup $command" "paused, so it cannot start" backup $command --timeout 5s
done
service late ""
has "and says why a job waits" "$(of a job status late)" "the cluster is paused"
finish
