#!/bin/bash
# Slurm's commands on three nodes: the choice of a node, a killed leader, and the client of `srun`.
#   failover.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the jobs; variables of the sourced file
# shellcheck source=/dev/null
. "$(dirname "$0")/lib.sh"

offers=(--offer-cpus 4)
start_cluster a b c
cd "$work/home/alice" || exit 1
bob() { TOKEN_ALICE=$TOKEN_BOB alice "$@"; }
state_of() { alice sacct -nXP --name "$1" -o State; }
state_is() { [ "$(state_of "$1")" = "$2" ]; }
until_true "the nodes agree on a leader" agree a b c
read -r first second <<<"$(others_of "$leader")"

# The node notices a lost client only after 30 s, so the other checks run meanwhile.
become_alice srun -w "$first" -J lost sh -c 'touch lost; sleep 1000' </dev/null &
until_true "an interactive job runs" test -e lost
kill -9 $!
become_alice srun -w "$first" -J unstarted -H true </dev/null &
until_true "another one waits" state_is unstarted PENDING
kill -9 $!
alice scontrol release "$(alice squeue -h -n unstarted -o %i)"

node_of() { alice srun -Q "$@" printenv SLURMD_NODENAME </dev/null 2>&1; }
same "--nodelist chooses a node" "$(node_of -w "$second")" "$second"
same "--exclude leaves the other nodes" "$(node_of -x "$leader,$first")" "$second"
same "--nodes=1 takes any node of a list" "$(node_of -N 1 -w "$leader,$second" -x "$leader")" "$second"
has "a missing directory is named" "$(mkdir -m 777 gone && alice sh -c 'cd gone && sbatch -W -J nowhere -D missing --wrap true; clusterctl job wait nowhere' 2>&1)" \
	"cannot enter the directory"
same "that job has failed" "$(alice sacct -nXP --name nowhere -o State,ExitCode)" "FAILED|0:53"
same "sinfo has every node" "$(alice sinfo -h -o '%P %D %N')" "all* 3 a,b,c"

# The commands reach the leader first, so that its end also breaks their connections.
CLUSTERD_ADDRESS=$(address_of "$leader"),$(address_of "$first"),$(address_of "$second")
batch=$(alice sbatch --parsable -w "$second" -J batch --wrap 'touch batch; until [ -e over ]; do sleep 0.1; done')
become_alice sbatch -Q -W -w "$second" -J awaited --wrap 'until [ -e over ]; do sleep 0.1; done; exit 5' &
waiter=$!
become_alice srun -Q -w "$second" -J relay sh -c 'echo before; until [ -e over ]; do sleep 0.1; done; echo after; exit 3' \
	</dev/null >relayed 2>/dev/null &
relay=$!
until_true "the jobs run" eval 'test -e batch && grep -q before relayed && state_is awaited RUNNING'
has "another user cannot signal them" "$(bob scancel -s USR1 "$batch" 2>&1)" "Access/permission denied"
become_alice sh -c 'while [ ! -e enough ]; do sbatch --parsable -H -J once --wrap true || echo failed; done' >submitted &
submitter=$!
become_alice sh -c "while [ ! -e enough ]; do squeue -h -j $batch -o %T || echo failed; sacct -nXP -j $batch -o State; done" >seen &
watcher=$!
has_more() { [ "$(wc -l <submitted)" -ge "$1" ] && [ "$(wc -l <seen)" -ge "$2" ]; }
until_true "jobs are submitted" has_more 5 2
kill_member "$leader"
patience=60 until_true "and go on after the leader's end" has_more $(($(wc -l <submitted) + 5)) $(($(wc -l <seen) + 4))
touch enough
wait $submitter $watcher
same "the job has looked running throughout" "$(sort -u seen)" RUNNING
same "each submission has made one job" "$(alice squeue -h -n once -o %i)" "$(cat submitted)"
touch over
wait $waiter
same "sbatch --wait has the exit code" $? 5
wait $relay
same "srun has the exit code and all output" "$? $(xargs <relayed)" "3 before after"

until_true "sinfo names the lost node" eval 'alice sinfo -hR | grep "^Not responding *$leader\$"'
patience=60 until_true "the job of a lost client is stopped" state_is lost CANCELLED
patience=60 until_true "and so is one that it never attached to" state_is unstarted CANCELLED
same "their CPUs are free" "$(alice sinfo -h -n "$first" -o %C)" 0/4/0/4
same "the node's reason is stored" "$(of "$first" sql "SELECT count(*) FROM allocation WHERE end_cause = 'client_gone'" | tail -n 1 | xargs)" 2
finish
