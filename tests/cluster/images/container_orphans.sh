#!/bin/bash
# However an exec or a health check ends, the task's process 1 inherits nothing. Here that is `sleep`, which collects no
# child, so that an orphan would stay.
# Usage: container_orphans.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the tasks; variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/images_lib.sh"
[ "$back_end" = runc ] || skip "runc is not installed"

# A grandchild, a daemon, and a process of another user, which the task has no capability to kill.
cat >base/family <<'END'
sh -c 'sleep 601; true' &
(setsid sleep 601 &)
su app -c 'exec sleep 601' &
wait
END
make_image app.tar '{"Cmd": ["sleep", "600"]}' base
start_node
service db 'image = "oci-archive:app.tar" stop_grace = 0s update = {drain: 0s} capabilities = {drop: ["KILL"]}
	health = {exec: ["sh", "-c", "! rm /tmp/slow || . /family"], interval: 200ms, timeout: 3s, restart: false}' >/dev/null
until_true "the task runs" is_healthy db
allocation=$(running db) first=$(processes sleep)
children() { cat "/proc/$first/task/$first/children"; }
before=$(children)

family() { pgrep --ns "$first" --nslist pid -xf 'sleep 601'; }
family_has() { [ "$(family | wc -l)" = "$1" ]; }
start_exec() {
	env --default-signal=INT "$CLUSTERCTL" --data-dir "$data" allocation exec "$allocation" "$@" -- sh /family </dev/null &>/dev/null &
	client=$!
	until_true "an exec runs" family_has 3
}
start_check() { # SIZE OF THE FAMILY
	touch "/proc/$first/root/tmp/slow"
	until_true "a check hangs" family_has "$1"
}
ancestor() { # NAME
	local pid
	pid=$(family | head -n 1)
	while [ -n "$pid" ] && ! grep -qx "$1" "/proc/$pid/comm"; do pid=$(ps -o ppid= -p "$pid" | xargs); done
	echo "$pid"
}
leaves_nothing() {
	until_true "$1 ends all processes" family_has 0
	same "and leaves no orphan" "$(children)" "$before"
}

start_exec
kill -INT "$client"
leaves_nothing "Ctrl-C"
start_exec -t
kill -STOP "$(ancestor clusterd-init)"
kill -KILL "$client"
leaves_nothing "the loss of a client, even with init suspended,"
has "an exec says that it ends its background" "$(beside db 'sleep 601 &')" "background processes were ended"
leaves_nothing "its exit"
start_check 3
leaves_nothing "the timeout of a check"
start_check 3
kill -KILL "$(ancestor clusterd-shim)"
leaves_nothing "the death of its shim"
for end in stop_node kill_node; do
	start_exec
	start_check 6
	$end
	leaves_nothing $end
	start_node
	until_true "exec works again" beside db true
done
has "a command cannot open the descriptors of its init" "$(beside db 'ls -l /proc/$PPID/fd/3')" "Permission denied"
same "nor does it get init's capability to kill" "$(beside db 'grep -E "^Cap(Prm|Bnd)" /proc/self/status | cut -f 2 | uniq')" \
	00000000000405db
same "the task has run all the time" "$(running db)" "$allocation"
start_exec
stop_job db
until_true "an exec does not keep it from ending" has_ended db
stop_node
until_true "no process is left" nothing_runs
finish
