#!/bin/bash
# The node takes backups itself: on strict nodes, without clusterctl, after the loss of a node, and with a local copy.
# Usage: backup_node.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
if [ -z "${OWN_MOUNTS:-}" ]; then
	unshare --mount true 2>/dev/null || { echo "skipped: it needs to mount a file system" && exit 77; }
	OWN_MOUNTS=1 exec unshare --mount bash "$0" "$@"
fi
# shellcheck source=tests/cluster/backup/backup_lib.sh
. "$(dirname "$0")/backup_lib.sh"
installed restic || exit 77
chmod 711 "$work"

# The upload of a volume waits while the file `hold` exists, and says so in `held`.
wrap_restic <<END
case "\$*" in *--stdin*) while [ -e "$work/hold" ]; do touch "$work/held"; sleep 0.1; done ;; esac
END
start a --sandbox-strict
of a status --wait >/dev/null
of a secret put pw <password.txt >/dev/null
of a setting set problem_after 0s
options=(--repository "$work/repository" --password-secret pw --no-prune)

# --- A strict node
of a token create writer --role write >writer.token
as_writer() { "$CLUSTERCTL" --address "$(address_of a)" --token-file writer.token "$@"; }
fails "it refuses a configuration of write" "only \`admin\` can register" as_writer backup configure --later "${options[@]}"
[ ! -e repository ] || fail "restic has run nevertheless"
succeeds "and takes one of admin" "created" backup configure --later "${options[@]}"
job_file db 'job db { type = service volumes = {data: "data"} backoff = 100ms update = {min_healthy: 0s}
	exec = ["sh", "-c", "test -e data/rows || head -c 100M /dev/zero >data/rows; touch data/ready; exec sleep 1000"] }'
run_job a db >/dev/null
until_true "a volume without a method is a problem" has_problem "volume_unprotected db/data"
has "whose remedy also suits a volume that no job mounts" "$(of a problems)" "clusterctl volume delete db data --task 0"
sed -i 's/backoff/backup = {data: stop} &/' jobs/db.flow
run_job a db >/dev/null
until_true "until it has one" eval '! has_problem volume_unprotected'
until_true "the volume is written" test -e a-volumes/db/data.0/ready

touch hold
as_writer backup run >run.log 2>&1 &
run=$!
until_true "write may start a run, which uploads" test -e held
until_true "while the service is back" is a 1 "SELECT count(*) AS n FROM allocation WHERE attempt = 2 AND state = 'running'"
rm hold held
wait $run || fail "the run has failed: $(cat run.log)"

fails "a dispatch cannot pass options to restic" 'no action "take"' \
	as_writer job dispatch cluster_backup_tool '["take", "--keep-last=1"]' --wait
of a sql -o json "SELECT source FROM process WHERE name = 'cluster_backup'" |
	python3 -c 'import json, sys; print(json.load(sys.stdin)[0]["source"].replace("12h", "11h"))' >changed.flow
fails "write cannot change the job" "only \`admin\` can register" as_writer job run changed.flow
sed -i '/trusted/d' changed.flow
as_writer job run changed.flow >/dev/null || fail "cannot change the job"
fails "and without trust it does not run" "sandbox-strict" backup run

# --- A node with little room. The other one has the repository's directory as well.
mkdir b
mount -t tmpfs -o size=1330m,mode=700 tmpfs b || fail "cannot mount a file system"
trap 'umount -l "$work/b"; cleanup' EXIT
start b --role agent --join "$(address_of a)"
until_true "the nodes are known" capacity_is_known a 2
succeeds "it takes the backups" "on b." backup configure --later "${options[@]}" --node b
succeeds "a volume that does not fit is streamed" "db/data of task 0 does not fit" backup run
same "all of it" "$(restic -r repository -p password.txt dump --tag volume=db/data.0 latest /volume.tar | tar -xO ./rows | wc -c)" $((100 << 20))
until_true "and the service is back" task_runs db

# --- That node is lost
sed -i 's/stop}/live}/' jobs/db.flow
run_job a db >/dev/null
of a setting set lost_after 1s
lose_b() {
	kill_member b
	until_true "it is away" is a 1 "SELECT count(*) AS n FROM node WHERE state = 'alive'"
}
lose_b
waiting=$(of a job dispatch cluster_backup)
succeeds "another node is configured" "on a." backup configure --later "${options[@]}" --node a
until_true "the run that waits for the lost one gives way" state_is a "$waiting" stopped

restart b --role agent --join "$(address_of a)"
until_true "the node is back" is a 2 "SELECT count(*) AS n FROM node WHERE state = 'alive'"
succeeds "either may take backups" "on a or b." backup configure --later "${options[@]}" --node a --node b
of a node eligibility a --disable || fail "cannot disable a node"
touch hold
backup run >run.log &
run=$!
until_true "a run uploads" test -e held
of a node eligibility a --enable
lose_b
kill -9 "$(backup_process)" || fail "cannot end its task"
rm hold
wait $run || fail "the run did not start again: $(cat run.log)"
has "it is completed by the other node" "$(cat run.log)" "saved the backup"
finish
