#!/bin/bash
# A host path is saved by its method, or else live, but only while it is the directory that its task has used.
# Usage: backup_paths.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/backup/backup_lib.sh
. "$(dirname "$0")/backup_lib.sh"
installed restic && installed busybox && can_sandbox || exit 77
[ "$(id -u)" = 0 ] || { echo "skipped: only a root daemon can run this image" && exit 77; }
mkdir -p base/bin
cp "$(command -v busybox)" base/bin/
for name in sh sleep rm touch echo; do ln -s busybox base/bin/$name; done
python3 "$here/../images/make_image.py" jobs/image.tar '{"Env": ["PATH=/bin"]}' base || fail "cannot build an image"
service='type = service image = "oci-archive:image.tar"'
chmod 711 "$work"
mkdir -m 777 stopped dumped unnamed skipped viewed a,b a_b written
export RESTIC_REPOSITORY=$work/repository RESTIC_PASSWORD_FILE=$work/password.txt

start a
of a status --wait >/dev/null
of a secret put pw <password.txt >/dev/null
succeeds "a repository is created" "created" backup configure --later --repository "$work/repository" --password-secret pw --keep-last 1
job_file part "job part { type = service exec = [\"true\"] mounts = {\"/m\": {volume: \"m\", shared: true, path: \"p\"}}
	backup = {m: {exec: [\"dump\"]}} }"
fails "a command cannot stand for more than its job mounts" "mounts only a" clusterctl --data-dir "$work/a" job run jobs/part.flow
touch a,b/comma a_b/underscore
echo saved >single
# `dirty` exists only while the task runs.
job_file db "job db { $service backoff = 1ms update = {min_healthy: 0s}
	mounts = {\"/s\": {host: \"$work/stopped\"}, \"/d\": {host: \"$work/dumped\"}, \"/u\": {host: \"$work/unnamed\"},
		\"/k\": {host: \"$work/skipped\"}, \"/v\": {host: \"$work/viewed\", read_only: true}}
	writable = [\"$work/a,b\", \"$work/a_b\", \"$work/written\", \"$work/single\"]
	backup = {\"$work/a,b\": live, \"$work/a_b\": live, \"$work/single\": stop,
		\"$work/stopped\": stop, \"$work/dumped\": {exec: [\"echo\", \"a dump\"], file: \"dump\"}, \"$work/skipped\": skip}
	exec = [\"sh\", \"-c\", \"cd /s; trap 'rm dirty; exit' TERM; touch dirty kept; sleep 1000 & wait\"] }"
run_job a db >/dev/null
until_true "the task runs" test -e stopped/kept
output=$(backup run) || fail "the run has failed: $output"
has "seven paths are saved" "$output" "with 7 volumes"
same "two of them without a method" "$(grep -o 'the path .* was copied live' <<<"$output")" "the path $work/unnamed on a was copied live
the path $work/written on a was copied live"
of a setting set problem_after 0s
until_true "which is a problem" has_problem "volume_unprotected $work/written"
until_true "the task is back" test -e stopped/dirty

mv written unmounted && mkdir -m 777 written
fails "another directory in a path's place fails the backup" "written on a: it is not what its tasks have used" backup run
until_true "and the task waits for it" eval 'of a job status db 2>&1 | grep -q "a host path of task 0 is not the one"'
has "copies does not count it" "$(of a copies | grep -F "$work/written " | xargs)" "0 1 a (missing)"
of a host-path adopt "$work/written" --node a || fail "cannot adopt the directory"
until_true "the task starts when that directory is adopted" test -e stopped/dirty
succeeds "and backups are complete again" "with 7 volumes" backup run
until_true "the task is back again" test -e stopped/dirty

restore() { # PATH
	local node=a path=$1
	touch "$path/newer" && eval "$(recipe path)"
}
of a job stop db >/dev/null
of a job wait db 2>/dev/null
mkdir -m 777 results scratch archive
job_file once "job once { exec = [\"true\"] writable = [\"$work/results\", \"$work/scratch\", \"$work/archive\"] }"
of a job run jobs/once.flow --wait >/dev/null 2>&1 || fail "the batch job fails"
of a host-path forget "$work/dumped" --node a || fail "cannot forget a path"
rmdir scratch && mv archive unmounted-archive && mkdir -m 777 archive
job_file again "job again { exec = [\"true\"] writable = [\"$work/archive\"] }"
of a job run jobs/again.flow --wait >/dev/null 2>&1 || fail "a batch job does not start in a new directory"
fails "a bare mount point displaces no backup of a batch job's path" "archive on a: it is not what its tasks have used" backup run
of a host-path forget "$work/archive" --node a || fail "cannot forget a batch job's path"
succeeds "the last copy of a forgotten path is kept" "a:$work/dumped is not in this backup" backup run
same "the paths of ended jobs are saved, unless a batch job's is deleted" "$(backup list -o jsonl | grep -m 1 '"repository"' | grep -o '"volumes":[0-9]*')" '"volumes":7'
job_file named "job named { exec = [\"true\"] writable = [\"$work/archive\"] backup = {\"$work/archive\": live} }"
of a job run jobs/named.flow --wait >/dev/null 2>&1 || fail "the batch job with a method fails"
mv archive unmounted-named && mkdir archive
fails "a batch job's path with a method must be there" "archive on a: it is not what its tasks have used" backup run
of a host-path forget "$work/archive" --node a || fail "cannot forget a batch job's path"
mv repository unmounted-repository
fails "a missing repository is not replaced" "backup configure --force" backup configure --keep-last 5
mv -T unmounted-repository repository
succeeds "and is used when it is back" "with 7 volumes" backup run
restore "$work/a,b" || fail "cannot restore a path with a comma"
same "it has its own files" "$(ls a,b)" comma
succeeds "no task of a restored cluster starts without its path" "setting set paused false" \
	clusterctl backup restore --data-dir "$work/new" --repository "$work/repository" --password-file password.txt
restore "$work/stopped" || fail "cannot restore a path"
mv dumped disk && ln -s disk dumped
restore "$work/dumped" || fail "cannot restore a dump"
same "a link stays a link" "$(readlink dumped) $(ls disk)" "disk dump"
same "the files were copied at rest" "$(ls stopped)" kept
echo newer >single
tag=path=a:$work/single path=$work/single eval "$(recipe file)"
same "a single file is restored" "$(cat single)" saved
same "the dump is there" "$(cat dumped/dump)" "a dump"

stop_member a
restart a --sandbox-strict --sandbox-image-root --sandbox-writable "$work/stopped"
of a status --wait >/dev/null
job_file db "job db { $service mounts = {\"/s\": {host: \"$work/stopped\"}} backup = {\"$work/stopped\": live} exec = [\"sleep\", \"1000\"] }"
run_job a db >/dev/null
until_true "the task runs on a strict node" task_runs db
fails "which does not read the path for it" "sandbox-strict; save it with a command" backup run

# --- recover
of a node stop 2>/dev/null || fail "cannot stop the node"
rm -r a,b single disk/dump stopped unnamed written results
recover() { of r recover --repository "$work/repository" --password-file password.txt "$@" 2>&1; }
recover --host-paths >recover.log &
recovery=$!
until_true "recover waits for the node" grep -qs "^Waiting for" recover.log
start r --name a
wait $recovery && fail "recover succeeds although a path was not restored"
same "directories, a file and a dump are back" "$(ls a,b) $(stat -c %a stopped) $(cat single disk/dump | xargs)" "comma 777 saved a dump"
has "a path with data is left alone" "$(cat recover.log)" "a_b on a: it already has data"
has "and keeps the cluster paused" "$(tail -n 2 recover.log)" "paused false"
has "the restore of the catalog names the paths in use" "$(cat recover.log)" "no task waits: 1 ($work/stopped)"
rm a_b/underscore
succeeds "without the option, it is only listed" "a_b on a: repeat this" recover
succeeds "with it, it is restored" "restored the host path $work/a_b" recover --host-paths
same "with its file" "$(ls a_b)" underscore
is r 0 "SELECT count(*) AS n FROM setting WHERE name = 'paused' AND value = 'true'" || fail "the cluster is still paused"
finish
