#!/bin/bash
# Personal jobs of real Unix users, who exist only in this test's mount namespace. The node runs as a root that cannot
# override file permissions, as on NFS with root squash.   submit_here.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016 # The jobs expand the variables in single quotes.
if [ -z "${IN_OWN_MOUNTS:-}" ]; then
	if [ "$(id -u)" != 0 ] || ! unshare -m setpriv --reuid 61001 true 2>/dev/null; then
		echo "skipped: this needs root, setpriv and a mount namespace"
		exit 77
	fi
	IN_OWN_MOUNTS=1 exec unshare -m bash "$0" "$@"
fi
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
. "$(dirname "$0")/../lib/nodes.sh"

chmod 755 "$work"
printf '%s\n' root:x:0:0::/root:/bin/sh "alice:x:61001:61001::$work/alice:/bin/sh" "bob:x:61002:61002::$work/bob:/bin/sh" \
	"carol:x:61003:61003::/:/bin/sh" >"$work/passwd"
printf '%s\n' root:x:0: alice:x:61001: bob:x:61002: lab:x:61100:alice >"$work/group"
chmod 644 "$work/passwd" "$work/group"
for file in passwd group; do mount --bind "$work/$file" "/etc/$file" || fail "cannot make the users"; done
install -m 755 "$CLUSTERCTL" "$CLUSTERD" "$work"
install -d -m 700 -o alice -g alice "$work/alice"
install -d -m 700 -o bob -g bob "$work/bob"

launch() {
	shift
	exec setpriv --bounding-set -dac_override,-dac_read_search "$work/clusterd" "${@:2}"
}
start a
of a status --wait >/dev/null || fail "the node does not get ready"
value() { of a sql "$1" -o json | sed 's/^[^:]*:"\{0,1\}//; s/"\{0,1\}}\]\{0,1\}$//' | tr -d '][\n'; }
is() { [ "$(value "$1")" = "$2" ]; }
ended() { until_true "job $1 ends" is "SELECT count(finished_ms) AS n FROM job WHERE id = $1" 1; }
error_of() { value "SELECT error FROM allocation WHERE job = $1"; }
until_true "the node has its resources" is "SELECT count(*) AS n FROM node WHERE cpu > 0" 1
token=$(of a token create team --role admin) # It acts as any user.
as() { # USER COMMAND…
	setpriv --reuid "$1" --regid "$(id -g "$1")" --clear-groups env -i PATH="$work:/usr/bin:/bin" HOME="$work/$1" \
		CLUSTERD_ADDRESS="$(address_of a)" CLUSTERD_TOKEN="$token" "${@:2}"
}
submit() { as alice clusterctl submit --here --cpu 0.1 "$@"; }
cd "$work/alice" || fail "no home"

# --- A script, with its owner's identity and environment ---
cat >look.sh <<'END'
#!/bin/sh -e
echo "$(id -u) $(id -G) $PWD $HOME $(umask) $1|$2"
echo "$ADDED $CLUSTERD_JOB_NAME $CLUSTERD_TASK ${CUDA_VISIBLE_DEVICES-none} ${CLUSTERD_PORT_OLD-none} ${CLUSTERD_SOCKET-none}"
echo complaint >&2
echo "$0" >script-path
clusterctl submit --here --cpu 0.1 --stdout inner sh -- -c 'echo "$(id -un) $CLUSTERD_JOB"' >inner-id
END
id=$(umask 027 && as alice CUDA_VISIBLE_DEVICES=7 CLUSTERD_PORT_OLD=1 CLUSTERD_TASK=9 clusterctl submit --here --cpu 0.1 \
	--name "my run/1" --env ADDED=added look.sh -- "one two" "") || fail "alice cannot submit"
echo 'exit 1' >look.sh
ended "$id"
out="$work/alice/my run_1-$id.0.out"
same "the copied script runs as its owner, with her groups, directory, umask and variables" "$(cat "$out")" \
	"61001 61001 61100 $work/alice $work/alice 0027 one two|
added my run/1 0 none none none"
same "SQL shows its workers, but neither its program nor its arguments" \
	"$(value "SELECT workers AS n FROM job_program WHERE job = $id AND program IS NULL AND arguments IS NULL")" 1
