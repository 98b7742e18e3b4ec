#!/bin/bash
# Images under an OCI runtime behave as under Docker. Usage: containers.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the tasks; variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/images_lib.sh"
[ "$back_end" = runc ] || skip "runc is not installed"

mkdir -p app/var/lib/app shared/conf
chmod 1775 app/var/lib/app
cat >app/worker <<'END'
# It waits for its child when it is told to stop. The child reports which of the two got the signal.
trap 'touch /tmp/stopping' TERM
sh -c 'trap "echo group; exit" TERM; touch /tmp/up; until [ -e /tmp/stopping ]; do sleep 0.05; done; sleep 0.2; echo alone' &
until wait; do :; done
END
make_image app.tar '{"Entrypoint": ["sh", "-c"]}' base app
app='image = "oci-archive:app.tar"'
run() { task "$app command = [\"$2\"] $1" | sed 's/\\n/ /g' | xargs -d '\n'; } # SETTINGS CODE
start_node

# --- Process 1
same "the entry point is process 1" "$(run '' 'echo $$ $PPID')" "1 0"
same "unless the job asks for an init" "$(run 'init = true' 'cat /proc/1/comm')" clusterd-init
same "which exec gets too" "$(task "$app"' exec = ["cat", "/proc/1/comm"]')" clusterd-init
same "unless it refuses" "$(task "$app"' init = false exec = ["cat", "/proc/1/comm"]')" cat
has "its exit code passes through" "$(run '' 'exit 137')" "exit code 137"
has "death by a signal is not an exit code" "$(run '' 'ulimit -t 1; while :; do :; done')" "signal 9"
has "a missing program is explained" "$(task "$app"' init = false exec = ["/none"]')" "could not be executed: /none: No such file"
same "it has only its three descriptors" "$(run '' 'ls /proc/1/fd; true')" "0 1 2"
same "which others can open" "$(run '' 'su app -c \"echo reopened >/dev/stdout\"; (echo first >/proc/1/fd/1)')" "reopened first"
same "so has init, and the command's environment and directory" \
	"$(run 'init = true user = "app" env = {A: "b"} directory = "/tmp"' \
		'ls /proc/1/fd >/proc/1/fd/1; strings -n 1 /proc/1/environ | grep ^A=; readlink /proc/1/cwd')" "0 1 2 A=b /tmp"
has "init passes on a signal from within" "$(run 'init = true' 'kill -USR1 1; exec sleep 20')" "signal 10"
has "and an exit code that looks like it" "$(run 'init = true' 'exit 138')" "exit code 138"
has "the keeper does not count as a process" "$(run 'processes = 1' 'sleep 60 & sleep 60; true')" "it had 3 processes"
has "init needs an image" "$(task 'exec = ["true"] init = true')" '`init` needs `image`'

# --- Stopping
stops() { # SETTINGS: sets `allocation`
	service w "update = {drain: 0s} $1" >/dev/null || fail "cannot run a job with $1"
	until_true "a worker runs" eval 'is_running w && beside w "test -e /tmp/up" >/dev/null'
	allocation=$(running w)
	stop_job w
	until_true "its task ends" has_ended w
}
printed() { ctl allocation logs "$allocation" 2>/dev/null; }
worker="$app command = [\". /worker\"]"
stops "$worker"
same "only the entry point gets the stop signal" "$(printed)" alone
stops "$worker init = true"
same "also under an init" "$(printed)" alone
stops "$worker stop_children = true"
same "unless the job asks for more" "$(printed)" group
echo "job pool { type = worker $worker }" >pool.flow
ctl job run pool.flow >/dev/null 2>&1 || fail "cannot run a worker job"
pooled() { ctl sql -o jsonl "SELECT a.id FROM allocation a JOIN job j ON j.id = a.job WHERE j.name = 'pool'" | tr -dc 0-9; }
until_true "its task runs" eval 'ctl allocation exec "$(pooled)" -- test -e /tmp/up </dev/null >/dev/null 2>&1'
allocation=$(pooled)
ctl job stop pool >/dev/null 2>&1
until_true "a worker job asks for more by default" eval '[ "$(printed)" = group ]'
stops "$app exec = [\"sh\", \"/worker\"]"
same "exec keeps its process group" "$(printed)" group
stops "$app command = [\"touch /tmp/up; exec sleep 600\"] stop_grace = 200ms"
has "a process 1 that ignores the signal gets a hint" "$(ctl job status w)" 'set `init = true`'

