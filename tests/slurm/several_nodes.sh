#!/bin/bash
# Jobs on three nodes: their variables, steps, signals and ends, and salloc.
#   several_nodes.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the jobs; variables of the sourced file
# shellcheck source=/dev/null
. "$(dirname "$0")/lib.sh"

offers=(--offer-cpus 4 --offer-memory 2G --resource "gpu=0,1")
start_cluster a b c
cd "$work/home/alice" || exit 1
fields() { alice sacct -nXP --name "$1" -o "${2:-State}"; }
state_is() { [ "$(fields "$1")" = "$2" ]; }
submit() { # NAME OPTION…, with the script on standard input
	{ echo '#!/bin/bash' && cat; } >"$1.sh"
	id=$(alice sbatch --parsable -J "$1" -o "$1.out" "${@:2}" "$1.sh") || fail "job $1 is refused"
}
part() { sed -n "s/^$1 //p" steps.out | xargs; }
# The job's nodes are in the order of its tasks, so this replaces their names with their positions.
by_position() { tr "$(part nodes | tr -d ,)" 012; }

submit steps -N 3 -n 5 --gres gpu:2 <<'END'
tell() { sed "s/^/$1 /"; }
echo nodes $SLURM_JOB_NODELIST
echo job $SLURM_NNODES $SLURM_TASKS_PER_NODE $SLURM_JOB_CPUS_PER_NODE $SLURM_CPUS_ON_NODE $SLURMD_NODENAME
squeue -h -n steps -o '%D %C %T %N %B' | tell listed
srun sh -c 'echo $SLURM_PROCID:$SLURM_LOCALID:$SLURM_NODEID:$SLURMD_NODENAME' | sort | tell ranks
read -r first second third <<<"${SLURM_JOB_NODELIST//,/ }"
srun --ntasks-per-node=1 --kill-on-bad-exit --mpi=none --nodes=2 --nodelist="$second,$third" --ntasks=2 \
	sh -c 'echo $SLURM_NODEID:$SLURMD_NODENAME' 2>&1 | sort | tell chosen
mkdir sub && (cd sub && umask 027 && unset LANG && LATER=new srun -n 1 -w "$third" sh -c 'echo $LATER ${LANG-none} ${PWD##*/} $(umask)') | tell inherited
echo input | srun -n 3 -l cat | sort | tell input
head -c 1000000 /dev/urandom >data && srun -n 1 -w "$second" cat <data | cmp - data && echo copied all
srun -n 3 -o shared echo line && srun -n 3 -o 'own-%n-%t' echo line && echo files $(cat shared | wc -l) own-*
srun -n 6 --gpus-per-task 1 printenv CUDA_VISIBLE_DEVICES | sort | tell gpus
srun -n 3 sh -c 'exit $((SLURM_PROCID * 7 % 9))' 2>errors; echo highest $?; sort errors | grep -c 'task [12]: Exited' | tell errors
srun -n 3 -K sh -c '[ $SLURM_PROCID = 2 ] || exec sleep 1000; exit 1' 2>/dev/null; echo killed $?
for n in 1 2 3 4 5 6; do
	srun -N 1 -n 1 sh -c "echo \$SLURMD_NODENAME >busy$n; until [ \$(ls busy? | wc -l) = 6 ]; do sleep 0.1; done" &
done
wait; sort busy? | uniq -c | tell spread
for n in $(seq 20); do
	srun --overlap -n 1 -w "$second" sh -c "touch many$n; until [ \$(ls many* | wc -l) = 20 ]; do sleep 0.2; done" &
done
wait; echo sessions many* | wc -w | tell sessions
srun -N 4 true 2>&1 | tell excess
exit 3
END
patience=60 until_true "the job ends with its script's status" state_is steps FAILED
same "it has three distinct nodes" "$(part nodes | tr , '\n' | sort | xargs)" "a b c"
same "the variables describe them" "$(part job | by_position)" "3 2(x2),1 2(x3) 2 0"
same "squeue shows one job" "$(part listed | by_position)" "3 6 RUNNING 0,1,2 0"
same "and so does sacct" "$(fields steps NNodes,NCPUS,ExitCode,NodeList | by_position)" "3|6|3:0|0,1,2"
same "the ranks are divided among the nodes" "$(part ranks | by_position)" "0:0:0:0 1:1:0:0 2:0:1:1 3:1:1:1 4:0:2:2"
same "a step can choose nodes, as mpirun does" "$(part chosen | by_position)" "0:1 1:2"
same "a rank has the variables, directory and umask of srun" "$(part inherited)" "new none sub 0027"
same "every rank has the input and its label" "$(part input)" "0: input 1: input 2: input"
same "a stream arrives whole" "$(part copied)" all
same "nodes share a file, unless its pattern tells them apart" "$(part files)" "3 own-0-0 own-1-1 own-2-2"
same "each rank has a GPU of its node" "$(part gpus)" "0 0 0 1 1 1"
same "srun returns the highest status, and names the ranks" "$(part highest) $(part errors)" "7 2"
same "--kill-on-bad-exit reaches all nodes" "$(part killed)" 137
same "steps in the background take the free CPUs of all nodes" "$(part spread)" "2 a 2 b 2 c"
same "steps have sessions besides the node's pool of 16" "$(part sessions)" 21
has "a step cannot exceed its job" "$(part excess)" "Requested node configuration is not available"

