# shellcheck shell=bash disable=SC2154 # variables shared with tools/bench/compare
# The time from `kill -9` of the leader until a client's next put succeeds, against release 0.11.

measure_failover() { # build|release: the median of nine crashes, with this build's client for both
	env -u CLUSTERD_NAMESPACES FAILOVER_CLIENT="$build/tools/bench/clusterd-failover" \
		"$root/tools/bench/failover.sh" "${!1}" 9 kill | awk '$1 == "kill" { print 1000 / $3, $3 }'
}

plan_failover() {
	needs failover "build the target clusterd-failover" "$build/tools/bench/clusterd-failover" && has_release || return
	ratio "release: failover ms after kill -9" latency "failover build" "failover release"
}
