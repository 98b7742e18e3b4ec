#!/bin/bash
# The deletion of a namespace survives a change of leader and a node that is down. That node removes the namespace's files
# when it returns, and never those of a later namespace of the same name. A name that release 0.11 has used up is freed too.
#   namespace_delete_nodes.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the tasks; variables of the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
for library in node nodes job_words; do . "$(dirname "$0")/../lib/$library.sh"; done
cd "$work" && chmod 755 . || exit 1
export GLIBC_TUNABLES=glibc.malloc.perturb=165 # A stale pointer to a definition then fails.
pr() { of "$at" --namespace pr "$@" 2>&1 </dev/null; }
must() { pr "$@" >out || fail "$*: $(cat out)"; }
write() { # WORD
	echo 'while read -r line; do line=${line#*:}; echo "{\"call\":${line%%,*},\"output\":\"'"$1"'\"}"; done' >pool.sh
	cat >pr.flow <<-END
		process Say() -> Text { exec = ["sh", "-c", "echo $1 >&2; echo $1"]  stdout = text  on = "edge=1" }
		process Pooled() -> Text { pool = ["sh", "pool.sh"]  files = ["pool.sh"]  on = "edge=1" }
		workflow Main() -> Text { Say() }
		workflow Second() -> Text { Pooled() }
		job db { type = service  cpu = 0.1  on = "edge=1"  volumes = {data: "data"}  stop_grace = 0s  update = {min_healthy: 0s}
			script = "echo $1 >>data/rows; exec sleep 600" }
	END
}
has_rows() { [ "$(pr exec db -- cat data/rows)" = "$1" ]; }
check_runs() { # WORD
	same "the steps run the code of $1" "$(pr workflow start Main --wait | tail -n 1) $(pr workflow start Second --wait | tail -n 1)" "\"$1\" \"$1\""
	until_true "the volume has only the data of $1" has_rows "$1"
}
has_version() { [ "$(status_field a machine_version)" = "$1" ]; }
is_gone() { is "$at" 0 "SELECT count(*) AS n FROM namespace"; }
has_no() { ! grep -rqsw "$1" edge --exclude='agent.db*'; }

# ---- A name that release 0.11 has used up ----
at=a
released=$(CLUSTERD_TEST_JOBS=1 "$(dirname "$0")/../../../tools/released-build" 0.11 clusterd) || exit
CLUSTERD=$released/src/daemon/clusterd start a
until_true "release 0.11 has its version" has_version 12
write zeroth && must process register pr.flow
of a namespace delete pr || fail "release 0.11 does not delete an empty namespace"
echo hidden | of a secret put lost~password >/dev/null || fail "release 0.11 does not store a secret without its namespace"
of a volume create kept~data --node a >/dev/null 2>&1 || fail "release 0.11 does not store a volume without its namespace"
stop_member a && restart a
until_true "the cluster is upgraded" has_version 13
has "the name is used up" "$(pr kv put a b)" "remove them with \`clusterctl namespace delete"
of a kv put pr~mine 1 >/dev/null
has "a key of default with that prefix is never deleted" "$(of a namespace delete pr --yes 2>&1)" "the namespace default has keys"
of a kv delete pr~mine >/dev/null
same "otherwise a deletion frees the name" "$(of a namespace delete pr 2>&1)" ""
has "a secret without its namespace uses up the name too" "$(of a --namespace lost kv put a b 2>&1)" "namespace delete"
for name in lost kept; do
	has "the deletion of $name must be confirmed" "$(of a namespace delete $name 2>&1)" "add --yes"
	of a namespace delete $name --yes 2>out || fail "the name $name is not freed: $(cat out)"
done
is a 0 "SELECT (SELECT count(*) FROM secret) + (SELECT count(*) FROM volume) AS n" || fail "their secret or volume stays"

# ---- A live agent ----
for name in b c; do start $name --join "$(address_of a)"; done
agent=(--role agent --join "$(address_of a)" --join "$(address_of b)" --tag edge=1)
start edge "${agent[@]}"
until_true "three servers vote" voters_are 3 a
for name in a b c edge a b c; do
	of a --namespace own token create own --role admin >own.token 2>/dev/null
	of $name --namespace own kv put a b >/dev/null 2>&1
	"$CLUSTERCTL" --address "$(head -n 1 $name/endpoint)" --token-file own.token namespace delete own --yes 2>out ||
		fail "a token that deletes its namespace through $name gets no response: $(cat out)"
	is_gone || fail "the deletion through $name returns before the name is free"
done
write first && must job run pr.flow
check_runs first
must namespace delete pr --yes
until_true "a live node has removed the files" has_no first
echo 'process Own() -> Text { exec = ["echo", "own"]  stdout = text  on = "edge=1" } workflow Own2() -> Text { Own() }' >own.flow
of a process register own.flow >/dev/null # Its unit lies between those that are deleted.
write second && must job run pr.flow
check_runs second

# ---- The agent is down, and the leader fails ----
agree a b c || fail "there is no leader"
old=$leader at=$(others_of "$leader" | cut -d ' ' -f 1)
of a setting set lost_after 4s >/dev/null
kill_member edge
"$CLUSTERCTL" --data-dir "$at" namespace delete pr --yes 2>/dev/null &
until_true "the deletion has begun" is "$at" 0 "SELECT count(*) AS n FROM job WHERE state = 'running'"
kill $! 2>/dev/null
kill_member "$old"
until_true "another leader finishes it" is_gone
write third && must job run pr.flow
restart "$old"
restart edge "${agent[@]}"
check_runs third
until_true "the agent has removed the earlier files" has_no second
same "and has the definitions of default" "$(of "$at" workflow start Own2 --wait)" '"own"'
stop_member edge && restart edge "${agent[@]}"
check_runs third
at=$old
must namespace delete pr --yes
index=$(status_field "$at" applied_index)
of "$at" setting set compare_every 1s >/dev/null
compared_after() { [ "$(status_field "$1" compared_index)" -gt "$index" ]; }
for name in a b c; do until_true "the tables of $name are those of the others" compared_after $name; done
finish
