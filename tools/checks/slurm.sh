#!/bin/bash
# Runs the same scripts on Debian's Slurm and on a cluster, and then Snakemake, Dask, submitit and PSI/J with a killed leader. Needs root.
# shellcheck disable=SC2016 # variables of with_slurm
. "$(dirname "$0")/../build_lib.sh"

[ "$(id -u)" = 0 ] || skip_step "only root can start Slurm, and make the users"
if [ ! -x build/slurm-clients/bin/pip ]; then
	tools/bootstrap --python
	python3 -m venv build/slurm-clients # Other users must be able to run its interpreter.
fi
quietly build/slurm-clients.log build/slurm-clients/bin/pip install 'snakemake~=9.27' 'snakemake-executor-plugin-slurm~=2.8' \
	'dask-jobqueue~=0.9' 'submitit~=1.5' 'psij-python~=0.9'
build dev clusterd clusterctl
programs=("$PWD/build/dev/src/daemon/clusterd" "$PWD/build/dev/tools/clusterctl/clusterctl")
export SLOW_CASES=1
tests/slurm/with_slurm sh -c 'python3 -B tests/slurm/cases.py slurm "$WORK/home" "$SLURM_BIN"'
bash tests/slurm/cases.sh "${programs[@]}"
bash tests/slurm/clients.sh "${programs[@]}" "$PWD/build/slurm-clients"
