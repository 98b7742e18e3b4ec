#!/bin/bash
# Connections into and out of a task with a network of its own, and what such tasks cost while they are idle. The test
# needs a network of its own too, in which it adds an interface.
#   own_network.sh CLUSTERD CLUSTERCTL [unprivileged]
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the tasks; variables of the sourced file
if [ -z "${OWN_MOUNTS:-}" ]; then
	unshare --mount true || { echo "skipped: no right to create a mount namespace" && exit 77; }
	OWN_MOUNTS=1 exec unshare --mount bash "$0" "$@"
fi
CLUSTERD=$1 CLUSTERCTL=$2 mode=${3:-root}
peers=$(cd "$(dirname "$0")" && pwd)/own_network.py
# shellcheck source=/dev/null
. "$(dirname "$0")/../images/images_lib.sh"
[ -z "$(ip route)" ] || skip "the test has no network of its own"
command -v slirp4netns >/dev/null || skip "slirp4netns is not installed"
ip link add near type veth peer name far || skip "cannot create an interface"
ip address add 10.78.0.1/24 dev near
ip address add 10.78.0.2/24 dev near
ip link set near up
ip link set far up
# Most systems let everybody use this device, but containers often do not.
{ mount -t tmpfs -o mode=755 net /dev/net && mknod -m 666 /dev/net/tun c 10 200; } || skip "cannot create /dev/net/tun"
[ "$mode" = root ] || as_daemon+=(--inh-caps +net_bind_service --ambient-caps +net_bind_service)

cp "$peers" peers.py
peer() { /usr/bin/python3 peers.py "$@"; }
/usr/bin/python3 peers.py echo_after_end 0.0.0.0 7000 2>/dev/null &
/usr/bin/python3 peers.py echo_datagrams 127.0.0.1 7000 &
until_true "the servers listen" eval '[ "$(peer connect 127.0.0.1 7000)$(peer ask_datagram 127.0.0.1 7000)" = connecteddatagram ]'
start_node

# --- Outgoing
echo '{{ join(each e in endpoints("fixed", "p") { f"{e.address} {e.port}" }, "") }}' >fixed.in
own='files = ["peers.py"] update = {drain: 0s}'
service fixed "$own"' ports = {p: {to: 80, port: 543}} health = {tcp: "p", interval: 100ms, grace: 1m}
	exec = ["/usr/bin/python3", "peers.py", "echo_after_end", "0.0.0.0", "80"]' >/dev/null
until_true "a service with a fixed, privileged port is healthy" is_healthy fixed
service client "$own"' ports = {p: {to: 80}} exec = ["sleep", "600"] templates = {"fixed": "fixed.in"}' >/dev/null
until_true "a client runs" is_running client
inside() { beside client "/usr/bin/python3 peers.py $*"; }
same "a half-closed connection gets its reply once" "$(inside half_close 10.78.0.1 7000)" "16 of 16"
same "a closed port refuses" "$(inside connect 10.78.0.1 7001)" ConnectionRefusedError
same "the host's loopback has its address" "$(inside half_close 169.254.77.1 7000)" "16 of 16"
until_true "also for datagrams" eval '[ "$(inside ask_datagram 169.254.77.1 7000)" = datagram ]'
same "an endpoint with a fixed port works" "$(inside connect '$(cat fixed)')" connected
stop_job fixed
stop_job client

# --- Ports follow their programs, although only one forwarder watches the host
server='ports = {http: {to: 80}} update = {drain: 0s} stop_grace = 0s
	exec = ["sh", "-c", "while :; do until [ -e go ]; do sleep 0.1; done; sh -c \"echo \\$\\$ >pid; exec busybox httpd -f -p 80\"; done"]'
port_of() { running "$1" ports | tr -d '[]'; }
answers() { [ "$(peer connect 127.0.0.1 "$(port_of "$1")")" = "$2" ]; }
reaches() { [ "$(beside "$1" "busybox nc 127.0.0.1 $(port_of "$2") -e true 2>/dev/null && echo yes || echo no")" = "$3" ]; }
for name in first second third; do
	service $name "$server" >/dev/null
	until_true "$name runs" is_running $name
	said=$(beside $name 'touch go') || fail "cannot start the program: $said"
	until_true "its port opens" answers $name connected
done
until_true "a task reaches one that started later" reaches second third yes
stop_job first
said=$(beside third 'rm go && kill $(cat pid)') || fail "cannot end the program: $said"
until_true "a port closes with its program" eval '! ss -Hltn "sport = :$(port_of third)" | grep -q .'
until_true "also for other tasks, after the first forwarder has gone" reaches second third no
said=$(beside third 'touch go') || fail "cannot start the program again: $said"
until_true "and opens again" reaches second third yes

wakeups() { for pid in $(processes clusterd-net); do awk '/^voluntary_ctxt/ { print $2 }' "/proc/$pid/status"; done; }
one_sleeps() {
	wakeups >before
	sleep 1
	wakeups | grep -qxFf - before
}
until_true "an idle forwarder does not wake up" one_sleeps
stop_job second
stop_job third

# --- A reply comes from the address that was asked
stop_node
rm -rf "$data"
(umask 077 && head -c 32 /dev/urandom | base64 >secret && chown --reference . secret)
address=10.78.0.1:9189
start_node --secret-file secret
service names "$own"' ports = {p: {to: 53, port: 5300}}
	exec = ["/usr/bin/python3", "peers.py", "echo_datagrams", "0.0.0.0", "53"]' >/dev/null
until_true "a UDP service answers" eval '[ "$(peer ask_datagram 10.78.0.1 5300)" = datagram ]'
until_true "also on the node's second address" eval '[ "$(peer ask_datagram 10.78.0.2 5300 10.78.0.1)" = datagram ]'
stop_job names
stop_node

# --- Without slirp4netns
command -v pasta >/dev/null || skip "pasta is not installed"
mkdir few
ln -s "$(command -v bwrap)" "$(command -v true)" "$(command -v setpriv)" "$(command -v head)" few/
printf '#!/bin/sh\n[ "$1" != --version ] || exec /bin/cat %s/version\nexec %s "$@"\n' "$work" "$(command -v pasta)" >few/pasta
chmod 755 few/pasta
PATH=$work/few start_node --secret-file secret
echo 'job out { files = ["peers.py"] ports = {p: {to: 80}} exec = ["/usr/bin/python3", "peers.py", "connect", "10.78.0.1", "7000"] }' >out.flow
through() { # VERSION
	echo "pasta $1" >version
	ctl job run out.flow --wait >/dev/null 2>&1
	ctl job logs out 2>&1
	ctl job logs out --stderr 2>&1
}
same "a recent pasta connects the task" "$(through 0.0~git20250503.587980c-2)" connected
has "an old one does so with a warning" "$(through 2024_06_24.1ee2eca | xargs -d '\n')" "connected clusterd: warning: this node's pasta"
stop_node
until_true "no process is left" nothing_runs
finish
