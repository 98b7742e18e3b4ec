#!/bin/bash
# Commands that take a node away say which one, and name the volumes that only it has.
#   member_removal.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables shared with the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
. "$(dirname "$0")/../lib/nodes.sh"
. "$(dirname "$0")/../lib/job_words.sh"
patience=60

first() { # NODE COMMAND...: with several addresses
	"$CLUSTERCTL" --address "$(address_of "$1"),$(address_of a)" --token-file "$work/a/token" --timeout $((60 * slowness))s "${@:2}" 2>&1
	echo "exit $?"
}
alive_are() { is a "$1" "SELECT group_concat(name, '') AS s FROM (SELECT name FROM node WHERE state = 'alive' ORDER BY 1)"; }

start a
for name in b c d; do start $name --role agent --join "$(address_of a)"; done
until_true "the nodes join" capacity_is_known a 4
job_file db 'job db { type = service  nodes = ["b"]  exec = ["sleep", "1000"]  volumes = {data: "data"} }'
until_true "a task has a volume" running_are a "$(run_job a db)" 1
warning="only on b, so their tasks cannot run elsewhere: db/data.0"

said=$(first b member leave)
has "a node with a volume does not leave by chance" "$said" $'gives the data up\nexit 1'
has "the volume is named" "$said" "b: has the only copy of: volume db/data.0"
has "nor does force apply to a node by chance" "$(first b member leave --force)" $'member leave NAME\nexit 1'
has "an unknown name is refused" "$(first b member leave e)" "there is no member e"
same "a name selects the node, also outside the client's addresses" "$(first b member leave c)" $'c has left the cluster\nexit 0'
has "a node without volumes leaves with a warning" "$(first d member leave)" "no node was named, so this applies to d"
until_true "only these two have left" alive_are ab

has "a drain names the volume" "$(of a node drain b 2>&1)" "$warning"
same "a forced leave names it" "$(of a member leave b --force 2>&1)" $'b: leaves with: volume db/data.0\nb has left the cluster'
until_true "it is gone" alive_are a
has "removing it names the volume too" "$(of a member remove b 2>&1)" "$warning"

of a setting set voters 1
learners_are() { [ "$(of a member list -o json | grep -o '"seat":"learner"' | wc -l)" = "$1" ]; }
for count in 1 2; do
	start e --join "$(address_of a)"
	until_true "a server joins as e" learners_are $count
	kill_member e
	rm -r "$work/e"
	until_true "and fails" all_see $count failed a
done
of a member remove e || fail "cannot remove e"
learners_are 0 || fail "a failed member of that name has kept its seat"

start e --join "$(address_of a)"
until_true "e joins again" learners_are 1
kill_member e
rm -r "$work/e"
until_true "and fails" all_see 1 failed a
start e --join "$(address_of a)"
until_true "its successor joins" learners_are 2
has "a live member of the same name is reported" "$(of a member remove e 2>&1)" "another member named e counts as alive"
finish
