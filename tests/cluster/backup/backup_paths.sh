#!/bin/bash
# A host path is saved only by its method, and is named until it has one.
# Usage: backup_paths.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/backup/backup_lib.sh
. "$(dirname "$0")/backup_lib.sh"
installed restic && installed busybox || exit 77
[ "$(id -u)" = 0 ] || { echo "skipped: only a root daemon can run this image" && exit 77; }
mkdir -p base/bin
cp "$(command -v busybox)" base/bin/
for name in sh sleep rm touch echo; do ln -s busybox base/bin/$name; done
python3 "$here/../images/make_image.py" jobs/image.tar '{"Env": ["PATH=/bin"]}' base || fail "cannot build an image"
service='type = service image = "oci-archive:image.tar"'
chmod 711 "$work"
mkdir -m 777 stopped dumped unnamed skipped viewed
export RESTIC_REPOSITORY=$work/repository RESTIC_PASSWORD_FILE=$work/password.txt

start a
of a status --wait >/dev/null
of a secret put pw <password.txt >/dev/null
succeeds "a repository is created" "created" backup configure --repository "$work/repository" --password-secret pw --no-prune
# `dirty` exists only while the task runs.
job_file db "job db { $service backoff = 1ms update = {min_healthy: 0s}
	mounts = {\"/s\": {host: \"$work/stopped\"}, \"/d\": {host: \"$work/dumped\"}, \"/u\": {host: \"$work/unnamed\"},
		\"/k\": {host: \"$work/skipped\"}, \"/v\": {host: \"$work/viewed\", read_only: true}}
	backup = {\"$work/stopped\": stop, \"$work/dumped\": {exec: [\"echo\", \"a dump\"], file: \"dump\"}, \"$work/skipped\": skip}
	exec = [\"sh\", \"-c\", \"cd /s; trap 'rm dirty; exit' TERM; touch dirty kept; sleep 1000 & wait\"] }"
run_job a db >/dev/null
until_true "the task runs" test -e stopped/kept
output=$(backup run) || fail "the run has failed: $output"
has "two paths are saved" "$output" "with 2 volumes"
same "one is named as left out" "$(grep -o 'the path .* is left out' <<<"$output")" "the path $work/unnamed on a is left out"
until_true "the task is back" test -e stopped/dirty

restore() { # PATH
	local node=a path=$1
	rm -r "$path" && mkdir "$path" && eval "$(recipe path)"
}
of a job stop db >/dev/null
of a job wait db 2>/dev/null
restore "$work/stopped" || fail "cannot restore a path"
restore "$work/dumped" || fail "cannot restore a dump"
same "the files were copied at rest" "$(ls stopped)" kept
same "the dump is there" "$(cat dumped/dump)" "a dump"

stop_member a
restart a --sandbox-strict --sandbox-image-root --sandbox-writable "$work/stopped"
of a status --wait >/dev/null
job_file db "job db { $service mounts = {\"/s\": {host: \"$work/stopped\"}} backup = {\"$work/stopped\": live} exec = [\"sleep\", \"1000\"] }"
run_job a db >/dev/null
until_true "the task runs on a strict node" task_runs db
fails "which does not read the path for it" "sandbox-strict; save it with a command" backup run
finish
