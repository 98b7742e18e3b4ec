#!/bin/bash
# The Kafka extension against a broker that answers with errors, and its checks of the properties file.
#   kafka_faults.sh CLUSTERD CLUSTERCTL KAFKA_MOCK KAFKA_LAG
# shellcheck disable=SC2034,SC2154 # variables shared with the sourced files
CLUSTERD=$1 CLUSTERCTL=$2 MOCK=${3:-} LAG=${4:-}
if [ -z "$MOCK" ] || ! command -v kcat >/dev/null; then
	echo "skipped: librdkafka or kcat is not installed"
	exit 77
fi
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/node.sh"
patience=50
export KCAT_CONFIG=/dev/null

# Kafka's numbers for requests and errors. Error -195 closes the connection.
PRODUCE=0 FETCH=1 LIST_OFFSETS=2 OFFSET_COMMIT=8 OFFSET_FETCH=9 FIND_COORDINATOR=10 INIT_PRODUCER_ID=22 API_VERSIONS=18
NOT_LEADER=6 NOT_COORDINATOR=16 NOT_ENOUGH_REPLICAS=19 NOT_AUTHORIZED=29
declare -A retriable=(
	[$PRODUCE]="3 5 6 7 19 20 56 -195"
	[$FETCH]="3 5 6 7 9 56 74 75 78 -195"
	[$LIST_OFFSETS]="3 5 6 7 9 56 74 75 78 -195"
	[$API_VERSIONS]="35 42 7 -195 -195 -195 -195"
	[$OFFSET_COMMIT]="3 7 14 15 16 -195"
	[$OFFSET_FETCH]="7 14 15 16 88 -195"
	[$FIND_COORDINATOR]="14 15 -195"
	[$INIT_PRODUCER_ID]="7 14 15 16 -195"
)

coproc MOCKED { exec "$MOCK"; }
read -r brokers <&"${MOCKED[0]}"
mock() { { echo "$*" >&"${MOCKED[1]}" && read -r answer <&"${MOCKED[0]}"; } || fail "the mock broker has ended"; }
answered() { mock pending "$1" && [ "$answer" = 0 ]; }
kafka() { kcat -q -b "$brokers" "$@"; }
command_for() { echo "{\"start\":\"Keep\",\"arguments\":{\"text\":\"$1\"},\"id\":\"$1\"}" | kafka -P -t clusterd.Command; }
started() { [ "$(sql "SELECT state FROM pi_instance WHERE key = '$1'")" = completed ]; }
load() { ctl extension load kafka "brokers=$brokers" "$@" 2>&1; }
reload() { ctl extension unload kafka && load "$@"; }
metric() { ctl stats -o json | sed -n "s/.*\"extension_kafka_$1\":\([0-9]*\).*/\1/p"; }
has_stalled() { [ "$(metric stalls)" -gt 0 ]; }
published() { [ "$(metric position)" = "$(sql 'SELECT max(seq) FROM pi_event')" ]; }
committed() { [ "$("$LAG" "$brokers" clusterd.bridge clusterd.Command)" = 0 ]; }
# The events that remain after the manual's rule for duplicates.
kept() {
	kafka -C -t clusterd.Results -e -f '%k %s\n' | sed 's/ {"seq":\([0-9]*\).*/ \1/' |
		awk '$2 > last[$1] { last[$1] = $2; print $2 }' | sort -n | xargs
}

start_node
for topic in Command Results DeadLetter; do mock create "clusterd.$topic" 1; done
cat >"$work/keep.flow" <<'END'
workflow Keep(text: Text) -> Text { text }
END
ctl process register "$work/keep.flow" >/dev/null || fail "the definition is refused"

# Properties

