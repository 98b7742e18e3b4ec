#!/bin/bash
# Steps and tasks with `sandbox` and `user`, under an unprivileged daemon or a root daemon.
#   isolation.sh CLUSTERD CLUSTERCTL [root]
# shellcheck disable=SC2016,SC2154 # commands for the tasks; variables of the sourced file
CLUSTERCTL=$2 mode=${3:-unprivileged}
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/node.sh"
skip() {
	echo "skipped: $1"
	exit 77
}
as_daemon=()
if [ "$mode" = root ]; then
	[ "$(id -u)" = 0 ] || skip "only root can start a root daemon"
	inside=nobody
else
	[ "$(id -u)" != 0 ] || as_daemon=(setpriv --reuid daemon --regid daemon --clear-groups)
	inside=$("${as_daemon[@]}" id -un)
fi
can_sandbox "${as_daemon[@]}" || exit 77

# The secret is behind a link, and beside a file that tasks may read. The daemon's user can reach the programs.
umask 022
cd "$work" || exit 1
work=$(pwd -P) data=$(pwd -P)/data
mkdir bin conf keys public out
cp "$1" "$2" bin/
(umask 077 && head -c 32 /dev/urandom | base64 >keys/secret && cp keys/secret keys/secret.old)
ln -s ../keys/secret conf/secret
mkdir tls
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=test -keyout tls/key -out tls/cert \
	2>/dev/null || fail "cannot create a certificate"