cat >rank <<'END'
trap 'touch warned$SLURM_PROCID' USR1
trap 'touch told$SLURM_PROCID; exit' TERM
echo $$ >"$SLURM_JOB_NAME$SLURM_PROCID"
while :; do sleep 0.1 & wait; done 2>/dev/null
END
submit signals -N 2 <<<'srun bash rank'
until_true "ranks run" test -s signals0 -a -s signals1
same "sstat measures each node" "$(alice sstat -nP -j "$id" -o JobID,MaxRSS | grep -c "^$id.batch|[0-9]*[KM]$")" 2
has "but not for another user" "$(TOKEN_ALICE=$TOKEN_BOB alice sstat -j "$id" 2>&1)" "permission denied"
alice scancel -s USR1 "$id"
until_true "a signal reaches the ranks of all nodes" test -e warned0 -a -e warned1
alice scontrol requeue "$id"
until_true "a requeue stops them with SIGTERM" test -e told0 -a -e told1
until_true "and starts the whole job again" eval '[ "$(alice squeue -h -j "$id" -O State:,RestartCnt:)" = RUNNING1 ]'
alice scancel "$id"
until_true "a cancelled job leaves the queue" eval '[ -z "$(alice squeue -h)" ]'
same "as CANCELLED" "$(fields signals)" CANCELLED

submit memory -N 2 --mem 150 <<<'srun sh -c "[ \$SLURM_PROCID = 0 ] || exec python3 -c \"import time; x = b'"'x'"' * 200_000_000; time.sleep(100)\""'
until_true "the memory limit applies to a rank on another node" state_is memory OUT_OF_MEMORY
has "and the output says so" "$(cat memory.out)" "has run out of memory on"

same "srun outside a job takes the nodes that its tasks need" \
	"$(alice srun -Q -J direct -n 6 printenv SLURMD_NODENAME </dev/null | sort | uniq -c | awk '{ print $1 }' | xargs)" "3 3"
same "and completes" "$(fields direct State,NNodes)" "COMPLETED|2"
same "salloc runs its command here, and that command's steps in the job" \
	"$(alice salloc -Q -J allocated -w b,c sh -c 'echo $SLURM_NNODES ${SLURMD_NODENAME-here}; X=x srun sh -c "echo \$X\$SLURMD_NODENAME" | sort
		srun --pty -N 1 -w c sh -c "tty -s && echo \$SLURMD_NODENAME" | tr -d "\r"; exit 4' </dev/null | xargs; echo "${PIPESTATUS[0]}")" $'2 here xb xc c\n4'
same "its job has that command's status" "$(fields allocated State,ExitCode)" "FAILED|4:0"
has "too many nodes are refused" "$(alice sbatch -N 4 --wrap true 2>&1)" "Requested node configuration is not available"
has "and so is an array on several" "$(alice sbatch -N 2 -a 1-2 --wrap true 2>&1)" "each task of an array runs on one node"

# The job has its own token for its steps, which reaches no other job.
submit other -N 2 <<<'echo $CLUSTERD_ALLOCATION >other; until [ -e revoked ]; do sleep 0.1; done'
until_true "another job runs" test -s other
submit revoked -N 2 <<'END'
own() { CLUSTERD_ADDRESS=$CLUSTERD_GROUP_ADDRESS CLUSTERD_TOKEN=$CLUSTERD_GROUP_TOKEN "$@" 2>&1; }
{ own sbatch --wrap true; own scancel $SLURM_JOB_ID; own clusterctl allocation exec $(cat other) -- true; } >refusals
srun sh -c 'touch begun$SLURM_PROCID; until [ -e revoked ]; do sleep 0.1; done; echo running'
srun echo later
srun --pty -N 1 -w "${SLURM_JOB_NODELIST#*,}" echo terminal | tr -d "\r"
END
until_true "a step runs on two nodes" test -e begun0 -a -e begun1
of a token revoke alice >/dev/null
TOKEN_ALICE=$(of a token create laptop --role submit --user alice)
touch revoked
succeeds "its job outlives the token that has submitted it" alice clusterctl job wait "$id"
same "and so do its steps" "$(xargs <revoked.out)" "running running later later terminal"
same "the job's token can do nothing else" "$(grep -ci 'permission denied' refusals)" 3

submit lost -N 3 --no-requeue <<<'echo $SLURM_JOB_NODELIST >lost.nodes; srun bash rank & until [ -e fail ]; do sleep 0.1; done; exit 1'
until_true "a job runs on all nodes" test -s lost0 -a -s lost1 -a -s lost2
kill_member "$(cut -d , -f 3 lost.nodes)"
touch fail
patience=60 until_true "a script that fails while one is unreachable gives NODE_FAIL" state_is lost NODE_FAIL
until_true "and no rank is left" eval '! kill -0 $(cat lost0) && ! kill -0 $(cat lost1) && ! kill -0 $(cat lost2)' 2>/dev/null
finish
