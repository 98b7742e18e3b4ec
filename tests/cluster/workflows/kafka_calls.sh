#!/bin/bash
# The Kafka bridge: the keys of instances in its events, malformed results, the slots of each process, versions and outcomes.
#   kafka_calls.sh CLUSTERD CLUSTERCTL KAFKA_MOCK
# shellcheck disable=SC2034,SC2154 # variables shared with the sourced files
CLUSTERD=$1 CLUSTERCTL=$2 MOCK=${3:-}
. "$(dirname "$0")/../lib/node.sh"
[ -n "$MOCK" ] || { echo "skipped: librdkafka is not installed" && exit 77; }
installed kcat || exit 77
patience=60
export KCAT_CONFIG=/dev/null

coproc MOCKED { exec "$MOCK"; }
read -r brokers <&"${MOCKED[0]}"
for topic in Command SequenceRequest Assignment Results DeadLetter Outcome; do
	echo "create clusterd.$topic 1" >&"${MOCKED[1]}" && read -r <&"${MOCKED[0]}"
done
for topic in Assignment Results DeadLetter Outcome; do
	kcat -q -b "$brokers" -C -u -o beginning -X fetch.wait.max.ms=100 -t clusterd.$topic >"$work/$topic" &
done
send() { printf '%s\n' "${@:2}" | kcat -q -b "$brokers" -P -t "clusterd.$1" || fail "kcat cannot write to $1"; }
load() { ctl extension load kafka "brokers=$brokers" processes=Charge,Mail,Charge concurrency=4 "$@" 2>&1; }
published() { grep -aq "$2" "$work/$1"; } # TOPIC PATTERN
sql_is() { [ "$(sql "$2")" = "$1" ]; }

cat >"$work/shop.flow" <<'END'
process Charge(n: Number) -> Number { retries = 20  backoff = 1ms  backoff_max = 1ms }
process Mail() -> () { backoff = 1ms }
workflow Order(n: Number) -> Number { Charge(n) }
workflow Newsletter() -> [()] { [Mail(), Mail(), Mail(), Mail(), Mail()] }
workflow Echo(n: Number) -> Number { n }
END
start_node
ctl process register "$work/shop.flow" >/dev/null || fail "the definitions are refused"
ctl setting set problem_after 0s >/dev/null

for n in 1 2; do ctl workflow start Echo $n --key 'a "key"' --reuse-key --wait >/dev/null; done
ctl workflow start Echo 3 --wait >/dev/null
same "an instance has lost its key" "$(sql "SELECT key IS NULL FROM pi_instance WHERE result = '1'")" 1
load >/dev/null || fail "the extension does not load"
until_true "its events still have that key" published Results '"result":1,.*"instance_key":"a \\"key\\""}'
until_true "those of an instance without a key have null" published Results '"result":3,.*"instance_key":null}'

