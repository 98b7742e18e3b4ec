#!/bin/bash
# A replicated service in Compose: a volume for each replica, a limit for each node, `serves`, and keys that go with the volumes.
#   compose_replicas.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the tasks; variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/compose_lib.sh"
patience=60
begin_cluster a b c
make_busybox_layer
make_image box.tar '{"StopSignal": "KILL"}' base
push box.tar library/box:latest

# Each replica serves the files of its volume on port 80, and is the primary if one of them says so.
write_project() { # PER_REPLICA LIMIT_OF_WEB
	cat >project.json <<END
{"name": "shop", "volumes": {"data": {"name": "shop_data"}}, "services": {
 "db": {"image": "box", "restart": "always", "volumes": [{"type": "volume", "source": "data", "target": "/data"}],
  "command": ["httpd", "-f", "-h", "/data"], "deploy": {"replicas": 3, "placement": {"max_replicas_per_node": 1}},
  "x-clusterd": {"per_replica": $1, "keys": true, "serves": {"http": 80, "path": "/primary", "timeout": "30s"}}},
 "web": {"image": "box", "restart": "always", "command": ["sleep", "1000"],
  "deploy": {"replicas": 4, "placement": {"max_replicas_per_node": $2}}}}}
END
}
shop() { "$CLUSTERCTL" --timeout $((90 * slowness))s compose --json project.json "$@" 2>&1 </dev/null; }
keys() { value_of a "SELECT key FROM kv WHERE key GLOB 'clusterd/jobs/*'"; }
limit_of() { value_of a "SELECT value FROM job_setting WHERE name = 'shop_$1' AND setting = 'max_per_node'"; }

write_project '["date"]' 0
has "an unknown volume is refused" "$(shop up --wait)" "the service mounts no named volume date"
write_project '["data"]' 0
output=$(shop up --wait) || fail "up has failed: $output"
same "each replica has a volume, on its own node" \
	"$(value_of a "SELECT job || '/' || name || '@' || node AS v FROM volume ORDER BY node" | xargs)" \
	"shop_db/shop_data@a shop_db/shop_data@b shop_db/shop_data@c"
shop exec --index 2 db touch /data/primary
until_true "the second replica serves" is a 1 "SELECT task FROM endpoint WHERE job = 'shop_db'"
same "ps shows it" "$(shop ps -o jsonl | grep '"health":"serving"' | grep -o '"task":.')" '"task":1'
until_true "its name leads only there" shop exec web sh -c 'for i in 1 2 3 4 5 6 7 8 9; do timeout 20 wget -qO- db/primary || exit; done'
output=$(shop exec db sh -c 'wget -qO- --header "Authorization: Bearer $CLUSTERD_TOKEN" --header "Content-Type: application/json" \
	--post-data "{\"then\": [{\"key\": \"${CLUSTERD_KEYS}state\", \"value\": \"x\"}]}" $CLUSTERD_URL/v1/transactions')
same "a task in a network writes its keys: $output" "$(keys)" clusterd/jobs/shop_db/state
has "and reads the cluster's id" \
	"$(shop exec db sh -c 'wget -qO- --header "Authorization: Bearer $CLUSTERD_TOKEN" $CLUSTERD_URL/v1/status')" \
	"$(status_field a cluster)"

write_project '["data"]' 1
has "a running service gets a warning for a limit that it cannot meet" "$(shop up --wait)" "there are too few nodes"
same "and not the limit" "$(limit_of web)" ""
write_project '["data"]' 2
output=$(shop up --wait) || fail "up has failed: $output"
same "it gets one that it can meet" "$(limit_of web)" 2
write_project '[]' 2
has "the replicas do not get an empty shared volume instead" "$(shop up --wait)" 'was created with `per_replica`'

same "a smaller job that keeps its serving task gets no warning" "$(of a job scale shop_db 2 2>&1)" ""
has "one that loses it does" "$(of a job scale shop_db 1 2>&1)" "warning: this stops task 1"

write_project '["data"]' 2
shop down >/dev/null || fail "down has failed"
same "down keeps the keys" "$(keys)" clusterd/jobs/shop_db/state
stop_member c
until_true "a node is away" is a 2 "SELECT count(*) AS n FROM node WHERE state = 'alive'"
output=$(shop down --volumes) && fail "a volume on it was deleted"
same "no replica's volume is deleted without the others" "$(value_of a "SELECT count(*) AS n FROM volume")" 3
has "and the node is named" "$output" "its node c cannot be reached"
same "the keys stay too" "$(keys)" clusterd/jobs/shop_db/state
restart c
until_true "the node is back" is a 3 "SELECT count(*) AS n FROM node WHERE state = 'alive'"
stuck=$(echo "$work"/c-volumes/shop_db/shop_data.?)
mount -t tmpfs stuck "$stuck" || fail "cannot mount on $stuck"
output=$(shop down --volumes) && fail "a mount point was deleted"
umount "$stuck"
has "a volume that is left behind is named" "$output" "shop_data: not deleted on c"
has "down --volumes removes the keys" "$output" "keys clusterd/jobs/shop_db/: deleted"
same "all of them" "$(keys)" ""
mkdir "$work/c-volumes/shop_db/shop_data.9" # an old copy
output=$(shop down --volumes) || fail "down has failed: $output"
same "repeating it deletes the rest" "$(value_of a "SELECT count(*) AS n FROM volume")" 0
[ ! -e "$stuck" ] || fail "the files of the refused volume are still there"
has "and names the files that are left" "$output" "still on c. Remove it with \`clusterctl volume delete shop_db shop_data"
finish
