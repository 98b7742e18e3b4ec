#!/bin/bash
# What a token may not see, and how commands end when their token does.
# shellcheck disable=SC2034,SC2154 # variables of the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/node.sh"

PATH=$(dirname "$CLUSTERCTL"):$PATH start_node
cd "$work" || exit 1
with() { "$CLUSTERCTL" --address "$(head -n 1 "$data/endpoint")" --token-file "$@"; }

ctl token create viewer --role read >viewer.token
ctl sql "SELECT 'private'" >/dev/null
for query in "SELECT sql FROM sqlite_stmt" "SELECT count(*) FROM main.SQLITE_STMT WHERE sql LIKE '%private%'"; do
	has "$query is refused" "$(with viewer.token sql "$query" 2>&1)" "no such table"
done

ctl token create brief --role read --ttl 1s >brief.token
is_refused() { ! with brief.token job list >said 2>&1; }
until_true "a token expires" is_refused
has "the message names expiry" "$(cat said)" "expired"
same "and does not recommend the cluster's token" "$(grep -c DIR/token said)" 0

ctl token create idle --role read --ttl 1s >/dev/null
expiring() { ctl sql "SELECT subject, cause FROM problem WHERE kind = 'token_expiring'" -o jsonl; }
names_brief() { is_refused && [[ $(expiring) = *brief*"has expired"* ]]; }
until_true "a token that is still in use is a problem" names_brief
ctl token create soon --role read --ttl $((9 * slowness))s >soon.token
names_soon() { with soon.token job list >/dev/null 2>&1; [[ $(expiring) = *soon*"expires within 1 day"* ]]; }
until_true "also before it expires" names_soon
same "an unused token is none" "$(expiring | grep -c idle)" 0
ctl token revoke brief && ctl token revoke soon
none_expires() { [ -z "$(expiring)" ]; }
until_true "revoking the tokens ends the problems" none_expires

if can_sandbox; then
	cat >own <<'END'
echo hello
until clusterctl allocation logs $CLUSTERD_ALLOCATION | grep hello >&2; do sleep 0.1; done
! clusterctl allocation logs $((CLUSTERD_ALLOCATION + 1)) 2>/dev/null
END
	cat >own.flow <<'END'
job own { sandbox = true  retries = 0  exec = ["sh", "own"]  files = ["own"] }
END
	ctl job run own.flow >/dev/null || fail "the job is refused"
	ctl job wait own >/dev/null || fail "the sandboxed task fails"
	same "a sandboxed task reads its own output" "$(ctl job logs own --stderr)" hello
fi

cat >long.flow <<'END'
process Served(x: Number) -> Number
process Slow() -> Number { exec = ["sleep", "100"] }
workflow Waits() -> Number { Slow() }
END
echo 'job sleeper { exec = ["sleep", "100"] }' >sleeper.flow
echo 'job never { type = service  exec = ["sleep", "100"]  update = {min_healthy: 4m} }' >never.flow
ctl process register long.flow >/dev/null || fail "the workflow is refused"
id=$(ctl workflow start Waits)
ctl job run sleeper.flow never.flow >/dev/null || fail "the jobs are refused"
runs() { [ "$(sql "SELECT count(*) FROM allocation WHERE state = 'running'")" = 2 ]; }
until_true "the tasks run" runs
allocation=$(sql "SELECT max(id) FROM allocation")
lease=$(ctl lease grant --ttl 5m)
mkfifo silence
exec 3<>silence
ctl lock taken -- sh -c "touch held; exec sleep 100" &
ctl topic publish others <&3 2>/dev/null &
ctl collection publish shared <&3 2>/dev/null &
until_true "another client holds a lock" test -e held
ctl token create leaver --role admin >leaver.token
commands=(
	"workflow wait $id" "workflow history $id --follow" "workflow logs $id --follow" "workflow start --wait Waits"
	"run long.flow" "worker run --process Served -- cat" "job wait sleeper" "job logs sleeper --follow"
	"job rollout never --wait" "allocation logs $allocation --follow" "allocation exec $allocation -- sleep 100"
	"kv watch" "catalog watch job" "lease keep-alive $lease" "lock free" "lock taken" "lock busy -- sleep 100"
	"election campaign chief" "election observe chief" "topic publish news" "topic subscribe others"
	"topic subscribe absent --wait" "topic lookup absent --wait" "collection publish items" "collection subscribe shared"
	"service announce echo --tagged -- cat"
)
for i in "${!commands[@]}"; do
	# shellcheck disable=SC2086 # words
	(
		with leaver.token --timeout $((5 * slowness))m ${commands[i]} <&3 >/dev/null 2>"said.$i"
		echo $? >"code.$i"
	) &
done
have_started() {
	[ "$(sql "SELECT count(*) FROM kv WHERE key GLOB 'lock/*' OR key GLOB 'election/*'")" = 5 ] &&
		[ "$(sql "SELECT count(*) FROM publication")" = 5 ] && [ "$(sql "SELECT count(*) FROM subscription")" = 2 ] &&
		[ "$(sql "SELECT count(*) FROM pi_instance")" = 3 ]
}
patience=60 until_true "the commands have started" have_started
for i in "${!commands[@]}"; do
	[ ! -e "code.$i" ] || fail "${commands[i]} has ended too early: $(cat "said.$i")"
done
ctl token revoke leaver || fail "the token is not revoked"
for i in "${!commands[@]}"; do
	until_true "${commands[i]} ends" test -s "code.$i"
	[ "$(cat "code.$i")" != 0 ] || fail "${commands[i]} exits with 0"
	has "with a message" "$(cat "said.$i")" revoked
done
finish
