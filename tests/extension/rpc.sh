#!/bin/bash
# RPC between three nodes: services, deadlines, cancellation, limits, streams, and nodes that stop or crash.
# shellcheck disable=SC2154 # variables of the sourced files
. "$(dirname "$0")/probe_lib.sh"
mischief=$4
export CLUSTERD_EXTENSION=probe
export ASAN_OPTIONS=${ASAN_OPTIONS:-}:quarantine_size_mb=8 # The test measures memory.

start a --expect 3
start b --expect 3 --join "$(address_of a)"
start c --expect 3 --join "$(address_of a)"
until_true "three members" all_see 3 alive a b c
until_true "a leader" agree a b c
remote() { of a rpc call --node b "$@"; }

same "two services are added" "$(probe b add A) $(probe b add B) $(probe b add B) $(probe b add 'x/y')" "0 0 -9 -6"
same "one is removed" "$(remote A say hi) $(probe b remove A) $(probe b remove clusterd)" "hi 0 -8"
refused "it is unavailable" 1 "service A is not available on b" remote A say hi
same "the other still answers" "$(remote B say hi)" hi
has "rpc list" "$(of a rpc list --node b -o json)" '{"service":"B","extension":"probe","calls":1}'
refused "an unknown node" 1 "no member named z" of a rpc call --node z B say
refused "an invalid name" 1 "names consist of" remote "B B" say

read -r code elapsed < <(probe a call b never 200)
same "a handler that never answers" "$code" -14
[ "$elapsed" -ge 150 ] || fail "the call ended before its deadline, after $elapsed ms"
until_true "the serving side forgets the call" stat_is b extension_probe_held 0
logged b "service probe of extension probe did not answer within 200 ms" || fail "the timeout is not logged"
timeout=200ms refused "clusterctl reports a timeout" 4 "service probe on b did not answer within 200 ms" remote probe never
same "the connection stays usable" "$(remote B say again)" again
same "a call is cancelled once" "$(probe a cancel b)" "0 -15"
until_true "the serving side learns of it" logged b "held call ended: the call was cancelled"

library() { "$libraries/rpc_caller" "$work/b/clusterd.sock,$work/a/clusterd.sock" "$@"; }
for form in blocking begin; do
	same "libclusterd calls a service ($form)" "$(library $form b B say hi -1)" "0 hi"
	same "gets its error" "$(library $form c B say hi -1)" "-8 service B is not available on c"
	has "and times out" "$(library $form "" probe never "" 100)" "-14 "
done

head -c 1048576 /dev/urandom >"$work/largest"
remote B say - <"$work/largest" >"$work/echoed"
cmp "$work/echoed" "$work/largest" || fail "the largest message is damaged"
refused "clusterctl refuses a larger one" 1 "exceeds the limit" remote B say - < <(cat "$work/largest" "$work/largest")
has "so does the node" "$(probe a call b echo 0 1048577)" "-5 "
refused "and an oversized reply" 1 "exceeds the limit" remote probe huge_reply

misbehave() { "$mischief" "$(address_of b)" peer "$1" "$(cat "$secret")"; }
misbehave rpc >/dev/null
same "invalid RPC frames are counted" "$(stat_of b rpc_invalid_frames)" 5
has "an oversized frame ends its connection" "$(misbehave oversize)" "(limit 17825792)"
same "the node still answers" "$(remote B say alive)" alive

term=$(status_field a term)
before_a=$(peak_kib a) before_b=$(peak_kib b)
has "1 GiB is streamed" "$(timeout=$((100 * slowness))s probe a upload b 16384)" "intact 16384 "
between "the sender's memory is bounded, KiB" "$(growth_kib a "$before_a")" 0 49152
between "the receiver's too" "$(growth_kib b "$before_b")" 0 49152
has "a stream from the serving side" "$(probe a download b 200)" "intact 200 "
has "a stream within one node" "$(probe a upload a 200)" "intact 200 "
read -r state chunks while_paused _ < <(probe a upload b 200 200)
same "a paused stream resumes" "$state $chunks" "intact 200"
between "chunks that arrive during the pause" "$while_paused" 0 9
has "many calls" "$(probe a flood b 20000 64 16)" "20000 "
same "no election" "$(status_field a term)" "$term"

# The node hands only one window to a connection, so Raft's messages never queue behind more.
timeout=$((100 * slowness))s of a rpc call --node c probe never >/dev/null 2>&1 &
until_true "a call with a long deadline is in flight" stat_is c extension_probe_held 1
kill -STOP "${pid_of[c]}"
probe a flood c 40 40 1000000 >"$work/flood"
read -r answered _ <"$work/flood"
same "calls to a frozen node end unanswered when it is declared failed" "$answered" 0
kill -CONT "${pid_of[c]}"
until_true "it comes back" all_see 3 alive a b c
until_true "calls to it work again" answers a --node c
until_true "it learns that the earlier call has ended" stat_is c extension_probe_held 0
between "bytes that reached it of 40 MB" "$(stat_of c rpc_received_bytes)" 0 1600000
read -r answered _ < <(probe a flood c 40 40 1000000)
between "calls beyond the queue's limit are refused" "$answered" 32 36

remote probe never >"$work/never" 2>&1 &
caller=$!
until_true "a call is in flight" stat_is b extension_probe_held 1
library blocking c probe never "" $((100000 * slowness)) >"$work/through_b" &
application=$!
until_true "so is one of libclusterd, through that node" stat_is c extension_probe_held 1
mkfifo "$work/again" && exec {again}<>"$work/again"
library again c probe say hi $((10000 * slowness)) < <(head -c 1 <&"$again") >"$work/idle" &
idle=$!
until_true "another client has called, and is idle" grep -q . "$work/idle"
kill_member b
echo >&"$again" && wait "$idle"
same "it notices the closed connection before its next call" "$(xargs <"$work/idle")" "0 hi 0 hi"
wait "$application"
has "it fails instead of being repeated at the next address" "$(cat "$work/through_b")" "-15 "
wait "$caller"
has "a crash ends it" "$? $(cat "$work/never")" "1 clusterctl: the connection with b failed"
restart b --join "$(address_of a)"
until_true "the restarted node can call" answers b --node a
has "and stream" "$(probe b upload a 100)" "intact 100 "
has "and be called" "$(probe a upload b 100)" "intact 100 "
until_true "no call is left open but this one" stat_is a rpc_open 1
finish
