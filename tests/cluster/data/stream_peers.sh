#!/bin/bash
# Streams and services between machines, when the program or the machine at the other end fails.
#   stream_peers.sh CLUSTERD CLUSTERCTL
# shellcheck source=tests/cluster/lib/namespaces_lib.sh
. "$(dirname "$0")/../lib/namespaces_lib.sh"
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=tests/cluster/lib/nodes.sh
. "$here/nodes.sh"
# shellcheck source=tests/cluster/lib/job_words.sh
. "$here/job_words.sh"
namespaces_begin
patience=90
cd "$work" || exit 1
hosts a b gone
start a
start b --role agent --join "$(address_of a)"
until_true "two machines form a cluster" agree a b
# spawn HOST NAME ARGUMENT…: runs clusterctl there, with its output in NAME.out and NAME.log.
spawn() { launch "$1" "$CLUSTERCTL" --address "$(address_of a)" --token-file a/token "${@:3}" <&0 >"$2.out" 2>"$2.log" & }
at_b() { inside b "$CLUSTERCTL" --data-dir b --timeout $((60 * slowness))s "$@" 2>&1; }
repeat() { while echo "$1"; do sleep 0.2; done; }

# These faults all need a session to expire, so they run together.
spawn a old topic publish prices --reachable < <(repeat old)
frozen=($!)
spawn a first collection publish stock --keeper --reachable < <(repeat +first)
frozen+=($!)
spawn a bulk topic publish bulk --reachable --drop-unreachable --subscribers 2 < <(until [ -e go ]; do sleep 0.2; done && seq -f %01000g 20000)
spawn a ticks topic publish ticks --reachable --drop-unreachable < <(repeat tick)
spawn b prices topic subscribe prices --wait --markers
spawn b stock collection subscribe stock --keeper --wait --markers
spawn b reader topic subscribe bulk --wait
spawn gone dead topic subscribe bulk --wait
pid_of[gone]=$!
spawn b paused topic subscribe ticks --wait
paused=$!
for name in prices stock reader dead paused; do until_true "$name is connected" grep -qs ^connected $name.log; done
kill -STOP "${frozen[@]}" "$paused" "${pid_of[gone]}"
touch go
# With a closed window, TCP would keep the connection for many minutes.
is_full() { inside a ss -tno dst "$(address_in gone)" | grep -q persist; }
until_true "a subscriber stops reading" is_full
power_off gone
spawn a second collection publish stock --keeper --reachable < <(repeat +second)

spawn b elsewhere service announce elsewhere --tagged -- cat
until_true "the default address needs the node of its machine" grep -qs "use the node on this machine" elsewhere.log
has "--reachable excludes --listen" "$(at_b topic publish t --reachable --listen 127.0.0.1:0)" "cannot be used with"
has "a reply timeout is checked" "$(at_b service announce s --tagged --reply-timeout 0s -- cat)" "must be a duration"
spawn a echo service announce echo --tagged --reply-timeout 5s -- sed -u -e "/skip/w $work/skipped" -e /skip/d
same "a service answers another machine" "$(at_b service call echo 1 --wait)" 1
same "and gets no warning" "$(grep -c warning echo.log)" 0
at_b service call echo skip >skip.out &
skip=$!
was_skipped() { [ -s skipped ] || [ -s skip.out ]; }
until_true "the program skips a request" was_skipped
same "the next caller gets its own reply" "$(at_b service call echo 2)" 2
wait "$skip"
has "and the first one an error" "$(cat skip.out)" "did not reply in time"

named_job() { # REPLY UPDATE
	job_file named "job named { type = service  update = {min_healthy: 0s, $2}
	  exec = [\"$CLUSTERCTL\", \"service\", \"announce\", \"named\", \"--each\", \"--reachable\", \"--\", \"sed\", \"-u\", \"s/.*/$1/\"] }"
	of a job run jobs/named.flow >>named.log 2>&1
}
replies() { [ "$(at_b service call named)" = "$1" ]; }
named_job one "stop_first: true"
until_true "a task announces a service" replies one
has "a second task is told what to set" \
	"$(CLUSTERD_SOCKET=b/clusterd.sock CLUSTERD_ALLOCATION=1 at_b service announce named --tagged -- cat)" "update = {stop_first: true}"
named_job two "stop_first: true"
until_true "with that, an update hands the name over" replies two

until_true "a subscriber learns that its publisher is gone" grep -q '"stale".*lists no publisher' prices.out
spawn a new topic publish prices --reachable < <(repeat new)
until_true "it moves to the successor" grep -q '"data":"new"' prices.out
has "and says that the old stream is incomplete" "$(cat prices.log)" "messages from epoch"
epoch=$(grep -m 1 '"data":"new"' prices.out | sed 's/{"time":\([0-9]*\).*/\1/')
[ "$epoch" = 0 ] || has "and learns what it has missed" "$(cat prices.out)" "\"missed\",\"part\":0,\"from\":0,\"to\":$epoch}"
until_true "the subscriber of a keeper moves to another worker" grep -q '"data":"second"' stock.out
has_all() { [ "$(wc -l <reader.out)" = 20000 ]; }
until_true "a dead subscriber does not hold up the other" has_all

until_true "the session of a paused subscriber expires" is a 0 \
	"SELECT count(*) AS n FROM subscription JOIN topic ON topic.id = subscription.topic WHERE name = 'ticks'"
kill -CONT "$paused"
until_true "it subscribes again" is a 1 \
	"SELECT count(*) AS n FROM subscription JOIN topic ON topic.id = subscription.topic WHERE name = 'ticks'"
same "and has kept its connection" "$(grep -c '^lost\|^missed' paused.log)" 0
finish
