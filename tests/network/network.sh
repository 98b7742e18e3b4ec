#!/bin/bash
# Measures what faults of the network cost three servers and an agent with default timeouts. They run a service, a fenced
# service, a lock, steps with files and a Python worker, while a client on each node writes and runs workflows.
#   network.sh CLUSTERD CLUSTERCTL [PART...]
# shellcheck disable=SC2034,SC2154,SC2317 # variables of the sourced files; functions that are called by name
root=$(cd "$(dirname "$0")/../.." && pwd)
. "$root/tests/cluster/lib/namespaces_lib.sh"
CLUSTERD=$1 CLUSTERCTL=$2 CLUSTERD_ELECTION_TIMEOUT=250ms
. "$root/tests/cluster/lib/node.sh"
. "$root/tests/cluster/lib/nodes.sh"
. "$root/tests/cluster/lib/firewall_lib.sh"
parts=("${@:3}")
[ ${#parts[@]} -gt 0 ] || parts=(links udp firewall loss delay busy snapshot bandwidth unusable)
namespaces_begin
cd "$work" || exit 1
patience=90 timeout=90s missed=0

value() { of "${2:-a}" sql "$1" | tail -n +2 | xargs; }
now_ms() { echo $((${EPOCHREALTIME/./} / 1000)); }
all_run() { [ "$(value "SELECT count(*) FROM allocation WHERE state = 'running'" "${1:-a}")" = 10 ]; }

# Each line of the file `durations` has the node, the kind of request, its duration in ms and its exit code.
client() { # NAME KIND
	local began code
	while [ ! -e stop ]; do
		began=$(now_ms)
		case $2 in
		write) of "$1" kv put "key-$1" "$began" ;;
		function) of "$1" workflow start Order --wait ;;
		files) echo "$1 $began" >"in-$1" && of "$1" workflow start Chain "in-$1" --wait ;;
		esac >/dev/null 2>>clients.log
		code=$?
		echo "$1 $2 $(($(now_ms) - began)) $code" >>durations
		sleep 0.3
	done
}
start_clients() {
	local name kind
	rm -f stop durations
	clients=()
	for name in "$@"; do
		for kind in write function files; do
			client "$name" "$kind" &
			clients+=($!)
		done
	done
	sleep 1
}
stop_clients() { # WHAT LIMIT_MS
	local name kind longest verdict=ok
	touch stop && wait "${clients[@]}"
	! grep -v ' 0$' durations || fail "$1: requests have failed"
	read -r name kind longest _ < <(sort -rnk3 durations)
	[ "$longest" -le "$2" ] || { verdict="TOO SLOW" && missed=1; }
	echo "$verdict - $1: the longest of $(wc -l <durations) requests took $longest ms ($kind on $name)"
}
nothing_was_lost() {
	[ "$(value "SELECT count(*) FROM allocation")" = 10 ] || fail "$1: a task was restarted: $(value "SELECT * FROM allocation WHERE state <> 'running'")"
	[[ -s ran && -z $(sort ran | uniq -d) ]] || fail "$1: a step has run twice: $(sort ran | uniq -d)"
	for holder in "${holders[@]}"; do kill -0 "$holder" || fail "$1: a lock was lost"; done
}
recover() {
	heal
	until_true "the problems end" network_problems_are a "" >/dev/null
	until_true "there is a leader" agree a b c d >/dev/null
	read -r follower third <<<"$(others_of "$leader")"
	agent=d
}
survives() { # WHAT SECONDS LIMIT_MS COMMAND...
	start_clients a b c d
	"${@:4}"
	sleep "$2"
	stop_clients "$1" "$3"
	nothing_was_lost "$1"
}

set_up() {
	local name
	ip link set bridge address 02:00:00:00:00:01 # Otherwise it changes with the bridge's ports.
	hosts a b c d e
	track_connections
	for name in a b c; do start $name --log-tail 10 --expect 3 --join "$(address_in a):9189"; done
	start d --role agent --join "$(address_in a):9189"
	until_true "the cluster forms" agree a b c d
	of a setting set problem_after 1s >/dev/null
	sed "s|LEDGER|$work/ran|" >load.flow <<-'FLOW'
		import File
		process Grow(data: File) -> File { exec = ["sh", "-c", "md5sum <\"$0\" >>LEDGER; (cat \"$0\"; head -c 9000 /dev/urandom) >more; echo more", data] stdout = text }
		workflow Chain(data: File) -> File { Grow(Grow(data)) }
		process Long(n: Number) -> () { exec = ["sh", "-c", "echo $0 >>LEDGER; exec sleep 9999", n] timeout = 3h }
		workflow Lasting() -> [()] { each n in [1, 2, 3] { Long(n) } }
		job web { type = service count = 4 placement = spread exec = ["sleep", "9999"] }
		job single { type = service count = 4 placement = spread fence = true exec = ["sleep", "9999"] }
	FLOW
	mkdir app && cp -r "$root/sdk/python/clusterd" app/
	cat >app/shop.py <<-'PYTHON'
		import clusterd
		worker = clusterd.Worker()
		@worker.workflow
		async def order(ctx: clusterd.Context) -> int:
		    return await ctx.run("reserve", lambda: 1) + await ctx.run("charge", lambda: 2)
		worker.run()
	PYTHON
	of a job run load.flow >/dev/null || fail "the jobs are refused"
	(cd app && of a deploy --name shop --count 2 -- python3 shop.py) >deploy.log 2>&1 || fail "the worker does not start"
	until_true "all tasks run" all_run
	of a workflow start Lasting >/dev/null || fail "the long steps do not start"
	holders=()
	for name in a b c d; do
		of $name lock "local-$name" -- sleep 9999 2>>clients.log &
		holders+=($!)
	done
	"$CLUSTERCTL" --address "$(address_of a),$(address_of b),$(address_of c)" --token-file a/token lock remote -- sleep 9999 2>>clients.log &
	holders+=($!)
	recover
}

