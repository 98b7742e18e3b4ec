#!/bin/bash
# Queues, delays, keys and signals of workflow instances. queues.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
cd "$work" || exit 1

cat >test.flow <<F
process Note(word: Text) -> Text { exec = ["sh", "-c", "echo \$0 >>$work/notes; echo \$0", word]  stdout = text }
process Need(name: Text) -> () { exec = ["test", "-e", f"$work/{name}"]  retries = 1  backoff = 1ms }
process Gate(name: Text) -> () { exec = ["sh", "-c", "until [ -e $work/\$0 ]; do sleep 0.02; done", name] }
process Part() -> Number { exec = ["echo", "3.0"] }
workflow Say(word: Text) -> Text { Note(word) }
workflow Hold() -> () { signal("go") as () }
workflow Large() -> Number { len(each _ in range(5000) { sleep(0ms) }) }
workflow Now() -> Number { 1 }
workflow Fragile(name: Text) -> Text { Note(name) after Need(name) }
workflow Saga(name: Text) -> () { done = Note("do") undo (Note("undo") after Gate(name))  signal("go") as () after done }
workflow Broken(name: Text) -> () { done = Note("do") undo (Note("undo") after Gate(name))  Need("never") after done }
workflow Two() -> [Number] { first = signal("n") as Number  [first, (signal("n") as Number) after first] }
workflow ByText(order: Text) -> Bool { signal("paid", order) as Bool }
workflow ByNumber() -> Bool { signal("paid", Part()) as Bool }
workflow Greet(user: Text) -> Text { user }
F
start_node --exec-slots 4
ctl process register test.flow >/dev/null 2>err || fail "not registered: $(cat err)"

start() { ctl workflow start "$@"; }
phase() { sql "SELECT state || ' ' || coalesce(phase, '-') FROM pi_instance WHERE id = $1"; }
noted() { grep -qsx "$1" notes; }
take_notes() {
	paste -sd' ' notes
	rm notes
}
refused() { # WHAT PART COMMAND…
	ctl "${@:3}" >out 2>&1 && fail "$1 was accepted"
	has "$1 is refused" "$(cat out)" "$2"
}

head=$(start Hold --queue q)
one=$(start Say one --queue q)
dropped=$(start Say dropped --queue q)
start Now --queue q >/dev/null
two=$(start Say two --queue q --priority 100)
same "another queue is not held up" "$(start Now --queue other --wait)" 1
same "the first runs and the others wait" "$(phase "$head"), $(phase "$one")" "running -, running queued"
has "show has the phase" "$(ctl workflow show "$one" | tr -s ' ')" "phase queued"
same "list filters by queue and phase" "$(ctl workflow list --queue q --phase queued -o jsonl | wc -l)" 4
ctl workflow cancel "$dropped"
kill_node
start_node --exec-slots 4
same "cancelling one that waits lets nobody overtake" "$(phase "$two")" "running queued"
ctl workflow signal "$head" go
ctl workflow wait "$two" >/dev/null
same "they run in order after a crash" "$(take_notes)" "one two"
same "an idle queue leaves nothing behind" "$(sql "SELECT count(*) FROM queue_entry") $(sql "SELECT count(*) FROM timer")" "0 0"

fragile=$(start Fragile fixed --queue q)
head=$(start Hold --queue q)
start Say before --queue q >/dev/null
ctl workflow wait "$fragile" 2>/dev/null && fail "it did not fail"
ctl workflow retry "$fragile"
same "a retry waits" "$(phase "$fragile")" "running queued"
kill_node
start_node --exec-slots 4
ctl workflow signal "$head" go
ctl workflow wait "$fragile" 2>/dev/null && fail "it did not fail again"
same "a retry joins the tail" "$(take_notes)" before
same "attempts are numbered on after a retry" \
	"$(sql "SELECT json_extract(detail, '$.attempt') FROM pi_history WHERE instance = $fragile AND kind LIKE '%_failed'" | xargs)" "1 2 3 4"
