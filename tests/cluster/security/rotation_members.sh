#!/bin/bash
# A rotation waits for the members that the catalog has, whatever gossip remembers.
#   rotation_members.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables of the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
. "$(dirname "$0")/../lib/nodes.sh"
. "$(dirname "$0")/../lib/job_words.sh"
waits_only_for() { [ "$(of "$1" cluster-secret use "$secret" "$new" 2>&1 | grep -o 'member [a-z]* ([a-z]*)' | xargs)" = "$2" ]; }

start a
for name in stopped removed; do start $name --role agent --join "$(address_of a)"; done
until_true "the agents join" capacity_is_known a 3
for name in stopped removed; do kill_member $name; done
until_true "they have failed" all_see 2 failed a
of a member remove removed 2>/dev/null || fail "cannot remove a member"
new=$("$CLUSTERCTL" cluster-secret add "$secret")
until_true "a removed member does not block a rotation" waits_only_for a "member stopped (failed)"

stop_member a
restart a
start asked --role agent --join "$(address_of a)"
of asked status --wait >/dev/null || fail "the agent is not ready"
until_true "a member that gossip has forgotten does" waits_only_for a "member stopped (unknown)"
until_true "also if an agent is asked" waits_only_for asked "member stopped (unknown)"
of a member remove stopped 2>/dev/null || fail "cannot remove the forgotten member"
until_true "until it is removed" of a cluster-secret use "$secret" "$new"
finish
