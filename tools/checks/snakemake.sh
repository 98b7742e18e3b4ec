#!/bin/bash
# examples/variants gives the same files as Snakemake, also when the leader is killed.
. "$(dirname "$0")/../build_lib.sh"

if [ ! -x build/snakemake/bin/snakemake ]; then
	tools/bootstrap --wheel
	python3 -m venv build/snakemake
	quietly build/snakemake.log build/snakemake/bin/pip install 'snakemake~=9.27.0'
fi
build dev clusterd clusterctl
bash tests/cluster/workflows/variants.sh "$PWD/build/dev/src/daemon/clusterd" "$PWD/build/dev/tools/clusterctl/clusterctl" \
	"$PWD/build/snakemake/bin/snakemake"