same "the call counts the same attempts" "$(sql "SELECT attempts FROM pi_call WHERE instance = $fragile")" 4
touch fixed
has "--same-versions warns when it cannot hold" "$(ctl workflow retry "$fragile" --same-versions 2>&1)" "cannot be kept"
same "a retry in an empty queue runs" "$(ctl workflow wait "$fragile") $(take_notes)" '"fixed" fixed'

broken=$(start Broken undo-1 --queue q)
next=$(start Say next --queue q)
undoing() { [ "$(sql "SELECT count(*) FROM pi_call WHERE instance = $broken AND process = 'Gate'")" = 1 ]; }
until_true "the failure is being undone" undoing
same "the queue is held meanwhile" "$(phase "$next")" "running queued"
touch undo-1
ctl workflow wait "$next" >/dev/null
same "a failure frees the queue after its undos" "$(take_notes)" "do undo next"
start Fragile missing --key retriable --wait 2>/dev/null
ctl workflow retry --all --dry-run -o jsonl >out 2>err
same "a dry run lists what can be retried" "$(wc -l <out) $(grep -c retriable out)" "1 1"
has "and explains the others" "$(cat err)" "workflow $broken cannot be retried"

saga=$(start Saga undo-2)
until_true "the saga has begun" noted "do"
ctl workflow cancel "$saga"
same "a cancelling instance is shown as such" "$(phase "$saga")" "running cancelling"
has "also in the list" "$(ctl workflow list --phase cancelling)" "running (cancelling)"
touch undo-2
ctl workflow wait "$saga" 2>/dev/null
same "until it has ended" "$(phase "$saga")" "cancelled -"

late=$(start Saga x --delay 1h --queue q)
same "a delayed instance waits" "$(phase "$late")" "running delayed"
refused "showing its engine" "first step" workflow show "$late" --state
same "it does not hold its queue" "$(start Now --queue q --wait)" 1
ctl workflow cancel "$late"
same "its timer ends with it" "$(phase "$late") $(sql "SELECT count(*) FROM timer")" "cancelled - 0"
soon=$(start Two --delay 300ms --queue q)
ctl workflow signal "$soon" n 1
ctl workflow signal "$soon" n 2
same "a delayed instance keeps its signals" "$(ctl workflow wait "$soon")" "[1,2]"
same "it does not begin early" \
	"$(sql "SELECT min(called_ms) - i.started_ms >= 300 FROM pi_call, pi_instance i WHERE instance = id AND id = $soon")" 1
same "--at sets the time" "$(sql "SELECT due_ms FROM pi_instance WHERE id = $(start Now --at 2100-01-01)")" 4102444800000
same "a time in the past begins now" "$(start Now --at 2020-01-01 --wait)" 1
refused "a duration for --at" "use --delay" workflow start Now --at 2h
refused "a time with a delay" "not both" workflow start Now --at 2100-01-01 --delay 1s
refused "an empty queue name" "not empty" workflow start Now --queue ''
refused "a long queue name" "at most 256" workflow start Now --queue "$(printf '%0257d' 0)"

first=$(start Hold --key k)
same "an unfinished instance keeps its key" "$(start Hold --key k --reuse-key)" "$first"
has "a repeat in another queue warns" "$(start Hold --key k --queue q 2>&1)" "not in the queue"
refused "deleting an unfinished instance" "has not finished" workflow delete k
ctl workflow signal k go
second=$(start Hold --key k --reuse-key)
same "a finished one gives it up" "$(sql "SELECT id FROM pi_instance WHERE key = 'k'") $((second > first))" "$second 1"
ctl workflow delete "$first"
same "delete removes all rows" "$(sql "SELECT count(*) FROM pi_instance WHERE id = $first
	UNION SELECT count(*) FROM pi_history WHERE instance = $first UNION SELECT count(*) FROM pi_call WHERE instance = $first")" 0
