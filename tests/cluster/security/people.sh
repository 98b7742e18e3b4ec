#!/bin/bash
# Three Unix users with private homes share three root nodes, each with a personal token. No request and no job setting
# gives one of them another's rights, files, environment, secrets or jobs. The users exist only in this mount namespace.
#   people.sh CLUSTERD CLUSTERCTL AS_PERSON
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the tasks; variables of the sourced files
if [ -z "${PEOPLE_NAMESPACE:-}" ]; then
	{ [ "$(id -u)" = 0 ] && unshare --mount true 2>/dev/null; } || { echo "skipped: only root can make the users" && exit 77; }
	PEOPLE_NAMESPACE=1 exec unshare --mount "$BASH" "$0" "$@"
fi
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=/dev/null
. "$here/nodes.sh"

laboratory=$here/../../../docs/guides/laboratory.md
umask 022
cd "$work" && chmod 755 . && mkdir bin home && cp "$CLUSTERCTL" "$3" bin/ && cp /etc/passwd /etc/group . || exit 1
uid=61000
for user in alice bob carol; do
	echo "$user:x:$((++uid)):$uid::$work/home/$user:/bin/sh" >>passwd
	echo "$user:x:$uid:" >>group
	install -d -m 700 -o $uid -g $uid home/$user
done
echo "toor:x:0:0::/:/bin/sh" >>passwd
echo "lab:x:61100:alice" >>group
{ mount --bind passwd /etc/passwd && mount --bind group /etc/group; } || fail "cannot make the users"

# Like root on a client of NFS, the node c cannot enter a private directory.
squashed=(setpriv --bounding-set "-dac_override,-dac_read_search")
launch() {
	[ "$1" != c ] || exec "${squashed[@]}" "${@:2}"
	exec "${@:2}"
}
"${squashed[@]}" ls home/carol 2>/dev/null && fail "root can still enter a home"
export ONLY_FOR_NODES=node-variable
start a --offer-cpus 8 --http 127.0.0.1:0
of a status --wait >/dev/null || fail "the first node does not get ready"
start b --offer-cpus 8 --tag room=lab --resource 'gpu=0 license=x' --http off --join "$(address_of a)"
start c --offer-cpus 8 --http off --join "$(address_of a)" --role agent
is() { [ "$(value "$1")" = "$2" ]; }
value() { of a sql "$1" | tail -n +2 | xargs; }
until_true "three nodes take tasks" is "SELECT count(*) FROM node WHERE cpu > 0" 3

declare -A token
for user in alice bob carol toor; do token[$user]=$(of a token create $user --role submit --user $user); done
token[first]=$(of a token create first --role write) token[second]=$(of a token create second --role write)
has "the list of tokens has the user" "$(of a token list -o jsonl | grep '"name":"bob"')" '"user":"bob"'
has "the role needs a user" "$(of a token create x --role submit 2>&1)" "needs the Unix user"
has "no other role has one" "$(of a token create x --role write --user bob 2>&1)" "only the role submit"

# run USER COMMAND…: runs it as that user, at home. The node $via gets the requests, and forwards them.
via=c
run() {
	(cd "home/$1" && exec setpriv --reuid "$1" --regid "$1" --init-groups env -i HOME="$PWD" PATH="$work/bin:/usr/bin:/bin" \
		CLUSTERD_ADDRESS="$(address_of $via)" CLUSTERD_TOKEN="${token[${with:-$1}]}" KEY="key-of-$1" "${@:2}" </dev/null 2>&1)
}
as() { run "$1" clusterctl --timeout $((30 * slowness))s "${@:2}"; }
state_is() { is "SELECT state FROM job WHERE id = $1" "$2"; }
denied() { has "$1" "$(as "${@:2}")" "permission denied"; }

# --- The commands of the guide take a person from a token to the first job.
guide() { awk -v wanted="$1" '/^```/ { block += $0 == "```sh"; inside = $0 == "```sh"; next } inside && block == wanted' "$laboratory"; }
CLUSTERD_DATA_DIR=$work/a PATH=$work/bin:$PATH sh -ec "$(guide 2)" || fail "the guide's rules are refused"
(cd home/carol && CLUSTERD_DATA_DIR=$work/a PATH=$work/bin:$PATH sh -ec "$(guide 3 | sed 's/create alice/create guide/; s/alice/carol/g')" &&
	mkdir experiment && chown carol carol.token experiment) || fail "the guide's token is refused"
