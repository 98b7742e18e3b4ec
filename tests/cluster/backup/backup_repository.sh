#!/bin/bash
# Backups in a directory: each method of saving a volume, retention, one volume alone, and what a restore brings back.
# Usage: backup_repository.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/backup/backup_lib.sh
. "$(dirname "$0")/backup_lib.sh"
installed restic || exit 77

start a
start b --role agent --join "$(address_of a)"
until_true "the nodes are known" capacity_is_known a 2
cat >jobs.flow <<'FLOW'
job stopped { type = service nodes = ["b"] volumes = {one: "one", two: "two"} backup = {one: stop, two: stop}
  exec = ["sh", "-c", "trap 'echo closed | tee one/state >two/state; exit' TERM; echo open | tee one/state >two/state; echo >>one/starts; sleep 1000 & wait"] }
job plain { type = service nodes = ["a"] volumes = {copied: "copied", dumped: "dumped", packed: "packed", skipped: "skipped"}
  backup = {dumped: {exec: ["echo", "a dump"], file: "dump.txt"}, packed: {exec: ["tar", "-cC", "packed", "x"]}, skipped: skip}
  exec = ["sh", "-c", "chmod 750 packed/; for d in copied dumped packed skipped; do echo $d >>$d/x; done; exec sleep 1000"] }
FLOW
of a job run jobs.flow >/dev/null || fail "cannot run the jobs"
printf '#!/bin/sh\necho >>%s/submitted\nexec sleep 1000\n' "$work" >program.sh
chmod +x program.sh
of a submit program.sh --on a --set on_lost=restart >/dev/null || fail "cannot submit a program"
echo "a stored file" >input.txt
echo 'import File
workflow Keep(input: File) -> File * Json { (input, signal("go")) }' >keep.flow
of a process register keep.flow >/dev/null || fail "cannot register the workflow"
of a workflow start Keep input.txt >/dev/null || fail "cannot start the workflow"
of b extension load store >/dev/null || fail "cannot load the store"
of b store put things roof dry >/dev/null || fail "cannot write to the store"
until_true "the tasks have written" test -s a-volumes/plain/skipped.0/x -a -s b-volumes/stopped/one.0/starts

of a secret put pw <password.txt >/dev/null
succeeds "a repository is created" "created" backup configure --later --repository "$work/repository" --password-secret pw --keep-last 1
succeeds "a volume without a method is reported" "plain/copied of task 0 was copied live" backup run
until_true "the stopped task starts again" grep -q open b-volumes/stopped/two.0/state
until_true "and runs" task_runs stopped
same "it was stopped once for both volumes" "$(wc -l <b-volumes/stopped/one.0/starts)" 2
same "the other task was not stopped" "$(cat a-volumes/plain/copied.0/x)" copied
has "the list counts the volumes" "$(backup list -o json)" '"volumes":5,"possibly_inconsistent":1'

fails "a volume is not overwritten" "never overwrites" backup restore --volume stopped/two --node a
of a job stop stopped >/dev/null
of a job wait stopped 2>/dev/null
of a volume delete stopped two || fail "cannot delete a volume"
succeeds "one volume is restored" "on b from the backup" backup restore --volume stopped/two
same "it was saved at rest" "$(cat b-volumes/stopped/two.0/state)" closed

stop_member b
until_true "a node is away" is a 1 "SELECT count(*) AS n FROM node WHERE state = 'alive'"
fails "its volumes fail the run" "is incomplete" backup run
same "which removes no backup" "$(backups_listed complete) $(backups_listed incomplete)" "1 1"
restart b --role agent --join "$(address_of a)"
until_true "the node is back" is a 2 "SELECT count(*) AS n FROM node WHERE state = 'alive'"
of b extension load store >/dev/null 2>&1
succeeds "the next run is complete" "with 5 volumes" backup run
same "and applies the retention" "$(backups_listed complete) $(backups_listed incomplete)" "1 0"
snapshots() { restic -r repository -p password.txt list snapshots --no-lock | wc -l; }
same "also to the volumes" "$(snapshots)" 7

