#!/bin/bash
# The Kafka bridge beside other clusters and nodes: whose answers count, who has a prefix, the events of deleted instances,
# and nodes with different options.
#   kafka_clusters.sh CLUSTERD CLUSTERCTL KAFKA_MOCK
# shellcheck disable=SC2034,SC2154 # variables shared with the sourced files
CLUSTERD=$1 CLUSTERCTL=$2 MOCK=${3:-}
. "$(dirname "$0")/../lib/node.sh"
. "$(dirname "$0")/../lib/nodes.sh"
[ -n "$MOCK" ] || { echo "skipped: librdkafka is not installed" && exit 77; }
installed kcat || exit 77
patience=60
export KCAT_CONFIG=/dev/null

coproc MOCKED { exec "$MOCK"; }
read -r brokers <&"${MOCKED[0]}"
mock() { { echo "$*" >&"${MOCKED[1]}" && read -r <&"${MOCKED[0]}"; } || fail "the mock broker has ended"; }
for topic in Command SequenceRequest Assignment Results DeadLetter; do mock create clusterd.$topic 1; done
for topic in Assignment Results; do
	kcat -q -b "$brokers" -C -E -u -o beginning -X fetch.wait.max.ms=100 -X reconnect.backoff.max.ms=500 \
		-t clusterd.$topic >"$work/$topic" 2>>"$work/kcat.log" &
done
send() { printf '%s\n' "${@:2}" | kcat -q -b "$brokers" -P -t "clusterd.$1" || fail "kcat cannot write to $1"; }
answer() { send SequenceRequest "{\"call\":\"$1\",\"output\":$2}"; } # CALL OUTPUT
load() { of "$1" extension load kafka "brokers=$brokers" processes=Double takeover_ms=4000 "${@:2}" || fail "$1 cannot load the bridge"; }
reload() { of "$1" extension unload kafka && load "$@"; }
query() { of "$1" sql "$2" | sed '1d; s/^ *//; s/ *$//'; }
query_is() { [ "$(query "$1" "$2")" = "$3" ]; }
id_of() { query "$1" "SELECT value FROM meta WHERE key = 'cluster_id'"; }
metric_is() { of "$1" stats -o json | grep -q "\"extension_kafka_$2\":$3[,}]"; }
call_for() { grep "\"input\":{\"n\":$1}" "$work/Assignment" | tail -n 1 | cut -d '"' -f 4; }
assigned_by() { [[ $(call_for "$2") == *".$(id_of "$1")" ]]; } # NODE N
problem() { query "$1" "SELECT cause || ': ' || remedy FROM problem WHERE subject = 'kafka/clusterd/$2'"; }
has_problem() { [[ $(problem "$1" "$2") == *"$3"* ]]; }
has_no_problem() { [ -z "$(problem "$1" "$2")" ]; }

cat >"$work/twice.flow" <<'END'
process Double(n: Number) -> Number { retries = 20  backoff = 1ms }
workflow Twice(n: Number) -> Number { Double(n) }
workflow Echo(n: Number) -> Number { n }
END
prepare() {
	of "$1" status --wait >/dev/null || fail "$1 does not get ready"
	of "$1" process register "$work/twice.flow" >/dev/null || fail "the definitions are refused"
}

# Releases up to 0.10 named a call without its cluster. The recorded data of release 0.1 has a call in flight.

tar -C "$work" -x --no-same-owner -f "$(dirname "$0")/../../compat/released/0.1/stored.tar.xz" || fail "cannot unpack the data"
for topic in Command SequenceRequest Assignment Results DeadLetter; do mock create old.$topic 1; done
start_node
old=$(ctl sql "SELECT instance || '.' || ref || '.1' FROM pi_call WHERE process = 'Remote' AND result IS NULL" | sed '1d; s/ //g')
echo "{\"call\":\"$old\",\"output\":14}" | kcat -q -b "$brokers" -P -t old.SequenceRequest || fail "kcat cannot write"
ctl extension load kafka "brokers=$brokers" processes=Remote prefix=old || fail "the upgraded node cannot load the bridge"
same "such an id counts for a call that was in flight at the upgrade" "$(ctl workflow wait worker)" 28
stop_node

