#!/bin/bash
# RPC never reaches a node of release 0.1, which would close the connection. tools/checks/upgrade.sh runs this.
#   older_node.sh CLUSTERD CLUSTERCTL DIRECTORY_OF_TEST_EXTENSIONS RELEASED_CLUSTERD
# shellcheck disable=SC2154 # variables of the sourced files
. "$(dirname "$0")/probe_lib.sh"
released=$4

CLUSTERD=$released start old
of old status --wait >/dev/null
start new --join "$(address_of old)" --extension probe
until_true "a mixed cluster" all_see 2 alive old new
of new status --wait >/dev/null
refused "a call to the older node" 1 "node old runs a version without RPC" of new clock --node old
refused "a command sent to it" 1 "clusterctl: " of old extension list
same "the newer node serves calls" "$(probe new echo hello)" hello
probe new put colour blue
same "and its extension reaches the cluster" "$(of old kv get colour)" blue
# The older node takes the first attempt of each connection, with TLS, for a first frame of unknown type.
if grep "unknown type" "$work/old.log" | grep -qv "frame 1 at byte 0" || logged new "lost connection"; then fail_with old "a connection was closed"; fi

stop_member old
restart old --extension probe
until_true "calls work after the upgrade" answers new --node old
finish
