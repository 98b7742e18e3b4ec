#!/bin/bash
# No combination of the clients and the servers of release 0.11 and of this one leaves a written volume behind unasked, and
# the older client's --abandon-volume keeps working.
#   left_volumes.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the tasks; variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
released=$("$(dirname "$0")/../../tools/released-build" 0.11 clusterd clusterctl) || exit
old=$released/tools/clusterctl/clusterctl
# shellcheck source=/dev/null
. "$(dirname "$0")/../cluster/compose/compose_lib.sh"
CLUSTERD=$released/src/daemon/clusterd CLUSTERCTL=$old begin_cluster a
make_busybox_layer
make_image box.tar '{"Cmd": ["sleep", "1000"], "StopSignal": "KILL"}' base
push box.tar library/box:latest

ctl() { "${client:-$CLUSTERCTL}" --timeout $((60 * slowness))s "$@" </dev/null 2>&1; }
# up PROJECT TARGET OPTION...: its service has an anonymous volume at that target, unless the target is empty.
up() {
	echo "{\"name\": \"$1\", \"x-clusterd\": {\"like_docker\": true}, \"services\": {\"db\": {\"image\": \"box\",
		\"volumes\": [${2:+{\"type\": \"volume\", \"target\": \"$2\"\}}],
		\"x-clusterd\": {\"update\": {\"min_healthy\": \"100ms\"}}}}}" >compose.json
	ctl compose --json compose.json up --wait "${@:3}"
	echo "[$?]"
}
apply() { # JOB OPTION...
	echo "job $1 { type = service  exec = [\"sh\", \"-c\", \"touch rows/1 $work/$1; exec sleep 1000\"]
		volumes = {rows: \"rows\"}  update = {min_healthy: 100ms, drain: 0s} }" >all.flow
	ctl apply -p applied --prune all.flow "${@:2}"
	echo "[$?]"
}

has "release 0.11 runs a project" "$(client=$old up shop /data)" "[0]"
ctl compose -p shop exec db touch /data/rows
has "its leader would not check the volumes, so today's client refuses" "$(up shop /other)" "a server of release 0.11"
has "a project without volumes is started" "$(up plain "")" "[0]"
has "and updated" "$(up plain /data)" "[0]"

stop_member a
restart a
until_true "the cluster is upgraded" is a 1 "SELECT value >= 13 AS upgraded FROM meta WHERE key = 'machine_version'"
has "the leader now checks them" "$(up shop /other)" "add --abandon-volume data"
has "the older client still checks them itself" "$(client=$old up shop /other)" "up --abandon-volume data"
has "and its option works" "$(client=$old up shop /other --abandon-volume data)" "[0]"

has "it applies a job" "$(client=$old apply first)" "[0]"
until_true "the job writes" test -e "$work/first"
has "it cannot rename the job" "$(client=$old apply second)" "add --abandon-volume rows"
has "except with its option" "$(client=$old apply second --abandon-volume rows)" "[0]"
finish
