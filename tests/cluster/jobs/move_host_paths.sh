#!/bin/bash
# A move checks that the target would give the task its paths, and commands name the paths that stay behind.
#   move_host_paths.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables shared with the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
. "$(dirname "$0")/../lib/nodes.sh"
. "$(dirname "$0")/../lib/job_words.sh"
can_sandbox || exit 77
patience=60 timeout=60s
chmod 755 "$work"
mkdir -m 777 "$work/uploads" "$work/fonts"
move() { of a volume move site data --node "$1" 2>&1; }

start a
of a status --wait >/dev/null
job_file site "job site { type = service  exec = [\"sleep\", \"1000\"]  volumes = {data: \"data\"}
  writable = [\"$work/uploads\"]  read_only = [\"$work/fonts\"]  update = {min_healthy: 100ms} }"
until_true "the task runs" running_are a "$(run_job a site)" 1
start b --role agent --join "$(address_of a)"
start strict --role agent --sandbox-strict --join "$(address_of a)"
until_true "the nodes are known" capacity_is_known a 3

has "a task does not move away from its host path" "$(move b)" "also writes to the host path $work/uploads on a"
same "a refusal stops no task" "$(value_of a "SELECT group_concat(state) AS s FROM allocation")" running
has "which cannot be forgotten while the task runs" "$(of a host-path forget "$work/uploads" --node a 2>&1)" "a running task uses"
has "a drain names the writable path" "$(of a node drain a 2>&1)" "stay behind: $work/uploads"
has "the drained node holds it" "$(of a node holdings a -o json)" "\"host_paths\":[\"$work/uploads\"]"
has "another does not" "$(of a node holdings b)" "host_paths    none"
of a host-path forget "$work/uploads" --node a || fail "cannot forget the path"

refuses() { [[ $(move "$1") == *"could not start on $1: $2"* ]]; }
until_true "the target must allow the paths" refuses strict "this node does not allow"
mv "$work/fonts" "$work/away"
until_true "and have them" refuses b "cannot open the read_only path $work/fonts"
mv "$work/away" "$work/fonts"

said=$(move b) || fail "the move fails: $said"
has "the move names it" "$said" "$work/uploads, whose files stay on a"

# A path, a move and a restore are in the chosen namespace.

staging() { of a --namespace staging "$@" 2>&1; }
is_staged() { [ "$(staging exec copy -- cat data/rows)" = "$1" ]; }
of a node eligibility strict --disable >/dev/null
mkdir -m 777 "$work/staged"
job_file copy "job copy { type = service  exec = [\"sh\", \"-c\", \"echo -n x >>data/rows; exec sleep 1000\"]  stop_grace = 0s
  volumes = {data: \"data\"}  writable = [\"$work/staged\"]  update = {min_healthy: 0s} }"
said=$(staging job run "$work/jobs/copy.flow") || fail "the job is refused: $said"
until_true "the task of staging runs" is_staged x
has "its path is not one of default" "$(of a --namespace default host-path forget "$work/staged" --node b 2>&1)" "--namespace staging"
has "but one of staging" "$(staging host-path forget "$work/staged" --node b)" "a running task uses"
of a node drain a --cancel >/dev/null 2>&1
of a node eligibility a --enable >/dev/null || fail "cannot enable the node"
if installed restic; then
	echo secret | of a secret put pw >/dev/null
	of a job stop site --wait >/dev/null
	said=$(of a backup configure --repository "$work/repository" --password-secret pw --node a 2>&1) || fail "no backup: $said"
	staging exec copy -- sh -c 'echo -n later >data/rows'
	staging job stop copy --wait >/dev/null
	said=$(staging backup restore --volume copy/data --replace) || fail "the restore fails: $said"
	has "a restore advises commands in the namespace" "$said" "clusterctl --namespace staging volume delete copy "
	same "and brings the data back" "$(of a --namespace staging volume export copy data | tar -xO)" x
fi
staging job stop copy --wait >/dev/null
staging host-path forget "$work/staged" --node b >/dev/null || fail "staging cannot forget its path"
said=$(staging volume move copy data --node a) || fail "the move fails: $said"
same "the volume of staging moves" "$(value_of a "SELECT node FROM volume WHERE job = 'staging~copy'")" a
if installed restic; then
	said=$(of a namespace delete staging --yes 2>&1) || fail "staging is not deleted: $said"
	said=$(staging backup restore --volume copy/data) || fail "the volume of a deleted namespace is not restored: $said"
	same "a restore creates the namespace" "$(value_of a "SELECT name FROM namespace")" staging
	said=$(staging apply --project shop "$work/jobs/copy.flow") || fail "its project is refused: $said"
	until_true "whose task has the old data" is_staged xx
	staging job stop copy --wait >/dev/null
fi
finish
