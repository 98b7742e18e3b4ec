#!/bin/bash
# A periodic job starts its workflow once for each due time while leaders are killed, and a leader that lacks a job's
# time zone says so. Usage: job_schedule.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=tests/cluster/lib/nodes.sh
. "$(dirname "$0")/../lib/nodes.sh"
# shellcheck source=tests/cluster/lib/job_words.sh
. "$(dirname "$0")/../lib/job_words.sh"

three_nodes
until_true "the cluster supports it" is a 1 "SELECT value >= 3 AS n FROM meta WHERE key = 'machine_version'"
job_file tick 'workflow Tick(n: Number, scheduled: Text) -> Number * Text { (n, scheduled after sleep(10ms)) }
job tick { type = periodic schedule = "@every 1s" workflow = Tick args = {n: 3} overlap = allow }'
tick=$(run_job a tick)
runs() { value_of "$1" "SELECT count(*) AS n FROM pi_instance WHERE state = 'completed'"; }
has_runs() { [ "$(runs "$1")" -ge "$2" ]; }
until_true "the workflow runs" has_runs a 1

until_true "there is a leader" agree a b c
victim=$leader
read -r other _ <<<"$(others_of "$victim")"
count=$(runs "$other")
kill_member "$victim"
until_true "the next leader continues" has_runs "$other" $((count + 2))
for name in $(others_of "$victim"); do kill_member "$name"; done
sleep 2.2 # at least two times are missed
for name in a b c; do restart "$name"; done
until_true "the cluster returns" agree a b c
caught_up() { is a 1 "SELECT next_ms > (julianday() - 2440587.5) * 86400000 AS n FROM job WHERE id = $tick"; }
until_true "the schedule catches up" caught_up
has "job status lists the runs" "$(of b job status tick)" "Newest runs"
of a job stop tick
until_true "the schedule stops" state_is a "$tick" stopped
due="unixepoch(args ->> 'scheduled')"
same "no time was started twice" "$(value_of a "SELECT count(*) - count(DISTINCT $due) AS n FROM pi_instance")" 0
same "no time was missed" "$(value_of a "SELECT max($due) - min($due) + 1 - count(*) AS n FROM pi_instance")" 0
for name in a b c; do kill_member "$name"; done

[ -f /usr/share/zoneinfo/UTC ] || { finish && exit; }
export TZDIR=$work/zones
mkdir -p "$TZDIR/Test"
cp /usr/share/zoneinfo/UTC "$TZDIR/Test/Zone"
start alone
job_file zoned 'job zoned { type = periodic schedule = "@every 1s" timezone = "Test/Zone" exec = ["false"] retries = 0 }'
zoned=$(run_job alone zoned)
job_is() { is alone 1 "SELECT $1 AS n FROM job WHERE id = $zoned"; }
until_true "a periodic job counts its failed runs" job_is "failed > 0"
kill_member alone
mv "$TZDIR/Test" "$TZDIR/Moved"
restart alone
until_true "a missing time zone is recorded" job_is "next_ms IS NULL AND error LIKE '%Test/Zone%'"
has "and shown" "$(of alone job status zoned)" "the schedule is suspended"
mv "$TZDIR/Moved" "$TZDIR/Test"
until_true "the schedule resumes when the zone is installed" job_is "next_ms IS NOT NULL AND error IS NULL"
of alone job stop zoned
until_true "it stops" state_is alone "$zoned" stopped
finish
