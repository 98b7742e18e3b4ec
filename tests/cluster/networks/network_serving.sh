#!/bin/bash
# The address of a job with `serves` follows that check, as a database's follows its primary.
#   network_serving.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016,SC2034,SC2154 # conditions for eval; variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/networks_lib.sh"
need_tunnels
hosts a b
start a
start b --role agent --join "$(address_of a)"
until_true "both nodes are ready" capacity_is_known a 2

service app "network = \"back\" nodes = [\"a\"] update = {drain: 0s} $(runs serve 80)"
service db "network = \"back\" placement = pinned nodes = [\"a\", \"b\"] count = 2 update = {drain: 0s} $(runs serve 5432)
	health = {tcp: 5432, interval: 100ms} serves = {exec: [\"test\", \"-e\", \"primary\"], interval: 200ms, timeout: 30s}"
until_true "the tasks run" eval 'has_tasks app 1 && has_tasks db 2 healthy'
app=$(tasks_of app) near=$(tasks_of db 'task = 0') far=$(tasks_of db 'task = 1') db=$(service_address back db)
app_process=$(pgrep -f 'peer.py serve 80$' | tail -n 1)
leads_to() { [ "$(peer_in "$app" ask db 5432 20 | cut -d ' ' -f 1)" = "$1" ]; }
connections_in() { within "$1" "grep -c ':1538 [0-9A-F]*0A:[0-9A-F]* 01 ' /proc/net/tcp"; } # from other tasks

until_true "a task's own name leads to a standby" answers "$far" peer_in "$app" ask db-1 5432
leads_to ConnectionRefusedError || fail "the job's name leads to a standby"
for task in "$far" "$near"; do
	within "$task" 'touch primary'
	until_true "the name leads to the serving task alone" leads_to "$task"
	connect "by_name$task" "$db" 5432
	connect "direct$task" "$(task_address "$task")" 5432
	if [ "$task" = "$far" ]; then
		stop_member b
		until_true "its daemon is missing" has_failed b
		leads_to "$far" || fail "the name has left a task whose daemon is missing"
		restart b --role agent --join "$(address_of a)"
		until_true "and is back" eval '! has_failed b && within "$far" true'
		{ leads_to "$far" && is_open "by_name$far"; } || fail "the restart of a daemon has disturbed its task"
	fi
	within "$task" 'rm primary'
	until_true "a connection by name is reset when it stops serving" is_reset "by_name$task"
	until_true "also on the task's side" eval '[ "$(connections_in "$task")" = 1 ]'
	is_open "direct$task" || fail "a connection to the task itself has ended"
	leads_to ConnectionRefusedError || fail "the job's name still leads to it"
done
of a job stop db >/dev/null
until_true "a stopped task ends its other connections" eval '! is_open "direct$far" && ! is_open "direct$near"'
stop_all
until_true "stopping everything leaves nothing" eval '! has_leftovers a && ! has_leftovers b'
finish