for job in plain program_sh; do of a job stop $job >/dev/null && of a job wait $job 2>/dev/null; done
kill_member a
kill_member b
rm -rf a b a-volumes b-volumes submitted
direct=(--repository "$work/repository" --password-file password.txt)
succeeds "the cluster is restored" "plain/packed of task 0 on a" backup restore "${direct[@]}"
start a
of a status --wait >/dev/null
until_true "the submitted program runs again" test -s submitted
fails "backups are paused" "paused since the restore" backup run
same "so none was taken or removed" "$(snapshots)" 7
[ ! -e a-volumes/plain/copied.0 ] || fail "a task has started without its volume"
output=$(backup restore --volumes) && fail "volumes were restored on a missing node"
has "the volumes of a missing node are named" "$output" "2 of 6 volumes were not restored"
has "a skipped volume is not called restored" "$output" "created volume plain/skipped of task 0 empty"
succeeds "another node takes them" "kept volume plain/copied" backup restore --volumes --node a "${direct[@]}"
until_true "the task starts" test -s a-volumes/plain/skipped.0/x
content() { xargs <"a-volumes/plain/$1"; }
same "a live copy is back" "$(content copied.0/x)" "copied copied"
same "a dump is the only file" "$(content dumped.0/dump.txt), $(content dumped.0/x)" "a dump, dumped"
same "an archive is unpacked" "$(content packed.0/x)" "packed packed"
same "a skipped volume is empty" "$(content skipped.0/x)" skipped
same "the stored file is back" "$(cat "a/programs/$(sha256sum <input.txt | cut -c 1-64)")" "a stored file"
of a extension load store >/dev/null
has "and the store" "$(of a store get things roof)" dry
succeeds "backups are resumed" "" backup resume
succeeds "and work" "with 5 volumes" backup run
same "the parent's backup is kept" "$(snapshots)" 14
succeeds "the cluster takes over" "retention also applies" backup take-over
succeeds "and runs again" "with 5 volumes" backup run
same "which expires the parent's backup" "$(snapshots)" 7

printf another | of a secret put other >/dev/null
said=$(backup configure --later --repository "$work/repository" --password-secret other 2>&1) && fail "a wrong password is accepted"
has "a configuration is tried first" "$said" "wrong password"
same "and no remedy is guessed" "$(tail -n 1 <<<"$said")" "The configuration is unchanged."
fails "a restore needs an empty directory" "is not empty" backup restore "${direct[@]}"
fails "and a backup that exists" "no backup 20200101T000000Z" backup restore 20200101T000000Z --volumes
job_file bad 'job bad { type = service volumes = {failing: "f", silent: "s", text: "t"} exec = ["sleep", "1000"] backup = {
	failing: {exec: ["sh", "-c", "tar -c t/; echo no luck >&2; exit 3"]}, silent: {exec: ["true"], file: "x"}, text: {exec: ["date"]}} }'
run_job a bad >/dev/null
until_true "a job with bad commands runs" task_runs bad
output=$(backup run) && fail "its commands do not fail the run"
has "a command must succeed" "$output" "bad/failing of task 0: no luck"
has "and print something" "$output" "bad/silent of task 0: it printed nothing"
has "which is an archive unless it has a file" "$output" "not an uncompressed tar archive"
same "none of their output is kept" "$(snapshots)" 14

succeeds "the retention is raised" "" backup configure --later --repository "$work/repository" --password-secret pw --keep-last 2
of a job stop bad --wait >/dev/null
succeeds "without those commands, a run is complete" "saved the backup" backup run
same "it keeps the incomplete one, which displaces no other" "$(backups_listed complete) $(backups_listed incomplete)" "2 1"

part=$(restic -r repository -p password.txt snapshots --json --tag volume=plain/dumped.0 | grep -o '"short_id":"[^"]*' | cut -d '"' -f 4 | head -n 1)
restic -r repository -p password.txt forget -q "$part" >/dev/null
fails "a missing part is found" "has lost the volume plain/dumped" backup verify
finish