start first
prepare first
load first
of first workflow start Twice 8 --key new >/dev/null
until_true "the id of a call names its cluster" assigned_by first 8
of_first=$(call_for 8)
answer "${of_first%.*}" 0
answer "$of_first" 16
same "an id without a cluster does not count for a later call" "$(of first workflow wait new)" 16

# A second cluster uses the same prefix.

start second
prepare second
of second workflow start Twice 100 --key order >/dev/null
load second
until_true "a prefix that another cluster uses is refused" has_problem second refused "another cluster, $(id_of first), uses the prefix"
has "with the way to take it over" "$(problem second refused)" "take_over=$(id_of first)"
metric_is second active 0 || fail "the refused bridge reports itself active"
send Command '{"start":"Echo","arguments":{"n":1},"id":"for-first"}'
until_true "the first cluster keeps its commands" query_is first "SELECT result FROM pi_instance WHERE key = 'for-first'" 1
same "and the second neither consumes nor publishes" \
	"$(query second 'SELECT count(*) FROM pi_instance') $(call_for 100) $(grep -c '"order"' "$work/Results")" "1  0"
of second extension unload kafka
has "take_over needs an id" "$(of second extension load kafka "brokers=$brokers" take_over=true 2>&1)" "must be the id of the cluster"
load second "take_over=$(id_of first)"
until_true "the prefix is taken over" assigned_by second 100
until_true "and the first cluster is refused" has_problem first refused "take_over=$(id_of second).1"
until_true "the second no longer is" has_no_problem second refused
reload first "take_over=$(id_of second).1"
until_true "the prefix is taken back, and the used option does not take it again" has_problem second refused "take_over=$(id_of first).2"
until_true "so only one cluster has it" has_no_problem first refused
reload second "take_over=$(id_of first).2"
until_true "a new option takes it again" has_problem first refused "take_over=$(id_of second).3"
stop_member first
call=$(call_for 100)
same "both clusters have given the same numbers to a call" "${call:0:4}" "${of_first:0:4}"
answer "$of_first" 16
answer "${of_first%.*}" 16
answer "$call" 200
same "the answers to the other cluster's call are ignored" "$(of second workflow wait order)" 200

# A restored cluster repeats the numbers of the calls that an instance made after the backup.

of second workflow start Twice 9 --key restored >/dev/null
until_true "a call is open" assigned_by second 9
old=$(call_for 9)
of second snapshot save "$work/backup.db" >/dev/null || fail "the backup fails"
claim=$(id_of second).3
kill_member second
"$CLUSTERCTL" snapshot restore "$work/backup.db" --data-dir "$work/third" &>/dev/null || fail "the restore fails"
start third
prepare third
load third
until_true "the prefix of a cluster that is down is refused" has_problem third refused "take_over=$claim"
reload third "take_over=$claim"
until_true "until it is taken over" assigned_by third 9
answer "$old" 0
answer "$(call_for 9)" 18
same "a restored cluster has its own ids" "$(of third workflow wait restored)" 18

# Instances are deleted before their events are published.

