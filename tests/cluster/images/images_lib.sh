# For tests of container images: builds them from busybox, and serves them from registries on loopback. Source it with
# CLUSTERD and CLUSTERCTL set, and `mode` set to "unprivileged" for a daemon that is not root, or to "bubblewrap" for
# a root daemon without an OCI runtime.
# shellcheck shell=bash disable=SC2034,SC2154 # variables that are shared with node.sh and the tests
images_here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
# shellcheck source=/dev/null
. "$images_here/../lib/node.sh"
skip() {
	echo "skipped: $1"
	exit 77
}
# shellcheck source=/dev/null
. "$images_here/../../unpacked_servers.sh"
for program in skopeo docker-registry busybox python3; do
	command -v $program >/dev/null || skip "$program is not installed"
done
! ldd "$(command -v busybox)" >/dev/null 2>&1 || skip "busybox is not static"
unset HTTP_PROXY HTTPS_PROXY http_proxy https_proxy SSL_CERT_DIR
as_daemon=() back_end=bwrap
[ "${mode:-root}" != root ] || ! command -v runc >/dev/null || back_end=runc
if [ "${mode:-root}" = bubblewrap ]; then
	export CLUSTERD_IMAGE_RUNTIME=off
	mode=root
fi
# The process between the monitor and process 1 of an image.
[ $back_end = runc ] && holder=clusterd-keep || holder=bwrap
if [ "${mode:-root}" = root ]; then
	[ "$(id -u)" = 0 ] || skip "only root can start a root daemon"
elif [ "$(id -u)" = 0 ]; then
	as_daemon=(setpriv --reuid daemon --regid daemon --clear-groups)
fi
can_sandbox "${as_daemon[@]}" || exit 77
need_bwrap_overlay() { can_sandbox --overlay "${as_daemon[@]}" || exit 77; }
[ $back_end = runc ] || need_bwrap_overlay

