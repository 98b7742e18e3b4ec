#!/bin/bash
# Commands that people know from other tools: aliases, `job start`, `exec` by name, and lists that fit a screen.
# Usage: habits.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"

cd "$work" || exit 1
on_terminal() { script -qc "'$CLUSTERCTL' --data-dir '$data' $*" /dev/null </dev/null | tr -d '\r'; }
is() { [ "$(sql "$2")" = "$1" ]; }
web_runs() { is "$1" "SELECT count(*) FROM allocation JOIN job ON job.id = job WHERE name = 'web' AND allocation.state = 'running'"; }
start_node
until_true "the cluster has its version" is 1 "SELECT value >= 7 FROM meta WHERE key = 'machine_version'"

for version in 1 2; do
	echo "job web { type = service exec = [\"sleep\", \"600\"] env = {V: \"$version\"} update = {min_healthy: 0s} }" >web.flow
	{ ctl job run web.flow >/dev/null && ctl job rollout web --wait >/dev/null 2>&1; } || fail "version $version does not run"
done
{ ctl job revert web >/dev/null 2>&1 && ctl job scale web 2 && ctl job rollout web --wait >/dev/null 2>&1; } || fail "cannot revert"
until_true "two tasks run" web_runs 2
same "starting an active job changes nothing" "$(ctl job start web)" "1  web@1  unchanged"
echo 'job web { type = service exec = ["false"] }' >web.flow
{ ctl job run web.flow >/dev/null && ! ctl job rollout web --wait >/dev/null 2>&1; } || fail "a bad update does not fail"
ctl job stop web --wait
same "a stopped job shows its last version" "$(sql "SELECT version FROM job WHERE id = 1")" 3
rm web.flow
same "a stopped job starts with the last version that worked" "$(ctl job start web)" "2  web@1  started"
until_true "and with its number of tasks" web_runs 2
has "stopping the old job names the new one" "$(ctl job stop 1 2>&1; echo "exit $?")" "still runs as job 2; to stop that, run: clusterctl job stop web
exit 0"
has "another version is refused while it runs" "$(ctl job start web@2 2>&1)" "job revert"
has "an unknown job is refused" "$(ctl job start wbe 2>&1)" "there is no job"

# shellcheck disable=SC2016
same "exec takes a name, and passes options on" "$(ctl exec web sh -c 'echo $V $0' --version </dev/null)" "1 --version"
same "and a task" "$(ctl job exec web --task 1 -i -- printenv CLUSTERD_TASK </dev/null)" 1
same "allocation exec passes them on" "$(ctl allocation exec web echo a --help </dev/null)" "a --help"
has "other commands refuse the line" "$(ctl lock x python --version 2>&1)" "put -- before"
same "--version is ours after a program too" "$(ctl submit ./program --version 2>warning; echo $?)" "$(ctl --version; echo 0)"
has "with a warning" "$(cat warning)" "put -- before"

for words in "node list" "nodes" "get nodes" "node describe"; do
	# shellcheck disable=SC2086
	same "$words" "$(ctl $words)" "$(ctl node status)"
done
for name in one two; do echo value | ctl secret put $name; done
same "show picks a row of a list" "$(ctl secret show two -o jsonl | cut -d, -f1)" '{"name":"two"'
ctl secret inspect three 2>/dev/null && fail "a row that is missing is no error"

