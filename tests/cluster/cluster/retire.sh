#!/bin/bash
# `node retire` moves a node's volume and its replica of the store, and stops at a host path, with which a task stays. A node
# that stops hands over its writes to the store, and `copies` does not count it.
#   retire.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/backup/backup_lib.sh
. "$(dirname "$0")/../backup/backup_lib.sh"
can_sandbox || exit 77
must() { "$@" >said 2>&1 || fail "$*: $(tail -n 20 said)"; }
agent() { start "$1" --role agent --join "$(address_of a)" "${@:2}" && must of "$1" status --wait; }
runs_on() { is a "$2" "SELECT n.name FROM allocation AS a JOIN node AS n ON n.id = a.node WHERE a.job = $1 AND a.state = 'running'"; }
chmod 755 "$work"
mkdir -m 777 photos cache

start a
must of a status --wait
fails "the last server is not retired" "no other server runs" of a node retire a
agent b --extension store --extension-option store.sync_interval=1d
must of b store put sensors door open
must of a node eligibility a --disable
job_file db 'job db { exec = ["sh", "-c", "echo kept >data/rows"] volumes = {data: "data"} }'
must of a job run jobs/db.flow --wait
service='type = service exec = ["sleep", "1000"] update = {min_healthy: 0s}'
job_file album "job album { $service writable = \"$work/photos\" }"
job_file thumbs "job thumbs { $service writable = \"$work/cache\" backup = {\"$work/cache\": skip} }"
album=$(run_job a album) thumbs=$(run_job a thumbs)
until_true "a service has a host path" runs_on "$album" b
until_true "another skips its path" runs_on "$thumbs" b
must of a node eligibility a --enable
has "only the first is a last copy" "$(of a copies | grep '^b ' | xargs)." "store, volume db/data.0, host path $work/photos."

fails "a retirement stops at a host path" "cannot move: host path $work/photos" of a node retire b
must runs_on "$album" b
must of a node drain b
must runs_on "$thumbs" a
until_true "a drain does not start the task elsewhere" eval 'of a job status album 2>&1 | grep -q "is on b, which is drained"'
has "the node still holds the path" "$(of a node holdings b)" "$work/photos"
fails "and does not leave with it" "only copy of: host path $work/photos" of a member leave b
must of a job stop album --wait
job_file gallery "job gallery { $service writable = \"$work/photos\" }"
album=$(run_job a gallery)
until_true "nor does another name of the service" eval 'of a job status gallery 2>&1 | grep -q "is on b, which is drained"'
must of a host-path forget "$work/photos" --node b
until_true "without the path, the task starts anywhere" runs_on "$album" a

succeeds "the retirement can be repeated" "b has left the cluster" of a node retire b
same "the volume has moved" "$(of a volume export db data | tar -xO ./rows)" kept
same "and so has the store" "$(of a store get sensors door)" open

must of a extension unload store
must of a extension load store sync_interval=1d
agent c --extension store
until_true "both replicas are whole" eval 'of a rpc call store sync "" && of a copies | grep -Eq "^c +alive +yes"'
must of c store put sensors roof dry
stop_member c
same "a node that gets SIGTERM hands over its writes" "$(of a store get sensors roof)" dry
has "copies does not count it, even at once" "$(of a copies | grep '^c ' | xargs)" "c down no"

restart c --role agent --join "$(address_of a)" --extension store
until_true "c has met the other replica" eval 'of c store put sensors gate shut --level all 2>/dev/null'
kill -STOP "${pid_of[a]}"
succeeds "node stop says when no replica takes the writes" "only on this node's disk" of c node stop
kill -CONT "${pid_of[a]}"
finish