with() { printf '%b\n' "$1" >"$work/properties" && load "properties=$work/properties"; }
for line in acks=1 topic.request.required.acks=0 topic.message.timeout.ms=5 partitioner=random queuing.strategy=lifo \
	max.in.flight=6 retries=0 auto.offset.reset=latest topic.auto.offset.reset=error auto.commit.interval.ms=0 \
	auto.commit.enable=false offset.store.method=file enable.partition.eof=true enabled_events=0 topic.blacklist=.* \
	api.version.request=false test.mock.num.brokers=1 enable.gapless.guarantee=true linger.ms=900000 group.id= \
	debug=broker,security; do
	has "$line is refused" "$(with "$line")" "${line%%=*} cannot be set"
done
has "sizes must fit together" "$(with fetch.max.bytes=1000)" "at least message.max.bytes"
has "tokens need a source" "$(with sasl.mechanism=OAUTHBEARER)" "method=oidc"
for line in 'sasl.password hunter2=' 'hunter2==' 'hunter2' 'security.protocol=sasl_ssl hunter2' \
	'sasl.mechanism=PLAIN sasl.password=hunter2' 'client.id=x\rhunter2' 'sasl.jaas.config=x password="hunter2";'; do
	has "a malformed line is named by its number" "$(with "$line" | tee -a "$work/said")" "line 1 of the properties file"
done
has "a comment cannot hide properties" "$(with '# TLS\rsecurity.protocol=ssl')" "ends in CR alone"
has "brokers take no password" "$(ctl extension load kafka brokers=me:hunter2@127.0.0.1:1 2>&1 | tee -a "$work/said")" "only HOST:PORT"
has "a stray word is not quoted" "$(load hunter2 | tee -a "$work/said")" "KEY=VALUE"
same "harmless values are accepted" "$(with 'acks=all\nsecurity.protocol=sasl_plaintext\nsasl.mechanism=hunter2\nsasl.password=hunter2')" ""
until_true "an error that quotes the password is withheld" grep -q "may contain a password" "$work/node.log"
same "no password was shown" "$(cat "$work/said" "$work/node.log" | grep -c hunter2)" 0

# The watchdog. This comes first, because the mock ignores `jam` after a `fail` for the same request.

echo group.id=watched >"$work/properties"
for jam in "$FETCH $NOT_LEADER" "$OFFSET_FETCH $NOT_COORDINATOR"; do
	ctl extension unload kafka
	command_for "after $jam"
	mock jam "$jam"
	load stall_ms=2000 "properties=$work/properties"
	until_true "a consumer that is stuck at request ${jam% *} is noticed" has_stalled
	same "and does not report itself active" "$(metric active)" 0
	mock unjam "${jam% *}"
	until_true "the bridge starts again" started "after $jam"
done
until_true "the history catches up" published
reload stall_ms=2000 commands=false
mock jam $PRODUCE 19
ctl workflow start Keep stuck --wait >/dev/null
until_true "a producer that gets nothing through is noticed" has_stalled
mock unjam $PRODUCE
until_true "and continues" published
ctl extension unload kafka

# Every retriable error of every request. Only the bridge talks to the broker meanwhile. The mock cannot fail a request
# for metadata, only a topic in it.

command_for first
for api in "${!retriable[@]}"; do
	for code in ${retriable[$api]}; do mock fail "$api" "$code"; done
done
if kcat -V | grep -q 'librdkafka 2\.[3-8]\.'; then
	has "a library that can crash is reported" "$(cat "$work/node.log")" "install librdkafka 2.10 or later"
	echo "skipped: a topic without a leader, which crashes librdkafka 2.3 to 2.8"
	load stall_ms=3600000 || fail "the extension does not load"
else
	mock topic clusterd.Command 5
	: >"$work/node.log"
	load stall_ms=3600000 || fail "the extension does not load"
	until_true "a topic without a leader is reported" grep -q "warning kafka: .*clusterd.Command" "$work/node.log"
	mock topic clusterd.Command 0
fi
patience=100 until_true "the command is applied" started first
until_true "its history is published" published
for api in "${!retriable[@]}"; do until_true "request $api met all its errors" answered "$api"; done
until_true "its offset is committed" committed
same "without help from the watchdog" "$(metric stalls)" 0

