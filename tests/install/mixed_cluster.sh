#!/bin/bash
# An emulated node and two native ones run workflows together, first with the emulated one as leader and then without it.
#   mixed_cluster.sh CLUSTERD CLUSTERCTL EMULATOR FOREIGN_DIRECTORY
CLUSTERD=$1 CLUSTERCTL=$2 emulator=$3 foreign=$4
. "$(dirname "$0")/../cluster/lib/node.sh"
. "$(dirname "$0")/../cluster/lib/nodes.sh"
root=$here/../../..
patience=90

launch() {
	[ "$1" != a ] || exec "$emulator" "$foreign/clusterd" "${@:3}"
	exec "${@:2}"
}
wait_for_endpoint() { until_true "$1 listens" test -s "$work/$1/endpoint"; } # an emulated node starts slowly
foreign_ctl() { "$emulator" "$foreign/clusterctl" --data-dir "$work/a" --timeout 60s "$@"; }
start_worker() { # NODE
	CLUSTERD_DATA_DIR=$work/$1 PYTHONPATH=$root/sdk/python python3 -B "$work/shop.py" >>"$work/orders" 2>>"$work/worker.log" &
	worker=$!
}

start a
until_true "the emulated node leads" agree a
start b --join "$(address_of a)"
start c --join "$(address_of a)"
until_true "all three vote" voters_are 3 a
agree a b c
same "the emulated node still leads" "${leader:-}" a

awk '/^```/ { inside = /file=shop.py/; next } inside' "$root/README.md" >"$work/shop.py"
start_worker a
registered() { of a process list | grep -qw Order; }
until_true "the worker has registered" registered
same "a workflow runs" "$(foreign_ctl workflow start Order tea 2 --wait 2>/dev/null)" '"shipped 2 tea"'
id=$(foreign_ctl workflow start Order thé 50)
waits() { of b workflow show "$id" | grep -q approve; }
until_true "another waits for a signal" waits

of a setting set compare_every 1s >/dev/null || fail "cannot have the tables compared"
compared() { [ "$(status_field "$1" compared_index)" -gt 0 ]; }
for name in a b c; do
	until_true "$name has the same tables as the others" compared $name
done

kill "$worker"
kill_member a
until_true "a native node takes over" agree b c
start_worker b
of b workflow signal "$id" approve true || fail "cannot signal"
same "it finishes the workflow" "$(of b workflow wait "$id")" '"shipped 50 thé"'
restart a
caught_up() { [ "$(sqlite3 -readonly "$work/a/catalog.db" "SELECT state FROM pi_instance WHERE id = $id" 2>&1)" = completed ]; }
until_true "the emulated node catches up" caught_up
same "no step ran twice" "$(cat "$work/orders")" $'reserved tea\nreserved thé'
finish
