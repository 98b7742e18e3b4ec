#!/bin/bash
# Inspecting and controlling workflows on one node. workflow_operations.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
cd "$work" || exit 1

cat >test.flow <<F
process Note(word: Text) -> Text { exec = ["sh", "-c", "echo \$0 >>$work/notes; echo \$0", word]  stdout = text }
process Gate(name: Text) -> () {
  exec = ["sh", "-c", "echo \$0 >>$work/started; until [ -e $work/\$0 ]; do sleep 0.02; done", name]
  stdout = none  retries = 0  concurrency = 1
}
process Fragile() -> () { exec = ["test", "-e", "$work/fixed"]  stdout = none  retries = 0 }
process Train() -> () { exec = ["true"]  on = "gpu" }
process Remote() -> () { }
process Flaky() -> () { exec = ["false"]  backoff = 1h  backoff_max = 1h }
process Paced() -> () { exec = ["true"]  stdout = none  rate = "1/h" }
job stamp { type = batch  exec = ["echo", "1"] }
job greet { type = batch  parameters = {name: Text}  exec = ["echo", name] }
process Stamp() -> Number { job = stamp }
workflow Notes(words: [Text]) -> [Text] { each word in words { Note(word) } }
workflow Gated(name: Text) -> () { Gate(name) }
workflow Staged(name: Text) -> Text * Number { (Note(name), Stamp()) after Gate(name) }
workflow Blocked() -> [()] { [Train(), Remote(), Flaky(), Paced(), Paced(), sleep(1d), signal("go") as ()] }
workflow Breaks() -> () { Fragile() }
workflow BreaksToo() -> () { Fragile() }
workflow Two() -> [Number] { first = signal("n") as Number  [first, (signal("n") as Number) after first] }
workflow Undone() -> () { word = Note("done") undo Note("undone")  signal("go") as () after word }
workflow Drawn(x: Text) -> Text {
  first = Note(x) undo Note(first)
  all = each word in [first] { Note(word) }
  race {
    signal("a \\"b\\" <c>") as () -> Note(x) after all
    sleep(1h) -> try Note(first) else _ -> fail "no"
  }
}
workflow Echo(value: Json) -> Json { value }
workflow Open(value: Anything) -> Anything { value }
workflow Length(length: Duration) -> Duration { length }
F
start_node --exec-slots 1
ctl process register test.flow >/dev/null 2>err || fail "$(cat err)"

shows() { ctl workflow show "$1" | grep -q "$2"; }
listed() { ctl workflow list -o jsonl "$@" | sed 's/^{"id":\([0-9]*\).*/\1/' | xargs; }
started() { grep -qx "$1" started 2>/dev/null; }
# refused WHAT MESSAGE COMMAND…
refused() {
	local what=$1 message=$2
	shift 2
	ctl "$@" >out 2>err && fail "$what: it was accepted"
	has "$what" "$(cat err)" "$message"
}

# The only slot is taken while three instances line up.
ctl workflow start Gated first >/dev/null
until_true "the first step runs" started first
bulk=$(ctl workflow start Notes '["a","b","c"]')
ctl workflow start Notes '["x"]' >/dev/null
ctl workflow start Notes '["urgent"]' --priority 5 >/dev/null
second=$(ctl workflow start Gated first)
until_true "a call waits for a slot" shows "$bulk" 'no free slot'
until_true "a call waits for the concurrency limit" shows "$second" 'concurrency limit of 1'
touch first
ctl workflow wait "$bulk" >/dev/null
same "priority goes first, then instances take turns" "$(xargs <notes)" 'urgent a x b c'
refused "a priority out of range" 'between -1000 and 1000' workflow start Notes '[]' --priority 5000

ctl workflow start Blocked --key blocked >/dev/null
for reason in 'no node matches the tag gpu' 'no worker serves Remote' 'backoff after attempt 1' \
	'rate limit of 1 per 3600 s' 'sleeping for' 'the signal "go"' 'Paced  *done'; do
	until_true "show says: $reason" shows blocked "$reason"
