# shellcheck shell=bash
# Drives the workflow functions of functions.py and functions.js, and the clients of both SDKs. begin_functions leaves
# instances in every kind of unfinished state, and finish_functions expects other workers to complete them. Source it
# after compat_lib.sh. It uses the node in $data, on which fixture.flow and fixture_0.2.flow must be registered.
: "${work:?}" "${compat:?}" "${released:?}" "${data:?}"
python=${CLUSTERD_PYTHON:-python3}
"$python" -c 'import pydantic' 2>/dev/null || skip "run tools/bootstrap --python"
hash node npm 2>/dev/null || skip "run tools/bootstrap --node"
languages=(Py Js)
workers=()

copy_python_sdk() { tar -C "$1/sdk/python" -c --exclude=__pycache__ clusterd | tar -C "$2" -x; } # SOURCE DIRECTORY

install_sdks() { # released|current
	local directory=$work/workers/$1
	[ ! -d "$directory" ] || return 0
	mkdir -p "$directory"
	if [ "$1" = current ]; then
		mkdir "$work/npm-package"
		"$compat/../sdk/npm_package" "$work/npm-package" >"$work/npm.log" 2>&1 || fail "cannot build the TypeScript SDK"
		mv "$work/npm-package/app/node_modules" "$directory"
		cp -a "$compat/../../sdk/python/clusterd" "$directory"
	else
		tar -C "$directory" -x --no-same-owner -f "$released/sdks.tar.xz" || fail "cannot unpack the SDKs"
	fi
	# Without bytecode, each start would compile the SDK. tools/test has compiled today's.
	[ -d "$directory/clusterd/__pycache__" ] || "$python" -m compileall -q "$directory/clusterd" || fail "cannot compile the Python SDK"
	echo '{"type": "module"}' >"$directory/package.json"
	cp "$compat"/{functions,client,tasks}.{py,js} "$directory"
}

start_workers() { # released|current first|second
	CLUSTERD_DATA_DIR=$data "$python" -B "$work/workers/$1/functions.py" "$2" 2>>"$work/python.log" &
	workers+=($!)
	CLUSTERD_DATA_DIR=$data node "$work/workers/$1/functions.js" "$2" 2>>"$work/javascript.log" &
	workers+=($!)
}
kill_workers() {
	kill -9 "${workers[@]}" || fail "a worker has exited"
	wait "${workers[@]}" 2>/dev/null || true
	workers=()
}

declare -A result_of=(
	[Values]='[]'
	[Operations]='[true,4,2,5,"timeout","timeout","won",false,true,7]'
	[Errors]='["exhausted error","final error","slow timeout","@Refuse error","Refuse error","Missing not_found",'
	[Signals]='[1,2,3,4,5,6]'
	[Parent]='[11,4,"cancelled",44,55,66]'
	[Interrupted]='["second","second"]'
	[Failed]='["first","second"]'
	[Unstarted]=3
)
result_of[Errors]+='"@Broken error","ValueError: bad value","NonRetryableError: declined"]'

signal() { ctl workflow signal "$@" >/dev/null || fail "cannot send the signal $*"; }
start_as() { ctl workflow start --key "$@" >/dev/null || fail "cannot start $1"; } # KEY WORKFLOW [ARGUMENT...]
start_function() { start_as "$1$2" "$1${4:-$2}" --args - <<<"${3:-{\}}"; } # LANGUAGE NAME [ARGUMENTS [FUNCTION]]

# If the wait fails, instances.log shows what each instance does instead.
are_waiting() { # SIGNAL COUNT
	sql "SELECT key, i.state, substr(replace(i.error, char(10), ' '), 1, 200), group_concat('<' || c.process || '>')
		FROM pi_instance i LEFT JOIN pi_call c ON id = instance AND c.state IN ('ready', 'running', 'backoff')
		WHERE key GLOB '[PJ][ys][A-Z]*' AND i.state <> 'completed' GROUP BY id" >"$work/instances.log"
	[ "$(grep -c "<$1>" "$work/instances.log")" = "$2" ]
}
wait_for() { until_true "$2 functions of each language wait for '$1'" are_waiting "$1" $(($2 * 2)); } # SIGNAL COUNT