commands=$({ guide 4 && guide 5; } | sed "s/alice/carol/g; s/10.0.0.1[^ ]*/$(address_of a)/")
has "the guide's first job runs" "$(run carol env -u CLUSTERD_TOKEN -u CLUSTERD_ADDRESS sh -ec "$commands")" "carol on "
has "the guide's commands of Slurm work" "$(run carol env -u CLUSTERD_TOKEN -u CLUSTERD_ADDRESS sh -ec ". ./.profile; $(guide 6)")" "sample 3"
{ of a partition delete short && of a quota delete --everyone; } || fail "the guide's rules stay"

# --- A job has its owner's rights, and no others.
of a secret put password <<<cluster-password >/dev/null || fail "the secret is refused"
echo private >home/bob/notes
probe="id -Gn; echo \$KEY \$ONLY_FOR_NODES; cat $work/home/bob/notes $work/secret $work/a/token 2>/dev/null
	clusterctl --address $work/a/clusterd.sock --timeout 2s kv put taken 1 2>/dev/null && echo socket; exit 0"
for pair in "alice a" "carol c"; do
	read -r user where <<<"$pair"
	id=$(as "$user" submit --here --on "$where" --stdout probe sh -- -c "$probe")
	as "$user" job wait "$id" || fail "the job of $user fails: $id"
	same "the output belongs to $user" "$(stat -c %U "home/$user/probe")" "$user"
done
same "a job has its owner's groups and variables only" "$(xargs <home/alice/probe)" "alice lab key-of-alice"
same "also in a home that root cannot enter" "$(xargs <home/carol/probe)" "carol key-of-carol"
id=$(run bob as_person submit alice "")
as bob job wait "$id" || fail "the job fails: $id"
same "the token decides the owner" "$(cat "home/bob/id.$id")" bob
written=$(with=first run bob as_person submit bob "")
as bob job wait "$written" >/dev/null
has "a write token cannot act as a person" "$(value "SELECT error FROM allocation WHERE job = $written")" "option sandbox-user"
has "or as root" "$(of a job wait "$(with=first run bob as_person submit root "")" 2>&1)" "option sandbox-user"
has "a user with uid 0 is refused" "$(with=toor as bob job wait "$(with=toor run bob as_person submit toor "")")" "has failed"
same "and nothing runs as root" "$(find home -user root -type f ! -name notes -newer home/bob/notes)" ""
mine=$(run alice as_person submit alice "" once)
same "an idempotency key works" "$(run alice as_person submit alice "" once)" "$mine"
[ "$(run bob as_person submit bob "" once)" -gt "$mine" ] || fail "bob gets the answer to alice's key"

# --- Every setting needs a decision here. An allowed one is tried with a value.
declare -A allowed=(
	[count]=2 [placement]=spread [nodes]='["b"]' [on]='"room=lab"' [max_per_node]=1 [datacenter]='"dc1"' [priority]=50 [cpu]=0.5
	[cpu_limit]=1 [memory]=256MiB [processes]=100 [ports]='["web"]' [retries]=1 [backoff]=1s [backoff_max]=1m [timeout]=5m
	[stop_signal]='"INT"' [stop_grace]=1s [workers]=2 [lost_after]=1m [on_lost]=fail [gpus]=1 [resources]='{license: 1}' [max_failures]=1
	[timeout_signal]=$'{signal: "USR1", before: 1m}\ntimeout = 5m' [indexes]='"1,3"' [max_running]=1 [paused]=false
	[attached]=false [serial]=true [requeue]=false [group]=stop [stop_children]=false [delay]=1s [task_ids]=true
	[after]="{end: $mine}"
)
refused=(type parameters exec command files program env secrets disk user sandbox read_only writable image image_secret network
	aliases outbound route metrics retries_within health serves register_timeout schedule timezone overlap catch_up workflow
	args update fence needs volumes templates on_change prepare move idle workflows init root_disk read_only_root
	directory host_name hosts project end_alone restart_on_success file_modes mounts backup capabilities allow_calls
	ulimits sysctls keys trusted access script)
same "every job setting has a decision" "$(bin/as_person settings | sort)" "$(printf '%s\n' "${!allowed[@]}" "${refused[@]}" | sort)"
for setting in "${refused[@]}"; do
	said=$(run bob as_person submit bob "$setting = \"alice\"")
	[ "$said" = "a personal job cannot have the setting \`$setting\`" ] || fail "$setting is not refused: $said"
