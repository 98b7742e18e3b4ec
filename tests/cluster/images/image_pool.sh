#!/bin/bash
# The steps of a pipeline fill the pool of image pulls, and a service still gets its image.
#   image_pool.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/images_lib.sh"

hanging() { [ "$(grep -c 'GET layer' front/requests)" = "$1" ]; }
start_registry registry
start_proxy front
for n in 1 2 3 4; do
	make_image step.tar '{}' "file:$n"
	push step.tar "$registry/step$n:latest"
	echo "process S$n() -> Text { image = \"$proxy/step$n\"  exec = [\"true\"]  stdout = text }" >>steps.flow
done
echo 'workflow Steps() -> [Text] { [S1(), S2(), S3(), S4()] }' >>steps.flow
make_image web.tar '{"Cmd": ["sleep", "600"], "StopSignal": "KILL"}' base
start_node --exec-slots 4
ctl process register steps.flow >/dev/null || fail "cannot register the steps"
echo 'layer hang 100' >front/fault
ctl workflow start Steps >/dev/null
until_true "three pulls hang" hanging 3
service web 'image = "oci-archive:web.tar"' >/dev/null
until_true "the service runs" is_running web
hanging 3 || fail "the fourth step has not waited"
stop_job web
finish
