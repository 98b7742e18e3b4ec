#!/bin/bash
# `recover` from a surviving server and from a repository, and `backup restore --replace`. The last run before the
# disaster has left no backup, only a lock.
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/backup/backup_lib.sh
. "$(dirname "$0")/backup_lib.sh"
export CLUSTERD_PROGRAM=$CLUSTERD
direct=(--repository "$work/repository" --password-file "$work/password.txt")
job_on() { # NODE
	echo "job on_$1 { type = service  nodes = [\"$1\"]  volumes = {data: \"data\"}  backup = {data: live}  files = [\"input\"]
		exec = [\"sh\", \"-c\", \"cat input >>data/starts; exec sleep 1000\"] }"
}
starts_are() { [ "$(xargs 2>/dev/null <"$1/data.0/starts")" = "$2" ]; }
# Starts `recover`, and then the node that it waits for. Its output is in recover.log.
recover_into() { # NODE OPTION...
	: >recover.log # The background command may empty it too late.
	"$CLUSTERCTL" recover --data-dir "$work/$1" "${@:2}" >recover.log 2>&1 &
	local recovery=$!
	until_true "recover waits for the node" grep -q "^Waiting for" recover.log
	start "$1"
	wait $recovery
}

# A download does not begin while the file `hold` exists.
wrap_restic <<END
while [ "\$1" = dump ] && [ -e "$work/hold" ]; do touch "$work/held"; sleep 0.1; done
END

start a
of a status --wait >/dev/null
start b --role agent --join "$(address_of a)"
echo start >input
{ job_on a && job_on b; } >jobs.flow
of a job run jobs.flow >/dev/null || fail "cannot run the jobs"
until_true "one job runs" starts_are a-volumes/on_a start
until_true "and the other" starts_are b-volumes/on_b start
until_true "the catalog knows both volumes" is a 2 "SELECT count(*) AS n FROM volume WHERE created"
of a secret put password <password.txt >/dev/null
succeeds "backups are configured" created backup configure --later "${direct[@]:0:2}" --password-secret password --schedule @yearly
succeeds "a backup is taken" "with 2 volumes" backup run
of a setting set problem_after 0s
of a secret delete password --force >/dev/null
"$CLUSTERCTL" --data-dir "$work/a" backup verify >waiting.log 2>&1 &
waiting=$!
until_true "a missing secret is named" grep -qs password waiting.log
of a secret put password <password.txt >/dev/null
wait $waiting || fail "the verification has failed: $(cat waiting.log)"
same "and no other node is advised" "$(grep -c -- --node waiting.log)" 0
fails "a working cluster is not recovered" "stop all nodes first" of a recover --from "$work/a"

# --- One volume
echo bad >>a-volumes/on_a/data.0/starts
replace=(restore --volume on_a/data --replace)
fails "a volume in use is not replaced" "job stop on_a --wait" backup "${replace[@]}" "${direct[@]}"
fails "--replace needs one volume" "needs --volume" backup restore --volumes --replace
of a job stop on_a --wait || fail "cannot stop the job"
touch hold
"$CLUSTERCTL" --data-dir "$work/a" backup "${replace[@]}" >/dev/null 2>&1 &
client=$!
until_true "a restore has begun" test -e held
kill -9 $client
rm hold
until_true "its job ends" is a 0 "SELECT count(*) AS n FROM job WHERE name = 'cluster_backup_tool' AND finished_ms IS NULL"
starts_are a-volumes/on_a "start bad" || fail "a restore has acted without its client"
same "and leaves no copy" "$(ls a-volumes/on_a)" data.0
output=$(backup "${replace[@]}") || fail "cannot replace the volume: $output"
starts_are a-volumes/on_a start || fail "the volume is not restored"
same "the old copy is kept" "$(cat a-volumes/on_a/data-old-*.0/starts | xargs)" "start bad"
of a job run jobs.flow >/dev/null
until_true "the job starts on the restored volume" starts_are a-volumes/on_a "start start"

# --- From the survivor, with the repository for the other node's volume
of a kv put cluster_backup/current 29990101T000000Z >/dev/null
of a kv put color green >/dev/null
mkfifo never
restic -r repository -p password.txt --no-cache backup --stdin 0<>never >/dev/null 2>&1 &
locker=$!
is_locked() { [ -n "$(ls repository/locks)" ]; }
until_true "the repository is locked" is_locked
kill -9 $locker
kill_member a
kill_member b
rm -rf b b-volumes
recover_into a --from "$work/a" "${direct[@]}" && fail "recover succeeds without the node b"
list=$(sed -n '/^Still paused or missing/,$p' recover.log)
has "it lists the node" "$list" "node b: start it"
has "and its volume" "$list" "volume on_b/data of task 0: its node b is away"
has "and the backups" "$list" "backup resume"
same "and nothing else" "$(wc -l <<<"$list")" 4
until_true "the node is a problem" has_problem "node_unreachable b"
until_true "and so are the paused backups" has_problem "backups are paused"
same "the newest state is kept" "$(of a kv get color)" green
ls a.before-*/catalog.db >/dev/null || fail "the old directory is gone"
until_true "the survivor's job has its file and its volume" starts_are a-volumes/on_a "start start start"
succeeds "the logs of the old members are only a warning" "a former member" of a logs on_a
start b --role agent --join "$(address_of a)"
until_true "b has joined" is a 2 "SELECT count(*) AS n FROM node WHERE state = 'alive'"
until_true "which ends its problem" eval '! has_problem node_unreachable'
succeeds "the same command continues" "restored volume on_b/data" of a recover --from "$work/a" "${direct[@]}"
until_true "the other job runs on its restored volume" starts_are b-volumes/on_b "start start"

same "the old copy has not become a volume" "$(of a volume list | grep -c 'data-old.*outdated')" 1
# shellcheck disable=SC2046,SC2016 # the words of the printed command
of a $(sed -n 's/.*`clusterctl \(volume delete .*\)`/\1/p' <<<"$output") || fail "cannot delete the old copy"
same "the printed command deletes it" "$(ls a-volumes/on_a)" data.0

# --- From the repository alone, without the old cluster secret
head -c 32 /dev/urandom | base64 >"$secret"
recover_into c "${direct[@]}" --paused --node c && fail "recover succeeds without the old nodes"
has "it lists the secret" "$(cat recover.log)" "secret password: give"
has "and the pause" "$(tail -n 2 recover.log)" "setting set paused false"
same "the named node has the volumes" "$(cat c-volumes/on_[ab]/data.0/starts | xargs)" "start start"

# --- Directories that were there before
mkdir -p f-volumes/on_a/data.0
: >recover.log
"$CLUSTERCTL" recover --data-dir "$work/f" "${direct[@]}" >recover.log 2>&1 &
recovery=$!
until_true "recover waits for the node" grep -q "^Waiting for" recover.log
start f --name a
wait $recovery
has "an empty directory is not the volume" "$(cat recover.log)" "on_a/data of task 0: not restored"
is_paused() { is f 1 "SELECT count(*) AS n FROM setting WHERE name = 'paused' AND value = 'true'"; }
is_paused || fail "tasks may start on that directory"
fails "restoring the volumes alone says so, too" "on_a/data of task 0: not restored" of f backup restore --volumes "${direct[@]}"
# shellcheck disable=SC2046,SC2016 # the words of the printed command
of f $(sed -n 's/.*`clusterctl \(volume adopt .*\)`.*/\1/p' recover.log) || fail "cannot adopt the directory"
same "an adopted directory is accepted" "$(of f recover "${direct[@]}" 2>&1 | grep -c 'task 0: not restored')" 0
succeeds "the remedy works" "restored volume" of f backup "${replace[@]}" "${direct[@]}"
same "and ends the complaint" "$(of f recover "${direct[@]}" 2>&1 | grep -c 'task 0: not restored')" 0
is_paused || fail "the cluster is resumed before the node of a volume is back"
of f recover "${direct[@]}" --node a >/dev/null 2>&1
until_true "with all volumes, the job starts" starts_are f-volumes/on_a "start start"
of f setting set paused true
of f recover "${direct[@]}" >/dev/null 2>&1
is_paused || fail "recover has ended a pause that is not its own"

# --- A survivor whose disk of volumes is new
of f setting set paused false
of f node stop 2>/dev/null || fail "cannot stop the node"
rm -r f-volumes/on_a && mkdir -p f-volumes/on_a/data.0
: >recover.log
of f recover --from "$work/f" >recover.log 2>&1 &
recovery=$!
until_true "recover waits for the node" grep -q "^Waiting for" recover.log
start f --name a
wait $recovery
has "the empty directory is listed" "$(cat recover.log)" "on_a/data of task 0: not restored, and the directory on a has no stamp"
until_true "the task waits" grep -q "task 0 of job on_a is waiting" f.log
same "and has written nothing" "$(ls f-volumes/on_a/data.0)" ""
cluster=$(of f status -o jsonl | grep -o '"cluster":"[^"]*' | cut -d '"' -f 4)
of f kv put cluster_backup/restored/on_a/data/0 "$cluster" >/dev/null || fail "cannot accept the directory"
of f recover --from "$work/f" >recover.log 2>&1
until_true "until it is accepted" starts_are f-volumes/on_a start

fails "a node that does not start is reported" "has not started" of d recover "${direct[@]}" -- false
fails "a directory with data is refused" "is not empty" of d recover "${direct[@]}"
fails "a source is needed" "--repository or --from" of e recover
finish
