#!/bin/bash
# Clocks that jump ahead and are corrected, and a cluster that starts with wrong ones.
# shellcheck disable=SC2034,SC2154 # variables of the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/nodes.sh"
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/job_words.sh"

library=$(find /usr/lib -name libfaketimeMT.so.1 2>/dev/null | head -n 1)
[ -n "$library" ] || {
	echo "skipped: libfaketime is not installed"
	exit 77
}
launch() {
	shift
	LD_PRELOAD=$library FAKETIME_TIMESTAMP_FILE=$work/offset FAKETIME_CACHE_DURATION=1 FAKETIME_DONT_FAKE_MONOTONIC=1 \
		ASAN_OPTIONS=verify_asan_link_order=0:${ASAN_OPTIONS:-} exec "$@"
}
set_clocks() { echo "$1" >"$work/offset.new" && mv "$work/offset.new" "$work/offset"; }
soon() { echo $((($(date +%s) + 600) * 1000)); }
schedule_is_ahead() { is a 1 "SELECT next_ms > $(soon) AS n FROM job WHERE type = 'periodic'"; }
schedule_is_due() { is a 1 "SELECT next_ms < $(soon) AS n FROM job WHERE type = 'periodic'"; }
accepts() { "$CLUSTERCTL" --address "$(address_of a)" --token-file "$work/$1.token" sql "SELECT 1" >/dev/null 2>&1; }
refuses() { ! accepts "$1"; }
tells() { [[ $(of a status) == *"$1"* ]]; }
last_stamp() { value_of a "SELECT value FROM meta WHERE key = 'last_stamp'"; }
cd "$work" || exit 1
echo 'workflow Nap(time: Duration) -> Bool { true after sleep(time) }' >nap.flow
job_file tick "job tick { type = periodic  schedule = \"@every 1s\"  exec = [\"touch\", \"$work/ticked\"] }"

set_clocks +0
three_nodes
of a process register nap.flow >/dev/null || fail "the workflow is refused"
run_job a tick >/dev/null
of a workflow start --wait Nap 1ms >/dev/null || fail "the workflow fails"
long=$(of a workflow start Nap 1000d)
due_of() { value_of a "SELECT due_ms FROM timer WHERE instance = $1"; }
long_due=$(due_of "$long")
of a token create monthly --role read --ttl 30d >monthly.token
of a setting set compare_every 1s

set_clocks +400d
until_true "the schedule follows the wrong clocks" schedule_is_ahead
until_true "a token expires by them" refuses monthly
of a token create hourly --role read --ttl 1h >hourly.token
nap=$(of a workflow start Nap 5m)
stamp=$(last_stamp)
set_clocks +0
until_true "the schedule follows the corrected clocks" schedule_is_due
rm -f ticked
until_true "and fires" test -e ticked
until_true "the log warns of repeated times" grep -q "will fire again" "$work/a.log"
same "the jump has deleted no history" "$(value_of a "SELECT state FROM pi_instance WHERE id = 1")" completed
same "nor the audit table" "$(value_of a "SELECT count(*) AS n FROM audit WHERE object LIKE 'monthly%'")" 1
same "a sleep from before keeps its time" "$(due_of "$long")" "$long_due"
[ "$(due_of "$nap")" -lt "$(soon)" ] || fail "a sleep that began by the wrong clock is not moved back"
same "so is a token" "$(value_of a "SELECT expires_ms < $(soon) + 3600000 AS n FROM token WHERE name = 'hourly'")" 1
same "no event is in the future" "$(value_of a "SELECT count(*) AS n FROM pi_history WHERE time_ms > $(soon)")" 0
until_true "the earlier token is valid again" accepts monthly
[ "$(last_stamp)" -gt "$stamp" ] || fail "the log's timestamps have gone back"

# A restarted server reads from its tables what the others have in memory.
stop_member b
restart b
until_true "the servers agree after a restart" agree a b c
of a workflow cancel "$nap" >/dev/null
of a workflow start --wait Nap 100ms >/dev/null || fail "a short sleep does not end"
index=$(status_field a applied_index)
compared() { [ "$(status_field "$1" compared_index)" -gt "$index" ]; }
for name in a b c; do
	until_true "$name has compared its tables" compared $name
	same "and has no problem" "$(status_field $name problem)" ""
done
of a setting set retention 1s
until_true "history expires by the corrected clocks" is a 0 "SELECT count(*) AS n FROM pi_instance WHERE finished_ms > 0"
of a job stop tick >/dev/null
for name in a b c; do kill_member $name; done
rm -rf a b c

# No jump is recorded here, so the node cannot know which of the two times is right.
set_clocks +2h
start a
until_true "a node starts with a wrong clock" agree a
run_job a tick >/dev/null
until_true "its schedule is ahead" schedule_is_ahead
set_clocks +0
until_true "status suggests the command" tells "clusterctl time correct"
of a token create brief --role read --ttl 1s >brief.token
output=$(of a time correct 2>&1) || fail "the time is not corrected"
has "the command warns of repeated times" "$output" "will fire again"
same "the problem is gone" "$(status_field a problem)" ""
has "clock shows the hybrid clock of that node" "$(of a clock -o json)" '{"node":"a","timestamp":'
until_true "the schedule follows" schedule_is_due
until_true "the token expires" refuses brief
finish
