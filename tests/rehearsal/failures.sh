# What goes wrong. Each function is a line of a plan, and lasts until the next `recover`.
# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # code for wait_until; variables that are shared with the other files
mends=()             # the commands that end the failures
expected_problems=() # patterns of "KIND<tab>SUBJECT"
registry_failure=''

# Sets `target`. While no node has the role, it is a.
find_node() { # a|b|c|primary|leader
	use_working_node
	case $1 in
	primary) target=$(timeout=5s current_tasks node_name "job_name = 'shop_db' AND serving" 2>/dev/null | head -n 1) ;;
	leader) target=$(status_field "${CLUSTERD_DATA_DIR##*/}" leader) ;;
	[abc]) target=$1 && return ;;
	*) fail "the plan names the node $1" ;;
	esac
	say "  the $1 is ${target:=a}"
}
impair() { # NODE MEND
	find_node "$1"
	trouble
	impaired["$target"]=1
	mends+=("$2 $target")
}
expect_problem() { # KIND [SUBJECT [KIND SUBJECT]...]
	while [ $# -gt 0 ]; do
		expected_problems+=("$1"$'\t'"${2:-.*}")
		shift $(($# > 1 ? 2 : 1))
	done
}

# meanwhile SECONDS FAILURE...: it happens this long after the next command has begun.
meanwhile() { planned_failure=("$@"); }
pause() { sleep "$1"; }

# notice: `problems` must name the present failures within a minute.
notice() {
	local pattern
	[ ${#expected_problems[@]} -gt 0 ] || pause 20 # A failure that need not be named must still last.
	for pattern in "${expected_problems[@]}"; do
		use_working_node
		patience=60 wait_until "problems: it lists ${pattern/$'\t'/ of }" 'list_problems | grep -E "^$pattern" >/dev/null'
	done
}

# --- Machines

switch_off() {
	impair "$1" power_on
	power_off "$target"
	[ "$target" = "$drained" ] || expect_problem node_unreachable "$target"
}
cut_off() {
	impair "$1" heal
	isolate "$target"
	expect_problem node_unreachable "$target"
}
lose_packets() {
	impair "$1" heal
	lossy 20 "$target"
}
open_tunnel() { inside "$1" nft flush chain inet faults losses; }
block_tunnel() {
	impair "$1" open_tunnel
	inside "$target" nft add rule inet faults losses udp dport 9191 drop
	expect_problem network_failing
}
reboot() {
	find_node "$1"
	trouble
	power_off "$target"
	power_on "$target"
}
black_out() {
	trouble
	power_off a b c
	power_on a b c
}

# --- Processes

daemon_of() { pgrep -P "${pid_of[$1]}"; }
crash_daemon() {
	impair "$1" start_daemon
	kill_daemon "$target"
	expect_problem node_unreachable "$target"
}
thaw_daemon() { kill -CONT "$(daemon_of "$1")" "${pid_of[$1]}"; } # nsenter stops with its child
freeze_daemon() {
	impair "$1" thaw_daemon
	kill -STOP "$(daemon_of "$target")"
	expect_problem node_unreachable "$target"
}

declare -A command_of=([postgres]='^[^ ]*postgres -D' [patroni]='^python3 /opt/patches.py' [worker]='^python3 worker.py'
	[web]='^python3 web.py' [quotes]='^[^ ]*node quotes.mjs' [caddy]='^[^ ]*caddy run' [router]='--router-1' [supervisor]='--supervise-1')
# signal KILL|STOP PROGRAM NODE: the oldest such process of that machine, or else of the next that has one.
signal() {
	local name process was_calm=$is_calm
	find_node "$3"
	trouble
	for name in "$target" $(others_of "$target"); do
		[ -n "${init_of[$name]:-}" ] || continue
		process=$(on_machine "$name" pgrep -of -- "${command_of[$2]}") || continue
		say "  process $process of $name"
		on_machine "$name" kill "-$1" "$process"
		return 0
	done
	[ -z "$was_calm" ] || fail "the plan signals $2, but no process matches ${command_of[$2]}"
	say "  no machine runs $2"
}

web_tasks() { current_tasks id "job_name = 'shop_web' AND healthy" | sort -n | xargs; }
is_web_replaced() { [[ $(web_tasks) =~ ^[0-9]+\ [0-9]+$ && ${BASH_REMATCH[0]} != "$1" ]]; }
crash_web_often() {
	local name before
	for name in "${machines[@]}"; do
		before=$(web_tasks)
		signal KILL web "$name"
		wait_until "recovery: the web service restarts" "is_web_replaced '$before'"
	done
	expect_problem service_crashing shop_web
}

# interrupt INT|KILL: the operator's command. It follows `meanwhile`.
interrupt() {
	trouble
	# shellcheck disable=SC2046 # nothing if it has ended
	kill "-$1" $(pgrep -P "$client") 2>/dev/null || say "  the command has already ended"
}

# --- Disks

leave_no_room() {
	fallocate -l "$disk_size" "$1/filler" 2>/dev/null # It keeps what it could get.
	[ "$(df --output=avail -k "$1" | tail -n 1)" -le 4 ]
}
free_disks() { rm -f "$work/$1"{,-volumes}/filler; }
# fill_disk data|volumes NODE
fill_disk() {
	local disk
	impair "$2" free_disks
	disk=$work/$target
	[ "$1" = data ] || disk+=-volumes
	until_true "$disk is full" leave_no_room "$disk"
	# A node whose log cannot grow stops.
	if [ "$1" = data ]; then expect_problem '(disk_full|node_unreachable)' "$target"; else expect_problem disk_full "$target"; fi
}

# --- The registry

mend_registry() {
	if [ "$registry_failure" = STOP ]; then kill -CONT "$registry_process"; else start_registry && registry_process=$!; fi
	registry_failure=''
}
# break_registry KILL|STOP: it refuses connections, or never answers.
break_registry() {
	trouble
	registry_failure=$1
	disown "$registry_process" 2>/dev/null
	kill "-$1" "$registry_process"
	mends+=(mend_registry)
}
