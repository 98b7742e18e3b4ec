# How the operator runs commands, and what the rehearsal records for its checks.
#
#	$work/events    lines of "TIME KIND ...", which check_orders.py and check_problems.py explain
#	$work/problems  lines of "START END JSON", from `clusterctl problems`; without JSON if no node has answered
#	$work/commands  each command with its output
# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # code for wait_until; variables that are shared with the other files
exec {terminal}>&1
patience=360
is_calm=''         # nothing has failed and no node is drained, so every command must succeed
planned_failure=() # DELAY FAILURE...: what happens during the next command
client=''          # the process of that command
declare -A impaired=()
touch "$work"/{events,problems,commands,script}

say() { printf '%02d:%02d %s\n' $((SECONDS / 60)) $((SECONDS % 60)) "$*" | tee -a "$work/commands" >&"$terminal"; }
ok() { :; }
note() { echo "$EPOCHREALTIME $*" >>"$work/events"; }
allow_problems() { note disturbed; }
trouble() { is_calm='' && allow_problems; }
all_is_well() { is_calm=1 && note recovered; }
wait_until() { until_true "$1" eval "${*:2} || ! sleep 1"; } # WHAT CODE

# A steady run is too long to repeat for each fault, so it abandons only the present action. The shell cannot unwind its
# stack, so the rest runs from here, without the variables and redirections of that action.
fault_count=0
fail() {
	echo "FAILED: $*" | tee -a "$work/verdict" >&2
	[ -n "$steady" ] && [ -n "${opened:-}" ] && [ $BASHPID = $$ ] || exit 1
	fault_count=$((fault_count + 1))
	cd "$work/jobs/stack" || exit 1
	patience=360 input='' limit_in_trouble='' timeout='' run_the_rest 1>&"$terminal" 2>&1
}
explain_failure() {
	{
		tail -n 6 "$work/orders"
		for command in problems "compose -p shop ps" "job list" "volume list" "member list" "compose -p shop logs --tail 200"; do
			# shellcheck disable=SC2086 # the words of the command
			clusterctl --timeout 5s $command
		done
	} >"$work/state" 2>&1
	head -n 40 "$work/state" | cut -c 1-250
	printf '\nThe actions so far, as a script for --replay:\n\n%s\n\n%s\n' "$(cat "$work/script")" "$(cat "$work/verdict" 2>/dev/null)"
}
keep_logs() {
	[ -n "$keep" ] || return 0
	mkdir -p "$keep"
	rm -f "$keep"/{state,verdict}
	cp "$work"/{events,problems,commands,script,orders,neighbours,samples,state,verdict,inventory.*,?.log,clone.log} "$keep" 2>/dev/null
}

# The commands go to each working node in turn.
turn=0
use_working_node() {
	local tries
	for tries in 1 2 3; do
		turn=$(((turn + 1) % 3))
		[ -n "${impaired[${machines[turn]}]:-}" ] || break
	done
	use "${machines[turn]}"
}

# attempt ARGUMENT...: runs clusterctl, with the planned failure if there is one. The output is in $work/output.
attempt() {
	local limit=10m code failure=("${planned_failure[@]}")
	planned_failure=()
	[ -n "$is_calm" ] && [ ${#failure[@]} = 0 ] || limit=${limit_in_trouble:-40s}
	use_working_node
	timeout --foreground -s ABRT 15m env --default-signal=INT "$CLUSTERCTL" --timeout "$limit" "$@" <"${input:-/dev/null}" >"$work/output" 2>&1 &
	client=$!
	[ ${#failure[@]} = 0 ] || { sleep "${failure[0]}" && "${failure[@]:1}"; }
	wait $client 2>/dev/null
	code=$? client=''
	{ echo "\$ clusterctl $* # on ${CLUSTERD_DATA_DIR##*/}" && cat "$work/output" && echo "[exit code $code]"; } >>"$work/commands"
	[ $code != 124 ] || fail "recovery: \`clusterctl $*\` hangs, although its timeout is $limit"
	[ $code -le 4 ] || [ $code = 130 ] || [ $code = 137 ] || [ $code = 143 ] || fail "recovery: \`clusterctl $*\` has ended with $code"
	return $code
}
# The same for a command that may fail only while something is wrong.
operate() {
	attempt "$@" && return
	[ -z "$is_calm" ] || fail "recovery: nothing is wrong, but \`clusterctl $*\` has failed: $(tail -n 8 "$work/output")"
	say "  failed: $(tail -n 1 "$work/output" | cut -c 1-160)"
	trouble
	return 1
}
must() { limit_in_trouble=10m attempt "$@" || fail "recovery: \`clusterctl $*\` has failed: $(tail -n 8 "$work/output")"; }
must_refuse() { # WHY ARGUMENT...
	trouble
	! limit_in_trouble=3m attempt "${@:2}" || fail "recovery: \`clusterctl ${*:2}\` reports success, although $1"
}

# printed START TEXT: the commands in TEXT that begin with `clusterctl START`, without the program's name.
printed() { grep -oP "(?<=\`clusterctl )$1[^\`]*(?=\`)|(?<=run: clusterctl )$1.*" <<<"$2"; }
# run_printed RUNNER START TEXT
run_printed() {
	local command commands
	mapfile -t commands < <(printed "$2" "$3")
	[ ${#commands[@]} -gt 0 ] || fail "recovery: \`clusterctl $2\` is needed, but this does not say so: $3"
	for command in "${commands[@]}"; do
		say "  as printed: clusterctl $command"
		eval "$1 $command"
		[ $? != 2 ] || fail "recovery: the printed command \`clusterctl $command\` cannot be run: $(cat "$work/output")"
	done
}

watch_problems() {
	local start list nodes=("${machines[@]}")
	while sleep 3; do
		start=$EPOCHREALTIME list=''
		for _ in 1 2 3; do
			list=$("$work/programs/current/clusterctl" --data-dir "$work/${nodes[0]}" --timeout 3s problems -o json 2>/dev/null) && break
			list='' nodes=("${nodes[@]:1}" "${nodes[0]}")
		done
		echo "$start $EPOCHREALTIME ${list//$'\n'/}" >>"$work/problems"
	done
}
# Prints the kind, subject, cause and remedy of each problem, with tabs between them.
list_problems() {
	clusterctl --timeout 5s sql -o jsonl 'SELECT kind, subject, cause, remedy FROM problem' 2>/dev/null >"$work/listed" || return
	[ ! -s "$work/listed" ] || python3 -S -c 'import json, sys
for line in sys.stdin: print(*json.loads(line).values(), sep="\t")' <"$work/listed"
}

check_problems() {
	local verdict
	verdict=$(python3 -B "$rehearsal/check_problems.py" "$work" 2>&1) || fail "problems: $verdict"
}
check_history() {
	local verdict
	check_problems
	cp "$work/orders" "$work/acknowledged"
	wait_until "recovery: the database answers" 'query "SELECT id, item FROM orders" >"$work/rows" 2>>"$work/commands"'
	verdict=$(python3 -B "$rehearsal/check_orders.py" "$work" 2>&1) || fail "orders: $verdict"
	check_neighbours
}
