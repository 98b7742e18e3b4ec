#!/bin/bash
# limit_by, changed limits, and the pause of a step that runs as a job. step_limits.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
cd "$work" || exit 1

register() { # SETTINGS of Gate
	cat >gate.flow <<F
process Gate(tenant: Text) -> () { exec = ["sh", "-c", "until [ -e $work/go ]; do sleep 0.02; done"]  $1 }
workflow Fan(tenants: [Text]) -> [()] { each tenant in tenants { Gate(tenant) } }
F
	ctl process register gate.flow >/dev/null 2>err
}
running_are() { [ "$(sql "SELECT json_extract(args, '$.tenant') AS t FROM pi_call WHERE state = 'running' ORDER BY t" | xargs)" = "$1" ]; }
shows() { ctl workflow show "$1" | grep -q "$2"; }
start_node --exec-slots 8

register 'limit_by = customer' && fail "an unknown parameter was accepted"
has "limit_by needs a parameter" "$(cat err)" "one of the process's parameters"
echo 'process Remote() -> () { on = "gpu" }' >remote.flow
has "a tag for a worker's process warns" "$(ctl process register remote.flow 2>&1)" "does nothing here"
register 'concurrency = 1'
id=$(ctl workflow start Fan '["a", "a", "a", "b", "b", "c"]')
until_true "one call runs" running_are a
register 'concurrency = 1  limit_by = tenant'
until_true "a new limit_by applies to the running instance" running_are "a b c"
has "the reason names the parameter" "$(ctl workflow show "$id")" "concurrency limit of 1 reached for this tenant"
register ''
until_true "so does removing the limit" running_are "a a a b b c"
register 'rate = "1/h"  limit_by = tenant'
touch go
ctl workflow wait "$id" >/dev/null || fail "the fan-out failed"

ctl workflow start Fan@1 '["x", "y"]' --wait >/dev/null || fail "each value has its own rate"
kill_node
start_node --exec-slots 8
ctl workflow start Fan '["z"]' --wait >/dev/null || fail "a new value is not limited"
id=$(ctl workflow start Fan@1 '["x"]')
until_true "the rate of a value holds for an old version, and after a crash" shows "$id" "rate limit .* for this tenant"
register 'concurrency = 1'
same "an earlier text can be registered again" "$(ctl workflow wait "$id")" "[null]"

cat >job.flow <<F
job flaky {
  type = batch  retries = 100  backoff = 100ms  backoff_max = 100ms
  exec = ["sh", "-c", "until [ -e $work/fail ]; do sleep 0.02; done; test -e $work/fixed"]
}
process Flaky() -> () { job = flaky }
workflow Step() -> () { Flaky() }
F
ctl process register job.flow >/dev/null || fail "the job is refused"
id=$(ctl workflow start Step)
tasks_are() { [ "$(sql "SELECT state FROM allocation ORDER BY id" | xargs)" = "$1" ]; }
until_true "the job's task runs" tasks_are running
ctl workflow pause "$id"
touch fail
until_true "its retry waits for the resume" shows "$id" "the workflow is paused"
kill_node
start_node
ctl workflow start Fan '[]' --delay 500ms --wait >/dev/null # several backoffs
same "also after a crash" "$(sql "SELECT count(*) FROM allocation")" 1
touch fixed
ctl workflow resume "$id"
same "then it is retried" "$(ctl workflow wait "$id") $(sql "SELECT count(*) FROM allocation")" "null 2"
finish
