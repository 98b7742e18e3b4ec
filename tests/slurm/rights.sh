#!/bin/bash
# One person cannot harm the others, and a personal job starts only once, whatever happens to its node.
#   rights.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the jobs; variables of the sourced file
# shellcheck source=/dev/null
. "$(dirname "$0")/lib.sh"

offers=(--offer-cpus 4 --connections 32)
start_cluster a
home=$work/home/alice
admin() { CLUSTERD_TOKEN=$(cat "$work/a/token") "$work/bin/$1" "${@:2}" 2>&1; }
value() { of a sql "$1" | tail -n +2 | xargs; }
is() { [ "$(value "$1")" = "$2" ]; }
shows() { [ "$(alice squeue -h -t all -j "$1" -o "$2")" = "$3" ]; }
submit() { alice sbatch --parsable "$@"; }
edit_users() { sed "$1" /etc/passwd >"$work/edited" && cat "$work/edited" >/etc/passwd; }

# --- Holds
id=$(submit --hold --wrap true)
admin scontrol hold "$id"
succeeds "an administrator's hold shows" shows "$id" %r JobHeldAdmin
alice scontrol hold "$id"
has "the owner cannot end it, even after a hold of her own" "$(alice scontrol release "$id" 2>&1)" "denied"
has "nor without Slurm's commands" "$(alice clusterctl job resume "$id" 2>&1)" "administrator"
admin scontrol uhold "$id"
succeeds "uhold leaves it to the owner" shows "$id" %r JobHeldUser

# --- A name never means an ended job while another token's job of that name is active.
other=$(of a token create other --role admin)
of a submit /bin/true --name nightly >/dev/null
active=$(CLUSTERD_TOKEN=$other "$work/bin/clusterctl" submit /bin/true --name nightly --paused)
has "the refusal names the active job" "$(of a job stop nightly 2>&1)" "job $active of the token other"

# --- Tasks that share a file keep each other's output.
alice clusterctl job wait "$(alice clusterctl submit --here --array 0-2%1 --stdout shared printenv -- CLUSTERD_TASK)"
same "they append" "$(xargs <"$home/shared")" "0 1 2"

# --- The audit table
of a setting set audit_count 10 >/dev/null || fail "the limit of the audit table is refused"
of a quota set bob --cpu 1
for _ in $(seq 15); do alice scontrol hold "$id"; done
until_true "one person's rows are limited" is "SELECT count(*) <= 10 FROM audit WHERE token = 'alice'" 1
same "they replace only her own" "$(value "SELECT count(*) FROM audit WHERE action = 'quota set'")" 1

# --- Connections
for i in $(seq 32); do
	(become_alice clusterctl --timeout 100s job wait "$id" 2>"$work/wait.$i") &
	waiters+=($!)
done
is_a_problem() { of a problems | grep -q "$1"; }
is_refused() { grep -q "connections of personal tokens is full" "$work"/wait.*; }
until_true "one person gets only a share of the connections" is_refused
same "another person still gets one" "$(bob clusterctl --timeout 5s submit --here --paused true | tr -d 0-9)" ""
succeeds "so does the administrator" admin squeue
kill "${waiters[@]}" 2>/dev/null
wait "${waiters[@]}" 2>/dev/null

# --- The copy of a script needs no space that a job can fill.
alice sbatch -Q -W -o copy --wrap 'echo $0; head -n 1 $0; echo >>$0 || touch $(dirname $0)/x || echo refused'
has "the copy is below /run" "$(cat "$home/copy")" "/run/"
has "it begins with the script's own line" "$(cat "$home/copy")" "#!/bin/sh"
has "and the job cannot write there" "$(cat "$home/copy")" refused

# --- A drain
id=$(submit --wrap 'echo >>starts; until [ -e over ]; do sleep 0.1; done')
until_true "a job runs" test -e "$home/starts"
of a node drain a --detach >/dev/null
same "a drain without a deadline has none for it" "$(value "SELECT drain_awaits_people FROM node")" 1
touch "$home/over"
succeeds "it completes" alice clusterctl job wait "$id"
of a node drain a --cancel >/dev/null && of a node eligibility a --enable >/dev/null 2>&1

# --- A fault of the node
of a setting set problem_after 0 >/dev/null
id=$(submit --hold --wrap 'echo >>once')
mv "$home" "$home.away"
admin scontrol release "$id"
until_true "a missing home is a problem" is_a_problem "cannot enter the home directory"
same "the job waits" "$(admin squeue -h -j "$id" -o %T)" PENDING
same "others can use the node" "$(bob srun id -un)" bob
mv "$home.away" "$home"
succeeds "it runs after the repair" alice clusterctl job wait "$id"
same "and only once" "$(wc -l <"$home/once")" 1
is_no_problem() { ! is_a_problem "home directory"; }
until_true "which ends the problem" is_no_problem

# --- A new account with an old name
id=$(bob sbatch --parsable --hold -D / -o /dev/null --wrap true)
edit_users 's/^bob:x:61002:/bob:x:61999:/'
admin scontrol release "$id"
has "a job does not run as the newcomer" "$(of a job wait "$id" 2>&1)" "belong to the uid 61002"
has "who gets no token beside the old one" "$(of a token create newcomer --role submit --user bob 2>&1)" "61002"
admin scancel -u bob && of a token revoke bob >/dev/null
until_true "the old jobs have ended" is "SELECT count(*) FROM job WHERE job_owner = 'bob' AND finished_ms IS NULL" 0
TOKEN_BOB=$(of a token create newcomer --role submit --user bob) || fail "the newcomer gets no token"
chown 61999 "$work/home/bob"
same "afterwards the name is free" "$(bob srun id -u)" 61999
has "and the old jobs are not the newcomer's" "$(bob clusterctl job retry "$id" 2>&1)" "permission denied"

# --- A token from before its user, like one of release 0.10, is bound at its first use.
token=$(of a token create carol --role submit --user carol 2>/dev/null)
same "it has no uid at first" "$(value "SELECT uid FROM account WHERE unix_user = 'carol' AND uid > 0")" ""
edit_users '$a carol:x:61003:61003::/:/bin/sh'
CLUSTERD_TOKEN=$token "$work/bin/sbatch" -Q --hold --wrap true
until_true "then it has" is "SELECT uid FROM account WHERE unix_user = 'carol'" 61003
finish
