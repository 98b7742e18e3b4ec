#!/bin/bash
# Snakemake, Dask, submitit and PSI/J run on three nodes at once, and the leader is killed while their jobs run.
#   clients.sh CLUSTERD CLUSTERCTL VIRTUAL_ENVIRONMENT
# shellcheck disable=SC2016,SC2034,SC2154 # commands for eval; variables of the sourced file
# shellcheck source=/dev/null
. "$(dirname "$0")/lib.sh"

clients=(snakemake dask submitit psij)
# Alice may be unable to enter the directories above the checkout. The mount is not below $work, which is deleted.
mount --bind -o ro "$3" /mnt && cp "$slurm_tests/clients.py" "$work" || exit 1
printf '#!/bin/sh\nexec python3 -m snakemake "$@"\n' >"$work/bin/snakemake" && chmod +x "$work/bin/snakemake"
more_path=/mnt/bin:
offers=(--offer-cpus 8 --offer-memory 8G)
start_cluster a b c
declare -A client_pid
for name in "${clients[@]}"; do
	become_alice sh -c "mkdir $name && cd $name && exec timeout $((600 * slowness)) python3 $work/clients.py $name" &>"$work/$name.log" &
	client_pid[$name]=$!
done
has_begun() { [ -e "$work/home/alice/$1/busy" ] || { ! kill -0 "${client_pid[$1]}" && fail "$1 has ended"; }; }
for name in "${clients[@]}"; do patience=180 until_true "a job of $name runs" has_begun "$name"; done
until_true "the nodes agree on a leader" agree a b c
killed=$leader
kill_member "$killed"
patience=60 until_true "another node leads" eval 'agree $(others_of "$killed") && [ "$leader" != "$killed" ]'
restart "$killed" --http off "${offers[@]}"
for name in "${clients[@]}"; do touch "$work/home/alice/$name/killed"; done
for name in "${clients[@]}"; do
	wait "${client_pid[$name]}" || fail "$name has failed"
	ok "$name has its results"
done
finish
