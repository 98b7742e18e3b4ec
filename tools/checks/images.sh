#!/bin/bash
# Compares a task with `podman run`, and runs images of nginx, PostgreSQL, Redis and MariaDB. Needs root.
. "$(dirname "$0")/../build_lib.sh"

[ "$(id -u)" = 0 ] || skip_step "these images switch users, which needs a root daemon; run this step as root"
build dev clusterd clusterctl
quietly build/servers.log tests/servers/build_images.sh build/servers
for test in like_podman servers; do
	unshare --net --mount sh -c 'ip link set lo up && exec "$@"' - bash tests/servers/$test.sh \
		"$PWD/build/dev/src/daemon/clusterd" "$PWD/build/dev/tools/clusterctl/clusterctl" build/servers
done
