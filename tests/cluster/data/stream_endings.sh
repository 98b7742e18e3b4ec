#!/bin/bash
# Publishers, subscribers, callers and contenders say when they have lost something, and what they wait for.
#   stream_endings.sh CLUSTERD CLUSTERCTL EXAMPLES
# shellcheck source=tests/cluster/lib/namespaces_lib.sh
. "$(dirname "$0")/../lib/namespaces_lib.sh"
CLUSTERD=$1 CLUSTERCTL=$2 examples=$3
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=tests/cluster/lib/nodes.sh
. "$here/nodes.sh"
# shellcheck source=tests/cluster/lib/job_words.sh
. "$here/job_words.sh"
namespaces_begin
patience=90
cd "$work" || exit 1
hosts a b cut away
start a
until_true "the node leads" agree a
CLUSTERD_TOKEN=$(cat a/token) node=$(address_of a)
export CLUSTERD_TOKEN
mkfifo quiet # an input that never ends
declare -A process
# spawn HOST NAME ARGUMENT…: runs clusterctl there, with its output in NAME.out and NAME.log.
spawn() {
	launch "$1" "$CLUSTERCTL" --address "$node" "${@:3}" <&0 >"$2.out" 2>"$2.log" &
	process[$2]=$!
}
says() { until_true "$1" grep -qs "$3" "$2"; } # WHAT FILE PATTERN
fails() { # WHAT NAME PATTERN
	says "$1" "$2.log" "$3"
	! wait "${process[$2]}" || fail "$1: the exit code is 0"
}
line_after() { until [ -e "$1" ]; do sleep 0.2; done && echo line; }
unlisted() { of a topic lookup "$1" 2>&1 | grep -q "there is no topic"; }

# These faults need a session to expire, so they run together.
spawn a tail topic publish tail --drop-unreachable --subscribers 1 < <(line_after isolated)
spawn cut tail_reader topic subscribe tail --wait
spawn cut lost topic publish lost --listen "$(address_in cut):0" <>quiet
spawn b lost_reader topic subscribe lost --wait --markers
spawn a idle topic publish idle <>quiet
spawn cut idle_reader topic subscribe idle --wait --markers
spawn a resumed topic publish resumed --drop-unreachable --subscribers 1 < <(line_after isolated && line_after healed)
spawn cut resumed_reader topic subscribe resumed --wait --markers
spawn a bulk topic publish bulk --subscribers 1 < <(line_after isolated && seq -f %01000g 11999)
spawn a brief topic publish brief --subscribers 1 < <(line_after isolated)
for name in bulk brief; do spawn away ${name}_reader topic subscribe $name --wait; done
spawn a pair topic publish pair --subscribers 2 <<<line
spawn away pair_reader topic subscribe pair --wait
spawn a killed topic publish killed <>quiet
spawn b killed_reader topic subscribe killed --wait
spawn cut mute service announce mute --tagged --listen "$(address_in cut):0" -- sed -un "w called"
spawn b caller service call mute 1 --wait --timeout 1h
spawn a stream topic publish stream <>quiet
spawn a ending collection publish ending < <(line_after isolated >/dev/null)
spawn a service service announce service --tagged -- cat
spawn a kept service announce kept --tagged -- cat
spawn a patient_stream topic publish patient_stream --keep-running <>quiet
spawn a patient_ending collection publish patient_ending --keep-running < <(line_after isolated >/dev/null)
spawn a patient_service service announce patient_service --tagged --keep-running -- cat
replaced=({,patient_}{stream,ending,service}) frozen=()
launch cut "$examples/leader" "$node" chair 100000 >leader.out 2>leader.log &
process[leader]=$!
for name in tail lost idle resumed bulk brief pair killed; do says "$name has a subscriber" ${name}_reader.log ^connected; done
for name in "${replaced[@]}" kept; do says "$name is listed" "$name.log" "ed at "; done
says "a call is under way" called 1
says "the example leads" leader.out ^round
for name in "${replaced[@]}" kept; do frozen+=("${process[$name]}"); done
kill -STOP "${frozen[@]}"
is_live() { ! tail -n 1 idle_reader.out | grep -q '"stale"'; }
until_true "a subscriber is live" is_live
isolate cut
isolate away
touch isolated
kill -KILL "${process[killed]}"

is_stale() { ! is_live; }
until_true "an isolated subscriber is stale" is_stale
same "before TCP gives the connection up" "$(grep -c '^lost: .*timed out' idle_reader.log)" 0
spawn a part topic publish parts --partition 1/2 <>quiet
spawn b parts topic subscribe parts --wait
says "a subscriber names the partition that it waits for" parts.log "no publisher of parts.0.*waiting"