events="SELECT seq FROM pi_history WHERE instance IN (SELECT id FROM pi_instance WHERE key GLOB 'echo*') ORDER BY seq"
kept="SELECT count(*) FROM unpublished_event"
caught_up() { query_is third "SELECT CAST(value AS INTEGER) = (SELECT max(seq) FROM pi_history) FROM kv WHERE key = 'kafka/clusterd/position'" 1; }
until_true "the history is published" caught_up
of third workflow delete restored >/dev/null || fail "the instance is not deleted"
same "published events are not kept" "$(query third "$kept")" 0
mock down
for n in 1001 1002 1003 1004; do of third workflow start Echo $n --key "echo$n" --wait >/dev/null; done
of third extension unload kafka
seqs=$(query third "$events")
of third workflow delete echo1004 >/dev/null || fail "the instance is not deleted"
of third setting set retention_count 1 >/dev/null || fail "the setting is refused"
until_true "a user and retention_count delete instances" query_is third "SELECT group_concat(key) FROM pi_instance WHERE process = 'Echo'" echo1003
mock up
load third
until_true "their events are published with their values and keys" grep -q '"result":1004,.*"instance_key":"echo1004"}' "$work/Results"
has "and with the id of their cluster" "$(grep echo1004 "$work/Results")" "\"cluster\":\"$(id_of third)\""
published() { [ "$(grep '"instance_key":"echo' "$work/Results" | sed 's/{"seq":\([0-9]*\).*/\1/' | sort -nu)" = "$seqs" ]; }
until_true "none is missing" published
same "and there is no gap but that of the restore" "$(grep '"gap"' "$work/Results" | grep -vc restored)" 0
until_true "the cluster then deletes them" query_is third "$kept" 0

# The bridge serves only the namespace default.

staging() { of third --namespace staging "$@" 2>&1 | grep -v '^namespace: '; }
has "it cannot be loaded in another" "$(staging extension load kafka "brokers=$brokers" prefix=staging)" "--namespace default"
echo 'workflow Hold() -> Number { signal("go") as Number }' >"$work/hold.flow"
staging process register "$work/twice.flow" "$work/hold.flow" >/dev/null
of third extension unload kafka
staging workflow delete "$(staging workflow start Echo 3001 --wait >/dev/null && staging sql "SELECT id FROM pi_instance" | tail -n 1 | xargs)" >/dev/null
same "the copies of its events have no content" "$(query third "SELECT DISTINCT kind FROM unpublished_event")" foreign
held=$(staging workflow start Hold)
load third
send Command '{"start":"staging~Echo","arguments":{"n":3002}}' "{\"signal\":\"go\",\"instance\":$held,\"value\":3003}"
until_true "its commands are dead letters" metric_is third dead_letters 2
until_true "the position passes its events" caught_up
of third workflow start Echo 3004 --wait >/dev/null
until_true "later events are published" grep -q '"result":3004' "$work/Results"
same "but not its own, and they are no gap" "$(grep -E ":300[123]\b|\"instance\":$held,|foreign|\"gap\"" "$work/Results" | grep -vc restored)" 0
until_true "the copies are deleted" query_is third "$kept" 0
until_true "and the bridge has caught up" caught_up

of third extension unload kafka
of third workflow start Echo 2000 --key expired --wait >/dev/null
of third workflow delete expired >/dev/null
range=$(query third "SELECT '{\"seq\":' || max(seq) || ',\"kind\":\"gap\",\"first_seq\":' || min(seq) || '}' FROM unpublished_event")
of third setting set retention 1s >/dev/null
until_true "retention deletes unpublished events too" query_is third "$kept" 0
of third setting set retention 1d >/dev/null
of third workflow start Echo 2001 --wait >/dev/null
load third
until_true "and only then is there a gap" grep -qxF "${range:?}" "$work/Results"

# Another node stands in for the one that runs the bridge.

start spare --role agent --join "$(address_of third)"
of spare status --wait >/dev/null || fail "the agent does not get ready"
echo sasl.password=hunter2 >"$work/properties"
load spare processes=Double,Mail "properties=$work/properties"
has "the list has the options of each node" "$(of third extension list --node spare -o json)" \
	"\"options\":{\"brokers\":\"$brokers\",\"takeover_ms\":\"4000\",\"processes\":\"Double,Mail\",\"properties\":\"$work/properties\"}"
of third setting set problem_after 0s >/dev/null
until_true "different options are a problem" has_problem third options/spare \
	"spare would take the bridge over with processes=Double,Mail, but it runs with processes=Double:"
reload spare processes=Double,Double concurrency=256 "properties=$work/properties" stall_ms=50000
until_true "but another spelling of the same ones is not" has_problem third options/spare "with stall_ms=50000, but"
reload spare
until_true "the problem ends with the difference" has_no_problem third options/spare
stop_member spare
stop_member third
finish
