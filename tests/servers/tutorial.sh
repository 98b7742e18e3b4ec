#!/bin/bash
# Runs docs/tutorials/compose.md on node a of three. The nodes have the page's configuration, but run without systemd,
# and their images are those of build_images.sh.
#   tutorial.sh CLUSTERD CLUSTERCTL IMAGES
# shellcheck disable=SC2034,SC2154 # variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2 images=$(realpath "$3") patience=60
source=$(cd "$(dirname "$0")/../.." && pwd)
page=$source/docs/tutorials/compose.md
# shellcheck source=/dev/null
. "$source/tests/cluster/compose/compose_lib.sh"
for program in caddy restic curl openssl; do
	command -v $program >/dev/null || skip "$program is not installed"
done
need_tunnels

hosts a b c
sed -n '/^listen = /,/^expect = /p' "$page" |
	sed "s/10\.0\.0\.1:/$(address_in a):/; s/10\.0\.0\.2:/$(address_in b):/; s/10\.0\.0\.3:/$(address_in c):/" >"$work/node.conf"
for name in a b c; do
	start_registry inside $name
	listen=$(sed -n 's/^listen = "\(.*\)"$/\1/p' "$work/node.conf") start $name --config "$work/node.conf"
done
until_true "the nodes are ready" capacity_is_known a 3
push "$images/nginx.tar" library/nginx:latest
push "$images/postgres.tar" library/postgres:18

inside a env TUTORIAL_NODE="$work/a" RUN_DOCS_BY=tests/servers/tutorial.sh RUN_DOCS_SECONDS=600 \
	bash "$source/tests/docs/run_docs.sh" "$page" "$source" "$(dirname "$CLUSTERCTL")" || fail "the tutorial does not work"
ok "the tutorial works"
finish
