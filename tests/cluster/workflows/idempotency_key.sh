#!/bin/bash
# The idempotency key of an exec step is the same on an agent, after a retry, and after a restore.
#   idempotency_key.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables of the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/nodes.sh"

cat >"$work/key.flow" <<END
process Charge() -> () { exec = ["sh", "-c", "printenv CLUSTERD_IDEMPOTENCY_KEY >>$work/keys; false"]  retries = 0  on = "payments" }
workflow Main() -> () { Charge() }
END
start a
of a status --wait >/dev/null || fail "the server does not get ready"
start w --role agent --join "$(address_of a)" --tag payments=1
of a run "$work/key.flow" 2>/dev/null && fail "the step succeeds"
of a snapshot save "$work/backup" >/dev/null || fail "cannot save a snapshot"
stop_member w
stop_member a

"$CLUSTERCTL" snapshot restore "$work/backup" --data-dir "$work/b" >/dev/null || fail "cannot restore the snapshot"
start b --tag payments=1
of b status --wait >/dev/null || fail "the restored server does not get ready"
of b workflow retry 1 >/dev/null || fail "cannot retry"
of b workflow wait 1 2>/dev/null && fail "the step succeeds"
same "both attempts have the same key" "$(grep -E '^[0-9a-f]{32}$' "$work/keys" | uniq -c | awk '{ print $1 }')" 2
of b run "$work/key.flow" 2>/dev/null && fail "the step succeeds"
same "a new instance has another" "$(sort -u "$work/keys" | wc -l)" 2
finish
