#!/bin/bash
# Rolling upgrades of three servers under load, from releases 0.1 to 0.9 to this tree.
# Each release is built from the git history, unless CLUSTERD_BUILD_0_1 to _0_9 names its build directory.
. "$(dirname "$0")/../build_lib.sh"

! once || export ROUNDS=${ROUNDS:-8}
build dev clusterd clusterctl compat_refusals extension_probe extension_store
for release in 0.9 0.8 0.7 0.6 0.5 0.4 0.3; do
	old=$(tools/released-build $release)
	bash tests/compat/upgrade.sh $release "$PWD/build/dev" "$old"
	bash tests/compat/workers.sh $release "$old/src/daemon/clusterd" "$old/tools/clusterctl/clusterctl" current current
	[ $release = 0.3 ] || bash tests/compat/applications.sh "$PWD/build/dev" "$old"
	[ $release = 0.3 ] || bash tests/compat/scoped_commands.sh "$PWD/build/dev/tools/clusterctl/clusterctl" $release
	[ $release != 0.8 ] || bash tests/cluster/jobs/workstation.sh "$PWD/build/dev/src/daemon/clusterd" \
		"$PWD/build/dev/tools/clusterctl/clusterctl" "$old/src/daemon/clusterd"
	[ $release != 0.6 ] || bash tests/compat/adoption.sh "$PWD/build/dev" "$old"
	[ $release != 0.5 ] || for first in a b; do bash tests/compat/volumes.sh "$PWD/build/dev" "$old" $first; done
	[ $release != 0.5 ] || bash tests/cluster/images/container_orphans.sh "$PWD/build/dev/src/daemon/clusterd" \
		"$PWD/build/dev/tools/clusterctl/clusterctl" "$old/src/daemon/clusterd"
	[ $release != 0.5 ] || for file in test_retry_times.py retry_times.test.js; do
		OLD_NODE=1 bash tests/sdk/one_file.sh "$old/src/daemon/clusterd" "$old/tools/clusterctl/clusterctl" $file
	done
	[ $release != 0.4 ] || bash tests/compat/ingress.sh "$PWD/build/dev" "$old"
	[ $release != 0.5 ] || bash tests/compat/projects_0_5.sh "$PWD/build/dev" "$old"
	[ $release != 0.4 ] || bash tests/compat/running_networks.sh "$PWD/build/dev" "$old"
	[ $release != 0.4 ] || bash tests/compat/projects.sh "$PWD/build/dev" "$old"
done
for runtime in runc none; do bash tests/compat/running_images.sh "$PWD/build/dev" "$old" $runtime; done
bash tests/compat/older_node_typescript.sh "$old/src/daemon/clusterd" "$old/tools/clusterctl/clusterctl"
bash tests/compat/older_nodes_and_scopes.sh "$PWD/build/dev" "$old"

for release in 0.2 0.1; do
	old=$(tools/released-build $release)
	bash tests/compat/upgrade.sh $release "$PWD/build/dev" "$old"
	bash tests/compat/snapshots.sh $release "$PWD/build/dev" "$old"
	[ $release = 0.1 ] || bash tests/compat/old_words.sh "$PWD/build/dev" "$old"
	[ $release = 0.1 ] || bash tests/compat/older_leader.sh "$PWD/build/dev" "$old"
	[ $release = 0.1 ] || bash tests/compat/store_upgrade.sh "$PWD/build/dev/src/daemon/clusterd" \
		"$PWD/build/dev/tools/clusterctl/clusterctl" "$old/src/daemon/clusterd"
done

# The rest is about what release 0.1 lacks: encryption, RPC, and most of the language.
for test in gossip_encryption stream_encryption; do
	CLUSTERD_RELEASED_BUILD=$old bash tests/cluster/*/$test.sh "$PWD/build/dev/src/daemon/clusterd" \
		"$PWD/build/dev/tools/clusterctl/clusterctl"
done
bash tests/compat/older_agent.sh "$PWD/build/dev" "$old"
bash tests/extension/older_node.sh build/dev/src/daemon/clusterd build/dev/tools/clusterctl/clusterctl \
	"$PWD/build/dev/tests/extension" "$old/src/daemon/clusterd"
