#!/bin/bash
# What is kept of a failed step. failure_evidence.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
cd "$work" || exit 1

cat >test.flow <<'F'
process Run(script: Text) -> Number { exec = ["sh", "-c", script]  retries = 0 }
process Leak() -> Json { exec = ["sh", "-c", "echo $PIN"]  secrets = {PIN: "pin"}  retries = 0 }
job count { type = batch  retries = 0  exec = ["sh", "-c", "echo said the job; exit 1"] }
process Count() -> Number { job = count }
workflow Script(script: Text) -> Number { Run(script) }
workflow Slow(script: Text) -> Number { Run(script) with {timeout = 1s} }
workflow Masked() -> Json { Leak() }
workflow Counted() -> Number { Count() }
F
start_node
printf 12345678 | ctl secret put pin
ctl process register test.flow >/dev/null 2>err || fail "not registered: $(cat err)"
logs_have() { ctl workflow logs "$1" 2>&1 | grep -q "$2"; }

ctl workflow start Slow 'echo said before the timeout; sleep 100' --key slow >/dev/null
ctl workflow start Script 'echo said on stdout; exit 1' --key failed --wait 2>/dev/null
same "the standard output of a failed step is logged" "$(ctl workflow logs failed)" "Run#1 | said on stdout"
ctl workflow start Script 'echo not a number' --key garbled --wait 2>/dev/null
same "so is output that is no result" "$(ctl workflow logs garbled)" "Run#1 | not a number"
ctl workflow start Counted --key job --wait 2>/dev/null
same "and that of a failed job" "$(ctl workflow logs job)" "Count#1 | said the job"
until_true "and that of a step that timed out" logs_have slow "said before the timeout"
has "an error names the secret" "$(ctl workflow start Masked --wait 2>&1)" "contains the secret"

noisy=$(ctl workflow start Script 'seq 500 >&2; echo 1' --key noisy)
ctl workflow wait noisy >/dev/null
ctl workflow start Script 'echo quiet >&2; echo 1' --key quiet --wait >/dev/null
until_true "the node's log says whose lines it omitted" grep -q "of workflow $noisy.*more lines on stderr" node.log

# Fill the retention with newer logs. The mark of a failure must survive the restart.
stop_node
find "$data" -name pool-user -delete # All logs then count for one process.
seq -f "$data/step-logs/%g" 2000 | xargs mkdir
seq -f "$data/step-logs/%g" 2000 | xargs touch -d '+1 minute'
start_node
same "failures are kept longest" "$(ctl workflow logs failed 2>&1; ctl workflow logs job 2>&1)" "Run#1 | said on stdout
Count#1 | said the job"
has "a deleted log is reported" "$(ctl workflow logs quiet 2>&1)" 'no longer retain all of them: "test"'
finish
