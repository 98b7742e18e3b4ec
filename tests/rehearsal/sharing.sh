# The work beside the shop (neighbours.py), and what a steady run adds: short retention, and samples of what the nodes use.
# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # code for wait_until; variables that are shared with the other files
neighbours='' sampler='' # their processes
touch "$work/neighbours"

start_neighbours() {
	must process register "$rehearsal/shop/neighbours.flow"
	python3 -B "$rehearsal/neighbours.py" run "$work" $((steady ? 40 : 15)) &
	neighbours=$!
}
check_neighbours() {
	local verdict
	verdict=$(python3 -B "$rehearsal/neighbours.py" check "$work" 2>&1) || fail "neighbours: $verdict"
}
has_succeeded() { awk -v since="$1" -v kind="$2" '$2 > since && $3 == kind && $4 == "ok" { n++ } END { exit !n }' "$work/neighbours"; }
neighbours_succeed() {
	local kind since=$EPOCHREALTIME
	for kind in ${neighbours:+pipeline array topic dashboard}; do
		wait_until "neighbours: the $kind succeeds" has_succeeded "$since" "$kind"
	done
}
stop_neighbours() {
	[ -n "$neighbours" ] || return 0
	touch "$work/stop-neighbours"
	wait "$neighbours"
	say "  rounds: $(cut -d ' ' -f 3,4 "$work/neighbours" | sort | uniq -c | xargs)"
	check_neighbours
}

# With the defaults, logs and files would accumulate for longer than a run lasts.
[ -z "$steady" ] || export ORDER_PAUSE=12 CLUSTERD_LOG_KEPT=2m CLUSTERD_PROGRAM_KEPT=2m CLUSTERD_LOG_TAIL=1000

# The volumes are left out, because the shop's database grows with its orders.
sample_node() { # NAME
	local daemon
	daemon=$(daemon_of "$1") || return
	awk '$1 == "RssAnon:" { print "memory", $2 } $1 == "Threads:" { print "threads", $2 }' "/proc/$daemon/status"
	echo "descriptors $(find "/proc/$daemon/fd" -mindepth 1 | wc -l)"
	echo "disk $(df -k --output=used "$work/$1" | tail -n 1)"
	(cd "$work/$1" && du -skx log catalog.db catalog.db-wal allocations programs step-logs usage) | awk '{ print "disk/" $2, $1 }'
}
# measure: from here on, no daemon may restart, because that would hide its growth.
measure() {
	local name
	while sleep 15; do
		for name in "${machines[@]}"; do sample_node "$name" 2>/dev/null | sed "s/^/$EPOCHSECONDS $name /"; done
	done >>"$work/samples" &
	sampler=$! opened=$SECONDS
	must setting set retention 2m
	must setting set changes_kept 100
}
check_growth() {
	local verdict
	[ -n "$sampler" ] || return 0
	kill "$sampler"
	verdict=$(python3 -B "$rehearsal/check_growth.py" "$work/samples" 2>&1 1>&"$terminal") || fail "growth: $verdict"
}
