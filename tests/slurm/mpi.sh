#!/bin/bash
# Debian's Open MPI on three hosts that have no SSH server, and a power cut on one of them.
#   mpi.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the jobs; variables of the sourced files
[ "$(id -u)" = 0 ] || { echo "skipped: only root can make the users" && exit 77; }
command -v mpicc >/dev/null || { echo "skipped: no Open MPI here: tools/bootstrap --mpi installs it" && exit 77; }
# shellcheck source=/dev/null
. "$(dirname "$0")/../cluster/lib/namespaces_lib.sh"
SLURM_TEST_NAMESPACE=1
# shellcheck source=/dev/null
. "$(dirname "$0")/lib.sh"

namespaces_begin
hosts a b c
for name in a b c; do echo "$(address_in $name) $name"; done >"$work/hosts"
echo "127.0.0.1 localhost" >>"$work/hosts"
mount --bind "$work/hosts" /etc/hosts
launch() { exec nsenter --net="$networks/$1" unshare --uts sh -c 'hostname "$0" && exec "$@"' "$@"; }
offers=(--offer-cpus 2)
start_cluster a b c
cd "$work/home/alice" || exit 1
state_is() { [ "$(alice sacct -nXP --name "$1" -o State)" = "$2" ]; }
no_rank_runs() { ! pgrep -u alice -x 'sum|orted|mpirun' >/dev/null; }

cat >sum.c <<'END'
#include <mpi.h>
#include <stdio.h>
#include <unistd.h>

/* With an argument, it repeats the sum for ever. */
int main(int argc, char **argv)
{
	char host[MPI_MAX_PROCESSOR_NAME];
	int rank, size, sum;
	MPI_Init(&argc, &argv);
	MPI_Comm_rank(MPI_COMM_WORLD, &rank);
	MPI_Get_processor_name(host, &size);
	do {
		MPI_Allreduce(&rank, &sum, 1, MPI_INT, MPI_SUM, MPI_COMM_WORLD);
		printf("%s %d %d\n", host, sum, (int)getuid());
		fflush(stdout);
	} while (argc > 1 && sleep(1) == 0);
	return MPI_Finalize();
}
END
mpicc -o sum sum.c || fail "the program does not compile"
expected="2 a 15 61001 2 b 15 61001 2 c 15 61001"

alice timeout $((120 * slowness)) sbatch -Q -W -J sum -o sum.out -N 3 --ntasks-per-node 2 --wrap 'mpirun ./sum'
same "six ranks on three hosts have the same sum" "$? $(sort sum.out | uniq -c | xargs)" "0 $expected"
same "mpirun also works below salloc" \
	"$(alice timeout $((120 * slowness)) salloc -Q -n 6 mpirun --mca oob_tcp_if_include 10.77.0.0/16 ./sum </dev/null 2>&1 | sort | uniq -c | xargs)" "$expected"

# The commands reach the cluster through a, which is neither of this job's nodes.
alice sbatch -Q -J calm -o calm.out -w b,c --wrap 'srun sh -c "touch calm\$SLURM_PROCID; until [ -e over ]; do sleep 0.1; done; echo done"'
until_true "a step runs" test -e calm0 -a -e calm1
for name in a "$(alice squeue -h -n calm -o %N | cut -d , -f 2)"; do
	inside "$name" ip link set out down
	patience=60 until_true "$name is cut off" all_see 1 failed "$(others_of "$name" | cut -c 1)"
	[ "$name" != a ] || sleep 35 # The session would end in this time, unless srun went on through another node.
	power_on "$name"
	patience=60 until_true "and returns" all_see 3 alive a b c
done
touch over
patience=60 until_true "the job has survived both" state_is calm COMPLETED
same "with all its output" "$(xargs <calm.out)" "done done"

alice sbatch -Q -J cut -o cut.out -N 3 --ntasks-per-node 2 --wrap 'mpirun ./sum forever'
patience=120 until_true "ranks run on all hosts" eval '[ "$(cut -c 1 cut.out | sort -u | xargs)" = "a b c" ]'
power_off "$(alice squeue -h -n cut -o %N | cut -d , -f 2)"
patience=120 until_true "a power cut on one host ends the job as NODE_FAIL" state_is cut NODE_FAIL
until_true "no rank is left" no_rank_runs
same "the other hosts are free" "$(alice sinfo -h -o %C)" 0/4/2/6
finish
