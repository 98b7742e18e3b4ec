#!/bin/bash
# Compares `sbatch` and `squeue` with Debian's Slurm, on one node and as an ordinary user with a personal token. Needs root.
#   tests/slurm/with_slurm tools/bench/slurm.sh CLUSTERD CLUSTERCTL [JOBS]
#
# Both systems get JOBS held jobs, one after another, in ten turns. Each then lists them eleven times. The script prints
# the time of one submission and the median time of a listing, and exits with 1 if either is longer than Slurm's.
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the user; variables of the sourced file
jobs=${3:-10000}
# shellcheck source=/dev/null
. "$(dirname "$0")/../../tests/slurm/lib.sh"

offers=(--offer-cpus 2)
start_cluster a >/dev/null
declare -A commands=([slurm]=$SLURM_BIN [clusterd]=$work/bin) submitting listing
time_of() { # SYSTEM SCRIPT: prints microseconds
	alice SLURM_CONF="$SLURM_CONF" PATH="${commands[$1]}:/usr/bin" bash -ec \
		'began=${EPOCHREALTIME/./}; '"$2"' >listed; echo $((${EPOCHREALTIME/./} - began))' || fail "a command of $1 has failed"
}
for _ in {1..10}; do
	for system in slurm clusterd; do
		spent=$(time_of $system "for ((i = 0; i < $jobs / 10; i++)); do sbatch -H --wrap true; done") || exit 1
		submitting[$system]=$((${submitting[$system]:-0} + spent))
	done
done
for system in slurm clusterd; do
	listing[$system]=$(for _ in {1..11}; do time_of $system "squeue -h"; done | sort -n | sed -n 6p)
	[ "$(wc -l <"$work/home/alice/listed")" = "$jobs" ] || fail "$system does not list $jobs jobs"
	echo "$system: sbatch takes $((submitting[$system] / jobs)) µs, and squeue of $jobs jobs $((listing[$system] / 1000)) ms"
done
[ "${submitting[clusterd]}" -le "${submitting[slurm]}" ] && [ "${listing[clusterd]}" -le "${listing[slurm]}" ]
