#!/bin/bash
# Runs build_debian.sh for a recipe whose Dockerfile a user has changed.
#   build_variant.sh DIRECTORY SED_SCRIPT
set -euo pipefail
source=$(cd "$(dirname "$0")/../.." && pwd)
copy=$(mktemp -d)
trap 'rm -rf "$copy"' EXIT
(cd "$source" && cp -R --parents .python-version examples/{postgres,stack} tests/{stack/build_debian.sh,install/roots_lib.sh,cluster/images} "$copy")
sed -i "$2" "$copy/examples/postgres/Dockerfile"
"$copy/tests/stack/build_debian.sh" "$1"
