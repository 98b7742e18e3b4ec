#!/bin/bash
# Runs examples/stack, with PostgreSQL in an image behind nginx and Traefik, through updates and failures. Needs root.
. "$(dirname "$0")/../build_lib.sh"

[ "$(id -u)" = 0 ] || {
	echo "PostgreSQL's image switches users, which needs a root daemon; run this step as root" >&2
	exit 1
}
tools/bootstrap --proxy
build dev clusterd clusterctl
rm -rf build/stack
cp -R examples/stack build/stack
build/stack/build-images.sh
# For Traefik: micromamba create --prefix build/traefik --channel conda-forge traefik
PATH=$PWD/build/traefik/bin:$PATH:$PWD/build/nginx/usr/sbin unshare --net sh -c 'ip link set lo up && exec "$@"' - bash tests/stack/stack.sh \
	"$PWD/build/dev/src/daemon/clusterd" "$PWD/build/dev/tools/clusterctl/clusterctl" build/stack
