#!/bin/bash
# The time until `compose up` has ten services ready, and that of starting them one by one with `podman run`.
#   compose.sh CLUSTERD CLUSTERCTL [ROUNDS]
#
# It needs root and docker-compose. Both sides have the image already, and give each container a network of its own.
# shellcheck disable=SC2034,SC2154 # variables of the sourced file
CLUSTERD=$(realpath "$1") CLUSTERCTL=$(realpath "$2")
# shellcheck source=/dev/null
. "$(dirname "$0")/../../tests/cluster/compose/compose_lib.sh"
begin_cluster a >/dev/null
confine_podman >/dev/null
make_busybox_layer
make_image box.tar '{"Cmd": ["httpd", "-f"], "StopSignal": "KILL"}' base
push box.tar library/box:latest
echo services: >compose.yaml
printf '  s%s: {image: box}\n' {1..10} >>compose.yaml
podman pull --quiet box >/dev/null || fail "podman cannot pull the image"

for round in $(seq 0 "${3:-3}"); do # round 0 fills the caches
	start=${EPOCHREALTIME/./}
	"$CLUSTERCTL" compose up --wait 2>up.log || fail "$(cat up.log)"
	ours=$((${EPOCHREALTIME/./} - start))
	"$CLUSTERCTL" compose down 2>/dev/null
	start=${EPOCHREALTIME/./}
	for _ in {1..10}; do podman run --detach box >/dev/null || fail "podman cannot run the image"; done
	theirs=$((${EPOCHREALTIME/./} - start))
	podman rm --all --force --time 0 >/dev/null
	[ "$round" = 0 ] || echo "compose up $((ours / 1000)) ms, podman run $((theirs / 1000)) ms, $((100 * ours / theirs)) %"
done
release_podman
