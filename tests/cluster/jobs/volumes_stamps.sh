#!/bin/bash
# A directory is the volume only if its stamp agrees with the catalog, and then it always is. The rule itself is tested in
# unit/base/test_volume_stamp.c.
# Usage: volumes_stamps.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=tests/cluster/lib/nodes.sh
. "$(dirname "$0")/../lib/nodes.sh"
# shellcheck source=tests/cluster/lib/job_words.sh
. "$(dirname "$0")/../lib/job_words.sh"

join_b() { start b --role agent --join "$(address_of a)"; }
start a
join_b
until_true "the nodes are known" capacity_is_known a 2
until_true "the cluster supports it" is a 1 "SELECT value >= 7 AS n FROM meta WHERE key = 'machine_version'"
of a setting set problem_after 100ms
disk=$work/b-volumes
write() { # WORD SETTINGS [OPTION...]
	job_file db "job db { volumes = {d: \"d\"} exec = [\"sh\", \"-c\", \"echo $1 >>d/rows\"] $2 }"
	of a job run "$work/jobs/db.flow" "${@:3}" >/dev/null || fail "cannot write $1"
}
rows() { of a volume export db d "$@" | tar -xO ./rows | xargs; }
waits() { of a job status db | grep -qF "is not the directory that is now on $1"; }
problem_has() { value_of a "SELECT cause FROM problem WHERE kind = 'volume_in_doubt'" | grep -qE "$1"; }
keep() { until_true "the catalog has the stamp of $1" is_recorded db && cp -a "$disk" "$work/$1"; }
mount_disk() { cp -a "$work/$1" "$work/next" && rm -r "$disk" && mv "$work/next" "$disk"; }
is_recorded() { is a "$(tr -d '\0\1' <"$disk/$1/.d.0.stamp")" "SELECT stamp FROM volume WHERE job = '$1'"; }

write january 'nodes = ["b"]' --wait
keep january
write february '' --wait
keep february
rows >/dev/null
cmp {"$disk","$work/february"}/db/.d.0.stamp || fail "an export of an unused volume has outdated an identical copy"

mount_disk january
has "a disk that was rolled back is not exported" "$(of a volume export db d 2>&1 >/dev/null)" "is an earlier state"
has "nor deleted" "$(of a volume delete db d 2>&1)" "nothing was deleted"
has "it is listed" "$(of a volume list)" "in doubt"
until_true "it is a problem before a task wants it" problem_has "on b is an earlier state.* UTC; of the copy on b: 2.* UTC"
same "it can be inspected" "$(rows --node b)" january
write march ''
until_true "a task waits" waits b
mount_disk february
of a job wait db || fail "the task does not start on a copy of the whole disk"
same "it starts on the right disk" "$(rows)" "january february march"
keep march

mkdir -p "$work/blank/db/d.0"
mount_disk blank
write april ''
until_true "an empty directory is not the volume" problem_has "has no stamp"
mount_disk january
of a volume adopt db d || fail "an earlier state cannot be chosen"
of a job wait db || fail "the task does not start on the chosen copy"
same "adopt chooses a copy" "$(rows)" "january april"
keep april
mount_disk march
has "the copy that it has replaced is refused, despite more uses" "$(of a volume export db d 2>&1 >/dev/null)" "is a different copy"
of a volume delete db d --in-doubt || fail "a copy in doubt cannot be discarded"
has "discarding it leaves the volume missing" "$(of a volume list)" missing
mount_disk april
has "the volume itself is not discarded" "$(of a volume delete db d --in-doubt 2>&1)" "is not in doubt"

# The volume is a link to another file system. Without that, the link leads to the bare mount point.
other=$(mktemp -d -p /dev/shm) && trap 'rm -rf "$other"; cleanup_nodes' EXIT
if [ -n "$other" ] && [ "$(stat -c %d "$other")" != "$(stat -c %d "$work")" ]; then
	mv "$disk/db/d.0" "$other" && ln -s "$other/d.0" "$disk/db/d.0"
	same "a directory can move to a disk of its own" "$(rows)" "january april"
	ln -sfn "$work/blank" "$disk/db/d.0"
	has "which must then be mounted" "$(of a volume export db d 2>&1 >/dev/null)" "lacks the disk"
	ln -sfn "$other/d.0" "$disk/db/d.0"
else
	echo "skipped: a volume on a disk of its own, because /dev/shm is no other file system"
fi

# The task goes on running, as in a machine that is rolled back with its memory.
job_file live 'job live { type = service nodes = ["b"] volumes = {d: "d"} exec = ["sleep", "300"] backoff = 100ms }'
live=$(run_job a live)
until_true "a service runs" running_are a "$live" 1
keep running
of a volume export live d --live >/dev/null
until_true "an export raises the stamp" is_recorded live
kill_member b
cp {"$work/running","$disk"}/live/.d.0.stamp # such a rollback keeps the inodes
join_b
until_true "a task that runs on an earlier state is stopped" is a 1 "SELECT count(*) AS n FROM allocation WHERE error LIKE '%rolled back%'"
of a volume adopt live d
until_true "and runs again once that is chosen" running_are a "$live" 1

# The disk is copied while only the daemon is stopped.
stop_member b
mv "$disk" "$work/small" && cp -a "$work/small" "$disk"
join_b
until_true "a copy that the task does not use is not the volume" problem_has "on b is an outdated copy"
running_are a "$live" 1 || fail "the task was stopped"
of b node stop 2>/dev/null || fail "cannot stop the node"
mount_disk small
join_b
until_true "a copy from after the task's end is" eval '! problem_has . && of a volume export live d --live >/dev/null 2>&1'
of a job stop live --wait >/dev/null

# After the backup, one volume gets a new id, and the other is moved without b's knowledge.
of a volume export db d >"$work/d.tar"
until_true "the catalog is up to date" is_recorded db
of a snapshot save "$work/backup" >/dev/null
of a volume adopt live d
stop_member b
until_true "b is away" is a a "SELECT name FROM node WHERE state = 'alive'"
of a volume import db d --node a <"$work/d.tar" 2>/dev/null
write may '' --wait
kill_member a
rm -rf "${work:?}"/{a,b}
"$CLUSTERCTL" snapshot restore "$work/backup" --data-dir "$work/a" >/dev/null 2>&1 || fail "the restore fails"
start a
join_b
until_true "a restored catalog accepts the successor of its copy" is_recorded live
write june ''
until_true "but not a copy whose successor is on another node" waits b
until_true "the problem describes both" problem_has "copy on [ab]: .*copy on [ab]: "
has "the successor is no spare copy" "$(of a volume delete db d --node a 2>&1)" "nothing was deleted"
of a volume adopt db d --node a 2>/dev/null
of a job wait db || fail "the task does not follow the chosen copy"
same "no write is lost" "$(rows)" "january april may june"
until_true "the problems end" eval '! problem_has .'
finish
