#!/bin/bash
# Runs cases.txt on a cluster whose one node is like that of with_slurm.
#   cases.sh CLUSTERD CLUSTERCTL [PATTERN]
# shellcheck disable=SC2034,SC2154 # variables of the sourced file
# shellcheck source=/dev/null
. "$(dirname "$0")/lib.sh"

offers=(--offer-cpus 8 --offer-memory 4000M --tag fast=1 --resource "gpu=0,1")
start_cluster a
python3 -B "$slurm_tests/cases.py" clusterd "$work/home" "$work/bin" "${@:3}"