# A batch is refused permanently. The start and the result are too large to share one.

{ printf '{"text":"' && head -c 600000 /dev/zero | tr '\0' x && printf '"}'; } >"$work/large.json"
for passing in 0 1; do
	ctl extension unload kafka
	[ $passing = 0 ] || ctl workflow start Keep small --wait >/dev/null
	ctl workflow start Keep --args "$work/large.json" --wait >/dev/null
	[ $passing = 0 ] || mock fail $PRODUCE 0
	mock late $PRODUCE $NOT_AUTHORIZED
	load
	until_true "the history is published after a refusal" published
	answered $PRODUCE || fail "no batch was refused"
	same "and the rule for duplicates loses no event" "$(kept)" "$(sql 'SELECT seq FROM pi_event ORDER BY seq' | xargs)"
done

# A broker that does not know the producer yet accepts its second batch after refusing the first.

ctl extension unload kafka
for _ in 1 2; do ctl workflow start Keep --args "$work/large.json" --wait >/dev/null; done
mock late $PRODUCE $NOT_ENOUGH_REPLICAS
load
until_true "the history is published after a batch was overtaken" published
same "and that batch is not lost" "$(kept)" "$(sql 'SELECT seq FROM pi_event ORDER BY seq' | xargs)"

# An event waits for the previous one of its instance, so the last one is alone in a request that can be refused.

ctl extension unload kafka
id=$(ctl workflow start Keep ordered --delay 1ms)
ctl workflow wait "$id" >/dev/null
events=$(sql "SELECT count(*) FROM pi_event WHERE instance = $id")
[ "$events" -gt 2 ] || fail "the instance has too few events to share a request"
for ((i = 1; i < events; i++)); do mock fail $PRODUCE 0; done
mock fail $PRODUCE $NOT_AUTHORIZED
load
until_true "the events of one instance are published" published
answered $PRODUCE || fail "events of one instance were sent together"
same "and none is lost" "$(kept)" "$(sql 'SELECT seq FROM pi_event ORDER BY seq' | xargs)"

# Offsets are committed again while nothing happens, also those that an earlier bridge stored.

reload stall_ms=2000 takeover_ms=$((8000 * slowness))
for _ in 1 2 3 4 5 6 7 8; do mock fail $OFFSET_COMMIT 0; done
until_true "an idle bridge commits" answered $OFFSET_COMMIT
# Claims are commits too, so only an offset that was moved shows a renewal.
"$LAG" "$brokers" clusterd.bridge clusterd.Command rewind >/dev/null || fail "the offset cannot be moved"
until_true "and renews its offsets" committed
same "without reading a command again" "$(metric commands)" 0
same "and is not taken for stalled" "$(metric stalls)" 0

echo nonsense | kafka -P -t clusterd.Command -H trace=7 -H error=old
dead_letter() { kafka -C -t clusterd.DeadLetter -e -f '%h\n' | grep -q "$1"; }
until_true "a dead letter keeps its headers" dead_letter '^trace=7,error=the message is not'

# A backup is restored for a drill, and then resumed.

original=$(sql "SELECT value FROM meta WHERE key = 'cluster_id'")
ctl snapshot save "$work/backup.db" >/dev/null || fail "the backup fails"
stop_node
rm -r "$data"
"$CLUSTERCTL" snapshot restore "$work/backup.db" --data-dir "$data" --paused &>/dev/null || fail "the restore fails"
command_for restored
start_node
load takeover_ms=2000 "take_over=$original"
until_true "the bridge does not start in a paused cluster" grep -q "kafka: the cluster is paused" "$work/node.log"
same "and consumes nothing" "$(metric active) $(metric commands)" "0 0"
ctl setting set paused false >/dev/null
until_true "it starts when the cluster is resumed" started restored
until_true "and continues the history" published
has "a restore is announced" "$(kafka -C -t clusterd.Results -e | grep '"gap"')" '"restored":true'
same "and is not counted as deleted events" "$(metric events_missed)" 0
stop_node
finish
