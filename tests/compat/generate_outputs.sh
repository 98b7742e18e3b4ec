#!/bin/bash
# Stores what release 0.9 added: declared outputs, kept instances, a paused array, and functions whose values have files and
# fields that cannot be read. It also stores a backup of them. generate.sh runs this, and stored_outputs.sh checks the result.
#   generate_outputs.sh RELEASE CLUSTERD CLUSTERCTL
# shellcheck disable=SC2154 # variables of the sourced file
# shellcheck source=/dev/null
. "$(dirname "$0")/outputs_lib.sh"
begin_recording
stop_member a
boot a --resource turn=1
cp "$compat/fixture_0.9.flow" .
of a process register fixture_0.9.flow

of a workflow start Parts 2 --key kept --wait
of a workflow keep kept
of a workflow start Parts 3 --key ordinary --wait
of a workflow start Joined 4 --key running
until_true "a step with an output runs" is a 1 "SELECT count(*) AS n FROM pi_call WHERE process = 'Join' AND state = 'running'"

array=$(of a job dispatch serial)
until_true "the first task of an array runs" is a running "SELECT state FROM allocation WHERE job = $array"
of a job pause "$array"
of a job priority "$array" 70

mkdir tree
echo leaf >tree/leaf
echo script >script
chmod 755 script
start_carriers released a
until_true "the workers declare their functions" is a 2 "SELECT count(*) AS n FROM process WHERE name LIKE '__Carried'"
CLUSTERD_DATA_DIR=$data "$python" -B workers/released/carried.py start
of a workflow start JsCarried script --key JsCarried
until_true "both functions wait" is a 2 "SELECT count(*) AS n FROM pi_call WHERE process = 'go'"
kill_workers

of a snapshot save backup.db --with-files
kill -STOP "${pid_of[@]}"
pack_cluster outputs a backup.db{,.files}
since 0.11 || grep -qaF "\$unreadable" data.rows || fail "no value has a field that cannot be read"
