#!/bin/bash
# Makes each call of a program fail while a node sets its network up and takes it down: at_once, partly or by hanging. If it
# fails once, the network must work. If it fails always, the network must work or the node must name the cause. Nothing may
# be left behind either way.
#   network_faults.sh CLUSTERD CLUSTERCTL WAY:once|WAY:always...
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the tasks; variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/networks_lib.sh"
need_tunnels
hosts a b
inside a iptables -P FORWARD DROP
mkdir "$work/bin"
for program in ip nft conntrack iptables-nft wg wireguard-go; do
	ln -s "$networks_here/faulty_program" "$work/bin/$program"
done
fault() { echo "$*" >"$work/fault" && : >"$work/failed"; }
fault none
PATH=$work/bin:$PATH start a
start b --role agent --join "$(address_of a)"
until_true "both nodes are ready" capacity_is_known a 2
service db "network = \"shop\" nodes = [\"b\"] update = {drain: 0s} $(runs serve 5432) health = {tcp: 5432, interval: 1s}"
until_true "the other node has a task" has_tasks db 1 healthy
db=$(tasks_of db)
job_file web "job web { retries = 0 stop_grace = 1s network = \"shop\" nodes = [\"a\"] ports = {p: {port: 8080, to: 80}} $(runs serve 80) }"

# The published port needs the host's table and the FORWARD chain, and the other node needs the tunnel.
works() {
	local web
	web=$(tasks_of web)
	[ -n "$web" ] && PATIENCE=0.5 answers "$web" peer ask "$(address_in a)" 8080 &&
		answers "$db" within "$web" "PATIENCE=0.5 /usr/bin/python3 -SE $peer_py ask db 5432"
}
begin() {
	log_size=$(wc -c <"$work/a.log")
	job=$(run_job a web)
}
is_named() {
	{ value_of a "SELECT error FROM allocation WHERE job = $job" && tail -c "+$((log_size + 1))" "$work/a.log"; } | grep -q "$cause"
}
leaves_nothing() { ! has_leftovers a && [ ! -e "$work/a/allocations/network/status" ] && ! pgrep -fx 'sleep 600' >/dev/null; }
end() { of a job stop web >/dev/null 2>&1; }

begin
until_true "the network works without faults" works
end
until_true "and leaves nothing" leaves_nothing
mapfile -t kinds < <(sort -u "$work/calls")
[ ${#kinds[@]} -ge 15 ] || fail "only these calls were seen: ${kinds[*]}"

fail_once() { # KIND, or "" for all
	fault "$way" once "$@"
	begin
	until_true "$way, once, ${1:-every call}: the network works" works
	end
	until_true "nothing is left" leaves_nothing
	same "the call was made" "$(comm -23 <(printf '%s\n' "${1:-${kinds[@]}}") <(sort -u "$work/failed"))" ""
}

fail_always() { # KIND
	fault "$way" always "$1"
	begin
	until_true "$way, always, $1: the network works or the cause is named" eval 'is_named || works'
	end
	until_true "it is taken down, or the cause is named" eval 'is_named || leaves_nothing'
	[ -s "$work/failed" ] || fail "that call was not made"
	fault none
	until_true "nothing is left when the fault is over" leaves_nothing
}

for test in "${@:3}"; do
	way=${test%:*} cause="the injected fault" patience=30
	[ "$way" != hanging ] || cause="within 5" patience=90
	if [ "${test#*:}" = once ] && [ "$way" != hanging ]; then
		fail_once "" # quick failures all fit into one set-up
	else
		for kind in "${kinds[@]}"; do "fail_${test#*:}" "$kind"; done
	fi
done
stop_all
finish