done
has "open calls come first" "$(ctl workflow show blocked | tail -n 1)" ' done '
has "calls have time bars" "$(ctl workflow show blocked)" '░░░░'
has "JSON has the reason" "$(ctl workflow show blocked -o json)" '"reason":"no_worker"'

staged=$(ctl workflow start Staged second --key 42)
until_true "the gate runs" started second
ctl workflow pause key:42
touch second
until_true "a running step finishes while paused" shows "$staged" 'Gate  *done'
ctl workflow start Gated third --key rerun >/dev/null
until_true "a step runs before the crash" started third
until_true "its start is recorded" shows rerun 'Gate  *running'
kill_node
touch third
start_node --exec-slots 1
ctl workflow wait rerun >/dev/null
same "a rerun is counted" "$(sql "SELECT attempts, lost FROM pi_call WHERE args LIKE '%third%'")" '2|1'
has "a rerun is in the history" "$(ctl workflow history rerun)" attempt_lost
until_true "the rate window survives a restart" shows blocked 'rate limit'
same "a pause survives a restart" "$(ctl workflow show "$staged" | grep -c 'the workflow is paused')" 2
same "paused instances are listed" "$(listed --state paused)" "$staged"
ctl workflow resume "$staged"
same "a resumed instance continues" "$(ctl workflow wait "$staged")" '["second",1]'
refused "a finished instance cannot be paused" 'is completed' workflow pause "$staged"
refused "an unknown key" 'no workflow with the key "nope"' workflow show nope
ctl workflow terminate blocked
refused "a terminated instance" 'is cancelled: terminated' workflow wait blocked

for action in terminate cancel; do
	id=$(ctl workflow start Undone)
	until_true "there is something to undo" shows "$id" 'the signal "go"'
	ctl workflow pause "$id"
	ctl workflow $action "$id"
	ctl workflow wait "$id" 2>/dev/null
done
same "terminate skips the undo, and cancel runs it despite a pause" "$(tail -n 3 notes | xargs)" 'done done undone'

for name in Breaks BreaksToo Breaks; do ctl workflow start $name --wait 2>/dev/null; done
read -r last middle first <<<"$(listed --state failed)"
same "list by process" "$(listed --process Breaks)" "$last $first"
same "list by state and process" "$(listed --state failed -p BreaksToo)" "$middle"
time=$(sql "SELECT strftime('%Y-%m-%dT%H:%M:%f+01:00', (started_ms + 0.1) / 1000.0 + 3600, 'unixepoch') FROM pi_instance WHERE id = $middle")
same "list since a time" "$(listed --since "$time")" "$last $middle"
same "list until a time" "$(listed --until "$time" --since 1h --limit 1)" "$first"
same "list until an hour ago" "$(listed --until 1h)" ''
refused "an impossible date" 'such as 2026-03-01' workflow list --since 2026-02-30
touch fixed
same "a dry run lists" "$(ctl workflow retry --all -p Breaks --dry-run -o jsonl | wc -l) $(listed --state failed | wc -w)" '2 3'
same "retry --all prints the ids" "$(ctl workflow retry --all -p Breaks 2>/dev/null | xargs)" "$first $last"
ctl workflow wait "$first" >/dev/null || fail "a retried instance failed again"
same "other instances are left alone" "$(listed --state failed)" "$middle"

two=$(ctl workflow start Two)
for _ in 1 2; do ctl workflow signal "$two" n 1 --idempotency-key a || fail "a repeated signal is refused"; done
refused "a key with another value" 'key' workflow signal "$two" n 5 --idempotency-key a
echo 2 | ctl workflow signal "$two" n --file - --idempotency-key b
same "a repeated signal is delivered once" "$(ctl workflow wait "$two")" '[1,2]'
echo 2 | ctl workflow signal "$two" n --file - --idempotency-key b || fail "a repeat after the end is refused"