umask 022
cd "$work" || exit 1
work=$(pwd -P) data=$(pwd -P)/data
chmod 755 "$work"
mkdir bin
cp "$CLUSTERD" bin/
[ ${#as_daemon[@]} = 0 ] || chown daemon: "$work"
start_node() {
	HOME=$work "${as_daemon[@]}" "$work/bin/clusterd" --data-dir "$data" --listen "${address:-127.0.0.1:0}" \
		--name test "$@" >>"$work/node.log" 2>&1 &
	node=$!
	ctl status --wait >/dev/null || fail "the node does not get ready"
	address=$(head -n 1 "$data/endpoint")
}

# The layer `base` has busybox, and the users root and app.
mkdir -p base/bin base/etc base/tmp
chmod 1777 base/tmp
cp "$(command -v busybox)" base/bin/
busybox --list | grep -vx busybox | sed 's|^|base/bin/|' | xargs python3 -c 'import os, sys
for path in sys.argv[1:]: os.symlink("busybox", path)'
printf 'root:x:0:0::/root:/bin/sh\napp:x:1234:1234::/home/app:/bin/sh\n' >base/etc/passwd
printf 'root:x:0:\napp:x:1234:\nextra:x:55:app\n' >base/etc/group

# make_image OUTPUT.tar CONFIG LAYER...: see make_image.py.
make_image() { python3 "$images_here/make_image.py" "$@" || fail "cannot build $1"; }

# start_registry NAME [USER PASSWORD]: sets `registry` to its address and `registry_pid`. It logs to NAME.out.
start_registry() {
	local port
	port=$(python3 -c 'import socket; s = socket.socket(); s.bind(("127.0.0.1", 0)); print(s.getsockname()[1])')
	registry=127.0.0.1:$port
	printf 'version: 0.1\nstorage: {filesystem: {rootdirectory: "%s"}}\nhttp: {addr: "%s"}\n' \
		"$work/$1" "$registry" >"$1.yml"
	if [ $# = 3 ]; then
		perl -e 'print "$ARGV[0]:", crypt($ARGV[1], q($2b$04$) . "a" x 21 . "e"), "\n"' "$2" "$3" >"$1.users"
		printf 'auth: {htpasswd: {realm: test, path: "%s"}}\n' "$work/$1.users" >>"$1.yml"
	fi
	docker-registry serve "$1.yml" >"$1.out" 2>&1 &
	registry_pid=$!
	until_true "the registry $1 listens" eval "(: </dev/tcp/127.0.0.1/$port) 2>/dev/null"
}
# start_proxy NAME [CERTIFICATE]: in front of `registry`, with the directory NAME; see registry_proxy.py. Sets `proxy` and `proxy_pid`.
start_proxy() {
	mkdir "$1"
	python3 "$images_here/registry_proxy.py" "$registry" "$work/$1" "${@:2}" >"$1/address" 2>"$1/errors" &
	proxy_pid=$!
	until_true "the proxy $1 listens" test -s "$1/address"
	proxy=$(cat "$1/address")
}
# push ARCHIVE NAME [OPTION...]
push() {
	skopeo --tmpdir "$work" copy --quiet --all --dest-tls-verify=false "${@:3}" "oci-archive:$1" "docker://$2" ||
		fail "cannot push $2"
}

value() { sql "$1"; }
plain() { sed 's/^"//; s/"$//; s/\\n$//'; }
# step SETTINGS CODE: prints the output of shell code that runs as a step, or the error.
step() {
	printf 'process S(code: Text) -> Text { exec = ["sh", "-c", code] stdout = text retries = 0 %s }
		workflow Main(code: Text) -> Text { S(code) }\n' "$1" >step.flow
	ctl run step.flow "$2" 2>&1 | plain
}
# task SETTINGS: the same for a batch job.
task() {
	printf 'job t { type = batch retries = 0 %s }
		process T() -> Text { job = t stdout = text }
		workflow Main() -> Text { T() }\n' "$1" >task.flow
	local earlier # The job has one name, and each use may drop the volumes of the last.
	mapfile -t earlier < <(value "SELECT DISTINCT '--abandon-volume=' || name FROM volume" | grep '^--')
	ctl run "${earlier[@]}" task.flow 2>&1 | grep -av '^warning: --abandon-volume' | plain
}
# service NAME SETTINGS [OPTION...]: an entry point that ignores signals needs a short `stop_grace` or `init = true`.
service() {
	printf 'job %s { type = service backoff = 100ms %s }\n' "$1" "$2" >"$1.flow"
	ctl job run "$1.flow" "${@:3}" 2>&1
}
# running NAME [COLUMN]: of the job's running allocations.
running() {
	value "SELECT a.${2:-id} FROM allocation a JOIN job j ON j.id = a.job WHERE j.name = '$1' AND a.state = 'running'"
}
is_running() { [ -n "$(running "$1")" ]; }
# is_replaced NAME ALLOCATION: asks only once, because the old task may end between two queries.
is_replaced() { running "$1" | grep -qvx "$2"; }
# has_ended NAME: after stop_job, a job's tasks may still be stopping.
has_ended() { [ "$(value "SELECT count(*) FROM job WHERE name = '$1' AND finished_ms IS NULL")" = 0 ]; }
is_healthy() { [ "$(running "$1" healthy)" = 1 ]; }
beside() { ctl allocation exec "$(running "$1")" -- sh -c "$2" </dev/null 2>&1; }
stop_job() {
	ctl job stop "$1" >/dev/null
	until_true "job $1 stops" eval "! is_running $1"
}
# processes [NAME]: those whose working directory, environment or arguments are in the data directory.
# shellcheck disable=SC2120 # the tests pass a name
processes() {
	local pid
	for pid in $({
		grep -lsaF "$data/" /proc/[0-9]*/environ /proc/[0-9]*/cmdline
		find /proc/[0-9]*/cwd -maxdepth 0 -lname "$data/*" 2>/dev/null
	} | cut -d / -f 3 | sort -un); do
		[ $# = 0 ] && [ -e "/proc/$pid/exe" ] && echo "$pid"
		[ $# = 1 ] && grep -qsx "$1" "/proc/$pid/comm" && echo "$pid"
	done
	return 0
}
# pin_of ARCHIVE: the hash under which the cluster stores it, or its outline.
pin_of() {
	value "SELECT substr(json_extract(a.value, '$.hash'), 1, 64) FROM unit, json_each(attachments) AS a
		WHERE json_extract(a.value, '$.path') = 'oci-archive:$1' ORDER BY unit.id DESC LIMIT 1"
}
nothing_runs() { [ -z "$(processes)" ]; }
no_partial_image() { [ -z "$(find "$data/images/work" "$data/images/trash" -mindepth 1 2>/dev/null)" ]; }
