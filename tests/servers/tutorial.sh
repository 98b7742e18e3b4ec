#!/bin/bash
# Runs docs/tutorials/compose.md against three machines, which are started here instead of by `machine add`. Their images
# are those of build_images.sh and tests/stack/build_debian.sh.
#   tutorial.sh CLUSTERD CLUSTERCTL IMAGES
# shellcheck disable=SC2034,SC2154 # variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2 images=$(realpath "$3") patience=60
source=$(cd "$(dirname "$0")/../.." && pwd)
# shellcheck source=/dev/null
. "$source/tests/stack/machines_lib.sh"
for program in caddy restic curl openssl; do
	command -v $program >/dev/null || skip "$program is not installed"
done

# What the page uses outside its directory. Only this script's processes see these mounts.
mkdir -p "$work/share/clusterd"
cp -r "$source/examples/postgres" "$work/share/clusterd"
mount -t overlay share -o "lowerdir=$work/share:/usr/share" /usr/share || fail "cannot add the recipe to /usr/share"
mount -t tmpfs backups /var/backups || fail "cannot cover /var/backups"
begin_machines "$images"
for name in a b c; do
	start_registry inside $name
	echo "$(address_in $name) $name" >>"$work/hosts"
done
mount --bind "$work/hosts" /etc/hosts || fail "cannot replace /etc/hosts"
push "$images/nginx.tar" library/nginx:latest

TUTORIAL_NODE="$work/a" RUN_DOCS_BY=tests/servers/tutorial.sh RUN_DOCS_SECONDS=900 bash "$source/tests/docs/run_docs.sh" \
	"$source/docs/tutorials/compose.md" "$source" "$(dirname "$CLUSTERCTL")" || fail "the tutorial does not work"
ok "the tutorial works"
finish
