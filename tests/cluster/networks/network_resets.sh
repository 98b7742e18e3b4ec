#!/bin/bash
# What becomes of idle connections, and of a task with a volume, when a check, a daemon or a machine fails.
#   network_resets.sh CLUSTERD CLUSTERCTL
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
service db "network = \"back\" nodes = [\"b\"] update = {drain: 0s} $(runs serve 5432) health = {tcp: 5432, interval: 100ms}
	volumes = {data: \"data\"} lost_after = 1s"
service cache "network = \"back\" nodes = [\"b\"] update = {drain: 0s} $(runs serve 6379) lost_after = 12s"
until_true "the tasks run" eval 'has_tasks app 1 && has_tasks db 1 healthy && has_tasks cache 1'
app=$(tasks_of app) db=$(tasks_of db)
app_process=$(pgrep -f 'peer.py serve 80$' | tail -n 1)

connections_of() { nsenter -t "$(pgrep -f "peer.py serve $1\$" | tail -n 1)" -n ss -Htn state established "src :$1 and not dst 127.0.0.1" | wc -l; }
until_true "the database answers" answers "$db" peer_in "$app" ask db 5432
connect by_name "$(service_address back db)" 5432
connect direct "$(task_address "$db")" 5432
connect to_cache "$(service_address back cache)" 6379

kill_member b
patience=40 until_true "without its daemon, a task without a volume is lost" has_tasks cache 0
until_true "it leaves the network, and its client learns that" is_reset to_cache
same "a task with a volume stays" "$(tasks_of db)" "$db"
answers "$db" peer_in "$app" ask db 5432 || fail "its name does not lead to it"
{ is_open by_name && is_open direct; } || fail "a connection has ended with the daemon: $(cat by_name direct)"
restart b --role agent --join "$(address_of a)"
until_true "the daemon is back" has_tasks cache 1
same "the task has not been restarted" "$(tasks_of db)" "$db"
{ is_open by_name && is_open direct; } || fail "a connection has ended with the restart: $(cat by_name direct)"

isolate b
patience=25 until_true "connections to an unreachable machine are reset" eval 'is_reset by_name && is_reset direct'
same "and new ones are refused" "$(peer_in "$app" ask db 5432)" ConnectionRefusedError
until_true "the server gives up its side too" eval '[ "$(connections_of 5432)" = 0 ]'
patience=40 until_true "the task is lost, because its router does not answer" has_tasks db 0
heal
patience=60 until_true "it starts again when the machine is back" has_tasks db 1 healthy

db=$(tasks_of db)
until_true "it answers" answers "$db" peer_in "$app" ask db 5432
connect one_sided "$(service_address back db)" 5432
kill -STOP "$(router_of a)"
until_true "a node that alone notices a silence resets its side" eval '[ "$(connections_of 5432)" = 0 ]'
kill -CONT "$(router_of a)"
until_true "and the other side when the silence is over" is_reset one_sided

kill_member b
until_true "its node has failed" has_failed b
of a volume forget db data >/dev/null || fail "the volume cannot be forgotten"
until_true "forgetting the volume takes the task out of its network" eval '[ -z "$(task_address "$db")" ]'
restart b --role agent --join "$(address_of a)"
stop_all
patience=40 until_true "stopping everything leaves nothing" eval '! has_leftovers a && ! has_leftovers b'
finish