attempt=0
next_attempt() { # WHAT
	attempt=$((attempt + 1))
	until_true "$1" published Assignment "\"attempt\":$attempt,"
	call=$(grep -m 1 "\"attempt\":$attempt," "$work/Assignment" | cut -d '"' -f 4)
}
send Command '{"start":"Order","arguments":{"n":1},"id":"first"}'
next_attempt "a call is published"
for result in '{@,"error":{"code":7}}' '{@,"output":1,"error":"both"}' '{@,"output":1,"metadata":1}' '{@,"output":"cut off' \
	'{"output":{"call":"9.9.9","\"}":NaN}, @}' '{"error":"\ud800",@}'; do
	message=${result/@/\"call\": \"$call\"}
	send SequenceRequest "$message" "$message"
	next_attempt "$result fails its attempt"
done
send SequenceRequest "{\"call\":\"$call\",\"heartbeat\":"{1,'true,"output":null,"progress":NaN'}"}" "{\"call\":\"$call\",\"output\":42}"
until_true "the result has the id of the start" published Results '"kind":"result".*"result":42,.*"instance_key":"first"}'
same "duplicates and malformed heartbeats have failed no attempt" \
	"$(sql "SELECT count(*) FROM pi_history WHERE kind = 'attempt_failed' AND detail LIKE '%is malformed%'")" 6
has_dead_letters() { [ "$(wc -l <"$work/DeadLetter")" = "$1" ]; }
until_true "each malformed message is a dead letter" has_dead_letters 14

mails="SELECT count(*) FROM pi_call WHERE process = 'Mail' AND state = 'running'"
cause="SELECT cause FROM problem WHERE subject = 'kafka/clusterd.Assignment/slots'"
ctl workflow start Newsletter --key news >/dev/null
until_true "a process without consumers takes all slots" sql_is 4 "$mails"
ctl workflow start Order 2 >/dev/null
until_true "which is a problem once another waits" \
	sql_is "calls of Mail hold 4 of the bridge's 4 slots, and none is free for Charge" "$cause"
ctl workflow terminate news >/dev/null
until_true "until there is room" sql_is "" "$cause"

ctl extension unload kafka
has "shares that exceed the slots are refused" "$(load process_concurrency=3)" "need 6 slots, but there are 4"
load process_concurrency=2 >/dev/null || fail "the extension does not load"
ctl workflow start Newsletter >/dev/null
until_true "with process_concurrency, it takes its share" sql_is 2 "$mails"
ctl workflow start Order 3 --key third >/dev/null
until_true "and the other process goes on" published Assignment '"n":3'
send SequenceRequest "$(sed -n 's/"input":{"n":3}/"output":6/p' "$work/Assignment")"
same "to its result" "$(ctl workflow wait third)" 6
same "a free slot of another process is not taken" "$(sql "$mails")" 2

echo 'workflow Echo(n: Number) -> Number { 0 }
workflow Same(value: Json) -> Json { value }
workflow Waits() -> Text { fail (signal("reason") as Text) }' >"$work/new.flow"
ctl process register "$work/new.flow" >/dev/null || fail "the definitions are refused"
old='{"start":"Echo@1","arguments":{"n":1.50},"id":"old}"}'
send Command "$old" "$old" '{"start":"Echo'{@0,@,@x,@3,@4294967297,}'","arguments":{"n":1}}'
until_true "a start can name its version" published Results '"result":1.50,.*"instance_key":"old}"'
until_true "the default is the newest" published Results '"result":0,'
until_true "an invalid or unknown version is a dead letter" has_dead_letters 19
same "by default, a repeated start gets no outcome" "$(cat "$work/Outcome")" ""

ctl extension unload kafka
has "outcomes need commands" "$(load outcomes=true commands=false)" "needs commands=true"
printf '%s\n' message.max.bytes=20000 group.id=outcomes >"$work/properties"
load outcomes=true "properties=$work/properties" >/dev/null || fail "the extension does not load"
until_true "a repeated start gets its result" published Outcome \
	'^{"instance":[0-9]*,"instance_key":"old}","process":"Echo","version":1,"state":"completed","result":1.50,"error":null}$'
waits='{"start":"Waits","id":"waits"}'
send Command '{"start":"Waits","id":"once"}' "$waits" "$waits"
until_true "or learns that it is unfinished" published Outcome '"waits".*"state":"running"'
send Command '{"signal":"reason","instance":"waits","value":"no luck"}'
until_true "which holds up no command" published Results '"kind":"failed".*"instance_key":"waits"'
for _ in {1..30}; do repeats+=("$waits"); done
send Command "${repeats[@]}"
all_have_the_error() { [ "$(grep -c '"state":"failed","result":null,"error":".*no luck' "$work/Outcome")" -ge 30 ]; }
until_true "each of many repeats gets the error" all_have_the_error
large=$(printf '{"start":"Same","arguments":{"value":"%030000d"},"id":"large"}' 0)
send Command "$large" "$large"
until_true "a large result is left out" published Outcome '"large".*"result":null,"error":null,"truncated":true}'
same "a first start, or one without an id, gets no outcome" "$(grep -c '"once"\|"kafka:' "$work/Outcome")" 0
stop_node
finish
