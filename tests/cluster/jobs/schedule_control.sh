#!/bin/bash
# Every scheduled time is run or recorded as skipped: across a pause, an outage, an update and a backfill. `overlap`
# holds during undos and retries. Usage: schedule_control.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=tests/cluster/lib/nodes.sh
. "$(dirname "$0")/../lib/nodes.sh"
# shellcheck source=tests/cluster/lib/job_words.sh
. "$(dirname "$0")/../lib/job_words.sh"

start a
until_true "the cluster supports it" is a 1 "SELECT value >= 4 AS n FROM meta WHERE key = 'machine_version'"
run() { job_file "$1" "$2" && run_job a "$1"; } # NAME TEXT
holds() { is a 1 "SELECT $1 AS n"; }
skips() { holds "EXISTS (SELECT 1 FROM schedule_skip WHERE job = $1 AND reason = '$2' AND count >= ${3:-1})"; }
due="unixepoch(args ->> 'scheduled')"
# JOB: its runs and skipped times add up to the seconds from its first run to its next time.
adds_up() {
	holds "(SELECT next_ms / 1000 FROM job WHERE id = $1) - (SELECT min($due) FROM job WHERE parent = $1)
		= (SELECT count(*) FROM job WHERE parent = $1) + (SELECT total(count) FROM schedule_skip WHERE job = $1)"
}
load='workflow Load(n: Number, scheduled: Text) -> Number * Text { (n, scheduled after sleep(100ms)) }'
every='type = periodic schedule = "@every 1s" workflow = Load'
all=$(run all "$load job all { $every args = {n: 1} }")
recent=$(run recent "job recent { $every args = {n: 1} catch_up = false }")
until_true "both run" holds "(SELECT count(DISTINCT parent) FROM job) = 2"

of a job pause all
until_true "a paused job skips its times" skips "$all" paused 2
kill_member a
restart a
until_true "the node returns" agree a
has "the pause outlasts a restart, and is shown" "$(of a job status all)" "The schedule is paused"
same "its times make one row" "$(of a job skipped all | grep -c paused)" 1
of a job resume all
resumed=$(value_of a "SELECT max(id) AS n FROM job")
until_true "it runs again" holds "(SELECT max(id) FROM job WHERE parent = $all) > $resumed"

kill_member a
sleep 3.2 # three times are missed
restart a
until_true "the node returns" agree a
run all "job all { $every args = {n: 2} }" >/dev/null
until_true "without catch-up, missed times are skipped" skips "$recent" missed 2
until_true "the updated job catches up" holds "(SELECT next_ms / 1000 >= unixepoch() FROM job WHERE id = $all)"
! skips "$all" missed || fail "a job that catches up has skipped a missed time"
adds_up "$all" || fail "times of the updated job are neither run nor skipped"
adds_up "$recent" || fail "times of the job without catch-up are neither run nor skipped"
of a job stop recent

job_file changed 'workflow Load(other: Text) -> Text { other }'
has "a workflow that would break its schedule warns" "$(of a process register "$work/jobs/changed.flow" 2>&1)" \
	"the periodic job all cannot start this version of Load"
of a job stop all

daily=$(run daily "$load job daily { type = periodic schedule = \"0 2 29 2 *\" workflow = Load args = {n: 3} }")
has "a backfill in the future is refused" "$(of a job backfill daily --from 2020-01-01 --to 2999-01-01 2>&1)" "in the past"
has "and one without a time" "$(of a job backfill daily --from 2021-01-01 --to 2022-01-01 2>&1)" "no time in this period"
has "a date that leaves out the day's run is a warning" "$(of a job backfill daily --from 2020-02-29 --to 2020-02-29 2>&1)" \
	"leaves out that day's runs from 2020-02-29T02:00:00Z on"
same "a day without a run is none" "$(of a job backfill daily --from 2020-02-01 --to 2020-02-28 2>&1 | grep -c warning)" 0
same "a backfill queues its times" "$(of a job backfill daily --from 2012-02-29T02:00:00Z --to 2020-02-29T02:00:00Z)" \
	"queued 3 runs"
