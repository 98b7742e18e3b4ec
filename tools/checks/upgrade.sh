#!/bin/bash
# Upgrades of running clusters: from release 0.11 one node at a time, and from each earlier release by stopping all nodes.
# Each release is built from the git history, unless CLUSTERD_BUILD_0_1 to _0_11 names its build directory.
. "$(dirname "$0")/../build_lib.sh"

! once || export ROUNDS=${ROUNDS:-8}
build dev clusterd clusterctl compat_refusals extension_store
new=$PWD/build/dev
old=$(tools/released-build 0.11)
bash tests/compat/upgrade.sh 0.11 "$new" "$old"
bash tests/compat/workers.sh 0.11 "$old/src/daemon/clusterd" "$old/tools/clusterctl/clusterctl" current current
bash tests/compat/snapshots.sh "$new" "$old"
bash tests/compat/applications.sh "$new" "$old"

for release in 0.10 0.9 0.8 0.7 0.6 0.5 0.4 0.3 0.2 0.1; do
	old=$(tools/released-build $release)
	tests/own_network bash tests/compat/stop_all.sh $release "$new" "$old"
	case $release in
	0.2) scripts=(old_words) ;;
	0.4) scripts=(applications ingress projects) ;;
	0.5) scripts=(applications volumes projects_0_5) ;;
	0.6) scripts=(applications adoption) ;;
	0.[7-9] | 0.10) scripts=(applications) ;;
	*) scripts=() ;;
	esac
	for script in "${scripts[@]}"; do bash "tests/compat/$script.sh" "$new" "$old"; done
done