done
declare -A job_with
for setting in "${!allowed[@]}"; do
	job_with[$setting]=$(run bob as_person submit bob "$setting = ${allowed[$setting]}") || fail "$setting: ${job_with[$setting]}"
done
for setting in "${!allowed[@]}"; do
	as bob job wait "${job_with[$setting]}" || fail "the job with $setting fails"
	same "with $setting, the job runs as its owner" "$(sort -u "home/bob/id.${job_with[$setting]}")" bob
done
has "a priority over 50 is refused" "$(run bob as_person submit bob "priority = 51")" "at most 50"
has "a fixed port is refused" "$(run bob as_person submit bob "ports = {web: 8080}")" "fixed port"
has "the settings cannot declare another job" "$(run bob as_person submit bob '} job other { user = "alice"')" "must be lines"

# --- Every request is tried on another person's running job, through an agent and on the leader.
sleeper=$(as alice submit --here --name train --on b sh -- -c 'sleep 300' argument-of-alice)
failed=$(as alice submit --here --name broken sh -- -c 'exit 37')
unlucky=$(as alice submit --here false)
echo 'job needy { secrets = {P: "name-of-a-secret"}  exec = ["true"] }' >needy.flow
needy=$(of a job run needy.flow 2>/dev/null | cut -d ' ' -f 1)
until_true "alice's job runs" is "SELECT state FROM allocation WHERE job = $sleeper" running
until_true "her other job fails" state_is "$failed" failed
read -r allocation node <<<"$(value "SELECT id, node FROM allocation WHERE job = $sleeper")"
# The second group acts only within the person's namespace.
open=(continue_exec explain_job explain_workload members query status submit_job)
open+=(ask await_reply cancel control delete_secret explain_instance find_waiting fork inspect list_quotas list_secrets open_file
	pause_process put_secret read_logs register retry set_queue_limit signal start start_debounced start_extended
	start_many start_with upload_program wait)
for via in a c; do
	same "through $via, only harmless requests are open" "$(run bob as_person requests "$sleeper" "$allocation" "$node" | sort | xargs)" \
		"$(printf '%s\n' "${open[@]}" | sort | xargs)"
done
for command in "job stop $sleeper" "job pause $sleeper" "job resume $sleeper" "job priority $sleeper 1" "job wait $sleeper" \
	"job requeue $sleeper" "job requeue $sleeper --task 0" "job stop $sleeper --task 0" \
	"job retry $failed" "job logs $sleeper" "job signal $sleeper KILL" "exec $sleeper true" \
	"allocation exec $allocation true" "allocation logs $allocation" "job stop needy" "job stop --all --owner alice" "kv get k"; do
	# shellcheck disable=SC2086 # The command has several words.
	denied "bob cannot run $command" bob $command
done
same "bob's SQL has no error of alice" "$(as bob sql -o jsonl "SELECT state, error FROM job WHERE id = $failed")" '{"state":"failed","error":null}'
has "alice's label means nothing to bob" "$(as bob job stop train)" "no job named"
for route in jobs "jobs/$failed" workload status tokens; do
	same "the route $route is closed" "$(curl -so /dev/null -w '%{http_code}' -H "Authorization: Bearer ${token[bob]}" \
		"$(head -n 1 a/http-endpoint)/v1/$route")" 403
done

# --- People see each other's work, but no errors, arguments or definitions.
seen=$(for form in table json; do
	for command in "job list" "job list --state failed" "job status $sleeper" "job status $failed" "job status needy" workload "node list"; do
		# shellcheck disable=SC2086 # The command has several words.
		as bob $command -o $form || echo "refused: $command"
	done
done)
same "bob's listings work, and have nothing private" "$(grep -E 'refused: |argument-of|name-of-a-secret|code"?[: ]+37' <<<"$seen")" ""
has "the administrator sees why a job waits" "$(of a job status "$needy")" name-of-a-secret
has "bob sees the kind of reason" "$(as bob workload needy)" "something that it needs is not ready"
has "alice sees her own error" "$(as alice job status broken)" "code 37"
same "a list selects by owner" "$(as bob job list --owner alice --active -o jsonl | grep -o '"owner".*')" '"owner":"alice","label":"train"}'
has "so does the workload" "$(as bob workload --owner alice -o json)" '"owner":"alice","label":"train"'
same "and it leaves out other owners" "$(as bob workload --owner carol -o json)" "[]"
has "and so does HTTP" "$(curl -s -H "Authorization: Bearer $(cat a/token)" "$(head -n 1 a/http-endpoint)/v1/jobs?owner=alice&active=true")" \
	'"owner":"alice","label":"train"}]'

