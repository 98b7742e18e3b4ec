#!/bin/bash
# The recipes for `prepare` in docs/reference/process-settings.md install a real package with venv, uv and micromamba.
. "$(dirname "$0")/../build_lib.sh"

command -v micromamba >/dev/null || skip_step "micromamba is not installed"
if [ ! -x build/uv/bin/uv ]; then
	tools/bootstrap --python
	quietly build/uv.log python3 -m pip install --target build/uv uv
fi
build dev clusterd clusterctl
PATH=$PWD/build/uv/bin:$PATH bash tests/servers/recipes.sh "$PWD/build/dev/src/daemon/clusterd" \
	"$PWD/build/dev/tools/clusterctl/clusterctl"
