#!/bin/bash
# A backup of one healthy replica counts for all, and is restored together with the job's keys.
# Usage: backup_replicas.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/backup/backup_lib.sh
. "$(dirname "$0")/backup_lib.sh"
installed restic || exit 77

# While the file old exists, the manifest has what release 0.11 has written for the keys of a job outside `default`.
wrap_restic <<END
[ ! -e $work/old ] || [ ! -e cluster/volumes.json ] || sed -i 's/"namespace_keys":[^}]*/"keys":[]/' cluster/volumes.json
END
start a --http 127.0.0.1:0
for name in b c; do start $name --role agent --join "$(address_of a)" --http 127.0.0.1:0; done
until_true "the nodes are known" capacity_is_known a 3
until_true "the cluster supports it" is a 1 "SELECT value >= 6 AS n FROM meta WHERE key = 'machine_version'"
of a secret put pw <password.txt >/dev/null
succeeds "a repository is created" "created" backup configure --later --password-secret pw --repository "$work/repository" --node a

# Task N serves while the file primary.N exists, and its dump fails while broken.N does.
job_file db "job db { type = service count = 3 max_per_node = 1 keys = true volumes = {d: \"d\"}
  placement = pinned nodes = [\"a\", \"b\", \"c\"] exec = [\"sleep\", \"1000\"] update = {min_healthy: 0s}
  serves = {exec: [\"sh\", \"-c\", \"test -e $work/primary.\$CLUSTERD_TASK\"], timeout: 1m}
  backup = {d: {exec: [\"sh\", \"-c\", \"test ! -e $work/broken.\$CLUSTERD_TASK && tar -cC d/ .\"], any_replica: true}} }"
run() { until_true "the replicas run" running_are a "$(run_job a db)" 3; }
stop() { of a job stop db --wait >/dev/null 2>&1; }
write() { for name in a:0 b:1 c:2; do echo "$1${name#*:}" >"${name%:*}-volumes/db/d.${name#*:}/data"; done; }
data() { cat {a,b,c}-volumes/db/d.?/data | xargs; }
keys() { value_of a "SELECT substr(key, 18) || '=' || hex(value) AS k FROM kv WHERE key GLOB 'clusterd/jobs/db/*'" | xargs; }
change_keys() { for key in state later; do of a kv put clusterd/jobs/db/$key x >/dev/null; done; }

touch primary.1
run
until_true "one serves" is a 1 "SELECT task FROM endpoint"
write first
printf '\0\377' | of a kv put clusterd/jobs/db/state - >/dev/null
of a kv put clusterd/jobs/db/leader x --lease "$(of a lease grant --ttl 1h)" >/dev/null
succeeds "a backup counts for all replicas" "with 3 volumes" backup run
same "but has one copy" "$(restic -r repository -p password.txt snapshots --json | grep -o 'volume=[^"]*')" volume=db/d.1

write second
change_keys
fails "nothing is restored under a running job" "is in use" backup restore --volume db/d --replace
stop
succeeds "one replica is restored" "task 2 on c" backup restore --volume db/d --task 2 --replace
same "from the copy of another" "$(data)" "second0 second1 first1"
same "the keys still describe the others" "$(keys)" "later=78 leader=78 state=78"
# As if other restores had taken the names of the next seconds for their old copies.
for second in 0 1 2 3; do
	copy=c-volumes/db/d-old-$(date -ud "$second seconds" +%Y%m%dT%H%M%SZ).2
	mkdir -p "$copy" && touch "$copy/data"
done
output=$(of a backup restore --volume db/d --replace 2>&1) || fail "the restore has failed: $output"
same "all replicas are restored, after the keys" "$(grep -o '^restored [a-z]*' <<<"$output" | cut -d ' ' -f 2 | xargs)" \
	"the volume volume volume"
same "from the same copy" "$(data)" "first1 first1 first1"
same "with the keys of that time, without those that had a lease" "$(keys)" state=00FF

for task in 0 1 2; do of a volume delete db d --task $task; done
of a kv delete --prefix clusterd/jobs/db/ >/dev/null
succeeds "after the deletion of all, one replica is restored" "task 1 on b" backup restore --volume db/d --task 1
same "and the keys tell the empty ones that there is data" "$(keys)" state=00FF
of a volume delete db d --task 1
succeeds "all get their former nodes" "task 2 on c" backup restore --volume db/d
same "and the data" "$(data)" "first1 first1 first1"

change_keys
rm -r c-volumes/db/d.2
succeeds "the volume of a lost disk is restored" "restored volume db/d of task 2" backup restore --volumes
same "without the keys" "$(keys)" "later=78 state=78"
rm -r {a,b,c}-volumes/db/d.?
succeeds "those of all disks are" "restored the keys of db" backup restore --volumes
same "with them" "$(keys) $(data)" "state=00FF first1 first1 first1"

run
of a snapshot save snapshot.db >/dev/null 2>&1 || fail "cannot save a snapshot"
write third
touch broken.1
kill_member c
until_true "a node has failed" is a 1 "SELECT count(*) AS n FROM node WHERE state = 'failed'"
succeeds "a backup needs neither it nor the serving replica" "with 3 volumes" backup run
same "and is complete" "$(backups_listed complete)" 2
touch broken.0
fails "it fails if no replica can be saved" "no healthy replica could be saved" backup run
of a job stop db >/dev/null
until_true "the other replicas stop" is a 0 "SELECT count(*) AS n FROM allocation WHERE finished_ms IS NULL AND task < 2"
fails "no replica is replaced while one is away" "its node c is not alive" backup restore --volume db/d --replace
same "so the data is unchanged" "$(data)" "third0 third1 third2"

# The snapshot knows only the first backup.
newest=$(value_of a "SELECT CAST(value AS TEXT) AS id FROM kv WHERE key = 'cluster_backup/current'")
kill_member a
kill_member b
of d snapshot restore snapshot.db --paused >/dev/null 2>&1 || fail "cannot restore the snapshot"
start d
of d status --wait >/dev/null
restore=(of d backup restore --repository "$work/repository" --password-file password.txt --volume db/d --task 0 --node d)
fails "a restored cluster does not choose an older backup" "the newest is $newest" "${restore[@]}"
succeeds "but takes the one that is named" "restored volume" "${restore[@]}" "$newest"
same "with the later data" "$(cat d-volumes/db/d.0/data)" third0

# --- Outside the namespace `default`
start e
of e status --wait >/dev/null
team() { of e --namespace team "$@"; }
must() { "$@" >said 2>&1 || fail "$*: $(tail -n 20 said)"; }
keys() { value_of e "SELECT key || '=' || CAST(value AS TEXT) AS k FROM kv WHERE key GLOB '*clusterd/jobs/*'" | sort | xargs; }
job_file db 'job db { exec = ["touch", "d/rows"] keys = true volumes = {d: "d"} backup = {d: live} }'
job_file plain 'job plain { exec = ["touch", "d/rows"] volumes = {d: "d"} backup = {d: live} }'
for job in db plain; do must team job run jobs/$job.flow --wait; done
must team kv put clusterd/jobs/db/state saved
must of e kv put clusterd/jobs/db/state other
must of e secret put pw <password.txt
direct=(--repository "$work/second" --password-file password.txt)
must of e backup configure "${direct[@]:0:2}" --password-secret pw --no-prune --schedule @yearly
first=$(of e kv get cluster_backup/current)
saved="clusterd/jobs/db/state=other team~clusterd/jobs/db/state=saved"

for key in state later; do must team kv put clusterd/jobs/db/$key x; done
must team backup restore --volume db/d --replace
same "the keys are restored in their namespace" "$(keys)" "$saved"

touch old
has_later_id() { [[ $(date -u +%Y%m%dT%H%M%SZ) > $first ]]; }
until_true "the next backup has a later id" has_later_id
must of e backup run
succeeds "an older backup lacks the keys" "kept the keys of team~db" team backup restore --volume db/d --replace
same "and deletes none" "$(keys)" "$saved"

must of e namespace delete team --yes
must of e kv put team~clash x
for job in db plain; do
	fails "a restore of $job is refused" "cannot create the namespace" team backup restore "$first" --volume $job/d
done
same "which leaves no directory and no key" "$(find e-volumes -name '*d.0*') $(keys)" " clusterd/jobs/db/state=other"
must of e kv delete team~clash
must team backup restore "$first" --volume db/d "${direct[@]}"
same "the keys return with a deleted namespace" "$(team kv get clusterd/jobs/db/state)" saved

must of e snapshot save second.db
kill_member e
must of f snapshot restore second.db --paused
cp -a e-volumes f-volumes
start f --name e
until_true "the node is listed" is f 1 "SELECT count(*) AS n FROM node WHERE state = 'alive'"
fails "a restored cluster doubts a directory" "already had a directory" of f backup restore --volumes "${direct[@]}"
must of f --namespace team volume adopt db d
succeeds "until it is adopted in its namespace" "kept volume team~db/d" of f backup restore --volumes "${direct[@]}"
finish