names_link() { [[ $(network_problems a) == *"link_broken $1->$2"* ]]; }
part_links() {
	local fault pair from to seconds=30 # once for longer than lost_after
	for fault in cut_link sever drop_connections refuse_connections drop_large_packets; do
		for pair in "leader follower" "follower leader" "follower third" "leader agent" "agent leader" "agent follower"; do
			read -r from to <<<"$pair"
			survives "$fault from $from to $to" "$seconds" 3000 "$fault" "${!from}" "${!to}"
			until_true "a problem names the link" names_link "${!from}" "${!to}" >/dev/null
			survives "its repair" 3 3000 heal
			recover
			seconds=5
		done
	done
}
cut_without_udp() {
	for name in a b c; do filter d "$name" meta l4proto udp drop && filter "$name" d meta l4proto udp drop; done
	cut_link d "$leader"
}
part_udp() { survives "a cut link of an agent whose UDP is blocked" 35 20000 cut_without_udp; }
part_firewall() { for seconds in 5 5 25; do survives "a lost firewall table" "$seconds" 3000 forget_connections; done; }

# A bad network may be slow, but nothing may be given up.
shape() { for name in a b c d e; do inside "$name" tc qdisc "$1" dev out root "${@:2}" || fail "tc refuses $*"; done; }
part_loss() { survives "5 % loss" 60 20000 lossy 5; }
add_delay() {
	for i in 1 2 3 4; do
		ip link add slow-"$i" type veth peer name late-"$i" && ip link set slow-"$i" up && ip link set late-"$i" up
		read -r _ < <(exec python3 "$root/tests/network/delay.py" 50 to-"$i" slow-"$i") || fail "cannot delay packets"
		delays+=($!)
		ip link set to-"$i" nomaster && ip link set late-"$i" master bridge
	done
}
part_delay() {
	survives "round trips of 200 ms" 40 20000 add_delay
	kill "${delays[@]}"
	for i in 1 2 3 4; do ip link set late-"$i" nomaster && ip link set to-"$i" master bridge; done
}
spin() { for _ in $(seq $((4 * $(nproc)))); do timeout 40 sh -c 'while :; do :; done' & done; }
part_busy() { survives "four busy loops for each core" 40 20000 spin; }
join_slowly() {
	shape add tbf rate 10mbit burst 20kb latency 400ms
	start e --join "$(address_in a):9189"
	timeout=300s of e status --wait >/dev/null || fail "the new server does not catch up"
}
part_snapshot() {
	for i in $(seq 45); do head -c 600000 /dev/urandom | base64 | of a kv put "large-$i" - >/dev/null || fail "cannot write"; done
	sleep 10
	survives "a snapshot at 10 Mbit/s" 1 20000 join_slowly
	[ "$(status_field e snapshots_installed)" -gt 0 ] || fail "the new server has received no snapshot"
	shape delete
	of e member leave >/dev/null || fail "the new server cannot leave"
}

has_caught_up() { [ "$(status_field "$1" applied_index)" -ge "$2" ]; }
burst() { # SLOW WRITER
	local began=$SECONDS term
	term=$(status_field "$leader" term)
	limit_bandwidth "$1" 10mbit
	head -c 100000 /dev/urandom >value
	inside "$2" curl -fsS --no-progress-meter --noproxy '*' --parallel --parallel-immediate --parallel-max 32 -X PUT --data-binary @value \
		-H "Authorization: Bearer $(cat "$2/token")" "$(head -n 1 "$2/http-endpoint")/v1/kv/burst/[1-400]" >/dev/null || fail "cannot write"
	until_true "$1 catches up" has_caught_up "$1" "$(status_field "$leader" commit_index)" >/dev/null
	[[ -n $term && $(status_field "$leader" term) = "$term" ]] || fail "the writes have caused an election"
	echo "# $1 had all values after $((SECONDS - began)) s"
	limit_bandwidth "$1" 10gbit
}
# Reads on a follower wait until it has caught up, and 40 MB take 32 s.
part_bandwidth() {
	survives "40 MB with a follower behind 10 Mbit/s" 1 60000 burst "$follower" "$leader"
	survives "40 MB with the leader behind 10 Mbit/s" 1 20000 burst "$leader" "$follower"
}

has_moved() { # FROM ASKED
	all_run "$2" && [ "$(value "SELECT count(*) FROM allocation a JOIN node n ON n.id = a.node WHERE name = '$1' AND a.state = 'running'" "$2")" = 0 ]
}
part_unusable() {
	local pair fault role victim others other began
	for pair in "drop_connections follower" "drop_large_packets agent" "cut_link leader"; do
		read -r fault role <<<"$pair"
		victim=${!role}
		mapfile -t others < <(printf '%s\n' a b c d | grep -vx "$victim")
		start_clients "${others[@]}"
		for other in "${others[@]}"; do $fault "$victim" "$other"; done
		began=$(now_ms)
		until_true "the tasks move" has_moved "$victim" "${others[0]}" >/dev/null
		echo "$victim move $(($(now_ms) - began)) 0" >>durations
		stop_clients "$fault from $role to all" 25000
		until_true "a problem names the node" network_problems_are "${others[0]}" "node_unreachable $victim" >/dev/null
		recover
	done
}

set_up
for part in "${parts[@]}"; do "part_$part" && recover; done
exit $missed
