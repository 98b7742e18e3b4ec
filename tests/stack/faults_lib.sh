# The faults of availability.sh, and the checks that follow them. Source it after shop_lib.sh and disks_lib.sh.
#
#	break_KIND NODE, mend_KIND NODE  for each of $fault_kinds
#	start_writers, stop_writers      writer.py on each machine, which logs to $work/commits
#	check_replicas                   each replica has every acknowledged order and commit
#	check_equal                      the same, and all have the same rows; nothing may be writing
# shellcheck shell=bash disable=SC2034,SC2154,SC2317 # variables of the other files; functions that are called by name
fault_kinds=(power isolated deaf mute link tunnel full hung)
: >"$work/commits"

break_power() { power_off "$1"; }
mend_power() { power_on "$1"; }

# A fault of the network is a table of rules on each machine, so that it ends independently of another.
drop() { # FAULTY_NODE FROM TO [MATCH]
	[ -z "${init_of[$3]:-}" ] || inside "$3" nft "add table inet fault_$1;
		add chain inet fault_$1 input { type filter hook input priority 0; };
		add rule inet fault_$1 input ip saddr $(address_in "$2") ${4:-} drop" || fail "cannot drop packets to $3"
}
mend_network() {
	local name
	for name in "${!init_of[@]}"; do inside "$name" nft "add table inet fault_$1; delete table inet fault_$1"; done
}
break_deaf() { for other in $(others_of "$1"); do drop "$1" "$other" "$1" "${2:-}"; done; }
break_mute() { for other in $(others_of "$1"); do drop "$1" "$1" "$other" "${2:-}"; done; }
break_isolated() { break_deaf "$@" && break_mute "$@"; }
break_tunnel() { break_isolated "$1" "udp dport 9191"; }
break_link() { drop "$1" "$1" "$(others_of "$1" | xargs | cut -d ' ' -f 1)"; } # one direction, to the first other
for kind in isolated deaf mute link tunnel; do eval "mend_$kind() { mend_network \"\$1\"; }"; done

# Another program takes all the room, and also what becomes free later.
declare -A filler_of=()
break_full() {
	local disk
	for disk in "$1"{,-volumes}; do need_own_disk "$disk"; done
	for _ in {1..600}; do
		for disk in "$1"{,-volumes}; do fallocate -l "$disk_size" "$work/$disk/filler" 2>/dev/null; done
		[ ! -e "$work/$1.has_room" ] || break
		sleep 1
	done &
	filler_of[$1]=$!
	until_true "the disks of $1 are full" is_full "$1" >/dev/null
}
is_full() { [ "$(df --output=avail -k "$work/$1"{,-volumes} | awk 'NR > 1 && $1 > 4')" = "" ]; }
mend_full() {
	touch "$work/$1.has_room" && wait "${filler_of[$1]}"
	rm "$work/$1"{,-volumes}/filler "$work/$1.has_room"
	unset "filler_of[$1]"
}

# Each write waits, and its process cannot even be killed. So this must be mended before the machine is switched off.
declare -A is_hung=()
break_hung() {
	local disk
	is_hung[$1]=yes
	for disk in "$1"{,-volumes}; do need_own_disk "$disk" && must fsfreeze --freeze "$work/$disk"; done
}
mend_hung() {
	local disk
	for disk in "$1"{,-volumes}; do fsfreeze --unfreeze "$work/$disk"; done
	unset "is_hung[$1]"
}
mend_disks() {
	local name
	for name in "${!is_hung[@]}"; do mend_hung "$name"; done
	for name in "${!filler_of[@]}"; do mend_full "$name"; done
}

# --- Commits that do not pass through a workflow, and so show the pauses of the database alone

start_writers() {
	python3 -B "$shop_here/writer.py" record "$work/commits" &
	recorder=$!
	must query "CREATE TABLE IF NOT EXISTS commits (item text PRIMARY KEY, filler bytea); GRANT INSERT ON commits TO PUBLIC"
	cp "$shop_here/writer.py" .
	cat >writer.yaml <<-'END'
		services:
		  writer:
		    extends: {file: compose.yaml, service: worker}
		    command: [python3, writer.py, write]
		    volumes: ["./writer.py:/app/writer.py:ro"]
		    restart: always
		    deploy: {replicas: 3}
		    x-clusterd: !override {}
	END
	must compose -f compose.yaml -f writer.yaml up --wait --no-deps --builder podman writer
	commits_succeed "${machines[@]}"
}
stop_writers() {
	must compose -f compose.yaml -f writer.yaml stop writer
	kill "$recorder"
	wait "$recorder" 2>/dev/null
}
commits_succeed() { acknowledged=commits orders_succeed "$@"; }

# --- Replicas

on_replica() { compose -p shop exec --task "$1" db psql -h /tmp -tAc "$2"; } # TASK SQL
list_rows() {
	local sql="SELECT item || ' ' || id FROM orders"
	[ ! -s "$work/commits" ] || sql+=" UNION ALL SELECT item FROM commits"
	on_replica "$1" "$sql" 2>&1 | sort >"$work/rows.$1"
}
has_acknowledged() { list_rows "$1" && [ -z "$(comm -23 "$work/acknowledged" "$work/rows.$1")" ] || ! sleep 1; }
check_replicas() {
	local task
	awk '$3 == "ok" { print $4 (NF > 4 ? " " $5 : "") }' "$work/orders" "$work/commits" | sort >"$work/acknowledged"
	for task in 0 1 2; do
		patience=60 until_true "replica $task has all $(wc -l <"$work/acknowledged") acknowledged rows" has_acknowledged $task
	done
}
are_equal() {
	local task
	for task in 0 1 2; do list_rows $task; done
	cmp -s "$work"/rows.{0,1} && cmp -s "$work"/rows.{0,2} || ! sleep 1
}
check_equal() {
	check_replicas
	patience=60 until_true "the three replicas are equal" are_equal
}
