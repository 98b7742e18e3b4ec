#!/bin/bash
# A step with a mistake in it: what leads to the mistake, and how the work goes on once it is mended. mending.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"

cat >"$work/steps.flow" <<'END'
process First() -> Text { exec = ["sh", "-c", "echo once >>$TIMES; echo begun"]  stdout = text  env = {"TIMES": "PLACE/times"} }
process Last(x: Text) -> Json { exec = ["./last.sh", x]  files = ["last.sh"]  retries = 0 }
workflow Steps() -> [Json] { x = First()  [Last(x), Last(x after Last(x))] }
END
sed -i "s|PLACE|$work|" "$work/steps.flow"
printf '#!/bin/sh\necho "looking at $1" >&2\necho $1\n' >"$work/last.sh"
chmod +x "$work/last.sh"
start_node

said=$(ctl run "$work/steps.flow" 2>&1)
same "a step that prints no JSON fails the workflow" "$?" 1
has "what it printed is said, and what to do with a text" "$said" "Output: begun (for plain text, set stdout = text)"
has "what it has written to stderr is in the node's log" "$(cat "$work/node.log")" "Last of workflow 1: looking at begun"

printf '#!/bin/sh\necho "\\"$1\\""\n' >"$work/last.sh"
ctl process register "$work/steps.flow" >/dev/null || fail "the mended step is not registered"
ctl workflow retry 1 --same-versions || fail "it cannot be retried as it was"
ctl workflow wait 1 2>/dev/null
same "with the same versions it fails again" "$?" 1
ctl workflow retry 1 || fail "it cannot be retried"
same "retried, it goes on with the mended step, also later" "$(ctl workflow wait 1)" '["begun","begun"]'
same "and what was done is not done again" "$(wc -l <"$work/times")" 1
finish
