#!/bin/bash
# SQL and `job status` show what a job runs, and an argument reaches the program unchanged or is refused.
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=tests/cluster/lib/nodes.sh
. "$(dirname "$0")/../lib/nodes.sh"
cd "$work" || exit 1

shown() { of a sql -o jsonl "SELECT program, arguments, workers_per_task, workers FROM job_program WHERE job = $1"; }
# shellcheck disable=SC2016 # The script expands its argument.
printf '#!/bin/sh\nprintf %%s "$1" | od -An -tx1\n' >show
chmod +x show
start a
of a status --wait >/dev/null || fail "the node does not get ready"

id=$(of a submit ./show --array 2 --cpu 0.1 --workers 3 -- 'x "y"' 7)
of a job wait "$id" >/dev/null
same "a finished job has its program, arguments and workers" "$(shown "$id")" \
	'{"program":"./show","arguments":"[\"x \\\"y\\\"\",\"7\"]","workers_per_task":3,"workers":6}'
same "job status shows them" "$(of a job status "$id" | awk '$1 ~ /^(program|arguments|workers)$/' | xargs -d '\n' | tr -s ' ')" \
	'program ./show arguments ["x \"y\"","7"] workers 6'
has "also as JSON" "$(of a job status "$id" -o json)" '"program":"./show"'

echo 'job greet { parameters = {who: Text, times: 1} exec = ["echo", who, times] }' >greet.flow
of a process register greet.flow >/dev/null
id=$(of a job dispatch greet '{"who": "Ada", "times": 2}')
same "parameters are named" "$(shown "$id")" \
	'{"program":"echo","arguments":"[{\"parameter\":\"who\"},{\"parameter\":\"times\"}]","workers_per_task":1,"workers":1}'
has "and their values are shown" "$(of a job status "$id" | grep ^parameters)" Ada

latin=$'caf\xe9'
refused() { # WHAT COMMAND...
	local said
	said=$(of a "${@:2}" 2>&1)
	same "$1 that is not UTF-8 is a usage error" $? 2
	has "and the message says why" "$said" "is not valid UTF-8"
}
refused "an argument of a job" submit ./show -- "$latin"
refused "a variable" submit ./show --env "NAME=$latin"
refused "a setting" submit ./show --set "image=$latin"
refused "the command of a deployment" deploy -- ./show "$latin"
has "so is that of a dispatch" "$(of a job dispatch greet "$latin" 2 2>&1)" "is not UTF-8"
same "none of them has started a job" "$(of a sql -o jsonl 'SELECT count(*) AS n FROM job')" '{"n":2}'
of a kv put word "$latin" >/dev/null
same "a value may be any bytes" "$(of a kv get word)" "$latin"
same "and so may the argument of a local command" "$(of a lock mine -- ./show "$latin" | xargs)" "63 61 66 e9"
finish
