#!/bin/bash
# Runs the example workflows, each with a failure. map_reduce.sh covers the one that needs a cluster.
#   examples.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
examples=$here/../../../examples
cd "$work" || exit 1
start_node --exec-slots 4

for file in "$examples"/*/*.flow; do
	directory=$(basename "$(dirname "$file")")
	grep -q "]($directory/" "$examples/README.md" || fail "examples/README.md does not list $directory"
done

shows() { ctl workflow show "$1" | grep -q "$2"; }
register() {
	ctl process register "$examples/$1" >/dev/null 2>err
	same "$1 has no errors or warnings" "$(cat err)" ''
}
crash() {
	kill_node
	start_node --exec-slots 4
}

register saga/trip.flow
same "saga: all three are booked" "$(ctl workflow start BookTrip Lisbon "$work/good" --wait)" \
	'{"left":{"room":"hotel-1","car":"car-1","seat":"flight-1"}}'
has "saga: the flight fails" "$(ctl workflow start BookTrip Atlantis "$work/bad" --wait)" 'no flights to Atlantis'
same "saga: the others are cancelled" "$(paste -sd, bad)" 'booked hotel-2,booked car-2,cancelled car-2,cancelled hotel-2'

register escalation/expense.flow
same "escalation: no response" "$(ctl workflow start Expense desk 10ms --wait)" '{"decision":"declined","by":"timeout"}'
# The director's time must not run out during the test.
sed 's/patience \* 10/1h/' "$examples/escalation/expense.flow" >expense.flow
ctl process register expense.flow >/dev/null 2>err || fail "$(cat err)"
ctl workflow start Expense chair --key chair >/dev/null
ctl workflow start Expense laptop 1s --key laptop >/dev/null
crash
until_true "escalation: the director is asked after a crash" shows laptop 'director: please decide'
ctl workflow signal laptop decision '"approved"'
ctl workflow signal chair decision '"declined"'
same "escalation: the director decides" "$(ctl workflow wait laptop)" '{"decision":"approved","by":"director"}'
same "escalation: the manager decides" "$(ctl workflow wait chair)" '{"decision":"declined","by":"manager"}'

mkdir sales
printf 'lamp,1200\nchair,300\n' >sales/a.csv
printf 'lamp,twelve\n' >sales/b.csv
printf 'desk,5000\r\n' >sales/c.csv
cp "$examples/etl/total.awk" .
sed "s|/srv/sales|$work/sales|; s|0 2 \* \* \*|@every 1s|" "$examples/etl/sales.flow" >sales.flow
ctl job run sales.flow >/dev/null || fail "the schedule is refused"
loaded() { ctl workflow list -p LoadSales --state completed -o jsonl >loads && [ -s loads ]; }
until_true "etl: the schedule starts a load" loaded
ctl job stop nightly_sales >/dev/null
has "etl: the bad file is skipped" "$(cat loads)" "\"cents\":6500,\"skipped\":[\"$work/sales/b.csv\"]"

register polling/export.flow
id=$(ctl workflow start Main "$work/status" 20ms --key export)
has_failed() { [ -n "$(sql "SELECT 1 FROM pi_history WHERE instance = $1 AND kind = 'attempt_failed'")" ]; }
until_true "polling: an attempt fails in an outage" has_failed "$id"
echo RUNNING >status
until_true "polling: it goes on" shows export 'sleep  *done'
echo SUCCEEDED >status
same "polling: the result" "$(ctl workflow wait export)" '"the export is ready"'
echo RUNNING >status
has "polling: the deadline" "$(ctl workflow start Main "$work/status" 20ms 200ms --wait 2>&1)" 'did not finish in time'
echo FAILED >status
has "polling: a failure" "$(ctl workflow start Main "$work/status" --wait 2>&1)" 'the export failed'

register first-answer/mirrors.flow
mkdir hangs works
mkfifo hangs/index
echo hello >works/index
same "first answer: a broken and a hanging mirror are ignored" \
	"$(ctl workflow start Fastest "[\"$work/broken\", \"$work/hangs\", \"$work/works\"]" index --key race --wait)" \
	"{\"mirror\":\"$work/works\",\"content\":\"hello\"}"
shows race 'Fetch  *cancelled.*hangs' || fail "the hanging mirror was not cancelled"
has "first answer: all mirrors are broken" "$(ctl workflow start Fastest '["/none"]' index --wait 2>&1)" 'No such file'

register ci-matrix/matrix.flow
same "matrix: all pass" "$(ctl workflow start Main '["sh","bash"]' '["C","C.UTF-8"]' --wait)" '"all 4 combinations passed"'
has "matrix: the failures are named" "$(ctl workflow start Main '["false","sh"]' '["C","POSIX"]' --wait 2>&1)" \
	'do not pass on false/C, false/POSIX'

register customer-queue/account.flow
for amount in 100 -500 1 2 3 4 5 6; do
	ctl workflow start Change "$work/ann" "$amount" --queue ann --key "ann$amount" >/dev/null
	ctl workflow start Change "$work/bob" 10 --queue bob >/dev/null
done
has "customer queue: an overdraft fails" "$(ctl workflow wait ann-500 2>&1)" 'insufficient funds'
same "customer queue: no other change is lost" "$(ctl workflow wait ann6)" 121
crash
same "customer queue: nor after a crash" "$(ctl workflow start Change "$work/bob" 1 --queue bob --wait)" 81

register batch/newsletter.flow
id=$(ctl workflow start Newsletter "[$(seq -f '"%g@example.org",' 20) \"nobody\"]" "$work/outbox")
has_sent_ten() { [ "$(sql "SELECT count(*) FROM pi_history WHERE instance = $id AND kind = 'return'")" -ge 10 ]; }
until_true "batch: the messages of the first second are sent" has_sent_ten
crash
same "batch: the invalid address is returned" "$(ctl workflow wait "$id")" '["nobody"]'
same "batch: each message is sent once" "$(cat outbox/* | wc -l) $(sort -u outbox/* | wc -l)" '20 20'
same "batch: 21 calls at 10 a second span two seconds, despite the crash" \
	"$(sql "SELECT max(started_ms) - min(called_ms) >= 1990 FROM pi_call WHERE instance = $id")" 1
finish
