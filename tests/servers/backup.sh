#!/bin/bash
# Three nodes with PostgreSQL, waiting functions, a secret and a schedule are backed up to an S3 server. Runs that fail in
# four ways damage nothing. Then all three machines are lost, and the cluster is restored by the manual's commands.
# It needs root, and mount and network namespaces of its own; tools/check backup provides them.
# Usage: backup.sh CLUSTERD CLUSTERCTL DIRECTORY, which has the programs of rclone and PostgreSQL
CLUSTERD=$1 CLUSTERCTL=$2 programs=$3
source=$(cd "$(dirname "$0")/../.." && pwd)
# shellcheck source=tests/cluster/backup/backup_lib.sh
. "$source/tests/cluster/backup/backup_lib.sh"
export PYTHONPATH=$source/sdk/python PYTHONDONTWRITEBYTECODE=1
export AWS_ACCESS_KEY_ID=tester AWS_SECRET_ACCESS_KEY=not-a-real-key
repository=s3:http://127.0.0.1:9000/backups
patience=180
chmod 711 "$work"

mkdir s3
mount -t tmpfs -o size=256m tmpfs s3 || fail "cannot mount a file system for the S3 server"
trap 'umount -l "$work/s3"; cleanup' EXIT
start_s3() {
	"$programs/rclone" serve s3 --config /dev/null --addr 127.0.0.1:9000 \
		--auth-key "$AWS_ACCESS_KEY_ID,$AWS_SECRET_ACCESS_KEY" "$work/s3" >>s3.log 2>&1 &
	s3=$!
	until_true "the S3 server listens" curl -so /dev/null http://127.0.0.1:9000/
}
start_s3

# --- The cluster
three_nodes
cat >jobs.flow <<FLOW
job db {
  type    = service
  nodes   = ["b"]
  user    = "nobody"
  volumes = {data: "data"}
  env     = {PGHOST: "127.0.0.1", PGUSER: "app"}
  exec    = ["sh", "-c", "test -e data/PG_VERSION || $programs/initdb -N -U app -A trust data/; exec $programs/postgres -D data/ -h 127.0.0.1 -k ''"]
  backup  = {data: {exec: ["$programs/pg_basebackup", "-Ft", "-Xfetch", "-cfast", "-D-"]}}
}
job cache {
  type    = service
  nodes   = ["c"]
  volumes = {data: "data"}
  exec    = ["sh", "-c", "trap 'test -e $work/slow && touch $work/stopping && sleep 3; exit' TERM; echo >>data/starts; sleep 1000 & wait"]
  backup  = {data: stop}
}
job tick {
  type     = periodic
  schedule = "@every 3s"
  secrets  = {WORD: "word"}
  exec     = ["sh", "-c", "echo \$WORD >$work/tick"]
}
FLOW
cat >orders.py <<'PYTHON'
import clusterd

worker = clusterd.Worker()


@worker.workflow
async def order(ctx: clusterd.Context, item: str) -> str:
    return f"{item} {await ctx.signal('decision', str)}"


worker.run()
PYTHON
start_worker() {
	CLUSTERD_DATA_DIR=$work/a python3 orders.py >>worker.log 2>&1 &
	worker=$!
}
query() { "$programs/psql" -qAt -h 127.0.0.1 -U app postgres -c "$1" 2>/dev/null; }
printf swordfish | of a secret put word >/dev/null
of a job run jobs.flow >/dev/null || fail "cannot run the jobs"
until_true "PostgreSQL runs" query "CREATE TABLE item AS SELECT generate_series(1, 10000) AS n"
start_worker
until_true "the function is declared" is a 1 "SELECT count(*) AS n FROM process WHERE name = 'Order'"
lamp=$(of a workflow start Order lamp) || fail "cannot start a function"
desk=$(of a workflow start Order desk) || fail "cannot start another"
waits() { of a workflow show "$1" | grep -q decision; }
until_true "the functions wait" waits "$lamp"
until_true "both of them" waits "$desk"

of a secret put password <password.txt >/dev/null
printf %s "$AWS_SECRET_ACCESS_KEY" | of a secret put s3 >/dev/null
succeeds "the repository is created" created backup configure --later --repository $repository --password-secret password \
	--env AWS_ACCESS_KEY_ID=tester --secret AWS_SECRET_ACCESS_KEY=s3 --schedule @yearly
