#!/bin/bash
# The Kafka extension, with kcat as the other client.   kafka.sh CLUSTERD CLUSTERCTL KAFKA_MOCK KAFKA_LAG
# CLUSTERD_TEST_KAFKA_BROKERS=HOST:PORT selects a real broker, which must create topics on demand and is never taken down.
# shellcheck disable=SC2034,SC2154 # variables shared with the sourced files
CLUSTERD=$1 CLUSTERCTL=$2 MOCK=${3:-} LAG=${4:-}
if [ -z "$MOCK" ] || ! command -v kcat >/dev/null; then
	echo "skipped: librdkafka or kcat is not installed"
	exit 77
fi
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=/dev/null
. "$here/nodes.sh"
patience=40
export KCAT_CONFIG=/dev/null

brokers=${CLUSTERD_TEST_KAFKA_BROKERS:-}
mock=
if [ -z "$brokers" ]; then
	coproc MOCKED { exec "$MOCK"; }
	mock=$MOCKED_PID
	read -r brokers <&"${MOCKED[0]}"
fi
prefix=clusterd-test-$$-$RANDOM

broker() { # down|up
	[ -z "$mock" ] || { echo "$1" >&"${MOCKED[1]}" && read -r <&"${MOCKED[0]}"; } || fail "the mock broker has ended"
}
kafka() { kcat -q -b "$brokers" "$@"; }
send() { # TOPIC MESSAGE...: all to one partition
	printf '%s\n' "${@:2}" | kafka -P -t "$prefix.$1" -p 0 || fail "kcat cannot write to $1"
}
follow() { # TOPIC FORMAT OPTION...
	kcat -q -b "$brokers" -E -u -o beginning -X reconnect.backoff.max.ms=500 -X fetch.wait.max.ms=100 \
		-f "$2" "${@:3}" "$prefix.$1" >"$work/$1" 2>>"$work/kcat.log" &
}
uncommitted() { [ "$("$LAG" "$brokers" "${3:-$prefix.bridge}" "$prefix.$1")" = "$2" ]; } # TOPIC COUNT [GROUP]
load() { of "$1" extension load kafka "brokers=$brokers" "prefix=$prefix" processes=Double,Length "${@:2}" >/dev/null; }
metric() { of "$1" stats -o json | sed -n "s/.*\"extension_kafka_$2\":\([0-9]*\).*/\1/p"; }
metric_is() { [ "$(metric "$1" "$2")" = "$3" ]; }
query() { of "${2:-w}" sql "$1" | sed '1d; s/^ *//; s/ *$//'; } # SQL [NODE]
query_is() { [ "$(query "$1")" = "$2" ]; }
ended() { query_is "SELECT state || ' ' || coalesce(result, '') FROM pi_instance WHERE key = '$1'" "$2"; }
lines_in() { [ "$(wc -l <"$work/$1")" -ge "$2" ]; }
call_for() { grep "\"input\":{\"n\":$1}" "$work/Assignment" | cut -d'"' -f4 | uniq | sed -n "${2:-1}p"; } # N [NTH]
assigned() { [ -n "$(call_for "$@")" ]; }
resident_kb() { awk '/^VmRSS/ { print $2 }' "/proc/${pid_of[$1]}/status"; }
caught_up() { metric_is w position "$(query 'SELECT max(seq) FROM pi_history')"; }

cat >"$work/kafka.flow" <<'END'
process Double(n: Number) -> Number { retries = 3  backoff = 50ms }
process Length(text: Text) -> Number
workflow Twice(n: Number) -> Number { Double(n) }
workflow Measure(text: Text) -> Number { Length(text) }
workflow Echo(text: Text) -> Text { text }
workflow Collect() -> [Number] {
  first = signal("number") as Number
  second = (signal("number") as Number) after first
  [first, second]
}
END
start a --expect 3
start b --expect 3 --join "$(address_of a)"
start c --expect 3 --join "$(address_of a)"
start w --role agent --join "$(address_of a)"
exists() { kafka -L -t "$prefix.$1" -X allow.auto.create.topics=true | grep 'partition 0, leader [0-9]' >/dev/null; }
for topic in Command SequenceRequest Assignment Results DeadLetter; do
	until_true "the broker creates the topic $topic" exists $topic
done
follow Assignment '%s\n' -G "$prefix.workers"
follow Results '%k %s\n' -C -t
follow DeadLetter '%s <- %h\n' -C -t
until_true "the servers have a leader" agree a b c
of w status --wait >/dev/null || fail "the agent does not get ready"
of w process register "$work/kafka.flow" >/dev/null || fail "the definitions are refused"

