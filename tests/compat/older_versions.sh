#!/bin/bash
# Holds a node at each older version of the state machine, as an older server would during an upgrade. Ordinary work must
# succeed. A request for a newer feature may be refused, but must not reach the log, where checked_log.c would abort the node.
#   older_versions.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2 release=0.1
. "$(dirname "$0")/../cluster/lib/node.sh"
. "$(dirname "$0")/compat_lib.sh"
newest=$(sed -n 's/^#define MACHINE_VERSION //p' "$compat/../../src/records/version.h")
oldest=$(sed -n 's/^#define MACHINE_VERSION_OLDEST //p' "$compat/../../src/records/version.h")
open_gate
cd "$work" || exit 1
for job in service yearly; do grep "^job $job " "$compat/fixture.flow" >$job.flow; done
cp "$compat/fixture_0.8.flow" pipelines.flow
echo 'workflow Applied() -> Number { 1 }' >applied.flow
echo '{"n": 1}' >starts.jsonl

# The instances 1 to 3 are completed, failed and running. Each line has the first version that must accept it.
cat >requests <<'END'
2 kv put key value
2 lease grant --ttl 1s
2 lock name -- true
2 workflow retry 2
2 workflow signal 3 first "one"
2 workflow start Completed 1 --key first
2 job scale service 2
3 workflow signal 3 first "two" --idempotency-key once
3 workflow start Completed 1 --priority 1
3 workflow pause 3
3 workflow resume 3
3 token create reader --role read
3 secret put name
3 file put applied.flow
3 job restart service
4 workflow start Completed 1 --queue q
4 workflow start Completed 1 --delay 1ms
4 workflow start Completed 1 --key other --reuse-key
4 workflow start Signalled --key signalled --signal first --signal-value "one"
4 job pause yearly
4 job resume yearly
5 workflow start Completed 1 --label a=b
5 workflow start Completed 1 --deadline 1h
5 workflow fork 1
5 queue limit q 2
5 token create scoped --role app --workflows Completed
5 link revoke --all
5 job prune service
6 workflow start Completed 1 --key debounced --debounce 1ms
6 workflow start Completed --each starts.jsonl
8 apply --project applied applied.flow
9 workflow start Completed 1 --release-files
9 workflow start Completed 1 --resume
9 workflow start Completed 1 --no-cache
10 workflow start Completed 1 --keep-failed
11 workflow start Completed 1 --keep-going
10 workflow keep 1
10 workflow keep 1 --undo
9 file release 1
9 process pause Remote
9 job retry failing
9 process register pipelines.flow
9 workflow start Pipeline 1 --wait
2 workflow cancel 3
2 job stop yearly
7 job start yearly
4 workflow delete 1
2 job stop service
2 node drain test --force --detach
END

for ((version = oldest; version < newest; version++)); do
	data=$work/data$version
	CLUSTERD_TEST_MACHINE_VERSION=$version start_node --resource gpu=0
	until_true "the node uses version $version" sql_is $version "SELECT value FROM meta WHERE key = 'machine_version'"
	{
		ctl process register "$compat/fixture.flow" && ctl setting set problem_after 0s
		ctl workflow start Completed 1 --key first --wait && ! ctl workflow start Failed --wait && ctl workflow start Signalled &&
			ctl job run service.flow yearly.flow && ! ctl job dispatch failing --wait
	} >ctl.log 2>&1 || fail "ordinary work fails at version $version"
	same "steps and tasks finish" "$(ctl workflow start JobBacked 1 --wait)" 6
	while read -ra words; do
		ctl "${words[@]:1}" <<<value >ctl.log 2>&1 || [[ $? = 1 && ${words[0]} -gt $version ]] ||
			fail "at version $version: ${words[*]:1}"
	done <requests
	has "a check of a build without a job is refused" "$(curl -sS --noproxy '*' -H "Authorization: Bearer $(cat "$data/token")" \
		--data-binary @applied.flow "$(head -n 1 "$data/http-endpoint")/v1/jobs?check_build=true" 2>&1)" '"detail"'
	stop_node
	ok "no entry is newer than version $version"
done
finish