succeeds "the first backup is taken" "with 2 volumes" backup run

# --- Faults
direct=(--repository "$repository" --password-file password.txt)
echo 'workflow Tell(notice: Json) -> Json { notice }' >tell.flow
of a process register tell.flow >/dev/null
of a notices enable --workflow Tell || fail "cannot enable notices"
of a setting set problem_after 0s
problems_are() { is a "$1" "SELECT count(*) AS n FROM problem WHERE kind = 'backup_failed' AND subject = 'repository'"; }
notices_are() {
	is a "$1" "SELECT count(*) AS n FROM pi_instance, json_each(args, '$.notice.began') AS e
		WHERE process = 'Tell' AND e.value ->> 'kind' = 'backup_failed'"
}
faults=0
is_noticed() {
	faults=$((faults + 1))
	until_true "it is a problem" problems_are 1
	until_true "and a notice is sent" notices_are $faults
}
nothing_is_damaged() { # COUNT
	succeeds "the earlier backups are intact" "verified $1 backup" backup verify "${direct[@]}"
	succeeds "the next run works" "with 2 volumes" backup run
	until_true "and ends the problem" problems_are 0
}

printf mistaken | of a secret put password --force >/dev/null
fails "a wrong password fails the run" "wrong password" backup run
is_noticed
of a secret put password <password.txt >/dev/null
nothing_is_damaged 1

kill "$s3"
wait "$s3"
fails "so does an unreachable repository" "connection refused" backup run
is_noticed
start_s3
nothing_is_damaged 2

head -c 256M /dev/zero >s3/filler 2>/dev/null
fails "and a full one" "to the repository" backup run
is_noticed
rm s3/filler
nothing_is_damaged 3

# The run is killed after it has uploaded the database, and while it keeps the other task stopped.
until_true "the service runs" task_runs cache
touch slow
backup run >killed.out &
run=$!
until_true "the run stops a task" test -e stopping
rm slow
starts=$(wc -l <c-volumes/cache/data.0/starts)
kill -9 "$(backup_process)" || fail "cannot kill the run"
wait $run && fail "a killed run succeeds"
is_noticed
has_started_again() { [ "$(wc -l <c-volumes/cache/data.0/starts)" -gt "$starts" ]; }
until_true "the task starts again by itself" has_started_again
query "INSERT INTO item VALUES (10001)"
nothing_is_damaged 3
same "the parts of the killed run are removed" "$(restic -r $repository -p password.txt list snapshots --no-lock | wc -l)" \
	"$((3 * $(backups_listed complete)))"
query "INSERT INTO item VALUES (10002)"

# --- All three machines are lost
kill "$worker"
for job in db cache tick; do of a job stop $job >/dev/null && of a job wait $job 2>/dev/null; done
for name in a b c; do kill_member $name; done
rm -rf a b c a-volumes b-volumes c-volumes tick cache

recover=$(sed -n '/^## Restore a cluster$/,/^## /s/^\$ \(clusterctl recover .*\) -- .*/\1/p' "$source/docs/operations/recovery.md")
recover=${recover//--data-dir new/--data-dir a}
eval "$recover" >restore.log 2>&1 &
recovery=$!
until_true "the manual's command waits for the node" grep -q "^Waiting for" restore.log
start a
wait $recovery && fail "the recovery succeeds without two of the nodes"
start b --join "$(address_of a)"
start c --join "$(address_of a)"
until_true "the three nodes are back" is a 3 "SELECT count(*) AS n FROM node WHERE state = 'alive'"
[ ! -e b-volumes/db/data.0 ] || fail "PostgreSQL has started without its volume"
eval "$recover" >restore.log 2>&1 || fail "$recover: $(cat restore.log)"
backup resume >/dev/null || fail "cannot resume the backups"

until_true "PostgreSQL runs again" query "SELECT"
same "it has the rows of the last backup" "$(query "SELECT count(*), max(n) FROM item")" "10001|10001"
until_true "the schedule runs, with its secret" grep -qs swordfish tick
start_worker
for id in "$lamp" "$desk"; do of a workflow signal "$id" decision '"granted"' || fail "cannot signal $id"; done
same "the functions complete" "$(of a workflow wait "$lamp") $(of a workflow wait "$desk")" '"lamp granted" "desk granted"'
succeeds "the restored cluster takes backups" "with 2 volumes" backup run
finish
