#!/bin/bash
# examples/kafka-client with Apache Kafka and three machines, of which the one that runs the bridge loses power.
# test_example.py runs this, with CLUSTERD, CLUSTERCTL and KAFKA_JARS set.
#   example.sh PYTHON
# shellcheck disable=SC2034,SC2154 # variables shared with the sourced files
. "$(dirname "$0")/../cluster/lib/namespaces_lib.sh"
. "$(dirname "$0")/../cluster/lib/node.sh"
. "$(dirname "$0")/../cluster/lib/nodes.sh"
python=$1 examples=$here/../../../examples patience=120
namespaces_begin
hosts a b c

# The broker ends with the namespaces.
brokers=$(PYTHONPATH=$here/../../kafka:$here/../../http "$python" -B - "$work" <<'END'
import os, pathlib, sys
from brokers import Brokers
from conftest import TOPICS
kafka = Brokers(pathlib.Path(sys.argv[1]), f"{os.environ['KAFKA_JARS']}/4", 1, host="10.77.0.1")
kafka.start(0)
for topic in TOPICS:
    kafka.create(f"clusterd.{topic}", 3)
print(kafka.address)
END
) || fail "the broker does not start"

client() { "$python" "$examples/kafka-client/run_workflow.py" "$brokers" "$@" --timeout 240; }
key_of() { sed -n 's/^waiting for //p' "$work/$1.log"; }
has_started() { of b workflow show "$(key_of "$1")" >/dev/null 2>&1; }
runs_bridge() { [[ $(of "$1" stats -o json) == *'"extension_kafka_active":1'* ]]; }
declare -A client_of
request() { # ITEM
	client Approval "{\"what\": \"$1\"}" >"$work/$1.out" 2>"$work/$1.log" &
	client_of[$1]=$!
	until_true "the workflow for the $1 starts" has_started "$1"
}

for name in a b c; do start $name --expect 3 --join "$(address_in a):9189"; done
until_true "the servers have a leader" agree a b c
of a process register "$examples/approval/approval.flow" >/dev/null || fail "the definitions are refused"
for name in a b c; do
	of $name extension load kafka "brokers=$brokers" || fail "the extension does not load"
	until_true "a runs the bridge" runs_bridge a
done
for item in lamp desk; do request $item; done
has "a refused start is reported" "$(client Missing 2>&1)" "the start was refused"

power_off a
of b workflow signal "$(key_of lamp)" decision '"granted"' >/dev/null
request chair
of b workflow signal "$(key_of chair)" decision '"granted"' >/dev/null
of b workflow cancel "$(key_of desk)" >/dev/null
for item in lamp chair; do
	wait "${client_of[$item]}" || fail "the client for the $item has failed"
	same "a client gets its own result" "$(cat "$work/$item.out")" "\"ordered $item\""
done
wait "${client_of[desk]}" && fail "the client of a cancelled workflow has succeeded"
has "or learns that there is none" "$(cat "$work/desk.log")" "the workflow has no result"
finish