same "errors have their own file" "$(cat "my run_1-$id.0.err")" complaint
same "the files are hers" "$(stat -c '%U %a' "$out")" "alice 640"
same "job logs names the file" "$(of a job logs "$id" 2>/dev/null)" "$out"
[ ! -e "$(dirname "$(cat script-path)")" ] || fail "the copy of the script remains"
ended "$(cat inner-id)"
same "a job submits a job, which has its own id" "$(cat inner)" "alice $(cat inner-id)"

# --- Output files ---
echo old | tee all-0 all-1 >/dev/null && chown alice all-0 all-1
ended "$(submit --array 2 --stdout all-%t --stderr all-%t sh -- -c 'echo out $CLUSTERD_TASK; echo err >&2')"
same "both streams can share a file, which is emptied first" "$(cat all-0 all-1 | xargs)" "out 0 err out 1 err"
ended "$(submit --append --stdout all-0 echo -- more)"
same "--append keeps the file" "$(xargs <all-0)" "out 0 err more"
ended "$(submit --set retries=1 --set backoff=1ms --stdout tries sh -- -c 'echo $CLUSTERD_ATTEMPT; exit 1')"
same "so does a later attempt" "$(xargs <tries)" "1 2"
echo precious >"$work/roots" && ln -s "$work/roots" link
ended "$(submit --stdout link echo -- overwritten | tee id)"
same "a link does not lead to root's file" "$(cat "$work/roots") $(stat -c %U "$work/roots")" "precious root"
has "and the task says why it failed" "$(error_of "$(cat id)")" 'on node a: user \"alice\" cannot open the file for standard output'

# --- What a node lacks ---
ended "$(cd "$work/bob" && as alice clusterctl submit --here --cpu 0.1 true | tee "$work/id")"
has "a closed directory fails the task" "$(error_of "$(cat "$work/id")")" 'on node a: user \"alice\" cannot enter the directory'
grep -v ^carol "$work/passwd" >"$work/fewer" && cp "$work/passwd" "$work/more" && cat "$work/fewer" >"$work/passwd"
id=$(cd / && unshare -m sh -c 'mount --bind "$1" /etc/passwd && shift && exec "$@"' sh "$work/more" setpriv --reuid 61003 \
	env -i CLUSTERD_ADDRESS="$(address_of a)" CLUSTERD_TOKEN="$token" "$work/clusterctl" submit --here --cpu 0.1 /bin/true)
awaits_user() { of a job status "$id" | grep -q 'on node a: there is no user "carol"'; }
until_true "a missing user leaves the job waiting" awaits_user
of a job stop --wait "$id" || fail "the waiting job does not stop"
ended "$(submit /nowhere/hidden-word 2>/dev/null | tee id)"
has "the owner's file names a missing program" "$(cat "hidden-word-$(cat id).0.err")" "/nowhere/hidden-word: No such file"
case $(error_of "$(cat id)") in *hidden-word*) fail "the task's error quotes the command" ;; esac

# --- Bad input ---
echo 'echo hello' >plain.sh
has "a script needs an interpreter" "$(submit plain.sh 2>&1)" "does not begin with a line such as #!/bin/sh"
has "a mistyped name is refused" "$(submit trian.sh 2>&1)" "neither a file in this directory nor a program"
has "so is an unknown field" "$(submit --stdout %q true 2>&1)" "only the fields"
has "and a variable of the node" "$(submit --env CUDA_VISIBLE_DEVICES=0 true 2>&1)" "the node sets"

# --- A running task: privacy, exec and signals, across a new secret and a restart of the daemon ---
cat >stay.sh <<'END'
#!/bin/bash
# script-marker
trap 'echo signalled' USR1
echo "$0"
while :; do sleep 1000 & wait; done
END
id=$(umask 077 && submit --env KEY=variable-marker --stdout stay stay.sh -- argument-marker)
until_true "the task runs" eval 'is "SELECT running FROM job WHERE id = $id" 1 && [ -s stay ]'
script=$(cat stay)
same "only the owner can read the script" "$(for user in alice bob; do as "$user" test -r "$script" && echo "$user"; done)" alice
old=$(of a cluster-secret status -o json | grep -oE '"[0-9a-f]{16}"' | head -n 1 | tr -d '"')
new=$(of a cluster-secret add "$secret" 2>/dev/null)
rotate() { of a cluster-secret "$1" "$secret" "$2" &>/dev/null; }
until_true "the secret is rotated" rotate use "$new"
until_true "and the old one is removed" rotate remove "$old"
stop_member a
restart a
of a status --wait >/dev/null || fail "the node does not get ready again"
inside() { of a exec "$@" </dev/null 2>&1; }
until_true "exec has the owner, directory, umask and environment after a restart" eval \
	'[ "$(inside "$id" -- sh -c "echo \$(id -G) \$(pwd -P) \$(umask) \$KEY")" = "61001 61100 $work/alice 0077 variable-marker" ]'
