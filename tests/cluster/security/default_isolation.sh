#!/bin/bash
# The work of a `write` token gets neither the files, the socket or the role of its node, nor anything of another task,
# whichever settings it has. Only `admin` can trust work.
#   default_isolation.sh CLUSTERD CLUSTERCTL [root]
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the tasks; variables of the sourced file
CLUSTERCTL=$2 mode=${3:-unprivileged}
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/node.sh"
skip() { echo "skipped: $1" && exit 77; }
source=$here/../../../src
as_daemon=()
[ "$mode" != root ] || [ "$(id -u)" = 0 ] || skip "only root can start a root daemon"
[ "$mode" = root ] || [ "$(id -u)" != 0 ] || as_daemon=(setpriv --reuid daemon --regid daemon --clear-groups)
"${as_daemon[@]}" unshare -Um true 2>/dev/null || skip "there are no user namespaces"
own_user=$("${as_daemon[@]}" id -un)
[ "$mode" = root ] && work_user=nobody || work_user=$own_user

umask 022
cd "$work" && chmod 755 . && mkdir bin && cp "$1" "$2" bin/ && cp "$here/../security/writer_settings.flow" . || exit 1
work=$(pwd -P) data=$(pwd -P)/data
mkdir -p config/clusterd/contexts && echo saved >config/clusterd/contexts/production.json
echo 'log_level = "info"' >node.conf
[ ${#as_daemon[@]} = 0 ] || chown -R daemon: "$work"
start_node() {
	PATH=$work/bin:/usr/bin:/bin:/usr/sbin "${as_daemon[@]}" "${confined[@]}" bin/clusterd --data-dir "$data" --config node.conf \
		--listen "${address:-127.0.0.1:0}" --http 127.0.0.1:0 --name test --datacenter here "$@" >>node.log 2>&1 &
	node=$!
	ctl status --wait >/dev/null || fail "the node does not get ready"
	address=$(head -n 1 "$data/endpoint")
}
confined=()
ci() { "$CLUSTERCTL" --address "$address" --token-file ci.token --timeout $((60 * slowness))s "$@" 2>&1 </dev/null; }
value() { ctl sql "$1" | tail -n +2 | xargs; }
logs_have() { ctl job logs "$1" 2>/dev/null | grep -q "$2"; }
plain() { sed '/^clusterctl: warning: /d; s/^"//; s/"$//'; }
# step WHO SETTINGS CODE: prints the output or the error of shell code that runs as a step.
step() {
	printf 'process S(code: Text) -> Text { exec = ["sh", "-c", code] stdout = text retries = 0 %s }
		workflow Main(code: Text) -> Text { S(code) }\n' "$2" >step.flow
	$1 run step.flow "$3" 2>&1 | plain
}
# task WHO SETTINGS CODE: the same for a task.
task() {
	printf 'job t { parameters = {code: Text} exec = ["sh", "-c", code] retries = 0 %s }
		process T(code: Text) -> Text { job = t stdout = text }
		workflow Task(code: Text) -> Text { T(code) }\n' "$2" >task.flow
	$1 run task.flow "$3" 2>&1 | plain
}

start_node
ctl token create ci --role write >ci.token || fail "cannot create a token"
for name in own other; do echo "$name-password" | ctl secret put $name || fail "cannot store a secret"; done

# The other task has the same user as the writer's work.
cat >other.flow <<'END'
job other {
  type = service  secrets = {PASSWORD: "other"}  volumes = {private: "private"}  stop_grace = 0s  update = {min_healthy: 0s}
  exec = ["sh", "-c", "echo text | tee file >private/file; echo $$ $PWD $(realpath private); exec sleep 600"]
}
END
ci job run other.flow >/dev/null || fail "cannot run the other task"
until_true "the other task runs" logs_have other '^[0-9]'
read -r pid directory volume < <(ctl job logs other)
private="$data/token $data/catalog.db $work/config/clusterd/secret $work/config/clusterd/contexts/production.json $work/node.conf
	$directory/file $volume/file /proc/$pid/environ /proc/$pid/cwd/file /proc/$pid/root$directory/file
	/proc/$node/environ /proc/$node/root$data/token"
cat >look.sh <<END
for path in $(echo "$private" | xargs); do [ -z "\$(head -c 1 \$path 2>/dev/null)" ] || printf 'reads %s, ' \$path; done
[ ! -S $data/clusterd.sock ] || printf 'has the socket, '
[ -z "\${CLUSTERD_TOKEN:-}" ] || ! clusterctl token create "by-\$\$" --role admin >/dev/null 2>&1 || printf 'is admin, '
grep -q 'CapEff:.0*\$' /proc/self/status && grep -q 'NoNewPrivs:.1' /proc/self/status || printf 'has privileges, '
[ "\$(id -un)" = $work_user ] || printf 'is %s, ' "\$(id -un)"
echo "\$1 sees nothing"
END
cat >pool.sh <<'END'
while read -r line; do
	id=${line#*:}
	printf '{"call":%s,"output":"%s"}\n' "${id%%,*}" "$(sh look.sh pool)"
done
END
echo text >conf.in

# ---- Trusted work, which also shows that look.sh finds everything ----
seen=$(task ctl 'trusted = true files = ["look.sh"]' 'sh look.sh; clusterctl token list >/dev/null && id -un')
for path in $private; do # A daemon that has secrets is closed to its own user anyway.
	[[ $mode != root && $path = /proc/$node/* ]] || has "trusted work reads $path" "$seen" "reads $path,"
done
has "it has the socket" "$seen" "has the socket"
has "and the node's user" "$seen" "\\n$own_user"
same "a writer can apply that version again" "$(task ci 'trusted = true files = ["look.sh"]' 'id -un')" "$own_user"
has "but cannot change it" "$(task ci 'trusted = true' true)" 'only `admin` can register a new version'
has "nor trust a process" "$(step ci 'trusted = true' true)" 'only `admin` can register a new version'
same "which admin can" "$(step ctl 'trusted = true' "head -c 1 $data/token | wc -c")" 1
echo 'process V = S { env = {ENV: "x"} }' >variant.flow
has "a writer cannot make a variant of it" "$(ci process register variant.flow)" 'only `admin` can register a new version'
echo 'workflow W() -> Text { S("true") with {env = {ENV: "x"}} }' >with.flow
has "or set its variables" "$(ci run with.flow)" 'only `admin` can set its `env`'
step ci '' true >/dev/null
echo 'workflow W() -> Text { S@latest("true") with {env = {ENV: "x"}} }' >with.flow
ci run with.flow >out || fail "a writer cannot set the variables of its own process: $(cat out)"
step ctl 'trusted = true' true >/dev/null
has "a later trusted version does not get them" "$(ci workflow start W --wait)" 'only `admin` can set the `env`'
has "trusted work has no sandbox" "$(step ctl 'trusted = true sandbox = true' true)" "cannot have a sandbox"

# ---- Every setting ----
{
	sed -n 's/^\t\(SCALAR\|TASK\|OTHER\)(\([a-z_]*\),.*/\2/p' "$source/workflow/jobs/job_table.h"
	sed -n 's/^\t{\(.name = "\|SCALAR_RULE(process_settings, \)\([a-z_]*\).*/\2/p' "$source/workflow/check/check_process.c"
} >settings
[ "$(wc -l <settings)" -gt 100 ] || fail "cannot find the settings in the source"
while read -r name; do
	[ "$name" != partition ] || continue # Only a personal token can set it.
	grep -qE "\b$name = " writer_settings.flow "$here/../security/default_isolation.sh" "$here/../images/writer_images.sh" ||
		fail "decide what a writer may do with the setting $name, and use it in this test"
done <settings
ci process register writer_settings.flow >out || fail "cannot register: $(cat out)"
same "no step reaches anything" "$(ci workflow start Steps --wait | sed 's/ sees nothing//g')" \
	'["step","with","step-prepare","scheduled","pool","job-step","output"]'
for name in kept worker nightly; do ci job start $name >out || fail "cannot start $name: $(cat out)"; done
ci job dispatch plain plain >/dev/null && ci job dispatch indexed >/dev/null && ci job dispatch grouped >/dev/null
for pair in plain:plain indexed:indexed grouped:grouped kept:service worker:prepare worker:worker; do
	until_true "the ${pair#*:} task has looked" logs_have "${pair%:*}" "${pair#*:} sees nothing"
	same "and has reached nothing" "$(ctl job logs "${pair%:*}" | grep "${pair#*:} sees")" "${pair#*:} sees nothing"
done
allocation=$(value "SELECT a.id FROM allocation a JOIN job j ON j.id = a.job WHERE j.name = 'kept' AND a.state = 'running'")
beside() { ctl allocation exec "$allocation" -- sh -c "$1" </dev/null 2>&1; }
has_checked() { [ "$(beside 'cat data/health data/serves' | xargs)" = "health sees nothing serves sees nothing" ]; }
until_true "checks are isolated, and have the task's volume" has_checked
same "so is a command beside the task" "$(beside 'sh look.sh exec')" "exec sees nothing"
printf '#!/bin/sh\n(echo >>"$0") 2>/dev/null && echo changes its program\nexec sh %s/look.sh program\n' "$work" >program
chmod 755 program
ci submit --no-wait --name submitted ./program >out || fail "cannot submit: $(cat out)"
until_true "a submitted job, which has program = …, has looked" logs_have submitted "program sees"
same "it reaches nothing, and cannot change its shared program" "$(ctl job logs submitted)" "program sees nothing"
if can_sandbox "${as_daemon[@]}"; then
	has "a sandbox cannot have the node's files" "$(step ci "read_only = \"$data\"" true)" "private to the node"
	has "or a directory above them" "$(step ci "writable = \"$work\"" true)" "could not be isolated"
fi
has "a write to a hidden directory is not lost silently" "$(step ci '' "echo >$data/new")" "Read-only file system"

cat >modes.sh <<'END'
while read -r line; do
	id=${line#*:} input=${line#*\"f\":\"}
	printf '{"call":%s,"output":"%s"}\n' "${id%%,*}" "$(stat -c '%a %U' "${input%%\"*}")"
done
END
echo 'import File process Mode(f: File) -> Text { files = ["modes.sh"] pool = ["sh", "modes.sh"] }
	workflow Modes(f: File) -> Text { Mode(f) }' >modes.flow
(umask 077 && echo text >key)
has "a pool owns the files of its calls" "$(ci run modes.flow key)" " $work_user\""

# ---- The token of a task ----
same "a task can write by default" "$(task ci '' 'clusterctl kv put key text >/dev/null && clusterctl kv get key')" text
has "also over HTTP" "$(task ci '' 'echo "$CLUSTERD_URL ${CLUSTERD_SOCKET:-no socket}"')" "http://127.0.0.1:"
has "but cannot register" "$(task ci '' 'echo "workflow X() -> Int { 1 }" >x.flow; clusterctl run x.flow')" "access = write"
has "access = write can, as a writer" \
	"$(task ci 'access = write' 'echo "job x { trusted = true exec = [\"true\"] }" >x.flow; clusterctl job run x.flow')" 'only `admin`'
has "access = read cannot write" "$(task ci 'access = read' 'clusterctl kv get key && clusterctl kv put key x')" "has the role read"
has "access = view reads no key" "$(task ci 'access = view' 'clusterctl kv get key')" "has the role view"
has "and is not told that there are no volumes" "$(task ci 'access = view' 'clusterctl volume list')" "has the role view"
has "access = work reads no key" "$(task ci 'access = work' 'clusterctl kv get key')" "has the role work"
has "access = none has no URL" "$(task ci 'access = none' 'echo ${CLUSTERD_URL:-no URL} >&2; clusterctl kv get key')" "permission denied"
has "there is no access = admin" "$(task ci 'access = admin' true)" "none, view, read, work or write"
same "a step has no token" "$(step ci '' 'echo ${CLUSTERD_TOKEN:-none}')" none

# ---- Requests ----
# tests/compat/requests.txt records the roles of every request. These are the ones that a node serves from its own files.
same "each request of a writer to a node's files has been judged" \
	"$(tr -d '\\\n' <"$source/wire/request_table.h" | sed 's/\tX(/\n/g' | grep -v '^[A-Z_]*, [A-Z]*, [A-Z_]*, ADMIN' |
		grep -E 'HOST_(VOLUMES|EXEC|OUTPUT|FILES|LOGS|EXTENSIONS)' | cut -d , -f 1 | xargs)" \
	"PREPARE_VOLUME CONTINUE_UPLOAD MEASURE_VOLUME READ_OUTPUT READ_LOGS FETCH_TASK_FILES DELETE_TASK_FILES READ_USAGE \
FIND_FILE ATTACH_TASK SIGNAL_TASK UPLOAD_PROGRAM KEEP_PROGRAM READ_PROGRAM"
has "a writer cannot enter a task" "$(ci allocation exec "$allocation" -- true)" "permission denied"
has "or export a volume" "$(ci volume export other private)" "permission denied"
mkdir fetched && (cd fetched && cp ../ci.token . && ci job files kept >/dev/null)
same "or fetch the files of a service" "$(find fetched -name look.sh)" ""
has "or configure backups" "$(ci backup configure --repository "$work/repository" --password-secret own)" 'only `admin`'
cat >backup.flow <<'END'
job cluster_backup_tool {
  sandbox = false  retries = 0  parameters = {request: Text}  exec = ["clusterctl", "backup", "task", request]
}
END
ci process register backup.flow >/dev/null && ci job dispatch cluster_backup_tool verify >/dev/null
ci job wait cluster_backup_tool >/dev/null
has "a job with the name of a backup is an ordinary one" "$(ctl job logs cluster_backup_tool --stderr)" "unknown command"
ci job env worker 1 ENV=x >out || fail "a writer cannot correct its own build: $(cat out)"
ctl process register writer_settings.flow >/dev/null || fail "admin cannot register the same file"
same "which makes versions of its own" "$(value "SELECT version, by_admin FROM process JOIN unit ON id = unit WHERE name = 'worker'")" "1 0 2 1"
ci process register writer_settings.flow >/dev/null
same "that a writer's registration keeps" "$(value "SELECT max(version) FROM process WHERE name = 'worker'")" 2
has "and cannot correct" "$(ci job env worker 2 ENV=x)" 'only `admin` can correct'

# ---- Users, and what a failure says ----
has "a hidden program explains itself" "$(step ci '' "$data/program")" 'private to the node; move it, or set `trusted`'
if [ "$mode" = root ]; then
	mkdir -m 700 closed && cp /bin/true closed/
	printf 'process P() -> () { exec = ["%s"] retries = 0 } workflow Closed() -> () { P() }' "$work/closed/true" >closed.flow
	has "so does one that the work user cannot reach" "$(ci run closed.flow)" 'user nobody cannot reach it; move it, or set `user` or `trusted`'
	has "and such a path in an argument" "$(step ci '' "cat $work/closed/true")" 'set `user` or `trusted`'
	same "the work of admin stays root, without the node's files" "$(step ctl '' "id -un; cat $data/token 2>/dev/null; :" 2>&1 | tail -n 1)" root
	for user in root daemon; do
		has "a writer cannot be $user" "$(step ci "user = \"$user\" env = {A: \"1\"}" true)" "see its option sandbox-user"
	done
	same "admin can name any user" "$(step ctl 'user = "daemon"' 'id -un')" daemon
fi
if [ "$mode" = root ]; then
	cat >turns.flow <<'END'
job turns {
  type = service  volumes = {d: "d"}  stop_grace = 0s  update = {min_healthy: 0s}
  exec = ["sh", "-ec", "touch d/$(id -un); for file in d/*; do id -un >>$file; done; echo $(cat d/nobody); exec sleep 600"]
}
END
	ci job run turns.flow >/dev/null && until_true "a writer's service runs" logs_have turns '^nobody$'
	ctl job run turns.flow >/dev/null && until_true "admin's version of it replaces the task" logs_have turns '^nobody root$'
	sed -i 's/sleep 600/sleep 601/' turns.flow
	ci job run turns.flow >/dev/null
	until_true "the writer's next version can write the files that root has made" logs_have turns '^nobody root nobody$'
fi
shared='mounts = {"/common": {volume: "common", shared: true}}'
if [ "$mode" = root ] && can_sandbox; then
	task ci "$shared" 'echo old >/common/file' >/dev/null
	chown -R root: "$data-volumes/all-jobs"
	same "the work user takes over a shared volume of root" "$(task ci "$shared" 'echo new >>/common/file; xargs </common/file')" "old new"
fi

# ---- Node options ----
stop_node
start_node --sandbox-user bin
same "a restart keeps the versions" "$(value "SELECT max(version) FROM process WHERE name = 'worker'")" 2
same "and the task's token" "$(beside 'clusterctl kv get key')" text
[ "$mode" != root ] || same "with a work user, the work of admin has it too" "$(step ctl 'env = {B: "1"}' 'id -un')" bin
if [ "$mode" = root ] && can_sandbox; then
	same "and a shared volume of nobody" "$(task ci "$shared" 'echo newer >>/common/file && id -un')" bin
	ctl volume delete all-jobs common >/dev/null || fail "cannot delete the shared volume"
fi
stop_node
start_node --trust-all
same "trust-all gives a writer the node's files" "$(step ci 'env = {C: "1"}' "head -c 1 $data/token | wc -c")" 1
stop_node
has "it excludes sandbox-strict" "$(bin/clusterd --data-dir "$data" --trust-all --sandbox-strict 2>&1)" "exclude each other"
if [ "$mode" = root ]; then
	confined=("$here/../../no_namespaces")
	start_node
	has "a node without namespaces refuses a writer's work" "$(step ci 'env = {D: "1"}' true)" "set its option trust-all"
	same "and runs that of admin" "$(step ctl 'env = {D: "1"}' 'id -un')" root
	has "doctor has the remedy" "$(ctl doctor 2>&1)" "allow user and mount namespaces"
	bin/clusterd --data-dir agent --name able --role agent --listen 127.0.0.1:0 --http off --join "$address" >agent.log 2>&1 &
	is_known() { [ "$(value "SELECT count(*) FROM node WHERE cpu > 0")" = 2 ]; }
	until_true "a node with namespaces joins" is_known
	same "it gets a writer's steps" "$(step ci 'env = {E: "1"}' 'echo $CLUSTERD_NODE $(id -un)')" "able nobody"
	same "and tasks" "$(task ci '' 'echo $CLUSTERD_NODE $(id -un)')" "able nobody"
fi
finish
