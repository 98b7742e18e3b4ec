#!/bin/bash
# With remove-replaced, the leader removes a member that is down, that discovery no longer lists, and that a new node has replaced.
#   remove_replaced.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables shared with the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
. "$(dirname "$0")/../lib/nodes.sh"
. "$(dirname "$0")/../lib/job_words.sh"
patience=60
touch "$work/list"
options=(--join "file:$work/list" --remove-replaced 2s)

list() { # NAME...
	for name in "$@"; do address_of "$name"; done >"$work/list.new"
	mv "$work/list.new" "$work/list"
}
members_are() { is b "$1" "SELECT group_concat(name, ' ') AS s FROM (SELECT name FROM node ORDER BY 1)"; }

said=$(timeout 10 "$CLUSTERD" --data-dir "$work/fixed" --listen 127.0.0.1:0 --http off --remove-replaced 2s 2>&1)
has "the option needs a source that can change" "$said" "remove-replaced needs"

for name in a b c; do start $name --expect 3 "${options[@]}"; done
for name in keeper mounter; do start $name --role agent "${options[@]}"; done
list a b c keeper mounter
until_true "the nodes form a cluster" capacity_is_known b 5
mkdir -m 777 "$work/shared"
chmod o+x "$work"
data="writable = [\"$work/shared\"]"
can_sandbox || data='volumes = {data: "data"}'
job_file db 'job db { type = service  nodes = ["keeper"]  exec = ["sleep", "1000"]  volumes = {data: "data"} }'
job_file site "job site { type = service  nodes = [\"mounter\"]  exec = [\"sleep\", \"1000\"]  $data }"
until_true "a task has a volume" running_are b "$(run_job b db)" 1
until_true "a task has $data" running_are b "$(run_job b site)" 1

for name in keeper mounter; do stop_with_tasks $name; done
until_true "the agents with data are down" all_see 2 failed b
for name in x y; do start $name --role agent "${options[@]}"; done
list a b c x y
until_true "two agents have replaced those with data" capacity_is_known b 7

kill_member a
start d "${options[@]}"
list b c d x y
of d status --wait >/dev/null || fail "d does not join"
voters_are 3 d || fail "d has not taken the vote of a"
until_true "the replaced server is removed" members_are "b c d keeper mounter x y"
# The row of a removed node stays while it has tasks, so only the logs tell.
same "the agents with data are not removed" "$(grep -ho 'removed the member [a-z]*' "$work"/[a-d].log | sort -u)" "removed the member a"

kill_member c
of d kv put color green >/dev/null || fail "the cluster does not survive the loss of the next server"
ok "the cluster survives the loss of the next server"
finish