# Options

has "there is no default broker" "$(of w extension load kafka 2>&1)" "brokers is required"
has "an unknown option is refused" "$(load w broker=x 2>&1)" "unknown option broker"
has "so is a bad number" "$(load w concurrency=0 2>&1)" "from 1 to 5000"
echo "enable.auto.offset.store = true" >"$work/properties"
has "and a property that would lose messages" "$(load w "properties=$work/properties" 2>&1)" "cannot be set"
echo isolation.level=read_uncommitted >"$work/properties"
has "loading warns of a risky one" \
	"$(prefix=$prefix-unused load w "properties=$work/properties" results=false 2>&1)" "aborted transactions take effect"
of w extension unload kafka
same "clusterd does not link librdkafka" "$(ldd "$CLUSTERD" | grep -c rdkafka)" 0

first=$leader
load "$first" takeover_ms=3000 || fail "the extension does not load"
until_true "the leader runs the bridge" metric_is "$first" active 1
load w takeover_ms=6000 || fail "the extension does not load on an agent"

# Commands, duplicates and malformed messages

send Command '{"start":"Twice","arguments":{"n":1},"id":"one"}' '{"start":"Twice","arguments":{"n":1},"id":"one"}' \
	'not JSON' $'{"start":"Echo","id":"\xff"}' '{"start":"Missing"}' '{"start":"Twice","arguments":{"n":"x"}}' \
	'{"start":"Twice","args":{}}' '{"signal":"number","instance":"nobody"}' '{"start":"Echo","id":"\ud800"}' \
	$'\xef\xbb\xbf { "\\u0073tart" : "Collect", "id": "\\ud83d\\ude00", "arguments": null } ' \
	'{"signal":"number","instance":"😀","value":1.50,"id":"s1"}' '{"signal":"number","instance":"😀","value":1.50,"id":"s1"}' \
	'{"start":"Collect","id":"other"}' '{"signal":"number","instance":"other","value":7,"id":"s1"}' \
	'{"signal":"number","instance":"other","value":8}' \
	'{"start":"Echo","arguments":{"text":"no \"id\"\n"}}' \
	'{"start":"Twice","arguments":{"n":2},"id":"two"}' '{"start":"Twice","arguments":{"n":3},"id":"three"}'
until_true "a call reaches a consumer group" assigned 1
until_true "so does the last one" assigned 3
has "attempts count from 1" "$(head -n 1 "$work/Assignment")" '"attempt":1,'
same "a repeated start takes effect once" "$(query 'SELECT count(*) FROM pi_instance')" 6
until_true "two instances may get signals with the same id" ended other "completed [7,8]"
until_true "malformed commands become dead letters" lines_in DeadLetter 7
has "with their reason and origin" "$(grep -a '^not JSON' "$work/DeadLetter")" \
	"error=the message is not a valid JSON object in UTF-8,topic=$prefix.Command,partition=0,offset=2"
has "a refused escape is named" "$(grep -a ud800 "$work/DeadLetter")" "lone surrogate"
has "a misspelled member is named" "$(cat "$work/DeadLetter")" 'unknown or repeated member "args"'

failure="{\"call\":\"$(call_for 1)\",\"error\":\"try again\"}"
send SequenceRequest "$failure"
until_true "a failed call is assigned again" assigned 1 2
success="{\"call\":\"$(call_for 1 2)\",\"output\":2,\"metadata\":{\"by\":\"kcat\"}}"
send SequenceRequest "$failure" "$failure" "$failure" "{\"call\":\"$(call_for 1 2)\",\"heartbeat\":true}" \
	'{"output":1}' '{"call":"999.1.1","output":1}' "$success" "$success"
until_true "repeated failures do not use up its retries" ended one "completed 2"
until_true "duplicate and unknown results are ignored" metric_is "$first" results_ignored 5
until_true "a malformed result becomes a dead letter" lines_in DeadLetter 8
send SequenceRequest "{\"call\":\"$(call_for 3)\",\"error\":\"no\",\"retry\":false}"
until_true "a worker can fail a call for good" ended three failed
until_true "the offsets of commands are committed" uncommitted Command 0
until_true "the position advances" metric_is "$first" position "$(query 'SELECT max(seq) FROM pi_history')"
position=$(metric "$first" position)

# The leader, which runs the bridge, is killed, and the broker is unavailable