begin_functions() { # released|current
	local language name said
	start_workers "$1" first
	until_true "the workers declare their functions" sql_is 2 "SELECT count(*) FROM process WHERE name LIKE '__Values'"
	for language in "${languages[@]}"; do
		start_function "$language" Values '{"order": {"item": "tea"}, "customer": {"fullName": "Ada"}, "day": "2020-02-29"}'
		for name in Operations Errors Signals Parent Cancelled Interrupted; do start_function "$language" $name; done
		start_function "$language" Untold {} Cancelled
		start_function "$language" Failed '{"compensate": false}'
		start_function "$language" Compensated '{"compensate": true}' Failed
		signal "${language}Values" order '{"item": "rye", "color": "blue"}'
		# If the wait is already open and has a type, the cluster refuses this signal. Otherwise the function skips it.
		said=$(ctl workflow signal "${language}Operations" number '"not a number"' --key '{"id":1}' 2>&1) ||
			[[ $said == *"does not fit the wait"* ]] || fail "cannot send a signal of the wrong type: $said"
		signal "${language}Operations" number 5 --key '{"id":1}'
		for name in 1 2 3 4; do signal "${language}Signals" item $name; done
	done
	wait_for 'cancel me' 2
	for language in "${languages[@]}"; do ctl workflow cancel "${language}Cancelled" >/dev/null; done
	wait_for go 6
	until_true "two functions of each language have failed" sql_is 4 "SELECT count(*) FROM pi_instance
		WHERE process GLOB '??Failed' AND state = 'failed'"
	until_true "a run and a call of each language are in progress" sql_is 4 "SELECT count(*) FROM pi_call
		WHERE process IN ('block', 'PyBlock', 'JsBlock') AND state = 'running'"
	kill_workers

	# No worker sees these.
	for language in "${languages[@]}"; do
		signal "${language}Signals" late 6
		signal "${language}Signals" go
		signal "${language}Signals" item 5
		ctl workflow cancel "${language}Untold" >/dev/null
		start_function "$language" Unstarted '{"n": 1}' Child
		signal "${language}Unstarted" add 2
	done
}

published_by() { sql "SELECT value FROM published JOIN pi_instance ON id = instance WHERE key = '$1'"; }
# On a busy machine, the command also warns that the instance is waiting for its worker.
outcome_of() { # KEY
	ctl workflow wait "$1" 2>&1 | grep -v '^clusterctl: warning: workflow [0-9]* is waiting: '
	[ "${PIPESTATUS[0]}" != 4 ] || { ctl workflow show "$1" && ctl workflow history "$1" | tail && ctl worker list; }
}

# The second workers must be running.
finish_functions() {
	local language name
	for language in "${languages[@]}"; do
		signal "${language}Operations" keyed 7 --key '{"b":1,"a":2}'
		for name in Values Operations Errors Parent Cancelled; do signal "$language$name" go; done
		ctl workflow retry "${language}Failed" >/dev/null || fail "cannot retry ${language}Failed"
	done
	wait_for go 1
	for language in "${languages[@]}"; do
		signal "${language}Untold" go
		for name in "${!result_of[@]}"; do
			same "$language$name finishes" "$(outcome_of "$language$name")" "${result_of[$name]//@/$language}"
		done
		for name in Cancelled Untold; do
			has "$language$name ends as cancelled" "$(outcome_of "$language$name")" "is cancelled"
			same "after its compensation" "$(published_by "$language$name")" '["child","signal","timer"]'
		done
		has "a retry is refused after a compensation" "$(ctl workflow retry "${language}Compensated" 2>&1)" "further operations"
		same "a published value remains" "$(published_by "${language}Operations")" '{"at":"2020-02-29"}'
	done
	same "no replay was blocked" "$(sql "SELECT detail FROM pi_history WHERE kind = 'blocked' AND detail NOT LIKE '%lost%'")" ""
	same "no value was published twice" "$(sql "SELECT count(*) - count(DISTINCT instance) FROM pi_history WHERE kind = 'published'")" 0
	until_true "no child is left" sql_is 0 "SELECT count(*) FROM pi_instance WHERE process GLOB '??Child' AND state = 'running'"
}

# The workers must be running.
check_clients() { # released|current
	CLUSTERD_DATA_DIR=$data "$python" -B "$work/workers/$1/client.py" || fail "the $1 Python client"
	ok "the $1 Python client works"
	CLUSTERD_DATA_DIR=$data node "$work/workers/$1/client.js" || fail "the $1 TypeScript client"
	ok "the $1 TypeScript client works"
}
