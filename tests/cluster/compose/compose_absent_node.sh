#!/bin/bash
# A database whose update waits only for an absent node does not hold up the application, and is updated later.
#   compose_absent_node.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the tasks; variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/compose_lib.sh"
patience=90
begin_cluster a b c
make_busybox_layer
make_image box.tar '{"StopSignal": "KILL"}' base
push box.tar library/box:latest
of a setting set lost_after 3s >/dev/null

up() { # VERSION_OF_DB VERSION_OF_WEB [TIMEOUT]
	cat >project.json <<END
{"name": "shop", "volumes": {"data": {"name": "shop_data"}}, "services": {
 "db": {"image": "box", "restart": "always", "volumes": [{"type": "volume", "source": "data", "target": "/data"}],
  "command": ["httpd", "-f"], "environment": {"V": "$1"}, "deploy": {"replicas": 3, "placement": {"max_replicas_per_node": 1}},
  "x-clusterd": {"per_replica": ["data"], "serves": {"tcp": 80, "interval": "500ms"},
   "health": {"exec": ["test", "!", "-e", "/data/sick"], "interval": "500ms", "restart": false},
   "update": {"drain": "0s", "min_healthy": "0s", "deadline": "20s"}}},
 "web": {"image": "box", "restart": "always", "command": ["sleep", "1000"], "environment": {"V": "$2"},
  "depends_on": {"db": {"condition": "service_healthy"}}, "x-clusterd": {"nodes": ["a"], "update": {"min_healthy": "100ms"}}}}}
END
	"$CLUSTERCTL" --timeout "${3:-50s}" compose --json project.json up --wait >"$work/up" 2>&1 </dev/null
}
must_up() { up "$@" || fail "up has failed: $(cat "$work/up")"; }
shop() { "$CLUSTERCTL" compose -p shop "$@" 2>&1 </dev/null; }
version_of() { shop exec "$@" sh -c 'echo $V'; }
task_on() { value_of a "SELECT task FROM volume WHERE node = '$1'"; }
rollout_is() { is a "$1" "SELECT r.state FROM rollout AS r JOIN job AS j ON j.id = r.job WHERE j.name = 'shop_db'"; }

must_up 1 1
kill_member c
until_true "a node is away" has_failed c
must_up 1 2
has "up names the node of a missing replica" "$(cat "$work/up")" "task $(task_on c) waits for c"

shop exec --task "$(task_on b)" db touch /data/sick
until_true "another replica is unhealthy" has_tasks shop_db 1 "healthy = 0"
up 2 3 8s && fail "up has succeeded with an unhealthy replica"
same "that holds up the application" "$(version_of web)" 2
rm "$work/b-volumes/shop_db/shop_data.$(task_on b)/sick"

must_up 2 3
same "an absent node does not" "$(version_of web)" 3
grep -Eq "db serves, .* waits for c, and . running tasks? (is|are) updated only after that" "$work/up" ||
	fail "up does not say what is left: $(cat "$work/up")"
same "the database keeps its version" "$(version_of --task "$(task_on a)" db)" 1
sleep 22
rollout_is running || fail "the update has not outlasted its deadline"
restart c
until_true "the update ends when the node is back" rollout_is completed
same "on all replicas" "$(for task in 0 1 2; do version_of --task $task db; done | xargs)" "2 2 2"

of a node drain c >/dev/null 2>&1 || fail "the drain fails"
must_up 3 4
same "a drained node does not hold it up either" "$(version_of web)" 4
shop down >/dev/null
finish
