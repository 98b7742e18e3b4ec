#!/bin/bash
# Nodes work around links that are half broken, and the problems name them. tools/check network measures the pauses.
#   broken_links.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154,SC2317 # variables of the sourced files; functions that are called by name
. "$(dirname "$0")/../lib/namespaces_lib.sh"
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
. "$(dirname "$0")/../lib/nodes.sh"
. "$(dirname "$0")/../lib/firewall_lib.sh"
namespaces_begin
patience=90 timeout=$((90 * slowness))s

hosts a b c d
for name in a b c; do start $name --expect 3 --join "$(address_in a):9189"; done
start d --role agent --tag far=1 --join "$(address_in a):9189"
until_true "three servers and an agent form a cluster" agree a b c d
of a setting set problem_after 0s >/dev/null
read -r second third <<<"$(others_of "$leader")"

cat >"$work/copy.flow" <<'FLOW'
import File
process Copy(data: File) -> File { exec = ["sh", "-c", "cat \"$0\" \"$0\" >twice && echo twice", data] stdout = text on = ["far"] }
workflow Twice(data: File) -> File { Copy(data) }
FLOW
head -c 3000000 /dev/urandom >"$work/data"

drop_large_packets "$leader" d
drop_connections d "$leader"
of "$leader" run "$work/copy.flow" "$work/data" --output-dir "$work/out" >/dev/null || fail "the step does not run behind a broken link"
cat "$work/data" "$work/data" | cmp - "$work/out/twice" || fail "the file has changed on its way"
ok "a step and its files pass through a relay"
until_true "the problems name both directions" network_problems_are a "link_broken $leader->d link_broken d->$leader"

heal
for name in "$leader" "$second" "$third"; do drop_connections d "$name"; done
until_true "a node that can connect to no server is unreachable" network_problems_are a "node_unreachable d"
names_direction() { of a problems 2>&1 | tr -s ' \n' ' ' | grep -q "the node's connections to the leader"; }
until_true "the problem names the direction" names_direction

heal
until_true "the direct paths are used again" network_problems_are a ""
of d kv put colour blue >/dev/null || fail "the agent cannot write"
finish
