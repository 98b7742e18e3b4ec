#!/bin/bash
# Runs Compose files, those of the tutorial and the README, and examples/stack, and moves one in from podman. Needs root.
. "$(dirname "$0")/../build_lib.sh"

build dev clusterd clusterctl
need_compose
quietly build/servers.log tests/servers/build_images.sh build/servers
quietly build/debian.log tests/stack/build_debian.sh build/servers
# For Traefik: micromamba create --prefix build/traefik --channel conda-forge traefik
for test in servers/compose.sh servers/moving_in.sh servers/tutorial.sh servers/readme.sh stack/stack.sh; do
	PATH=$PWD/build/traefik/bin:$PATH bash "$PWD/tests/$test" "$PWD/build/dev/src/daemon/clusterd" \
		"$PWD/build/dev/tools/clusterctl/clusterctl" "$PWD/build/servers" || exit 1
done
tests/docker/with_engine --node build/dev bash tests/servers/compose_builds.sh