# --- People steer their own jobs, also with a new token.
of a token revoke alice 2>/dev/null
token[alice]=$(of a token create laptop --role submit --user alice)
same "alice enters her job" "$(as alice exec train -- sh -c 'id -un; echo $KEY' | xargs)" "alice key-of-alice"
for command in "pause train" "resume train" "priority train 40" "signal train CONT" "logs broken" "history broken" \
	"retry broken --time-limit 1h" "requeue train" "stop $(as alice submit --here --paused --array 2 true) --task 1"; do
	# shellcheck disable=SC2086 # The command has several words.
	said=$(as alice job $command) || fail "alice cannot run job $command: $said"
done
id=$(of a submit --here --name own --on a --stdout /dev/null --stderr /dev/null true)
has "a command for definitions explains a label" "$(of a job dispatch own 2>&1)" "own is a personal job"
has "and so does logs" "$(of a logs own 2>&1)" "own is a personal job"
of a job logs "$failed" >/dev/null 2>&1
until_true "only the administrator's reading of an input is audited" is "SELECT token, object FROM audit WHERE action = 'job input'" "local $failed"
has "a retry cannot gain a setting" "$(as alice job retry "$unlucky" --set 'user="bob"')" 'cannot change `user`'
denied "nor a higher priority" alice job retry "$unlucky" --set priority=90
lent=$(with=first run alice as_person submit alice "paused = true")
as alice job stop --wait "$lent" || fail "alice cannot stop a job that another token has submitted in her name"
denied "nor in the retry of a job that another token has submitted" alice job retry "$lent" --set priority=90
denied "she cannot raise a priority again" alice job priority train 41
one=$(as bob submit --here --name train sleep -- 300) two=$(as bob submit --here sleep -- 300) three=$(as bob submit --here sleep -- 300)
as bob job stop --wait train || fail "bob cannot stop his job"
same "a label means one's own job" "$(value "SELECT state FROM job WHERE id IN ($sleeper, $one) ORDER BY id")" "running stopped"
has "of several ids, another's is refused" "$(as bob job stop --wait "$sleeper" "$two")" "permission denied"
state_is "$two" stopped || fail "the refusal has kept bob's own job from stopping"
same "all jobs are all of one's own" "$(as bob job stop --all | grep -x '[0-9]*')" "$three"
state_is "$sleeper" running || fail "alice's job has been disturbed"
same "an administrator selects by owner" "$(of a job stop --all --owner alice --name train 2>/dev/null)" "$sleeper"

# --- People see what their jobs have used, and a short absence of a node costs them nothing.
id=$(as bob submit --here --executors 3 true)
as bob job wait "$id" || fail "the job for three nodes fails"
same "--executors takes different nodes" "$(value "SELECT count(DISTINCT node) FROM allocation WHERE job = $id")" 3
has "the owner sees the peak memory" "$(as bob job status "$id")" peak_memory
for pair in "a unset" "b empty"; do
	read -r where expected <<<"$pair"
	id=$(as bob submit --here --on "$where" --time-limit 90s --stdout gpus sh -- -c 'v=${CUDA_VISIBLE_DEVICES-unset}; echo ${v:-empty}')
	as bob job wait "$id" || fail "the job without GPUs fails"
	same "a job without GPUs sees none of those that its node declares" "$(cat home/bob/gpus)" "$expected"
done
has "the owner sees the time limit" "$(as bob job status "$id" | grep -A1 limit_seconds)" 90
has "a job that can never fit warns" "$(as bob submit --here --paused --gpus 3 true)" "even if nothing else runs"
via=a
of a setting set lost_after 0s >/dev/null || fail "the setting is refused"
patient=$(as bob submit --here --on c sleep -- 300) hasty=$(as bob submit --here --on c --set lost_after=0s sleep -- 300)
until_true "both run" is "SELECT count(*) FROM allocation WHERE job >= $patient AND state = 'running'" 2
kill_member c
until_true "a job with its own lost_after fails" state_is "$hasty" failed
state_is "$patient" running || fail "a personal job is given up after the cluster's short lost_after"
has "a retry warns of the first copy" "$(as bob job retry "$hasty")" "may still run on the absent node c"
finish
