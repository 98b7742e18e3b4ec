#!/bin/bash
# A rolling upgrade of three servers under load, from the first release to this tree.
# The release is built from the git history, unless CLUSTERD_RELEASED_BUILD names an existing build directory of it.
. "$(dirname "$0")/../build_lib.sh"

old=$(tools/released-build)
build dev clusterd clusterctl compat_refusals extension_probe
bash tests/compat/upgrade.sh "$PWD/build/dev" "$old"
bash tests/compat/snapshots.sh "$PWD/build/dev" "$old"
for test in gossip_encryption stream_encryption; do
	CLUSTERD_RELEASED_BUILD=$old bash tests/cluster/*/$test.sh "$PWD/build/dev/src/daemon/clusterd" \
		"$PWD/build/dev/tools/clusterctl/clusterctl"
done
bash tests/compat/older_agent.sh "$PWD/build/dev" "$old"
bash tests/extension/older_node.sh build/dev/src/daemon/clusterd build/dev/tools/clusterctl/clusterctl \
	"$PWD/build/dev/tests/extension" "$old/src/daemon/clusterd"