has "a terminal belongs to the owner" "$(inside -t "$id" -- sh -c 'stat -c "%U has it" "$(tty)"')" "alice has it"
same "the node's files do not have the input" "$(grep -rlaE '(script|variable|argument)-marker' "$work/a" "$work/a.log")" ""
of a job signal "$id" usr1 || fail "job signal fails"
until_true "job signal reaches the script" grep -qx signalled stay
has "it says when there is no such task" "$(of a job signal "$id" USR1 --task 3 2>&1)" "has no running task 3"

# --- Personal tokens ---
for user in alice bob root; do of a token create "$user" --role submit --user "$user" >"$work/$user.token" || fail "no token"; done
with() { token=$(cat "$work/$1.token") as "$1" clusterctl "${@:2}" </dev/null 2>&1; }
allocation=$(value "SELECT id FROM allocation WHERE job = $id")
same "the owner's token enters the task" "$(with alice exec "$id" -- id -un)" alice
same "and finds its output" "$(with alice job logs "$id" | tail -n 1)" "$work/alice/stay"
same "and signals it" "$(with alice job signal "$id" USR1)" ""
has "another token cannot enter it" "$(with bob allocation exec "$allocation" -- id)" "has no allocation $allocation of bob"
has "a personal token needs --here" "$(with alice submit stay.sh)" "submit --here"
ended "$(cd / && with root submit --here --cpu 0.1 true | tee "$work/id")"
has "a personal token's job never runs as root" "$(error_of "$(cat "$work/id")")" 'a personal token cannot act as \"root\"'
roots=$(cd "$work" && of a submit --here --cpu 0.1 sleep -- 1000)
of a job wait "$roots" --running || fail "root's job does not run"
has "and it cannot enter one that does" "$(with root exec "$roots" -- id)" "runs as root"
has "or signal it" "$(with root job signal "$roots" KILL)" "runs as root"
of a job stop "$roots" --wait >/dev/null
of a job stop "$id" --wait >/dev/null
[ ! -e "$script" ] || fail "the copy of the script remains after a restart"

# --- A signal before the time limit, in any batch job ---
cat >"$work/warned.flow" <<'END'
job warned {
  exec = ["sh", "-c", "trap 'echo saved; exit 0' USR2; while :; do sleep 0.1; done"]
  timeout = 1h
  timeout_signal = {signal: "USR2", before: 3598s}
}
END
id=$(of a job run "$work/warned.flow" | awk '{ print $1 }')
ended "$id"
same "the task gets timeout_signal" "$(of a job logs "$id")" saved
sed -i 's/3598s/1h/' "$work/warned.flow"
has "the signal must come after the start" "$(of a job run "$work/warned.flow" 2>&1)" 'longer than its `before`'

# --- Nodes that cannot run everybody's jobs ---
id=$(submit --stdout last stay.sh)
until_true "another task runs" test -s last
of a node stop 2>/dev/null || fail "the node does not stop"
wait "${pid_of[a]}"
[ ! -e "$(cat last)" ] || fail "the copy of the script remains if the task ends without a daemon"
restart a --sandbox-strict
until_true "a strict node takes no personal job" eval '[[ $(submit true 2>&1) = *"no node can run a job as alice"* ]]'
stop_member a
chown -R bob "$work/a" "$secret"
launch() { exec setpriv --reuid bob --regid bob --clear-groups "$work/clusterd" "${@:3}"; }
restart a
cd "$work/bob" || fail "no home"
until_true "an unprivileged node takes its own user's job" eval 'as bob clusterctl submit --here --cpu 0.1 --stdout own id -- -un &>/dev/null'
until_true "and runs it" grep -qsx bob own
has "but takes nobody else's" "$(submit true 2>&1)" "no node can run a job as alice"
finish