until_true "a call is open" assigned 2
kill_member "$first"
send SequenceRequest "{\"call\":\"$(call_for 2)\",\"output\":4}"
send Command '{"start":"Twice","arguments":{"n":4},"id":"four"}' \
	'{"signal":"number","instance":"😀","value":12345678901234567890}'
broker down
# The bridge holds the first page that it reads. This makes it a small one, read before the measurement.
of w workflow start Echo small >/dev/null || fail "a workflow does not start"
until_true "the agent takes over" metric_is w active 1
{ printf '{"text":"' && head -c 800000 /dev/zero | tr '\0' x && printf '"}'; } >"$work/large.json"
echo_large() { of w workflow start Echo --args "$work/large.json" >/dev/null || fail "a workflow does not start"; }
for _ in 1 2 3; do echo_large; done
before=$(resident_kb w)
for _ in $(seq 12); do echo_large; done
if [ -n "$mock" ]; then
	growth=$(($(resident_kb w) - before))
	echo "# 19 MB of events without a broker: the resident size grew by $growth KiB, $(metric w queued_bytes) bytes are queued"
	# A sanitizer keeps freed memory.
	ldd "$CLUSTERD" | grep -q 'lib[at]san' || [ "$growth" -lt 6000 ] || fail "the backlog is kept in memory"
	[ "$(metric w queued_bytes)" -le $((16 << 20)) ] || fail "the producer's queue exceeds its limit"
	same "the position waits for the broker" "$(of w kv get "kafka/$prefix/position")" "$position"
	has "the outage is logged" "$(grep kafka "$work/w.log")" "$brokers"
fi
broker up
until_true "a result sent during the takeover counts" ended two "completed 4"
until_true "each signal arrived once, in order, with its digits" \
	query_is "SELECT result = '[1.50,12345678901234567890]' FROM pi_instance WHERE key = '😀'" 1
until_true "a start sent during the takeover is assigned" assigned 4
send SequenceRequest "{\"call\":\"$(call_for 4)\",\"output\":8}"
until_true "and completes" ended four "completed 8"

{ printf '{"text":"' && head -c 1040000 /dev/zero | tr '\0' x && printf '"}'; } >"$work/large.json"
has "arguments too large for Kafka fail the call" \
	"$(of w workflow start Measure --args "$work/large.json" --wait 2>&1)" "do not fit in a Kafka message"

# More messages than fit in a window or a page, in all partitions

scatter() { kafka -P -t "$prefix.$1" -X sticky.partitioning.linger.ms=0; }
served=$(wc -l <"$work/Assignment")
serve_burst() {
	local count
	count=$(wc -l <"$work/Assignment")
	head -n "$count" "$work/Assignment" | tail -n "+$((served + 1))" |
		sed 's/"input":{"n":\([0-9]*\)}/"output":\1/' | scatter SequenceRequest
	served=$count
	query_is "SELECT count(*) FROM pi_instance WHERE key = 'burst' || result" 300
}
seq 1001 1300 | sed 's/.*/{"start":"Twice","arguments":{"n":&},"id":"burst&"}/' | scatter Command
until_true "each call of a burst gets its own result" serve_burst
send Command '{"start":"Twice","arguments":{"n":5},"id":"five"}'
until_true "one more call is assigned" assigned 5
send SequenceRequest "{\"call\":\"$(call_for 5)\",\"output\":\"ten\"}"
until_true "an output of the wrong type fails the attempt" assigned 5 2
send SequenceRequest "{\"call\":\"$(call_for 5 2)\",\"output\":10}"
until_true "and the next one completes the call" ended five "completed 10"
send Command '{"start":"Double","arguments":{"n":6},"id":"six","labels":{"team":"a"},"priority":-7}' \
	'{"cancel":"six","id":"c"}' '{"cancel":"six","id":"c"}' '{"cancel":"five","priority":1}' \
	'{"start":"Collect","priority":1001}' '{"start":"Collect","priority":"high"}' '{"start":"Collect","labels":{"a":1}}'
until_true "a cancellation follows the start of its instance" ended six cancelled
same "a start has its priority and labels" "$(of w workflow list --label team=a -o json | grep -c '"six"') $(
	query "SELECT priority FROM pi_instance WHERE key = 'six'")" "1 -7"
until_true "wrong priorities and labels become dead letters" lines_in DeadLetter 12
until_true "the bridge catches up" caught_up

# Without a quorum nothing takes effect, so no offset is committed

