#!/bin/bash
# Node selection, statistics, the member watch, the values of members and the clock, on two data centres of three nodes.
# shellcheck disable=SC2154 # variables of the sourced files
. "$(dirname "$0")/probe_lib.sh"
export CLUSTERD_EXTENSION=probe

selected() { probe e1 select "$1" 1 | cut -c1 | sort | xargs; } # the initials of their data centres
stats_are() { [ "$(stat_of e1 live) $(stat_of e1 dead) $(stat_of e1 datacenters)" = "$1" ]; }
check_stats() { # WHAT "LIVE DEAD DATACENTERS"
	until_true "statistics $1" stats_are "$2"
	same "they match the member list" \
		"$(($(members_in e1 alive) + $(members_in e1 suspect))) $(members_in e1 failed)" "${2% *}"
}
join() { start "$1" --role agent --datacenter "${1:0:1}" --join "$(address_of e1)"; }

start e1 --datacenter e
for name in e2 e3 w1; do join "$name"; done
check_stats "of four nodes" "4 0 2"
probe e1 watch >/dev/null
until_true "a watch starts with all members" logged e1 "member w1 is alive"
same "1,000 times two of four nodes, the other data centre first" "$(probe e1 select two 1000 | grep w1)" w1=1000
between "the rest is spread evenly" "$(probe e1 select two 1000 | sed -n 's/e2=//p')" 400 600

for name in w2 w3; do join "$name"; done
check_stats "after two more joined" "6 0 2"
same "none" "$(selected none)" ""
same "one" "$(selected one)" "w"
same "two" "$(selected two)" "w w"
same "three" "$(selected three)" "w w w"
same "quorum" "$(selected quorum | wc -w)" 3
same "local_quorum" "$(selected local_quorum)" "e"
same "each_quorum" "$(selected each_quorum)" "e w w"
same "all" "$(selected all)" "e e w w w"
refused "an unknown level" 1 "invalid level" probe e1 select most 1
probe e1 selector own >/dev/null
same "an extension's own selector" "$(probe e1 select w2 1)" "w2=1"
refused "and its error" 1 "the selector found no all" probe e1 select all 1
probe e1 selector default >/dev/null
has "agents serve RPC" "$(of w1 rpc call --node w2 probe self)" "w2 w "

row_of() { of e1 member list -o jsonl | grep "\"name\":\"$1\""; }
values_are() { [ "$(row_of e2 | sed 's/.*"values"://')" = "$1}" ]; }
id=$(row_of e2 | field id)
same "an extension sets values" "$(probe e2 set load 7) $(probe e2 set tag.only-selected yes)" "done done"
until_true "gossip spreads them" values_are '{"probe.load":"7","probe.tag.only-selected":"yes"}'
has "and none becomes a tag" "$(row_of e2)" '"tags":{},'
same "extensions read them" "$(probe e1 value "$id" load) $(probe e2 value 0 load probe) $(probe e1 value "$id" load other)" "7 7 unset"
same "a value is deleted, also twice" "$(probe e2 set tag.only-selected) $(probe e2 set tag.only-selected)" "done done"
until_true "gossip spreads that" values_are '{"probe.load":"7"}'
has "a key is a name" "$(probe e2 set a/b v)" "a key must consist of"
has "a value is text" "$(printf 'k \xff' | of e2 rpc call probe set -)" "a value of UTF-8"
has "the bytes are limited" "$(probe e2 set k "$(printf %0239d 0)")" "256 bytes"
same "up to the last one" "$(probe e2 set k "$(printf %0238d 0)") $(probe e2 set k)" "done done"
for key in 2 3 4 5 6 7 8; do same "value $key fits" "$(probe e2 set $key v)" "done"; done
has "the number is limited" "$(probe e2 set 9 v)" "8 values"
same "but a value can be replaced" "$(probe e2 set 8 w)" "done"
of e2 extension unload probe >/dev/null
until_true "they vanish when the extension is unloaded" values_are '{}'
refused "a start fails after it has set a value" 1 "asked to fail" of e2 extension load probe start=fail
of e2 extension load probe >/dev/null
same "which vanishes too" "$(probe e2 value 0 early)" unset

kill_member w1
check_stats "after a crash" "5 1 2"
kill_member w2
kill_member w3
check_stats "after the loss of a data centre" "3 3 1"
until_true "the watch reports it" logged e1 "member w3 is failed"
same "none of its nodes is selected" "$(selected all), $(selected each_quorum)" "e e, e"
refused "a level that cannot be met" 1 "level three needs 3 other nodes, but only 2 are alive" probe e1 select three 1
refused "a call to a failed node" 1 "node w1 has failed" of e1 clock --node w1

same "timestamps of concurrent threads are unique and increasing" "$(probe e1 stamps)" 800000
clock_of() { of "$1" clock -o json | field "$2"; }
launch() {
	WALL_SHIFT_FILE=$work/shift LD_PRELOAD=$libraries/wall_shift.so \
		ASAN_OPTIONS=${ASAN_OPTIONS:-}:verify_asan_link_order=0 exec "${@:2}"
}
shift_clock() { printf '%-10s' "$1" 1<>"$work/shift"; }
shift_clock 0
join e4
until_true "a node with an adjustable clock joins" answers e1 --node e4
shift_clock 50
remote=$(of e1 clock --node e4 -o json | field timestamp)
between "a peer is 50 s ahead" $(((remote >> 16) / 1000 - $(date +%s))) 40 50
[ "$(clock_of e1 timestamp)" -gt "$remote" ] || fail "the next local timestamp is not larger"
same "its timestamp was accepted" "$(clock_of e1 refused)" 0
shift_clock 7200
remote=$(of e1 clock --node e4 -o json | field timestamp)
same "a timestamp 2 h ahead is refused and counted" "$(clock_of e1 refused)" 1
between "the local clock has not followed" $(($(clock_of e1 time_ms) / 1000 - $(date +%s))) 0 50
shift_clock 0
[ "$(clock_of e4 timestamp)" -gt "$remote" ] || fail "timestamps went back with the wall clock"
has "a node whose clock was set back 2 h keeps serving" "$(of e1 rpc call --node e4 probe self)" "e4 e "
finish
