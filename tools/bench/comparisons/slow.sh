# shellcheck shell=bash disable=SC2034,SC2154,SC2317 # variables shared with tools/bench/compare; functions called by name
# The latency of Python functions on three nodes with slow disks, against the floor on the same cluster. A function of
# three steps needs five commits in a row, for its start, each step and its return, so its floor is five writes of a key.
# The worker and the client are on the leader's host.

has_device() { ip link show "$1" &>/dev/null; }

delay_packets() { # HOST...: between each other, by half a round trip
	local name other devices=()
	for name in "$@"; do devices+=("delay-$name=$(address_in "$name")"); done
	python3 "$root/tools/bench/comparisons/delay_packets.py" "$(awk "BEGIN { print $round_trip / 2 }")" "${devices[@]}" 2>delay.log &
	for name in "$@"; do
		wait_for "$name has a TUN device" has_device "delay-$name"
		ip link set "delay-$name" netns "$networks/$name" || fail "cannot move a TUN device"
		inside "$name" ip link set "delay-$name" up || fail "cannot enable a TUN device"
		for other in "$@"; do
			[ "$other" = "$name" ] || inside "$name" ip route add "$(address_in "$other")" dev "delay-$name" || fail "cannot add a route"
		done
	done
}

start_slow_cluster() { # ROUND_TRIP_MS: sets leader
	local round_trip=$1 name
	[ "$round_trip" = 0 ] || delay_packets x y z
	echo "$sync" >sync-ms
	launch() { SLOW_SYNC_FILE=$work/sync-ms exec nsenter --net="$networks/$1" env LD_PRELOAD="$slow_sync" "${@:2}"; }
	use_build build
	export CLUSTERD_ELECTION_TIMEOUT=1s
	start x --expect 3
	for name in y z; do start "$name" --expect 3 --join "$(address_of x)"; done
	wait_for "three nodes form a cluster" agree x y z
	wait_for "all three vote" voters_are 3 x
}

slow_medians() { # ROUND_TRIP_MS WORKFLOW...: writes the milliseconds of five writes and of each workflow to `medians`
	local leader url
	start_slow_cluster "$1"
	client_host=(nsenter --net="$networks/$leader")
	CLUSTERD_DATA_DIR=$work/$leader start_python_worker
	TOKEN=$(cat "$leader/token") && export TOKEN
	url=$(head -n 1 "$leader/http-endpoint")
	wait_for "$2 returns the right result" gives_result "$url/v1/workflows/$2/start?wait=30s"
	"${client_host[@]}" python3 "$root/tools/bench/comparisons/slow_load.py" "$url" "$seconds" writes "${@:2}" >medians
}

print_latency() { awk "{ ms = $1; print 1000 / ms, ms }" "$2"; } # AWK_EXPRESSION FILE

# The floor is measured in turns with the functions, and the next series only reports it. The time that a step adds is
# the difference between six steps of 50 ms and one, so it includes neither the start nor the end.
# shellcheck disable=SC2016 # awk's fields
measure_slow() { # three|five-writes|step|one-write ROUND_TRIP_MS
	case $1 in
	three) slow_medians "$2" Three && print_latency '$2' medians && mv medians "$results/floor" ;;
	step) slow_medians "$2" OneSlowStep SixSlowSteps && print_latency '($3 - $2) / 5 - 50' medians && mv medians "$results/floor" ;;
	five-writes) print_latency '$1' "$results/floor" && rm "$results/floor" ;;
	one-write) print_latency '$1 / 5' "$results/floor" && rm "$results/floor" ;;
	esac
}

plan_slow() {
	local trip title
	slow_sync=$build/tests/cluster/libslow_sync.so
	prepare_programs slow python3 || return
	[ -f "$slow_sync" ] || { echo "Skipping slow: build the target slow_sync" && return 1; }
	[ -n "${networks:-}" ] || { namespaces_begin && hosts x y z; }
	for trip in 0 "$round_trip"; do
		title="Sync $sync ms, trip $trip ms:"
		ratio "$title three steps against five writes" latency "slow three $trip" "slow five-writes $trip"
		ratio "$title a long step against one write" latency "slow step $trip" "slow one-write $trip"
	done
}
