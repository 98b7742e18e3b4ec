#!/bin/bash
# The wheels and npm packages of tools/release, uploaded to registries on loopback and installed with pip, uv, npm and pnpm (needs root).
# CLUSTERD_DIST names a directory of such files to test instead of building them, which must have had CLUSTERD_REPOSITORY set.
. "$(dirname "$0")/../build_lib.sh"

tools/bootstrap --python
dist=${CLUSTERD_DIST:-dist}
[ -n "${CLUSTERD_DIST:-}" ] || CLUSTERD_REPOSITORY=https://example.org/clusterd quietly build/registries.log tools/release wheel npm
tools=$PWD/build/registries

install_tools() {
	python3 -m venv "$tools" &&
		"$tools/bin/pip" install auditwheel twine uv pypiserver &&
		"$tools/bin/pip" download --dest "$tools/index" setuptools msgspec &&
		npm install --prefix "$tools" --no-audit --no-fund --ignore-scripts pnpm@12 verdaccio@6.10 &&
		touch "$tools/installed"
}
[ "$tools/installed" -nt tools/checks/registries.sh ] || quietly build/registries.log install_tools

# With only loopback, nothing can be uploaded anywhere else. All processes end with the test.
unshare --net --pid --fork --kill-child --mount-proc bash tests/install/registries.sh "$(realpath "$dist")" "$tools"
