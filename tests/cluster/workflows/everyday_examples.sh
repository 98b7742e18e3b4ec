#!/bin/bash
# Runs the examples of a webhook, an exit handler and a pipeline over directories, each with a failure.
#   everyday_examples.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
examples=$here/../../../examples
cd "$work" || exit 1
start_node --exec-slots 4

register() {
	ctl process register "$examples/$1" >/dev/null 2>err
	same "$1 has no errors or warnings" "$(cat err)" ''
}

register webhook/issue.flow
hook() { ctl workflow start Main "{\"action\":\"opened\",\"new\":[1],\"issue\":{\"id\":7,\"title\":\"Lamp\"$1}}" --wait; }
same "webhook: missing members" "$(hook '')" '"posted in triage: #7 opened: Lamp"'
same "webhook: null members" "$(hook ',"assignee":null,"labels":["urgent"]')" '"posted in on-call: #7 opened: Lamp"'
same "webhook: all members" "$(hook ',"assignee":{"login":"a","email":"a@example.org","bio":""}')" \
	'"mailed a@example.org: #7 opened: Lamp"'
same "webhook: the mail fails" "$(hook ',"assignee":{"login":"a","email":"a"}')" '"posted in triage: #7 opened: Lamp"'
has "webhook: a wrong payload" "$(hook ',"labels":3')" 'ignored: at /issue/labels: found a number'

register exit-handler/deploy.flow
report() { paste -sd, "$1.report"; }
ctl workflow start Deploy "$work/site" --key deploy >/dev/null
ctl workflow signal deploy approved true
has "exit handler: the upload fails" "$(ctl workflow wait deploy 2>&1)" 'Upload (call 3) failed'
same "exit handler: it runs after the failure" "$(report site)" built,finished
kill_node
start_node --exec-slots 4
mkdir site
ctl workflow retry deploy >/dev/null
same "exit handler: a retry continues" "$(ctl workflow wait deploy)" '"deployed"'
same "exit handler: and runs it again" "$(report site)" built,finished,uploaded,finished
ctl workflow start Deploy "$work/other" --key other >/dev/null
until_true "exit handler: the second one is built" test -s other.report
ctl workflow cancel other
has "exit handler: it is cancelled" "$(ctl workflow wait other 2>&1)" cancelled
same "exit handler: it runs after cancellation" "$(report other)" built,finished

register samples/samples.flow
mkdir -p reads/lane2
printf 'ACGT\nTTGA\n' >reads/a.seq
printf 'GGCA\n' >reads/lane2/b.seq
ctl run "$examples/samples/samples.flow" reads --output-dir out >/dev/null
same "samples: each file has its count" "$(cat out/report/counts/{a,b}.seq.txt | paste -sd,)" '2 reads,1 reads'
echo XXXX >reads/c.seq
has "samples: a damaged file" "$(ctl run "$examples/samples/samples.flow" reads 2>&1)" 'exit code 65: XXXX'
finish
