#!/bin/bash
# Workers and clients that were written for a release work with this node, which may be of the release or of this tree.
# The first SDKs begin the functions, and the second ones replay and finish them. Today's workers always finish the tasks
# of 0.5, so that encrypted values pass between the releases in both directions.
#   workers.sh RELEASE CLUSTERD CLUSTERCTL released|current released|current
# shellcheck disable=SC2034 # variables shared with the sourced files
release=$1 CLUSTERD=$2 CLUSTERCTL=$3 first=$4 second=$5
. "$(dirname "$0")/../cluster/lib/node.sh"
. "$(dirname "$0")/compat_lib.sh"
. "$(dirname "$0")/functions_lib.sh"
patience=60
install_sdks "$first"
install_sdks "$second"
start_node
ctl process register "$compat"/fixture{,_0.2}.flow >/dev/null || fail "cannot register the definitions"
. "$compat/stored_0.5_lib.sh"
value_size[Js]=${value_size[Py]} value_key[Py]=${value_key[Js]}
install_sdks current
begin_tasks "$first" "$work"
start_task_workers current second "$work"
begin_functions "$first"
start_workers "$second" second
check_clients "$second"
finish_functions
kill_workers
finish_tasks "$second"
stop_node
finish
