#!/bin/bash
# An agent offers a part of its machine, and only to work that selects it.
# workstation.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154,SC2016 # variables of the sourced files, and of tasks
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
. "$(dirname "$0")/../lib/nodes.sh"
. "$(dirname "$0")/../lib/job_words.sh"

has "a server takes any work" "$("$CLUSTERD" --data-dir "$work/x" --only-selected 2>&1)" "needs --role agent"
start a --election-timeout 500ms
echo 'offer_memory = 256M' >"$work/w.conf"
start_agent() {
	start w --role agent --join "$(address_of a)" --config "$work/w.conf" --only-selected --tag desk=1 --offer-cpus 1 --resource memory=8G
}
start_agent
until_true "the agent offers a part" is a "1000 256" "SELECT cpu || ' ' || (memory >> 20) AS x FROM node WHERE name = 'w'"
same "its slots follow" "$(status_field w exec_slots)" 2
has "--resource memory warns" "$(cat "$work/w.log")" "use --offer-cpus and --offer-memory"
kill -HUP "${pid_of[w]}"

job_file steps 'process Any(n: Number) -> Text { on = "!absent" exec = ["sh", "-c", "echo $CLUSTERD_NODE"] stdout = text }
process Desk() -> Text { on = "desk" exec = ["sh", "-c", "echo $CLUSTERD_NODE"] stdout = text }
workflow Anywhere() -> [Text] { each n in [1, 2, 3, 4] { Any(n) } }
workflow Selected() -> Text { Desk() }'
of a process register "$work/jobs/steps.flow" >/dev/null
job_file any 'job any { count = 4 placement = spread on = "!absent" exec = ["true"] }'
job_file tagged 'job tagged { on = "desk=1" exec = ["true"] }'
nodes_of() {
	of a job wait "$1"
	value_of a "SELECT DISTINCT node.name FROM allocation JOIN node ON node.id = allocation.node WHERE job = $1" | xargs
}
gets_no_other_work() {
	same "other tasks avoid the agent" "$(nodes_of "$(run_job a any)")" a
	same "so do other steps" "$(of a workflow wait "$(of a workflow start Anywhere)")" '["a","a","a","a"]'
}
tagged=$(run_job a tagged)
selected=$(of a workflow start Selected)
same "a job selects it by a tag" "$(nodes_of "$tagged")" w
same "so does a step" "$(of a workflow wait "$selected")" '"w"'
job_file named 'job named { nodes = ["w"] exec = ["true"] }'
same "a job selects it by its name" "$(nodes_of "$(run_job a named)")" w
gets_no_other_work
job_file large 'job large { cpu = 999 exec = ["true"] }'
has "a waiting job says why it avoids the agent" "$(of a job status "$(run_job a large)")" "only selected"

unreachable="SELECT count(*) AS n FROM problem_record WHERE kind = 'node_unreachable' AND ended_ms IS NULL"
of a setting set problem_after 0s >/dev/null
kill_member w
tagged=$(run_job a tagged)
patience=40 until_true "its absence is a problem while a task waits" is a 1 "$unreachable"
of a job stop "$tagged" >/dev/null
patience=40 until_true "and no longer afterwards" is a 0 "$unreachable"
of a workflow start Selected >/dev/null
until_true "and again while a step waits" is a 1 "$unreachable"
finish
