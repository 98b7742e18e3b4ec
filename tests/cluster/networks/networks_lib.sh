# For tests and benchmarks of cluster networks. Source it first, with CLUSTERD and CLUSTERCTL set. The script then runs
# in namespaces of its own (lib/namespaces_lib.sh), where its own address, 10.77.0.1, is that of an outside client and
# of the only name server. Node `a` is the one that commands are sent to.
# shellcheck shell=bash disable=SC2034,SC2154 # variables that are shared with the other files
networks_here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
[ "$(id -u)" = 0 ] || { echo "skipped: only root can start a root daemon" && exit 77; }
# shellcheck source=/dev/null
. "$networks_here/../lib/namespaces_lib.sh"
# shellcheck source=/dev/null
. "$networks_here/../../unpacked_servers.sh"
for program in conntrack iptables /usr/bin/python3; do
	command -v $program >/dev/null || skip "$program is not installed"
done
for file in node.sh nodes.sh job_words.sh; do
	# shellcheck source=/dev/null
	. "$networks_here/../lib/$file"
done
can_sandbox || exit 77
namespaces_begin
unset HTTP_PROXY HTTPS_PROXY http_proxy https_proxy
PATH=$(dirname "$CLUSTERCTL"):$PATH # for the tasks
cd "$work/jobs" || exit 1
chmod 755 "$work" "$work/jobs" # tasks run as nobody
peer_py=$work/jobs/peer.py
cp "$networks_here/peer.py" "$peer_py"

# wireguard-go has its sockets in /run, and /etc/resolv.conf may be a link into it.
resolv_conf=$(readlink -m /etc/resolv.conf)
mount -t tmpfs -o mode=755 run /run || fail "cannot cover /run"
case $resolv_conf in /run/*) mkdir -p "${resolv_conf%/*}" && : >"$resolv_conf" ;; esac
printf 'nameserver 10.77.0.1\n' >/run/test-resolv.conf
mount --bind /run/test-resolv.conf "$resolv_conf" || skip "cannot replace /etc/resolv.conf"
peer() { /usr/bin/python3 -SE peer.py "$@"; }
peer name_server 10.77.0.1 2>/dev/null &

peer_on() { inside "$1" /usr/bin/python3 -SE peer.py "${@:2}"; } # HOST ARGUMENT...
runs() { echo "exec = [\"/usr/bin/python3\", \"-SE\", \"$peer_py\"$(printf ', "%s"' "$@")] read_only = \"$peer_py\""; }
# service NAME SETTINGS: starts or updates it.
service() {
	job_file "$1" "job $1 { type = service backoff = 100ms stop_grace = 1s $2 }"
	of a job run "$1.flow" >/dev/null || fail "job $1 is refused"
}
# tasks_of NAME [CONDITION]: the ids of its running allocations.
tasks_of() {
	value_of a "SELECT a.id FROM allocation a JOIN job j ON j.id = a.job
		WHERE j.name = '$1' AND a.state = 'running' AND ${2:-1} ORDER BY a.id"
}
has_tasks() { [ "$(tasks_of "$1" "${3:-1}" | wc -l)" = "$2" ]; } # NAME COUNT [CONDITION]
within() { of a allocation exec "$1" -- sh -c "$2" </dev/null 2>&1; } # ALLOCATION CODE
peer_in() { within "$1" "/usr/bin/python3 -SE $peer_py ${*:2}"; }    # ALLOCATION ARGUMENT...
answers() { [ "$("${@:2}" | cut -d ' ' -f 1)" = "$1" ]; }            # FIRST_WORDS COMMAND...
task_address() { value_of a "SELECT address FROM network_task WHERE allocation = $1"; }
service_address() { value_of a "SELECT address FROM network_service WHERE network = '$1' AND job = '$2'"; }
router_of() { pgrep -f -- "--router-1 $work/$1/"; }
status_is() { [ "$(status_field "$1" "$2")" = "$3" ]; } # NODE FIELD VALUE
# connect FILE HOST PORT: from the network of $app_process. The file gets a second line when the connection ends.
connect() {
	nsenter -t "$app_process" -n /usr/bin/python3 -SE peer.py idle "$2" "$3" >"$1" &
	until_true "the connection $1 is open" grep -q '^[0-9]' "$1"
}
is_reset() { grep -q ConnectionResetError "$1"; }
has_failed() { [ "$(value_of a "SELECT state FROM node WHERE name = '$1'")" = failed ]; }
is_open() { [ "$(wc -l <"$1")" = 1 ]; }
stop_all() {
	local name
	for name in $(value_of a "SELECT name FROM job WHERE finished_ms IS NULL"); do
		of a job stop "$name" >/dev/null
	done
}
# What a router could leave on a host.
traces() {
	inside "$1" sh -c 'ip -o link | cut -d " " -f 2; ip route; nft -s list ruleset; iptables -S 2>/dev/null; cat /proc/mounts' |
		sed 's/ counter packets [0-9]* bytes [0-9]*//'
	router_of "$1"
}
is_clean() { [ "$(traces "$1")" = "$2" ]; } # HOST TRACES
has_leftovers() { traces "$1" | grep -qE 'cd[nw][0-9a-f]{8}|10\.213\.|^[0-9]+$'; }
need_tunnels() {
	for program in wg tcpdump; do command -v $program >/dev/null || skip "$program is not installed"; done
	unshare --net ip link add probe type wireguard 2>/dev/null || { command -v wireguard-go >/dev/null && [ -c /dev/net/tun ]; } ||
		skip "neither the kernel nor wireguard-go offers WireGuard here"
}
trap 'if [ $? = 1 ]; then explain_failure >&2; fi; cleanup_namespaces 2>/dev/null' EXIT
explain_failure() {
	timeout=2s of a sql "SELECT id, job, state, healthy, error FROM allocation ORDER BY id LIMIT 30"
	tail -n 40 "$work"/*/allocations/network/{status,map}
}
