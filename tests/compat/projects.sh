#!/bin/bash
# A Compose project of release 0.4 is adopted after an upgrade.
#   projects.sh BUILD BUILD_OF_0.4
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the tasks; variables of the sourced files
CLUSTERD=$1/src/daemon/clusterd CLUSTERCTL=$1/tools/clusterctl/clusterctl old=$2/tools/clusterctl/clusterctl
released=$2/src/daemon/clusterd
# shellcheck source=/dev/null
. "$(dirname "$0")/../cluster/compose/compose_lib.sh"
# shellcheck source=/dev/null
. "$compose_here/project_lib.sh"
nft -c 'define tunnel = 1' 2>/dev/null || skip "release 0.4 needs an nft before 1.1.6"
patience=60
CLUSTERD=$released begin_cluster a
prepare_project
for version in 1 2; do write_project $version; done
client=$old must_up 1
started "release 0.4 runs the project" "db 1 migrate 1 web 1"
client=$old shop exec db sh -c 'echo row >/data/table'
# limited CLIENT VALUE OPTION...: applies a project with keys that release 0.4 ignores, and prints the services that have them.
limited() {
	local box='"image": "box", "command": ["sleep", "1000"]'
	echo "{\"name\": \"keys\", \"services\": {\"a\": {$box, \"cpus\": 1}, \"c\": {$box, \"cpus\": 1, \"environment\": {\"V\": \"$2\"}},
		\"b\": {$box, \"restart\": \"no\", \"scale\": 2, \"depends_on\": {\"a\": {}}}}}" >keys.json
	"$1" --timeout 90s compose --json keys.json up --wait "${@:3}" >"$work/up" 2>&1 || cat "$work/up"
	value_of a "SELECT name FROM process WHERE source GLOB '*cpu_limit*' OR source GLOB '*end_alone*' ORDER BY name" | xargs
}
same "it ignores some keys" "$(limited "$old" 1)" ""

# linked CLIENT DATABASE: applies a project with a secret inside a variable.
linked() {
	echo "{\"name\": \"url\", \"secrets\": {\"pw\": {\"file\": \"$PWD/password\"}}, \"services\": {\"a\": {\"image\": \"box\",
		\"command\": [\"sleep\", \"1000\"], \"secrets\": [{\"source\": \"pw\"}], \"environment\": {\"URL\": \"first password@$2\"}}}}" >url.json
	"$1" --timeout 90s compose --json url.json up --wait "${@:3}" >"$work/up" 2>&1 || fail "$(cat "$work/up")"
}
url() { "$CLUSTERCTL" compose -p url exec a sh -c 'echo $URL' </dev/null; }
linked "$old" one

stop_with_tasks a
restart a
until_true "the cluster is upgraded" is a 1 "SELECT value >= 6 AS upgraded FROM meta WHERE key = 'machine_version'"
until_true "its services run again" is a 0 "SELECT count(*) AS n FROM job WHERE type = 'service' AND finished_ms IS NULL
	AND count > (SELECT count(*) FROM allocation AS a WHERE a.job = job.id AND a.state = 'running' AND attempt > 1)"
before=$(allocations)
linked "$CLUSTERCTL" one --like-docker
same "the upgrade does not apply them" "$(limited "$CLUSTERCTL" 1 --like-docker)$(allocations)" "$before"
has "and up says so" "$(cat "$work/up")" "services.a.cpus: it takes effect with the service's next update"
same "an update of the service does" "$(limited "$CLUSTERCTL" 2)" keys_c
same "and so does --force-recreate" "$(limited "$CLUSTERCTL" 2 --force-recreate b)" "keys_b keys_c"
"$CLUSTERCTL" compose -p keys down 2>/dev/null
linked "$CLUSTERCTL" two
same "the text around a secret is updated" "$(url)" "first password@two"
"$CLUSTERCTL" compose -p url revert 2>/dev/null
same "and reverted" "$(url)" "first password@one"
"$CLUSTERCTL" compose -p url down 2>/dev/null
before=$(allocations)
must_up 1 --like-docker
same "an unchanged up starts nothing" "$(allocations) $(grep -c unchanged "$work/up")" "$before 3"
same "the project is adopted" "$(value_of a "SELECT action || json_array_length(services) AS s FROM project_revision WHERE project = 'shop'")" adopt3
: >"$gate/log" # It has the starts after the upgrade.
must_up 2
started "it is updated" "migrate 2 web 2"
shop revert >"$work/up" || fail "$(cat "$work/up")"
started "and returns to what release 0.4 ran" "migrate 1 web 1"
same "the data is still there" "$(shop exec db cat /data/table)" row
shop down >/dev/null || fail "down has failed"
finish