# --- The root
same "changes go to disk, not to memory" "$(run 'memory = 32MiB' 'head -c 50000000 /dev/zero >/large; sleep 2.5; echo kept')" kept
has "they have a limit of their own" "$(run 'root_disk = 2MiB disk = 1GiB' 'head -c 9000000 /dev/zero >/large; sleep 60')" \
	"its changes to the image used"
until_true "and are deleted with the task" eval '[ -z "$(find "$data/allocations" -name large)" ]'
same "/dev and /sys are Docker's" \
	"$(run '' 'ln -s x /dev/log; cut -d \" \" -f 2-3 /proc/mounts | grep -E \"^/(sys|dev/(pts|mqueue|shm)) \" | sort; touch /sys/x 2>&1 | grep -c Read-only')" \
	"/dev/mqueue mqueue /dev/pts devpts /dev/shm tmpfs /sys sysfs 1"
same "a new volume looks like the image's directory, or else like a new one" \
	"$(run 'volumes = {old: "/var/lib/app", new: "/new"}' 'stat -c %a /var/lib/app /new; chmod 700 /new')" "1775 755"
same "a volume that was used stays as it is" "$(run 'volumes = {new: "/new"}' 'stat -c %a /new')" 700
has "the host's users cannot reach it" \
	"$(setpriv --reuid nobody --regid nogroup --clear-groups ls "$data-volumes/t/old.0" 2>&1)" denied

echo theirs | tee shared/conf/kept >shared/conf/replaced
ln -s kept shared/conf/link
echo ours >ours.in
same "a declared path keeps the node's files hidden, and takes templates" \
	"$(run "read_only = \"$work\" templates = {\"$work/shared/conf/replaced\": \"ours.in\"}" \
		"cd $work; cat shared/conf/*; ls data; touch x data/x shared/conf/x 2>&1 | grep -c Read-only")" \
	"theirs theirs ours allocations 3"

# --- Names
same "in the host's network it has the host's name" "$(run '' hostname)" "$(hostname)"
same "in its own, it has one that resolves, and any user may ping" \
	"$(run 'ports = {p: {to: 80}}' 'hostname; cat /etc/hostname; hostname -i; cut -f 2 /proc/sys/net/ipv4/ping_group_range')" \
	"t-0 t-0 169.254.78.1 2147483647"

# --- Nothing outlives the supervisor, even after a change of user
service idle "$app"' command = ["unset A; exec su app -c \"exec sleep 600\""] env = {A: "set"}
	stop_grace = 0s update = {drain: 0s}' >/dev/null
until_true "a task runs as another user" eval 'is_running idle && [ -n "$(processes sleep)" ]'
same "exec has a variable that the entry point has removed" "$(beside idle 'echo $A')" set
same "it stays in the cgroups of its monitor" "$(cat "/proc/$(processes sleep)/cgroup")" \
	"$(cat "/proc/$(processes clusterd-mon)/cgroup")"
kill_node
kill -9 "$(ps -o ppid= -p "$(processes clusterd-mon)" | xargs)"
until_true "it ends without its supervisor and daemon" eval '[ -z "$(processes sleep)" ]'

# --- Other back ends
need_bwrap_overlay
start_node --image-runtime off
stop_job idle
same "bubblewrap has an init" "$(run '' 'cat /proc/1/comm')" clusterd-init
has "and refuses to do without" "$(run 'init = false' true)" '`init = false` needs a root daemon with runc'
has "or to limit the root" "$(run 'root_disk = 1GiB' true)" '`root_disk` needs a root daemon with runc'
stops "$worker"
same "but signals only the entry point" "$(printed)" alone
stop_node
printf '#!/bin/sh\necho "out of order" >&2\nexit 1\n' >broken
chmod 755 broken
start_node --image-runtime "$work/broken"
has "the failure of a runtime is reported" "$(run '' true)" "the OCI runtime has failed (see the option image-runtime): out of order"
stop_node
start_node --image-runtime missing
has "and so is its absence" "$(cat node.log)" "cannot run images: the program of the option image-runtime is not installed"
stop_node
until_true "no process is left" nothing_runs
finish