printf '\xef\xbb\xbf{"value": [1]}\r\n' >args.json
same "arguments from a file" "$(ctl workflow start Echo --args args.json --wait)" '[1]'
same "arguments from standard input" "$(echo '{"value": 2}' | ctl workflow start Echo --args - --wait)" 2
refused "endless arguments" 'larger than the limit' workflow start Echo --args /dev/zero
refused "malformed JSON" 'argument 1 (value) is not valid JSON: byte 7' workflow start Echo '{"a":1,}'
same "a plain word is still a string" "$(ctl workflow start Echo hello --wait)" '"hello"'
same "an open type takes malformed JSON" "$(ctl workflow start Open '[1,' --wait 2>err)" '"[1,"'
has "with a warning" "$(cat err)" 'is passed as a string'
same "a duration" "$(ctl workflow start Length 2m --wait)" 120000
refused "a malformed duration" 'such as 90s' workflow start Length soon

key='=1+1,"<script>'
ctl workflow start Echo '{"a":1,"b":2}' --key "$key" >/dev/null
same "a key with equal arguments" "$(ctl workflow start Echo '{"b": 2, "a": 1}' --key "$key" --wait 2>&1)" '{"a":1,"b":2}'
same "a key with other arguments" "$(ctl workflow start Echo 3 --key "$key" --wait 2>err || echo $?)" 1
has "is refused" "$(cat err)" 'with different arguments'
job=$(ctl job dispatch greet Ann --key greeting)
same "a job's key with equal arguments" "$(ctl job dispatch greet Ann --key greeting 2>&1)" "$job"
on_terminal() { script -qc "$(printf '%q ' "$CLUSTERCTL" --data-dir "$data" "$@")" /dev/null </dev/null; }
has "says so on a terminal" "$(on_terminal job dispatch greet Ann --key greeting)" "already started job $job, so no new job was started"
has "as does a workflow's" "$(on_terminal workflow start Echo '{"b":2,"a":1}' --key "$key")" 'no new workflow was started'
has "a job's key with other arguments" "$(ctl job dispatch greet Bob --key greeting 2>&1)" 'with different arguments'
echo 'process Limited() -> Number { job = stamp  concurrency = 1 }' >limited.flow
has "a limit that cannot apply" "$(ctl process register limited.flow 2>&1)" "error: \`concurrency\` does nothing here"

ctl workflow metrics "$bulk" --format csv >metrics.csv
same "metrics has the workflow and its calls" "$(sqlite3 :memory: '.import --csv metrics.csv m' \
	"SELECT kind, count(*), min(elapsed_ms + 0) > 0 FROM m GROUP BY kind")" $'process|3|1\nworkflow|1|1'
has "CSV has no formulas" "$(ctl workflow metrics "$key" --format csv)" ",\"'=1+1,\"\"<script>\","
has "HTML escapes user text" "$(ctl workflow metrics "$key" --format html)" '&#60;script&#62;'
has "the table has a critical path" "$(ctl workflow metrics "$bulk")" 'critical path: Note (3)'

ctl workflow graph Drawn -o json >graph.json
same "the graph follows the data" "$(sqlite3 :memory: "
	WITH node AS (SELECT value ->> 'id' AS id, value ->> 'label' AS label FROM json_each(readfile('graph.json'), '\$.nodes'))
	SELECT a.label || ' > ' || b.label || rtrim(' ' || (e.value ->> 'label')) AS edge
	FROM json_each(readfile('graph.json'), '\$.edges') AS e
	JOIN node AS a ON a.id = e.value ->> 'from' JOIN node AS b ON b.id = e.value ->> 'to' GROUP BY 1" | paste -sd,)" \
	'Note > Note,Note > Note after,Note > Note undo,Note > each,Note > result,Note > try,a "b" <c> > race,each > Note,'\
'race > Note arm 1,race > Note arm 2,sleep > race,try > fail failure,try > result ok,x > Note'
has "DOT escapes names" "$(ctl workflow graph Drawn)" 'label="signal a \"b\" <c>"'
has "Mermaid escapes names" "$(ctl workflow graph Drawn --format mermaid)" '{{"signal a #34;b#34; #60;c#62;"}}'
refused "a process has no graph" 'only a workflow' workflow graph Note
finish
