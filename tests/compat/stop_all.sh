#!/bin/bash
# Upgrades three servers and an agent from a release before the last one, by the procedure of docs/operations/upgrade.md. They are stopped
# under load, and nothing that was acknowledged may be lost. One server and the agent first return with the old release, and are refused.
#   stop_all.sh RELEASE NEW_BUILD OLD_BUILD
# shellcheck disable=SC2034,SC2154 # variables shared with the sourced files
release=$1 new=$2 old=$3
use() { CLUSTERD=$1/src/daemon/clusterd CLUSTERCTL=$1/tools/clusterctl/clusterctl; } # BUILD
use "$old"
for library in ../cluster/lib/{node,nodes,job_words} compat_lib; do
	# shellcheck source=/dev/null
	. "$(dirname "$0")/$library.sh"
done
patience=90
cd "$work" || exit 1
touch keys workflows

# Records each acknowledged request with its expected outcome, until the file `stop` exists.
load() {
	local n=0 id client=("$CLUSTERCTL" --address "$(nodes_from a)" --timeout 3s)
	until [ -e stop ]; do
		n=$((n + 1))
		"${client[@]}" kv put "key/$n" $n && echo "key/$n|$n" >>keys
		id=$("${client[@]}" workflow start Completed $n) && echo "$id|completed|$((n * 4))" >>workflows
		[ $n -gt 2 ] || { id=$("${client[@]}" workflow start JobBacked $n) && echo "$id|completed|$((n * 6))" >>workflows; }
		[ $n -gt 2 ] || { id=$("${client[@]}" workflow start Calling 2) && echo "$id|completed|8" >>workflows; }
		sleep 0.05
	done
}
has_keys() { [ "$(wc -l <keys)" -ge "$1" ]; }
services() { pgrep -fc "$work/bin/compat-gate --serve"; }
services_are() { [ "$(services)" = "$1" ]; }
uses_version() { [ "$(status_field a machine_version)" = "$1" ]; }
is_named() { of a problems -o jsonl | grep -F "runs release $release," | grep -F 'Upgrade clusterd' | grep -qF "\"subject\":\"$1\""; }
start_agent() { "$1" agent --role agent --join "$(address_of a)"; } # start|restart

three_nodes
start_agent start
until_true "the agent has joined" capacity_is_known a 4
of a process register "$compat/fixture.flow" >/dev/null || fail "cannot register the definitions"
job_file everywhere 'job everywhere { type = system  exec = ["compat-gate", "--serve"]  backoff = 10ms }'
run_job a everywhere >/dev/null
until_true "each node runs a task" services_are 4
load >/dev/null 2>&1 &
loader=$!
until_true "the load runs" has_keys 20

echo "# the procedure"
of a snapshot save backup.db >/dev/null 2>&1 || fail "cannot take a backup"
for name in agent a b c; do kill -TERM "${pid_of[$name]}"; done
for name in agent a b c; do wait "${pid_of[$name]}" || fail "$name did not stop cleanly"; done
touch stop
wait $loader
use "$new"
for name in agent a b c; do of $name node stop 2>>stop.log || fail "cannot stop the tasks of $name"; done
same "no task of the old release is left" "$(services)" 0
open_gate
for name in a b; do restart $name; done
of a status --wait >/dev/null || fail "two servers do not become ready"
of a kv put upgraded yes >/dev/null || fail "two servers accept no write"
uses_version "$oldest_version" || fail "the cluster does not behave like the last release"

echo "# nodes that were not upgraded"
use "$old"
restart c
start_agent restart
use "$new"
since 0.2 || until_true "the log tells of nodes without TLS" grep -q "accepts only TLS; upgrade" a.log b.log
for name in c agent; do
	since 0.2 || break # Without TLS, a node cannot tell its name.
	until_true "problems names $name" is_named $name
	has "so does a log, with the remedy" "$(grep -hF "the node $name is refused" a.log b.log)" "Upgrade clusterd"
done
all_see 2 alive a b || fail "an old node counts as a member"
same "the old server has got no entry" "$(sqlite3 -readonly c/catalog.db "SELECT count(*) FROM kv WHERE key = 'upgraded'")" 0
for name in c agent; do stop_with_tasks $name; done
restart c
start_agent restart
until_true "once they are upgraded, all nodes are members" all_see 4 alive a b c
until_true "and the cluster gets the newest version" uses_version "$newest_version"
until_true "the problems end" eval '! is_named c && ! is_named agent'

until_true "each node runs its task again" services_are 4
until_true "all workflows finish" is a 0 "SELECT count(*) AS n FROM pi_instance WHERE state = 'running'"
until_true "all servers have applied the same entry" dump_at_same_index a b c
for name in b c; do same_rows "a and $name have the same rows" a.now $name.now; done
none_lost keys keys "SELECT key, value FROM kv"
none_lost workflows workflows "SELECT id, state, result FROM pi_instance"
finish
