#!/bin/bash
# Whether the cost of an instance grows with the length of its queue, the number of queues or the number of values of
# limit_by. Needs wrk.
#   queues.sh CLUSTERD CLUSTERCTL [FEW MANY]
#
# Each case runs on a new node with FEW and with MANY instances, which all wait at the same time. The cost is the node's
# CPU time for starting and finishing one. Of the single queue, only the first FEW / 2 are finished. Both nodes cache few
# instances, so that both read them from the catalog. The script exits with 1 if a ratio exceeds 1.5.
# shellcheck disable=SC2034,SC2154,SC2317 # variables of the sourced file; the cases are called by name
CLUSTERD=$1 CLUSTERCTL=$2
few=${3:-10000} many=${4:-100000}
# shellcheck source=/dev/null
. "$(dirname "$0")/../../tests/cluster/lib/node.sh"

# Sends the request "POST PATH" with BODY for each number from 1 to COUNT, which replaces @ in both.
cat >"$work/post.lua" <<'END'
local count, path, body
local sent, done = -1, 0 -- wrk discards the first request
function init(args) count, path, body = tonumber(args[1]), args[2], args[3] end
function request()
  sent = sent + 1
  if sent > count then return wrk.format("GET", "/v1/health") end
  return wrk.format("POST", (path:gsub("@", sent)), nil, (body:gsub("@", sent)))
end
function response(status, headers, text)
  if status ~= 200 then io.stderr:write(text) os.exit(1) end
  if text:find('^{"id"') or text:find("^{}") then done = done + 1 end
  if done == count then os.exit(0) end
end
END
post() { # COUNT PATH BODY
	wrk -t 1 -c 64 -d 120s --timeout 30s -s "$work/post.lua" -H "Authorization: Bearer $(cat "$data/token")" \
		"$(cat "$data/http-endpoint")" -- "$@" >/dev/null || fail "a request was refused"
}

register() { # LIMITS of the process
	cat >"$work/bench.flow" <<END
process Call(value: Number) -> () { pool = ["sed", "-u", "s/,.*/,\\"output\\":null}/"]  $1 }
workflow Limited(value: Number) -> () { Call(value) }
workflow Hold() -> () { signal("go") as () }
workflow Now() -> Number { 1 }
END
	ctl process register "$work/bench.flow" >/dev/null || fail "the workflows are refused"
}
cpu_ns() { cat "/proc/$node"/task/*/schedstat | awk '{ sum += $1 } END { printf "%.0f", sum }'; }
completed() { sql "SELECT count(*) FROM pi_instance WHERE state = 'completed'"; }

# Each case starts COUNT instances, sets `started` to the CPU time then, and finishes instances.
one_queue() {
	ctl workflow start Hold --queue one >/dev/null
	post "$1" '/v1/workflows/Now/start?queue=one' '{}'
	started=$(cpu_ns)
	ctl workflow signal 1 go
	ctl workflow wait $((few / 2)) >/dev/null
}
many_queues() {
	post "$1" '/v1/workflows/Hold/start?queue=q@' '{}'
	started=$(cpu_ns)
	post "$1" '/v1/instances/@/signals/go' null
}
limit_by() {
	post "$1" /v1/workflows/Limited/start '{"value":@}'
	started=$(cpu_ns)
	register 'rate = "1/h"  concurrency = 1  limit_by = value'
	ctl --timeout 120s workflow wait "$1" >/dev/null
}

# Sets `cost`, in microseconds.
measure() { # CASE COUNT
	local before started ended
	data=$work/$1-$2
	start_node --pool-children 2 --pool-depth 32
	ctl setting set instances_cached 100
	register 'rate = "1/h"'
	before=$(cpu_ns)
	"$1" "$2" || fail "$1 did not finish"
	ended=$(cpu_ns)
	cost=$(((started - before) / $2 / 1000 + (ended - started) / $(completed) / 1000))
	kill_node
	rm -rf "$data"
}

result=0
printf '%-12s %14s %14s %6s\n' case "$few" "$many" ratio
for case in one_queue many_queues limit_by; do
	measure "$case" "$few"
	small=$cost
	measure "$case" "$many"
	awk -v name="$case" -v small="$small" -v large="$cost" 'BEGIN {
		printf "%-12s %11d µs %11d µs %6.2f\n", name, small, large, large / small
		exit large > 1.5 * small
	}' || result=1
done
exit $result