spawn a slow service announce slow --tagged -- sh -c 'until [ -e started ]; do sleep 0.2; done; exec cat'
spawn b slow_call service call slow hello --wait --timeout 1h
says "a service is announced while its program starts" slow.log "announced at"
touch started
says "and answers the first call" slow_call.out hello

echo example | launch a "$examples/publisher" "$node" example 1 &
spawn b example topic subscribe example --wait --markers
says "another machine reaches the example publisher" example.out '"data":"example'
wait "${process[example]}" || fail "the example's subscriber failed"
same "a complete stream does not end as stale" "$(grep '"marker"' example.out | tail -n 1 | grep -c stale)" 0

queue() { of a kv list lock/queue/ | grep -o 'lock/queue/[0-9]*'; }
queued() { [ "$(queue | wc -l)" = "$1" ]; }
spawn a holder lock queue --ttl 1h -- sleep 300
until_true "a lock is held" queued 1
spawn a waiter lock queue --ttl 1h -- true
until_true "and has a waiter" queued 2
of a kv delete "$(queue | tail -n 1)" >/dev/null || fail "cannot delete the waiter's key"
until_true "a waiter whose key is deleted joins the queue again" queued 2

fails "a publisher fails if its last line is not acknowledged" tail "may not have reached 1 of"
says "and reports the drop" tail.log "warning: dropped a subscriber"
until_true "the sessions of isolated subscribers expire" is a 0 \
	"SELECT count(*) AS n FROM subscription JOIN topic ON topic.id = subscription.topic WHERE name IN ('bulk', 'brief')"
wait "${process[brief]}" || fail "by default, an unacknowledged line must not fail the publisher"
has "by default, an unacknowledged line is a warning" "$(cat brief.log)" "has not acknowledged"
pair_connection() { inside away ss -Htn state established dst "$(sed -n 's/^published at //p' pair.log)" | awk '{ print $3 }'; }
first_connection=$(pair_connection)
mend a away
mend away a
says "a subscriber learns that its stream did not end" lost_reader.log "messages may be missing"
says "also by a marker" lost_reader.out '"stale".*messages may be missing'
fails "the directory ends a call to a silent machine" caller "no longer lists it"
fails "the example leader reports its loss, not a timeout" leader "lost election/chair"

for name in "${replaced[@]}" kept; do until_true "$name has lost its name" unlisted "$name"; done
for kind in "" patient_; do
	spawn a "new_${kind}stream" topic publish "${kind}stream" <>quiet
	spawn a "new_${kind}ending" collection publish "${kind}ending" <>quiet
	spawn a "new_${kind}service" service announce "${kind}service" --tagged -- cat
done
for name in "${replaced[@]}"; do says "$name has a successor" "new_$name.log" "ed at "; done
kill -CONT "${frozen[@]}"
for name in stream ending service; do fails "the replaced $name fails" $name "taken over the name.*--keep-running"; done
wait "${process[patient_ending]}" || fail "a replaced publisher fails despite --keep-running"
for name in patient_{stream,service}; do
	says "$name only warns" "$name.log" "warning: another program has taken over"
	kill "${process[new_$name]}"
	says "and gets its name back" "$name.log" "lists \"$name\" again"
done
says "a name that stayed free is taken again" kept.log 'lists "kept" again'

same "a repeated failure is reported once" "$(grep -c refused killed_reader.log)" 1

says "a subscriber is dropped with a line on its way" resumed.log "dropped a subscriber"
# The old connection stays quiet, as when TCP backs off: only packets without data get through.
port=$(inside cut ss -Htn dst "$(sed -n 's/^published at //p' resumed.log)" | awk '{ sub(/.*:/, "", $4); print $4 }')
[ -z "$port" ] || inside cut nft add rule inet faults input tcp dport "$port" ip length gt 64 drop || fail "cannot add a rule"
heal
has_resumed() { grep '"marker"' resumed_reader.out | tail -n 1 | grep -q '"live"'; }
until_true "the dropped subscriber is live again" has_resumed
touch healed
has_both_lines() { [ "$(grep -c '"data"' resumed_reader.out)" = 2 ]; }
until_true "and receives the whole stream" has_both_lines
until_true "the isolated subscriber is live again" is_live
same "its own expired session did not unlist the publisher" "$(grep -c "lists no publisher" idle_reader.out)" 0

has_moved() { ! pair_connection | grep -qxF "$first_connection"; }
until_true "a subscriber moves to its second connection" has_moved
same "which does not count as another subscriber" "$(cat pair_reader.out)" ""
spawn b second_reader topic subscribe pair
for name in pair second; do says "the $name reader gets the line once there are two" ${name}_reader.out line; done
says "the last line arrives after its publisher has exited" brief_reader.out line
has_bulk() { [ "$(wc -l <bulk_reader.out)" = 12000 ]; }
until_true "by default, a subscriber that returns misses nothing" has_bulk
wait "${process[bulk]}" || fail "its publisher failed"
finish
