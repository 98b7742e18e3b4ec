#!/bin/bash
# examples/variants gives the same files as Snakemake, and examples/snakemake runs a Snakefile, also when the leader is killed.
. "$(dirname "$0")/../build_lib.sh"

if [ ! -x build/snakemake/bin/snakemake ]; then
	tools/bootstrap --python
	python3 -m venv build/snakemake
fi
quietly build/snakemake.log build/snakemake/bin/pip install 'snakemake~=9.27.0' 'snakemake-executor-plugin-cluster-generic~=1.0.9'
build dev clusterd clusterctl
bash tests/cluster/workflows/variants.sh "$PWD/build/dev/src/daemon/clusterd" "$PWD/build/dev/tools/clusterctl/clusterctl" \
	"$PWD/build/snakemake/bin/snakemake"
bash tests/servers/snakemake_profile.sh "$PWD/build/dev/src/daemon/clusterd" "$PWD/build/dev/tools/clusterctl/clusterctl" \
	"$PWD/build/snakemake/bin/snakemake"