until_true "all earlier offsets are committed" uncommitted Command 0
read -r server other <<<"$(others_of "$first")"
kill -STOP "${pid_of[$other]}"
send Command '{"start":"Echo","arguments":{"text":"late"},"id":"late"}'
sleep 1.5
uncommitted Command 1 || fail "an offset is committed before its effect"
until_true "the bridge stops when it cannot renew its lease" grep -q "this node does not run the bridge" "$work/w.log"
uncommitted Command 1 || fail "an offset is committed when the bridge stops"
kill -CONT "${pid_of[$other]}"
until_true "the offset follows the effect" uncommitted Command 0
until_true "which is not lost" ended late 'completed "late"'
until_true "the offsets of results are committed" uncommitted SequenceRequest 0

# The Results topic has the whole history

last=$(query 'SELECT max(seq) FROM pi_history' "$server")
compare_history() {
	python3 - "$work/$server/catalog.db" "$work/Results" "$position" 2>"$work/node.log" <<'END'
import json, sqlite3, sys
catalog = sqlite3.connect(f"file:{sys.argv[1]}?mode=ro", uri=True)
catalog.row_factory = sqlite3.Row
seen, newest = {}, {}
for line in open(sys.argv[2], encoding="utf-8"):
    key, text = line.split(" ", 1)
    event = json.loads(text)
    assert event.pop("cluster"), "an event does not name its cluster"
    assert key == str(event["instance"]), "an event is not keyed by its instance"
    if event["seq"] in seen:
        assert event["seq"] > int(sys.argv[3]), "the takeover did not resume at the stored position"
        continue
    assert event["seq"] > newest.get(key, 0), "events are out of order"
    seen[event["seq"]], newest[key] = event, event["seq"]
for row in catalog.execute("SELECT e.*, key AS instance_key FROM pi_event e JOIN pi_instance ON id = instance"):
    expected = dict(row)
    for name in "args", "result", "detail":
        expected[name] = expected[name] and json.loads(expected[name])
    if len(row["args"] or "") > 1000000:
        expected.update(args=None, result=None, error=None, detail=None, truncated=True)
    assert seen.pop(row["seq"], None) == expected, f"event {row['seq']} is missing or differs"
assert not seen, "events were invented"
END
}
until_true "the last event is published" grep -q "{\"seq\":$last," "$work/Results"
patience=10 until_true "every event is published, in order for each instance" compare_history
same "nothing else became a dead letter" "$(sort -u "$work/DeadLetter" | wc -l)" 12

# Another consumer group makes the bridge read every message again

of w extension unload kafka >/dev/null || fail "the extension does not unload"
printf '# a comment\r\ngroup.id = %s.again\r\n' "$prefix" >"$work/properties"
load w "properties=$work/properties" results=false || fail "the extension does not load again"
until_true "all commands are consumed again" uncommitted Command 0 "$prefix.again"
until_true "and all results" uncommitted SequenceRequest 0 "$prefix.again"
same "with no effect" "$(query 'SELECT max(seq) FROM pi_history')" "$last"
same "and only the same dead letters" "$(metric w dead_letters)" 12

# Retention deletes events that were not published

of w workflow purge --force >/dev/null 2>&1
of w workflow start Echo gone --wait >/dev/null
deleted=$(query 'SELECT max(seq) FROM pi_history')
of w setting set retention 1s >/dev/null
until_true "retention deletes the history" query_is 'SELECT count(*) FROM pi_history' 0
of w setting set retention 1d >/dev/null
of w extension unload kafka >/dev/null
load w
of w workflow start Echo kept --wait >/dev/null
until_true "the gap is announced" grep -qxF "gap {\"seq\":$deleted,\"kind\":\"gap\",\"first_seq\":$((last + 1))}" "$work/Results"
until_true "and counted" metric_is w events_missed $((deleted - last))
until_true "later events follow" grep -q '"result":"kept"' "$work/Results"

# Closing the Kafka clients does not depend on the broker

broker down
of w workflow start Echo unsent --wait >/dev/null
timeout=$((10 * slowness))s of w extension unload kafka >/dev/null || fail "unloading waits for the broker"
load w || fail "loading waits for the broker"
until_true "the bridge starts without a broker" metric_is w active 1
of w setting set problem_after 0s >/dev/null
[ -z "$mock" ] || until_true "which is a problem of its topics" \
	query_is "SELECT kind FROM problem WHERE subject = 'kafka/$prefix.Command' AND cause LIKE '%$brokers%'" extension_failing
stop_member w || fail "the node does not stop cleanly"
finish
