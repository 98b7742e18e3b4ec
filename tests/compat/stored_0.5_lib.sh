# shellcheck shell=bash
# The stored state that release 0.5 added: plain and debounced tasks, large and encrypted values, the idempotency keys of
# steps, and contexts. generate_stored.sh creates it with that release, and stored_data.sh checks that this build takes it up.
# Source it after functions_lib.sh. applications.sh covers projects and the ingress, and postgres.sh the tables there.
: "${work:?}" "${data:?}" "${python:?}" "${languages:?}"

# Encrypted values cannot be compressed, so the fixture has no large ones. workers.sh combines both in each language.
declare -A value_size=([Py]=1100000 [Js]=80) value_key=([Py]='' [Js]=$(printf %32s compatible | base64))

exec_tasks() { # LANGUAGE released|current ROLE DIRECTORY
	local interpreter=node
	[ "$1" = Js ] || interpreter=$python
	exec env -C "$4" CLUSTERD_DATA_DIR="$data" SIZE="${value_size[$1]}" KEY="${value_key[$1]}" \
		"$interpreter" "$work/workers/$2/tasks.${1,,}" "$3" 2>>"$work/tasks.log"
}

start_task_workers() { # released|current first|second DIRECTORY
	local language
	task_workers=()
	for language in "${languages[@]}"; do
		exec_tasks "$language" "$@" &
		task_workers+=($!)
	done
}
kill_task_workers() {
	kill -9 "${task_workers[@]}" || fail "a worker has exited"
	wait "${task_workers[@]}" 2>/dev/null || true
}

begin_tasks() { # released|current DIRECTORY: for what the test needs to know
	local language
	start_task_workers "$1" first "$2"
	until_true "the workers declare their tasks" sql_is 2 "SELECT count(*) FROM process WHERE name GLOB '??Carry'"
	for language in "${languages[@]}"; do
		(exec_tasks "$language" "$1" begin "$2") || fail "cannot begin the tasks of $language"
		until_true "a task has used its idempotency key" test -s "$2/idempotency-$language"
	done
	until_true "the functions wait" sql_is 2 "SELECT count(*) FROM pi_call WHERE process = 'resume'"
	kill_task_workers
	same "their values are encrypted, or in files" "$(sql "SELECT count(*) FROM pi_instance
		WHERE process GLOB '??Carry' AND args LIKE '%\$encoded%' AND args NOT LIKE '%private%'")" 2
}

# The second workers must be running.
finish_tasks() { # released|current
	local language
	for language in "${languages[@]}"; do
		(exec_tasks "$language" "$1" finish "$work") || fail "the tasks of $language do not finish correctly"
		same "the tasks of $language finish, and no start has created another instance" \
			"$(sql "SELECT count(*) FROM pi_instance WHERE key GLOB '*-$language'")" 4
	done
	kill_task_workers
}

create_state_of_0_5() { # DIRECTORY
	begin_tasks released "$1"
	"$CLUSTERCTL" context set stored --address 127.0.0.1:1 --url http://127.0.0.1:2 --token-file "$data/token"
	cp "$XDG_CONFIG_HOME/clusterd/contexts/stored.json" "$1/context.json"
}

check_state_of_0_5() {
	mkdir -p "$XDG_CONFIG_HOME/clusterd/contexts"
	sed "s|http://127.0.0.1:2\"|$(head -n 1 "$data/http-endpoint")\"|; s|127.0.0.1:1\"|$(head -n 1 "$data/endpoint")\"|" \
		"$work/context.json" >"$XDG_CONFIG_HOME/clusterd/contexts/stored.json"
	same "a context leads to the cluster" "$("$CLUSTERCTL" --context stored --timeout 60s kv get text)" 'grüße "quoted"'
	CLUSTERD_CONTEXT=stored finish_tasks current
}
