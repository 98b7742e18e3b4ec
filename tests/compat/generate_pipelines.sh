#!/bin/bash
# Stores what release 0.8 added: a server and an outbound-only agent with steps that have resources, arrays, keys for reuse and
# released files, and a backup of them. generate.sh runs this, and stored_pipelines.sh checks the result.
#   generate_pipelines.sh RELEASE CLUSTERD CLUSTERCTL
# shellcheck disable=SC2154 # variables of the sourced file
# shellcheck source=/dev/null
. "$(dirname "$0")/cluster_lib.sh"
begin_recording
start_outbound_agent a b
cp "$compat/fixture_0.8.flow" .
of a process register fixture_0.8.flow

of a workflow start Pipeline 1 --key kept --wait
of a workflow start Pipeline 1 --key reused --resume --wait
of a workflow start Pipeline 2 --key released --wait
of a file release released
of a workflow start Training 3 --key running --release-files
until_true "a step has the GPU" is a 1 "SELECT count(*) AS n FROM allocation WHERE state = 'running'"
of a workflow start Training 4 --key waiting
until_true "another waits for it" is a 2 "SELECT count(*) AS n FROM job WHERE finished_ms IS NULL"

of a job dispatch array ended --wait && fail "an array with a failed task has completed"
held=$(of a job dispatch array held)
until_true "an array is half done" is a $'completed\nfailed\nrunning' "SELECT state FROM allocation WHERE job = $held ORDER BY task"
of a process pause Sum

of a snapshot save backup.db --with-files
kill -STOP "${pid_of[@]}"
pack_cluster pipelines a b backup.db{,.files}
