#!/bin/bash
# A node waits while another program holds the write lock of catalog.db, says so, and hands over leadership.
# Usage: catalog_locked.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/nodes.sh"
: "${work:?}" "${CLUSTERD:?}" "${CLUSTERCTL:?}"

# lock NAME: starts a transaction that changes rows, and keeps it open until unlock rolls it back.
lock() {
	rm -f "$work/held" "$work/release"
	sqlite3 -cmd ".timeout 10000" "$work/$1/${2:-catalog.db}" "BEGIN IMMEDIATE; UPDATE kv SET value = 'oops'" \
		".shell touch '$work/held'; until [ -e '$work/release' ]; do sleep 0.02; done" ROLLBACK &
	locker=$!
	until_true "another program locks the catalog of $1" test -e "$work/held"
}
unlock() {
	touch "$work/release"
	wait "$locker"
}
reports_lock() { [[ $(status_field "$1" problem) == *"holds a write lock"* ]]; }
healthy() { ! reports_lock "$1"; }
has_other_leader() { agree a b c && [ "${leader:?}" != "$1" ]; }
never_restarted() { same "$1 kept running" "$(grep -c 'will restart' "$work/$1.log")" 0; }

start lone
of lone kv put db prod >/dev/null
lock lone
of lone kv put later 1 >/dev/null &
writer=$!
until_true "status names the cause" reports_lock lone
same "local reads are still answered" "$(of lone --consistency local kv get db)" prod
unlock
wait "$writer" || fail "the waiting write failed"
until_true "the problem clears" healthy lone
same "the write was applied, and the rolled-back one was not" "$(of lone kv get later) $(of lone kv get db)" "1 prod"
never_restarted lone

start a --expect 3
start b --expect 3 --join "$(address_of a)"
start c --expect 3 --join "$(address_of a)"
until_true "three servers form a cluster" agree a b c
locked=${leader:?}
read -r other _ < <(others_of "$locked")
lock "$locked"
of "$other" kv put color green >/dev/null || fail "the cluster cannot commit while its leader is locked"
until_true "the locked leader has handed over" has_other_leader "$locked"
timeout=1s of "$other" leader transfer "$locked" >/dev/null 2>&1
of "$other" kv put color blue >/dev/null || fail "the cluster cannot commit after a locked server was elected"

start agent --role agent --join "$(address_of "$other")"
of agent status --wait >/dev/null
unlock
same "the locked server catches up" "$(of "$locked" kv get color)" blue
never_restarted "$locked"

stop_member agent
lock agent agent.db
echo 'process Echo(n: Number) -> Number { exec = ["echo", "1"] }' >"$work/echo.flow"
of "$other" process register "$work/echo.flow" >/dev/null || fail "cannot register a process"
restart agent --role agent --join "$(address_of "$other")"
follows_leader() { [ "$(status_field agent state)" = secondary ]; }
until_true "a locked agent starts" follows_leader
timeout=500ms of agent status --wait >/dev/null 2>&1 && fail "the agent is ready without the definition"
unlock
of agent status --wait >/dev/null || fail "the agent does not become ready"
never_restarted agent
finish
