#!/bin/bash
# After an upgrade, an unchanged `up` of a project of release 0.5 starts no task, not even its migration.
#   projects_0_5.sh BUILD BUILD_OF_0.5
# shellcheck disable=SC2034,SC2154 # variables of the sourced files
CLUSTERD=$1/src/daemon/clusterd CLUSTERCTL=$1/tools/clusterctl/clusterctl old=$2/tools/clusterctl/clusterctl
released=$2/src/daemon/clusterd
# shellcheck source=/dev/null
. "$(dirname "$0")/../cluster/compose/compose_lib.sh"
# shellcheck source=/dev/null
. "$compose_here/project_lib.sh"
patience=60
CLUSTERD=$released begin_cluster a
prepare_project
write_project 1
box='"image": "box", "command": ["sleep", "1000"]'
sed -i "1a \"plain\": {$box, \"volumes\": [{\"type\": \"volume\", \"target\": \"/data\"}]}, \"pair\": {$box, \"scale\": 2}, \
	\"overlap\": {$box, \"deploy\": {\"update_config\": {\"order\": \"start-first\"}}}, \
	\"hasty\": {$box, \"deploy\": {\"update_config\": {\"monitor\": \"0s\"}}}," shop1.json
client=$old must_up 1
stop_with_tasks a
restart a
until_true "the cluster is upgraded" is a 1 "SELECT value >= 7 AS upgraded FROM meta WHERE key = 'machine_version'"
until_true "its services run again" is a 0 "SELECT count(*) AS n FROM job WHERE type = 'service' AND finished_ms IS NULL
	AND count > (SELECT count(*) FROM allocation AS a WHERE a.job = job.id AND a.state = 'running' AND attempt > 1)"
before=$(allocations)
sed -i 's/"scale": 2/&, "restart": "always"/' shop1.json # as the refusal advises
must_up 1 --like-docker
same "the new client starts nothing" "$(allocations)" "$before"
shop down >/dev/null
finish
