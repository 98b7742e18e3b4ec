#!/bin/bash
# The daemon as process 1 of a PID namespace, as in a container. container.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables of the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
isolated=(unshare --pid --fork --kill-child --mount-proc)
[ "$(id -u)" -eq 0 ] || isolated+=(--user --map-root-user)
"${isolated[@]}" true 2>/dev/null || { echo "skipped: no right to create namespaces" && exit 77; }
. "$(dirname "$0")/../lib/node.sh"
. "$(dirname "$0")/../lib/nodes.sh"
. "$(dirname "$0")/../lib/job_words.sh"

children() { cat "/proc/$1"/task/*/children; }
launch() { exec "${isolated[@]}" "${@:2}"; }
start a
until_true "the node offers resources" capacity_is_known a 1
first=$(children "${pid_of[a]}" | xargs)

# A task's supervisor is orphaned when the fork server dies.
job_file waits "job waits { exec = [\"sh\", \"-c\", \"until [ -e $work/go ]; do sleep 0.05; done\"] }"
id=$(run_job a waits)
until_true "a task runs" running_are a "$id" 1
for pid in $(children "$first") $(for child in $(children "$first"); do children "$child"; done); do
	[ "$(cat "/proc/$pid/comm")" != clusterd-start ] || starter=$pid
done
orphan=$(children "$starter" | xargs)
kill -9 "$starter"
touch "$work/go"
of a job wait "$id" >/dev/null || fail "the task does not complete"
kill "$orphan" 2>/dev/null
until_true "an orphan is reaped" [ ! -e "/proc/$orphan" ]

kill -TERM "$first"
wait "${pid_of[a]}"
same "SIGTERM to process 1 stops the node cleanly" $? 0
"${isolated[@]}" "$CLUSTERD" --data-dir /dev/null/none --listen 127.0.0.1:0 2>/dev/null
same "process 1 exits with the daemon's code" $? 1

# Kubernetes mounts a secret like this: mode 0644, on a read-only tmpfs.
mkdir "$work/mount"
with_mounted_secret() { # MOUNT-OPTION
	# shellcheck disable=SC2016 # expanded by the inner shell
	"${isolated[@]}" sh -c 'mount -t tmpfs none "$1" && install -m 644 "$2" "$1/secret" && mount -o "remount,bind,$3" "$1" &&
		shift 3 && exec "$@"' sh "$work/mount" "$secret" "$1" \
		"$CLUSTERD" --data-dir "$work/mounted" --listen 127.0.0.1:0 --secret-file "$work/mount/secret"
}
has "a secret that all can read is refused on a writable mount" "$(with_mounted_secret rw 2>&1)" "readable or writable by all users"
with_mounted_secret ro 2>"$work/mounted.log" &
of mounted status --wait >/dev/null || fail_with mounted "a mounted secret is refused"
ok "and accepted on a read-only one"
finish