refused "deleting it again" "no workflow" workflow delete "$first"
start Large --key large --wait >/dev/null
ctl workflow delete large
deleted() { [ "$(sql "SELECT count(*) FROM pi_instance WHERE process = 'Large'")" = 0 ]; }
same "a large instance loses its key immediately" "$(sql "SELECT count(*) FROM pi_instance WHERE key = 'large'")" 0
patience=60 until_true "and its rows soon" deleted
refused "reuse without a key" "needs a key" workflow start Now --reuse-key

box=$(start Two --key box --signal n --signal-value 1)
same "signal-with-start finds the instance" "$(start Two --key box --signal n --signal-value 2)" "$box"
same "both signals arrive" "$(ctl workflow wait "$box")" "[1,2]"
refused "a wrong signal" "expected Number" workflow start Two --key box --signal n --signal-value '"x"'
same "which starts nothing" "$(sql "SELECT id FROM pi_instance WHERE key = 'box'")" "$box"
same "a finished instance is replaced" "$(($(start Two --key box --signal n --signal-value 3) > box))" 1

text=$(start ByText 1042)
ctl workflow signal "$text" paid false --key other
refused "a missing key" "give the key" workflow signal "$text" paid true
ctl workflow signal "$text" paid true --key 1042
same "a key is read as a Text" "$(ctl workflow wait "$text")" true
has "an unconsumed signal is shown" "$(ctl workflow show "$text" -o json)" '"name":"paid","key":"other","value":false}]'
has "also in the table" "$(ctl workflow show "$text")" "unconsumed signal"
for key in 3 3e0 '"3"'; do
	same "the key $key matches 3.0" "$(start ByNumber --key n --signal paid --signal-key "$key" --signal-value true --wait)" true
done
refused "a word for a Number key" "must be a Number" workflow start ByNumber --key n --signal paid --signal-key '"x"'
refused "a needless key" "omit the key" workflow signal k go --key 1

first=$(start Now --key options --priority 3 --delay 1h --queue a)
same "a repeat with the same options is silent" "$(start Now --key options --priority 3 --delay 1h --queue a 2>&1)" "$first"
has "another priority warns" "$(start Now --key options --priority 4 2>&1)" "a different priority"
has "another delay warns" "$(start Now --key options --delay 2h 2>&1)" "a different delay"
has "another time warns" "$(start Now --key options --at 2020-01-01 2>&1)" "a different start time"
has "another queue warns" "$(start Now --key options --queue b 2>&1)" "not in the queue"
ctl workflow cancel "$first"
start Now --key past --at 2020-01-01 --wait >/dev/null
same "a repeat with the same time is silent" "$(start Now --key past --at 2020-01-01 --wait 2>&1)" 1
has "a start that waits warns too" "$(start Now --key past --priority 1 --wait 2>&1)" "a different priority"

greeted=$(start Greet ann --key event)
for parameter in 'lang: Text = "en"' 'lang: Text'; do
	echo "workflow Greet(user: Text, $parameter) -> Text { user + lang }" >greet.flow
	ctl process register greet.flow >/dev/null
	same "a repeat is recognized after adding $parameter" "$(start Greet ann --key event 2>&1)" "$greeted"
done
has "other arguments still warn" "$(start Greet bob de --key event 2>&1)" "different arguments"
for parameters in 'user: Text' 'user: Text, lang: Text = "en"'; do
	echo "job greet { type = batch  parameters = {$parameters}  exec = [\"true\"] }" >greet.flow
	ctl process register greet.flow >/dev/null
	same "a job with ($parameters) is dispatched once" "$(ctl job dispatch greet ann --key event 2>&1)" 1
done

same "metrics takes several instances" "$(ctl workflow metrics "$one" "$two" --format csv | cut -d, -f1 | xargs)" \
	"instance $one $one $two $two"
same "or a filter" "$(ctl workflow metrics -p Two --state completed --format json | wc -l)" 2
finish
