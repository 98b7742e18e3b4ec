#!/bin/bash
# A drain keeps new steps away and kills none, and a server leaves only when the others have its files.
#   holdings.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154,SC2016 # variables shared with the sourced files, and those of tasks
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
. "$(dirname "$0")/../lib/nodes.sh"
. "$(dirname "$0")/../lib/job_words.sh"
patience=90 timeout=$((90 * slowness))s

start a --tag special=yes
of a status --wait >/dev/null
cat >"$work/steps.flow" <<FLOW
import File
process Slow() -> Text { exec = ["sh", "-c", "echo >>$work/began; until [ -e $work/go ]; do sleep 0.1; done; echo \$CLUSTERD_NODE"]  stdout = text }
process Any() -> Text { exec = ["printenv", "CLUSTERD_NODE"]  stdout = text }
process Special() -> Text { exec = ["printenv", "CLUSTERD_NODE"]  stdout = text  on = "special" }
workflow Keep(file: File, other: Json) -> Text { Slow() }
workflow Many() -> [Text] { each _ in range(4) { Any() } }
workflow One() -> Text { Special() }
FLOW
head -c 3000000 /dev/urandom >"$work/large"
hash=$(sha256sum "$work/large" | cut -d ' ' -f 1)
of a process register "$work/steps.flow" >/dev/null || fail "cannot register"
digest=$(printf '"size":1,"sha256":"%064d"' 0) # of no stored file
other="[{$digest},{\"name\":\"x\",$digest,\"url\":\"y\"}]"
of a setting set problem_after 1s
job_file nightly 'job nightly { type = periodic  schedule = "@yearly"  on = "special"  exec = ["true"] }'
job_file anywhere 'job anywhere { type = periodic  schedule = "@yearly"  exec = ["true"] }'
for name in nightly anywhere; do run_job a $name >/dev/null; done
of a workflow start Keep "$work/large" "$other" >/dev/null || fail "cannot start"
until_true "a step runs on a" test -e "$work/began"
start b --join "$(address_of a)" --file-max 1M --program-kept 2s
until_true "b votes" voters_are 2 a
holds() { of b node holdings a -o json | grep -qF "$1"; }
until_true "b can run steps" holds '"only_here":["Special"]'
until_true "a has a vote and files" holds '"vote":true,"stored_files":true,"store":false'
until_true "one job needs a" holds '"bound_jobs":["nightly"]'

said=$(of b node drain a 2>&1) || fail "the drain fails: $said"
has "a drain names the running step" "$said" "still running: Slow of instance 1"
has "and those that need the node" "$said" "no other node can run them: Special"
has "and such jobs" "$said" "no other available node: nightly"
same "other steps go elsewhere" "$(of b workflow start Many --wait 2>/dev/null)" '["b","b","b","b"]'
same "those still run" "$(of b workflow start One --wait 2>/dev/null)" '"a"'
said=$(of b node drain a --steps --deadline 300ms 2>&1) && fail "a node with a step is reported as drained"
has "the deadline ends the wait" "$said" "steps continue on a: Slow"
of b node drain a --steps 2>"$work/drain" &
until_true "a drain waits for the step" grep -qs "steps left: 1" "$work/drain"
touch "$work/go"
wait $! || fail "the drain fails"
of b workflow wait 1 >/dev/null
same "which ran only once" "$(wc -l <"$work/began")" 1

at_risk="SELECT count(*) AS n FROM problem WHERE kind = 'files_at_risk' AND instr(cause, '$hash')"
until_true "a file that is too large for a majority is a problem" is b 1 "$at_risk"
said=$(of b member leave a 2>&1) && fail "the only copy of a file has left"
has "a leave names what it cannot copy" "$said" "$hash, to b: the file is too large"
stop_member b
restart b --join "$(address_of a)"
until_true "b is back" all_see 2 alive a b
of b status --wait >/dev/null
of a file put "$work/steps.flow" >/dev/null || fail "cannot upload to a server"
of b member leave a || fail "a cannot leave"
cmp "$work/large" "$work/b/programs/$hash" || fail "b lacks the file"
of b file get "$(sha256sum <"$work/steps.flow" | cut -d ' ' -f 1)" >/dev/null || fail "an upload has left with its server"

start c --role agent --join "$(address_of b)"
of c status --wait >/dev/null
of c file put "$work/began" >/dev/null || fail "cannot upload to an agent"
of c member leave || fail "c cannot leave"
cmp "$work/began" "$work/b/programs/$(sha256sum <"$work/began" | cut -d ' ' -f 1)" || fail "an upload has left with its agent"

stop_member b
rm "$work/b/programs/$hash"
restart b --program-kept 2s
until_true "a file below a majority is a problem" is b 1 "$at_risk"
of b file put "$work/large" >/dev/null
until_true "until it is back, whatever other JSON has a hash" is b 0 "${at_risk% AND *}"
finish