until_true "they run" is a 3 "SELECT completed FROM job WHERE id = $daily"
same "in order" "$(value_of a "SELECT substr(args ->> 'scheduled', 1, 4) AS y FROM job WHERE parent = $daily" | xargs)" \
	"2012 2016 2020"
overlaps="SELECT count(*) AS n FROM job AS x JOIN job AS y ON x.parent = y.parent AND x.id < y.id
	AND CASE WHEN y.instance IS NULL THEN coalesce(x.finished_ms > y.submitted_ms, 1)
	ELSE y.started_ms IS NOT NULL AND coalesce(x.finished_ms > y.started_ms, 1) END"

gate="process Gate() -> () { exec = [\"test\", \"-e\", \"$work/open\"] retries = 0 }"
run daily "$gate workflow Held() -> () { sleep(1h) after Gate() }
job daily { type = periodic schedule = \"0 2 29 2 *\" workflow = Held }" >/dev/null
has "a backfill that is queued warns too" "$(of a job backfill daily --from 2012-01-01 --to 2020-02-29 2>&1)" "leaves out"
until_true "two runs fail" is a 2 "SELECT failed FROM job WHERE id = $daily"
read -r one two < <(value_of a "SELECT instance FROM job WHERE parent = $daily AND state = 'failed'" | xargs)
touch "$work/open"
of a workflow retry "$one" >/dev/null || fail "a failed run cannot be retried"
of a workflow retry "$two" >/dev/null || fail "a second failed run cannot be retried"
is a queued "SELECT phase FROM pi_instance WHERE id = $two" || fail "a retry is a run, so the second one must wait"
of a job backfill daily --from 2012-01-01 --to 2017-01-01 >/dev/null
has "only one backfill waits" "$(of a job backfill daily --from 2012-01-01 --to 2017-01-01 2>&1)" "in progress"
of a job backfill daily --cancel
skips "$daily" "backfill cancelled" 2 || fail "a cancelled backfill is not recorded"
of a job stop daily

stage=$(run stage "process Take() -> () { exec = [\"sh\", \"-c\", \"echo take >>$work/log\"] }
process Release() -> () { exec = [\"sh\", \"-c\", \"until [ -e $work/go ]; do sleep 0.1; done; echo release >>$work/log\"] }
workflow Stage() -> () { taken = Take() undo Release()  sleep(1h) after taken }
job stage { type = periodic schedule = \"@every 2s\" workflow = Stage overlap = replace }")
until_true "times pass while a replaced run is undone" skips "$stage" overlap
touch "$work/go"
until_true "the next run starts" holds "(SELECT count(*) FROM job WHERE parent = $stage) > 1"
of a job stop stage

held=$(run held "process Book() -> () { exec = [\"true\"] }
process Refund() -> () { exec = [\"touch\", \"$work/refunded\"] }
workflow Trip() -> () { booked = Book() undo Refund()  sleep(1h) after booked }
job held { type = periodic schedule = \"0 2 29 2 *\" workflow = Trip }")
of a job dispatch held >/dev/null
trip=$(value_of a "SELECT instance FROM job WHERE parent = $held")
until_true "the run has something to undo" holds "EXISTS (SELECT 1 FROM pi_call WHERE instance = $trip AND state = 'done')"
of a workflow pause "$trip" || fail "a run cannot be paused"
of a job stop "$held"
until_true "stopping a paused run cancels it" is a cancelled "SELECT state FROM pi_instance WHERE id = $trip"
[ -e "$work/refunded" ] || fail "the undo of a paused run did not run"
until_true "all jobs stop" is a 0 "SELECT count(*) AS n FROM job WHERE finished_ms IS NULL"
same "no two runs of a job overlapped" "$(value_of a "$overlaps")" 0
holds "NOT EXISTS (SELECT job FROM schedule UNION SELECT job FROM schedule_queue UNION SELECT job FROM schedule_skip)" ||
	fail "a stopped schedule has left rows"
finish