chmod 644 tls/key # so that only the sandbox protects it
ln -s "$data" public/to-data
ln -s /etc out/to-etc
echo shared | tee keys/readme >public/file
chmod 755 "$work"
chmod 777 out
[ ${#as_daemon[@]} = 0 ] || chown -R daemon: "$work"
start_node() {
	DAEMON_ONLY=1 PATH=${node_path:-$work/bin:$PATH} "${as_daemon[@]}" "$work/bin/clusterd" --data-dir "$data" \
		--listen "${address:-127.0.0.1:0}" --name test --secret-file conf/secret \
		--tls-cert tls/cert --tls-key tls/key "$@" >>node.log 2>&1 9</dev/null &
	# shellcheck disable=SC2034 # stop_node uses it
	node=$!
	ctl status --wait >/dev/null || fail "the node does not get ready"
	address=$(head -n 1 "$data/endpoint")
}

value() { ctl sql "$1" -o jsonl | sed 's/^{"[a-z_]*"://; s/}$//; s/^"//; s/"$//'; }
# step SETTINGS CODE: prints the output of shell code that runs as a step, or the error.
step() {
	printf 'process S(code: Text) -> Text { exec = ["sh", "-c", code] stdout = text retries = 0 %s }
		workflow Main(code: Text) -> Text { S(code) }\n' "$1" >step.flow
	ctl run step.flow "$2" 2>&1 | sed 's/^"//; s/"$//; s/\\n$//'
}
# task SETTINGS CODE: the same for a process that a batch job runs.
task() {
	printf 'job t { type = batch parameters = {code: Text} exec = ["sh", "-c", code] retries = 0 %s }
		process T(code: Text) -> Text { job = t stdout = text }
		workflow Main(code: Text) -> Text { T(code) }\n' "$1" >task.flow
	ctl run task.flow "$2" 2>&1 | sed 's/^"//; s/"$//; s/\\n$//'
}
# start_job NAME SETTINGS CODE: sets `job` and `allocation`.
start_job() {
	printf '%s\n' "$3" >"$1.sh"
	printf 'job %s { exec = ["sh", "%s.sh"] files = ["%s.sh"] retries = 0 %s }\n' "$1" "$1" "$1" "$2" >job.flow
	job=$(ctl job run job.flow | awk '{ print $1 }')
	until_true "job $1 has an allocation" eval '[ -n "$(value "SELECT id FROM allocation WHERE job = $job")" ]'
	allocation=$(value "SELECT id FROM allocation WHERE job = $job")
}
beside() { ctl allocation exec "$1" -- sh -c "$2" </dev/null 2>&1; }
succeeds_beside() { beside "$@" >/dev/null; }
allocation_is() { [ "$(value "SELECT $1 AS v FROM allocation WHERE id = $allocation")" = "$2" ]; }

start_node
start_job neighbor 'type = service stop_grace = 0s' "echo private >file; exec sleep 177.$$"
neighbor=$allocation neighbor_job=$job
until_true "a task without a sandbox runs" test -s "$data/allocations/$neighbor/work/file"

# --- What a sandbox hides. It declares the directory that contains all of it.
probe="for f in data/token data/catalog.db conf/secret keys/secret keys/secret.old public/to-data/token \
data/allocations/$neighbor/work/file tls/key keys/readme; do
	test -n \"\$(head -c 1 $work/\$f 2>/dev/null)\" && printf '%s ' \${f##*/}; done
test ! -e $work/keys/secret -a ! -e $data/token -a ! -e $data/clusterd.sock || printf 'names '
! grep -qsa '^sleep.177.$$' /proc/[0-9]*/cmdline || printf 'processes '; printf end"
everything="token catalog.db secret secret secret.old token file key readme names processes end"
wide="sandbox = true read_only = \"$work/\""
same "a trusted step reads everything" "$(step 'trusted = true' "$probe")" "$everything"
same "and so does a task" "$(task 'trusted = true' "$probe")" "$everything"
same "a sandboxed step reads only the public file" "$(step "$wide" "$probe")" "readme end"
same "and so does a sandboxed task" "$(task "$wide" "$probe")" "readme end"
same "without declared paths it reads nothing" "$(step 'sandbox = true' "$probe")" end

surroundings='id -un; grep -E "^(Cap|NoNew)" /proc/self/status | cut -f2 | sort -u; ls /proc/self/fd
touch /usr/x /etc/x /x /dev/x 2>&1 | grep -c "Read-only"; cat /etc/shadow 2>/dev/null
touch "$HOME/x" /tmp/x /dev/shm/x; stat -c %U x; getent hosts localhost >/dev/null && echo resolves >/dev/stdout
cat /proc/*/environ 2>/dev/null | grep -ac DAEMON_ONLY; test -e /home -o -e /var -o -e /run/user || echo minimal'
same "a sandbox has no privileges, extra descriptors or variables" \
	"$(step 'sandbox = true' "{ $surroundings
} | xargs")" "$inside 0000000000000000 1 0 1 2 3 4 $inside resolves 0 minimal"
same "each sandbox has its own /tmp" "$(step 'sandbox = true' 'test -e /tmp/x || printf private')" private

# glibc's libpcprofile.so creates the file PCPROFILE_OUTPUT when it is loaded. Only the command itself may load it.
printf libpcprofile.so | ctl secret put library >/dev/null
preload() { # env|secrets FILE
	local output="PCPROFILE_OUTPUT: \"$work/out/$2\""
	[ "$1" = env ] && echo "env = {LD_PRELOAD: \"libpcprofile.so\", $output}" && return
	echo "secrets = {LD_PRELOAD: \"library\"} env = {$output}"
}
for way in env secrets; do
	for runner in step task; do
		$runner "sandbox = true $(preload $way outside)" : >/dev/null
		[ ! -e out/outside ] || fail "LD_PRELOAD in the $way of a $runner acts outside the sandbox"
		$runner "writable = \"$work/out\" $(preload $way "$way-$runner")" : >/dev/null
		same "LD_PRELOAD in the $way of a $runner acts only inside" "$(stat -c %U "out/$way-$runner")" "$inside"
		[ "$mode" = root ] || continue
		$runner "user = \"daemon\" $(preload $way "user-$way-$runner")" : >/dev/null
		same "and only after the switch of users" "$(stat -c %U "out/user-$way-$runner")" daemon
	done
done

# --- Declared paths
same "a writable path is writable, and a read-only one is not" \
	"$(step "read_only = \"$work/public\" writable = [\"$work/out\"]" \
		"cp $work/public/file $work/out/ && ! touch $work/public/new && cat $work/out/file")" shared
has "a missing path is refused" "$(step 'read_only = "/no/such"' :)" "cannot open the read_only path /no/such"
has "so is a link to the data directory" "$(step "read_only = \"$work/public/to-data\"" :)" "is private to the node"
has "and a writable path around the secret" "$(step "writable = \"$work/keys\"" :)" "contains files that are private"
has "and the host's /proc" "$(step 'read_only = "/proc/1"' :)" "a sandbox has its own"
has "a relative path is an error in the file" "$(step 'writable = "out"' :)" "takes absolute paths"
has "so are paths without a sandbox" "$(step 'sandbox = false writable = "/srv"' :)" 'needs `sandbox = true`'
echo 'process W() -> Text { sandbox = true }' >worker.flow
has "and a sandbox for a worker" "$(ctl process register worker.flow 2>&1)" 'need `exec` or `pool`'

# --- How a command ends
has "an exit code passes through" "$(step 'sandbox = true' 'echo why >&2; exit 139')" "exit code 139: why"
has "death by a signal is not an exit code" "$(step 'sandbox = true' 'kill -SEGV $$')" "killed by SIGSEGV"
step "writable = \"$work/out\" timeout = 1s" "trap 'touch $work/out/term; exit' TERM; sleep 178.$$ & wait" >/dev/null
until_true "a timeout sends SIGTERM" test -e out/term
printf 'process M() -> Text { exec = ["%s"] sandbox = true retries = 0 }\nworkflow Main() -> Text { M() }\n' \
	"$work/bin/clusterd" >missing.flow
has "a program outside the sandbox is not found" "$(ctl run missing.flow 2>&1)" "could not be executed"
same "the sandbox does not count towards a task's processes" \
	"$(task 'sandbox = true processes = 1' 'echo ran; exec sleep 0.4')" ran

# --- Files, through a step, a pool and a task
cat >pool.sh <<'END'
while read -r line; do
	id=${line#*:} input=${line#*\"f\":\"} directory=${line#*\"directory\":\"}
	input=${input%%\"*} directory=${directory%%\"*}
	tr a-z A-Z <"$input" >"$directory/out"
	[ ! -e "$DATA/token" ] || echo exposed >>"$directory/out"
	if [ "$(cat "$input")" = swap ]; then mv "$directory" moved && ln -s "$DATA" "$directory" && name=token; fi
	echo "{\"call\":${id%%,*},\"output\":\"$directory/${name:-out}\"}"
done
END
cat >files.flow <<END
import File
process Step(f: File) -> File { exec = ["sh", "-c", "rev <\$0 >out; echo out", f] stdout = text sandbox = true }
process Pool(f: File) -> File {
  pool = ["sh", "pool.sh"] files = ["pool.sh"] env = {DATA: "$data"} sandbox = true retries = 0
}
job twice { type = batch parameters = {f: File} exec = ["sh", "-c", "cat \$0 \$0 >out; echo out", f] sandbox = true }
process Task(f: File) -> File { job = twice stdout = text }
process Link() -> File { exec = ["sh", "-c", "ln -s $data/token t; echo t"] stdout = text sandbox = true retries = 0 }
workflow All(f: File) -> File { Task(Pool(Step(f))) }
workflow Swap(f: File) -> File { Pool(f) }
workflow Linked() -> File { Link() }
END
ctl process register files.flow >/dev/null || fail "cannot register files.flow"
finish_workflow() { ctl workflow wait "$(ctl workflow start "$@")" --output-dir result 2>&1; }
echo abc >input
finish_workflow All input >result.log || fail "$(cat result.log)"
same "files pass through sandboxes" "$(xargs <result/out)" "CBA CBA"
has "the daemon does not follow a returned link" "$(finish_workflow Linked)" "leads outside the working directory"
echo swap >input
has "nor one in the place of a call's directory" "$(finish_workflow Swap input)" "leads outside the working directory"
test -s "$data/token" || fail "cleaning up has followed the link"

printf '#!/bin/sh\nchmod u+w "$0" 2>/dev/null && echo changed || echo intact\n' >program
chmod +x program
step 'sandbox = true' "exec sleep 178.$$" >/dev/null &
has_sleeper() { grep -qsa "^sleep.178.$$" /proc/[0-9]*/cmdline; }
until_true "a sandboxed step runs" has_sleeper
ctl workflow cancel "$(value "SELECT max(id) AS id FROM pi_instance")" >/dev/null
until_true "and ends when it is cancelled" eval '! has_sleeper'
wait $!

stop_node
start_node --sandbox
same "--sandbox is the default for steps" "$(step '' "$probe")" end
has "which may opt out" "$(step 'sandbox = false' "$probe")" "readme names processes end"
same "and not for trusted ones" "$(step 'trusted = true' "$probe")" "$everything"
job=$(ctl submit ./program | awk '{ print $1 }')
ctl job wait "$job" >/dev/null
has "a submitted program, which tasks share, cannot be changed" "$(ctl job logs "$job" 2>&1)" intact

# --- A service: its token, its health check, exec, a restart of the daemon, and a graceful stop
start_job web "type = service $wide writable = \"$work/out\" stop_signal = \"USR1\" group = stop health = {interval: 100ms,
	exec: [\"sh\", \"-c\", \"test -e /tmp/up -a ! -e $data/token && kill -0 \$(cat /tmp/up)\"]}" \
	"trap 'touch $work/out/stopped; exit 0' USR1; echo \$\$ >/tmp/up; clusterctl allocation ready; sleep 179.$$ & wait"
ctl job wait "$job" --running >/dev/null || fail "a sandboxed task cannot report that it is ready"
until_true "a health check runs in the task's sandbox" allocation_is healthy 1
same "so does allocation exec" "$(beside "$allocation" "test -e /tmp/up && { $probe; }")" "readme end"
same "without privileges" "$(beside "$allocation" 'grep -E "^(Cap|NoNew)" /proc/self/status | cut -f2 | sort -u; id -un' |
	xargs)" "0000000000000000 1 $inside"
beside "$allocation" 'kill -9 $$'
same "and with its exit status" $? 137
token=$(beside "$allocation" 'printf %s "$CLUSTERD_TOKEN$CLUSTERD_SOCKET"')
same "the task has a token instead of the socket" ${#token} 64
printf '%s\n' "$token" >token
! grep -qsaf token /proc/[0-9]*/cmdline || fail "the token is on a command line"
ctl kv put key value >/dev/null
has "the token cannot read keys" "$(beside "$allocation" 'clusterctl kv get key')" "limited to its own allocation"
has "or speak for another allocation" \
	"$(beside "$allocation" "clusterctl allocation ready $neighbor")" "limited to its own allocation"

ctl token create reader --role read | ctl secret put reader >/dev/null || fail "cannot store a named token"
same "a token from a secret takes precedence" \
	"$(task 'sandbox = true secrets = {CLUSTERD_TOKEN: "reader"}' 'clusterctl kv get key')" value

rotate() { ctl cluster-secret "$1" keys/secret "$2" >/dev/null 2>&1; }
old=$(ctl cluster-secret status -o json | sed 's/.*"uses":"\([^"]*\)".*/\1/')
new=$(ctl cluster-secret add keys/secret)
until_true "the node uses a new secret" rotate use "$new"
until_true "and drops the old one" rotate remove "$old"
same "a secret file that was replaced stays hidden" "$(beside "$allocation" "$probe")" "readme end"
kill_node
start_node
until_true "the task and its token survive a rotation and a restart" succeeds_beside "$allocation" 'clusterctl allocation ready'
same "and exec still runs in the sandbox" "$(beside "$allocation" "test -e /tmp/up && { $probe; }")" "readme end"
with_token() { "$CLUSTERCTL" --address "$address" --token-file token --timeout 5s allocation ready "$allocation"; }
with_token || fail "the token does not work outside the sandbox"
ctl job stop "$job" >/dev/null
until_true "the task gets its stop signal" test -e out/stopped
until_true "and exits by itself" allocation_is exit_code 0
with_token 2>token.log && fail "the token outlives its task"
has "the token ends with the task" "$(cat token.log)" token
! grep -qsa "^sleep.17[89].$$" /proc/[0-9]*/cmdline || fail "a sandbox has left a process behind"

# --- Users
has "an unknown user is refused" "$(task 'user = "no-such-user"' :)" 'there is no user'
if [ "$mode" = root ]; then
	identity='{ id -un; id -Gn; echo $USER; stat -c %U "$HOME"; cd "$HOME" && touch x; } | xargs'
	expected="daemon $(id -Gn daemon) daemon daemon"
	same "a step runs as its user" "$(step 'user = "daemon"' "$identity")" "$expected"
	same "so does a task" "$(task 'user = "daemon"' "$identity")" "$expected"
	same "also in a sandbox" "$(task 'user = "daemon" sandbox = true' "$identity")" "$expected"
	same "the user cannot read the node's files" "$(step 'user = "daemon"' "$probe")" "readme names processes end"
	has "a sandbox is never root's" "$(step 'user = "root" sandbox = true' :)" "a sandbox cannot run as root"
	mkdir -p closed/open && chmod 700 closed
	has "a declared path gives no new permission" "$(step "read_only = \"$work/closed/open\"" :)" "Permission denied"
	start_job mine "$(preload secrets beside)"' type = service user = "daemon" stop_grace = 0s
		health = {interval: 100ms, exec: ["sh", "-c", "test $(id -un) = daemon"]}' 'exec sleep 180'
	until_true "a health check runs as the task's user" allocation_is healthy 1
	rm out/beside
	same "so does allocation exec" "$(beside "$allocation" "$identity")" "$expected"
	same "and LD_PRELOAD acts on neither before the switch" "$(stat -c %U out/beside)" daemon
	ctl job stop "$job" >/dev/null
	until_true "the task stops" allocation_is state stopped
else
	has "only root switches users" "$(step 'user = "nobody"' :)" "the daemon does not run as root"
fi

# --- The strict mode
stop_node
start_node --sandbox-strict --sandbox-read-only "$work/public" --sandbox-writable "$work/out"
same "it sandboxes everything" "$(task '' "$probe")" end
has "a step cannot opt out" "$(step 'sandbox = false' :)" "is not allowed on this node"
has "or be trusted" "$(task 'trusted = true' :)" '`trusted = true` is not allowed on this node'
has "or choose a user" "$(task 'user = "root"' :)" "does not allow the user"
same "allowed paths work" "$(step "read_only = \"$work/public/file\" writable = \"$work/out\"" "cat $work/public/file")" shared
has "others do not" "$(step "read_only = \"$work/keys\"" :)" "does not allow the read_only path"
has "nor writing to a read-only one" "$(step "writable = \"$work/public\"" :)" "does not allow the writable path"
has "nor a link out of an allowed one" "$(step "writable = \"$work/out/to-etc\"" :)" "does not allow the writable path /etc"
until_true "an older task without a sandbox takes no exec" eval 'beside "$neighbor" : | grep -q "has no sandbox"'
ctl job stop "$neighbor_job" >/dev/null
allocation=$neighbor
until_true "it stops" allocation_is state stopped

start_job stray 'type = service' "exec sleep 178.$$"
until_true "a sandboxed task runs" has_sleeper
kill_node
rm -rf "$data"
start_node
until_true "and is killed when its data directory has been removed" eval '! has_sleeper'

# --- Without a working bwrap, nothing runs
stop_node
mkdir tools
ln -s "$(command -v sh)" tools/
[ ${#as_daemon[@]} = 0 ] || as_daemon[0]=$(command -v setpriv)
node_path=$work/tools start_node
has "a step needs bwrap" "$(step "writable = \"$work/out\"" ": >$work/out/ran")" "install the package bubblewrap"
has "and so does a task" "$(task "writable = \"$work/out\"" ": >$work/out/ran")" "install the package bubblewrap"
printf '#!/bin/sh\necho "bwrap: No permissions to create new namespace" >&2\nexit 1\n' >tools/bwrap
chmod +x tools/bwrap
has "a task reports why bwrap failed" "$(task "writable = \"$work/out\"" ": >$work/out/ran")" \
	"could not be isolated: bwrap: No permissions"
[ ! -e out/ran ] || fail "work has run without its sandbox"
stop_node
finish