cat >jobs.flow <<'END'
job tick { type = periodic schedule = "@every 1s" exec = ["true"] }
job crash { type = service exec = ["false"] health = {exec: ["false"]} }
job report { parameters = {day: "never"} exec = ["echo", day] }
END
ctl setting set problem_after 3s
{ ctl job run jobs.flow >/dev/null && id=$(ctl job dispatch report monday --wait); } || fail "cannot run the jobs"
again=$(ctl job start "$id" | cut -d' ' -f1)
ctl job wait "$again"
same "a batch job starts with its arguments" "$(ctl job logs "$again")" monday
until_true "the schedule has runs" is 1 "SELECT count(*) > 1 FROM job WHERE name = 'tick' AND parent IS NOT NULL"
until_true "the service crashes" is 1 "SELECT count(*) FROM problem WHERE kind = 'service_unhealthy'"
has "a run cannot be started" "$(ctl job start "$(sql 'SELECT max(id) FROM job WHERE parent')" 2>&1)" "start that instead"
same "a terminal gets one row for a schedule" "$(on_terminal job list | grep -c ' tick ')" 1
same "a program gets every run" "$(($(ctl job list --name TIC --type batch | wc -l) > 2))" 1
has "the list has the verdict of the problems" "$(on_terminal ps | grep ' crash ')" unhealthy
same "which is a filter" "$(ctl job list --state unhealthy -o jsonl | grep -c '"name":"crash".*"health":"unhealthy"')" 1
ctl job pause tick >/dev/null 2>&1
has "a paused schedule is listed so" "$(on_terminal job list | grep ' tick ')" paused
ctl job stop tick --wait
has "starting it again warns of the pause" "$(ctl job start tick 2>&1)" "job resume tick"
has "which lasts" "$(on_terminal job list | grep ' tick ')" paused
{ ctl job resume tick && ctl job stop tick --wait && ctl job start tick; } >/dev/null 2>&1 || fail "cannot resume"
same "until it is resumed" "$(sql "SELECT count(*) FROM schedule WHERE paused")" 0
same "a job that was started again has one row" "$(on_terminal job list | grep -c ' web ')" 1
has "job status has the problem" "$(ctl job status crash)" "service_unhealthy crash"
has "and so has status" "$(on_terminal status)" "service_unhealthy crash"
same "other tools' spellings of options work" "$(ctl job list -verbose -json -name crash | grep -c crash)" 1
long=$(printf 'n%.0s' $(seq 62))
echo "job $long { exec = [\"true\"] }" >long.flow
ctl job run long.flow >/dev/null
same "a list shortens a long cell" "$(on_terminal job list | grep -c "$long")" 0
for option in --no-trunc -verbose "-o wide"; do
	same "but not with $option" "$(on_terminal job list "$option" | grep -c "$long")" 1
done
ctl logs deployment/crash -t >/dev/null || fail "logs refuses the habits of kubectl"

ctl setting set problem_after 1h
echo 'job dead { type = service exec = ["false"] retries = 0 }' >dead.flow
failed() { is "$1" "SELECT count(*) FROM problem WHERE kind = 'service_failed' AND acknowledged_until_ms IS NULL"; }
ctl job run dead.flow >/dev/null
until_true "a service fails" failed 1
{ ctl problems acknowledge job_failed dead && ctl job start dead >/dev/null; } || fail "cannot start it again"
until_true "its next failure is not acknowledged" failed 1
ctl job stop dead
until_true "and ends as soon as it is stopped" is 0 "SELECT count(*) FROM problem WHERE subject = 'dead'"
ctl job stop tick && ctl job stop crash && ctl job stop web --wait

echo 'workflow Main(n: Number) -> Number { n }' >main.flow
ctl process register main.flow >/dev/null
same "blank lines are skipped" "$(printf '\xef\xbb\xbf{"n": 1}\r\n \r\n{"n": 2}\n\n' | ctl workflow start Main --each - --key k | wc -l)" 2
same "and keys have the numbers of lines" "$(sql "SELECT group_concat(key) FROM (SELECT key FROM pi_instance ORDER BY id)")" k-1,k-3
has "a refusal names the line" "$(printf '{"n": 1}\n\n{"m": 1}\n' | ctl workflow start Main --each - 2>&1)" "line 3: "
has "and the encoding" "$(echo '{"n": 1}' | iconv -t UTF-16LE | ctl workflow start Main --each - 2>&1)" "save the file as UTF-8"
same "Temporal's option names an instance" "$(ctl workflow wait --workflow-id k-3)" 2
truncate -s 300M large
has "a large file is refused" "$(ctl workflow start Main --each large 2>&1)" "larger than the limit"
has "a long line is refused" "$(ctl workflow start Main --each - < <(cat large) 2>&1)" "line 1 is longer"

for i in $(seq 201); do echo "job p_$i { exec = [\"true\"] project = {name: \"p\", service: \"s$i\"} }"; done >project.flow
same "job run takes more services than compose up" "$(ctl job run project.flow 2>warning | wc -l)" 201
has "with a warning" "$(cat warning)" "project p has more than 200 services"
stop_node
finish
