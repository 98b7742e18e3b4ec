#!/bin/bash
# One backup with restic, and each way back: one volume, a surviving server, and the repository alone.
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/backup/backup_lib.sh
. "$(dirname "$0")/backup_lib.sh"
installed restic || exit 77
export CLUSTERD_PROGRAM=$CLUSTERD
direct=(--repository "$work/repository" --password-file "$work/password.txt")
task_reads() { [ "$(xargs 2>/dev/null <seen)" = "$1" ]; }
recover() { # OPTION...: the output is in recover.log
	: >recover.log
	of a recover "$@" >recover.log 2>&1 &
	local recovery=$!
	until_true "recover waits for the node" grep -q "^Waiting for" recover.log
	start a
	wait $recovery || fail "recover has failed"
	has "it names the new node" "$(cat recover.log)" "is node $(value_of a "SELECT id FROM node WHERE state = 'alive'") of a new cluster"
	! grep -E 'start it with:|until you run' recover.log || fail "recover asks for steps that it takes itself"
}
stop_with_task() { # WHAT
	succeeds "$1" "have stopped" of a node stop
	flock -n running true || fail "the task still runs"
	rm seen
}

start a
of a status --wait >/dev/null
job_file notes "job notes { type = service  volumes = {data: \"data\", db: \"db\"}
	backup = {data: live, db: {exec: [\"echo\", \"rows\"], file: \"dump.sql\"}}
	exec = [\"flock\", \"$work/running\", \"sh\", \"-c\", \"cat data/* db/* >$work/seen; exec sleep 1000\"] }"
run_job a notes >/dev/null
until_true "the task runs" task_runs notes
echo saved >a-volumes/notes/data.0/note
of a secret put password <password.txt >/dev/null
succeeds "backups are configured" created backup configure --later "${direct[@]:0:2}" --password-secret password --schedule @yearly --no-prune
succeeds "a backup is taken" "with 2 volumes" backup run

echo damaged >a-volumes/notes/data.0/note
of a job stop notes --wait || fail "cannot stop the job"
succeeds "a volume is replaced" "restored volume" backup restore --volume notes/data --replace
run_job a notes >/dev/null
until_true "the task reads the saved file" task_reads saved

echo newer >a-volumes/notes/data.0/note
kill_member a
stop_with_task "the task of a dead daemon is stopped"
recover --from "$work/a"
until_true "a survivor keeps its newest data" task_reads newer

stop_with_task "a node is stopped with its task"
wait "${pid_of[a]}" || fail "the daemon has not exited cleanly"
rm -r a a-volumes
fails "a wrong directory is no success" "name a node's data directory" of a node stop
recover "${direct[@]}"
until_true "the repository brings back both volumes" task_reads "saved rows"
has "the dump is named" "$(cat recover.log)" "db of the job notes is only the dump dump.sql"

# --- A restored copy takes backups while the original runs
succeeds "a copy is restored" "" of copy backup restore "${direct[@]}"
start copy --name a
until_true "its node is listed" is copy 1 "SELECT count(*) AS n FROM node WHERE state = 'alive'"
for name in a copy; do
	{ of $name job stop notes --wait && of $name volume forget notes db && of $name backup resume; } || fail "cannot prepare $name"
done >/dev/null
succeeds "with a volume" "restored volume" of copy backup restore --volumes
succeeds "it keeps one backup" "" of copy backup configure --later "${direct[@]:0:2}" --password-secret password --schedule @yearly --keep-last 1
echo original >a-volumes/notes/data.0/note
succeeds "the original takes a backup" "saved the backup" backup run
output=$(of copy backup run 2>&1) || fail "the copy takes no backup: $output"
has "the copy notices that" "$output" "another copy of this cluster"
has "and names the command" "$output" "backup take-over"
same "it removes no backup of the original" "$(backup list "${direct[@]}" | grep -c complete)" 3
has "the branch is listed" "$(of copy backup list -o json)" "\"parent\":\"$(of a kv get cluster_backup/origin)"
same "but not in a pipe" "$(of copy backup list | head -n 1 | xargs)" "id time location state volumes possibly_inconsistent"
succeeds "the copy takes over" "retention also applies" of copy backup take-over
same "which is audited once" "$(of copy sql "SELECT token FROM audit WHERE action = 'backup take-over'" -o jsonl)" '{"token":"local"}'
succeeds "the original restores a volume" "another copy of this cluster" backup restore --volume notes/data --replace
same "from its own backup" "$(cat a-volumes/notes/data.0/note)" original

# --- The only machine is rolled back
boot() { restart copy --name a && until_true "its volume is reachable" eval 'of copy volume list 2>&1 | grep -q unused'; }
stop_member copy
mkdir image && cp -a copy copy-volumes image
boot
succeeds "a later backup is taken" "saved the backup" of copy backup run
same "now the backup that the copy came from expires" "$(backup list "${direct[@]}" | grep -c complete)" 2
stop_member copy
rm -r copy copy-volumes && mv image/* .
boot
succeeds "a rollback is noticed" "has been rolled back" of copy backup run
same "and the backup of the newer data stays" "$(backup list "${direct[@]}" | grep -c complete)" 3
finish
