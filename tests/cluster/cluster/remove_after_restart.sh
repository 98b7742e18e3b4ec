#!/bin/bash
# `member remove` removes nodes that nobody has heard of since the whole cluster was restarted.
#   remove_after_restart.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables shared with the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
. "$(dirname "$0")/../lib/nodes.sh"
. "$(dirname "$0")/../lib/job_words.sh"
patience=60

start a
of a status --wait >/dev/null
of a setting set voters 1
start server --join "$(address_of a)"
for name in agent busy; do start $name --role agent --join "$(address_of a)"; done
until_true "the nodes join" capacity_is_known a 4
job_file idle 'job idle { type = service  nodes = ["busy"]  exec = ["sleep", "1000"]  lost_after = 2s }'
until_true "one has a task" running_are a "$(run_job a idle)" 1
for name in a server agent busy; do kill_member $name; done
restart a
until_true "one node is back" of a status --wait >/dev/null 2>&1
for name in busy server agent; do of a member remove $name || fail "cannot remove $name"; done
same "those without tasks are gone at once" "$(value_of a "SELECT group_concat(name) AS s FROM node WHERE name <> 'busy'")" a
patience=100 until_true "and the other when its task is lost" is a 1 "SELECT count(*) AS n FROM node"
finish
