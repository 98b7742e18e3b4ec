#!/bin/bash
# Slurm's states after a restart of the only node, and after its drain.
#   one_node.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the jobs; variables of the sourced file
# shellcheck source=/dev/null
. "$(dirname "$0")/lib.sh"

offers=(--offer-cpus 4)
start_cluster a
cd "$work/home/alice" || exit 1
state_is() { [ "$(alice sacct -nXP --name "$1" -o State)" = "$2" ]; }

alice clusterctl submit --here --name late --time-limit 2s --set stop_grace=5m \
	bash -- -c 'trap "touch told" TERM; until [ -e over ]; do sleep 0.1; done' >/dev/null
until_true "a job is stopped at its time limit" test -e told
kill_member a
touch over
restart a --http off "${offers[@]}"
until_true "a restarted daemon knows why" state_is late TIMEOUT

alice sbatch -Q -J once --no-requeue --wrap 'touch once; sleep 1000'
alice sbatch -Q -J plain --wrap 'touch plain; sleep 1000'
alice sbatch -Q -J again --requeue --wrap 'touch again; sleep 1000'
until_true "three jobs run" test -e once -a -e plain -a -e again
of a node drain a --deadline 1s --detach >/dev/null
until_true "a drain returns a job with --requeue to the queue" state_is again PENDING
until_true "a job with --no-requeue fails although no node could take it" state_is once FAILED
until_true "so does one with neither" state_is plain FAILED
finish
