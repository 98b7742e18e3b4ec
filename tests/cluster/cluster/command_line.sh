#!/bin/bash
# What clusterctl says of what was typed: help, mistakes, and the exit codes that go with them.   command_line.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"

# says WHAT CODE PART COMMAND…: the exit code, and words of stderr, with nothing on stdout
says() {
	local what=$1 code=$2 part=$3 ended
	shift 3
	ctl "$@" >"$work/out" 2>"$work/said" </dev/null
	ended=$?
	[ $ended = "$code" ] || fail "$what: exit code $ended instead of $code: $(cat "$work/out" "$work/said")"
	[ ! -s "$work/out" ] || fail "$what: on stdout is: $(cat "$work/out")"
	has "$what" "$(cat "$work/said")" "$part"
}

# --- help

for noun in job node allocation topic service collection catalog workflow process kv lease election member setting snapshot; do
	help=$(ctl "$noun" --help) || fail "there is no help for $noun"
	case $help in
	"usage: clusterctl $noun VERB"*Example:*"clusterctl $noun "*) ;;
	*) fail "the help for $noun is: $help" ;;
	esac
done
ok "each noun has help with an example"
same "help is a command, too" "$(ctl help)" "$(ctl --help)"
same "before a command" "$(ctl help job stop)" "$(ctl job stop --help)"
same "and after a noun" "$(ctl job help)" "$(ctl job --help)"
# What an option does stands behind its 24 characters, whatever these are.
lines_up() {
	local LC_ALL=C.UTF-8 line
	while IFS= read -r line; do
		if [ "${line:0:3}" = "  -" ] && [[ "${line:25:3}" != "  "[!\ ] && "${line:25:3}" != [!\ ]" "* ]]; then
			fail "an option does not line up: $line"
		fi
	done
}
ctl submit --help | lines_up || exit 1
ctl help --all | lines_up || exit 1
ok "options line up, whatever characters they have"

same "help fits a screen" "$(($(COLUMNS=80 ctl --help | wc -l) <= 50))" 1
ctl --help | sed -nE '/^More/,$d; s/^  ([a-z]+( [a-z]+)?) .*/\1/p' | while read -ra words; do
	[[ $(ctl "${words[@]}" --help) = *Example:*clusterctl* ]] || fail "${words[*]} has no help with an example"
done || exit 1
same "help is grouped by topic" "$(ctl help --all | sed -n '/^Keys and locks:$/,/^$/p' | grep -c '^  \(kv get\|lock\|job list\) ')" 2
"$here/../../../tools/generate-reference" --check "$CLUSTERD" "$CLUSTERCTL" || fail "the reference pages are out of date"
ok "the reference pages match the help"

# An apostrophe in a text must not end it: the shell would take nothing of the whole file.
ctl completion fish >"$work/clusterctl.fish"
sed "s/\\\\.//g; s/'[^']*'//g" "$work/clusterctl.fish" | grep "'" && fail "an apostrophe of the completion for fish is left open"
! installed fish || fish -n "$work/clusterctl.fish" || fail "fish does not take its completion"
ok "fish takes its completion"
for shell in bash zsh; do
	! installed $shell || ctl completion $shell | $shell -n || fail "$shell does not take its completion"
done
ok "so do the others"

# --- words that are none

says "a noun needs a verb" 2 "job scale NAME|ID COUNT" job
says "a verb that is misspelt is named" 2 'did you mean "job list"?' job lst
says "and a noun" 2 'did you mean "job"?' jobb
says "what is like nothing gets no advice that is wrong" 2 "see clusterctl --help" xyzzy
says "an option that is misspelt is named" 2 'did you mean --state?' workflow list --stat running
says "and one of all commands" 2 'did you mean --timeout?' workflow list --tiemout 3s
says "an address that is none" 2 "neither HOST:PORT nor a path" kv list --address nowhere
says "what is missing is shown, and where there is more" 2 "clusterctl job scale --help" job scale 1

# --- a program that is submitted: what is wrong is told in the words that were typed

printf '#!/bin/sh\n' >"$work/program"
says "a name that cannot be one" 2 '--name must start with a letter' submit "$work/program" --name "two words"
says "nor more than a name" 2 '--name must start with a letter' submit "$work/program" --name "a { exec = [\"true\"] } job b"
says "a placement that is none" 2 '--placement must be random, spread or pinned, not "here"' submit "$work/program" --placement here
says "no executors" 2 "--executors must be a number from 1 to" submit "$work/program" --executors 0
says "no workers" 2 "--workers must be a number from 1 to" submit "$work/program" --workers 0
says "a group that is none" 2 '--group must be stop or restart, not "x"' submit "$work/program" --group x
says "more tasks than nodes to pin them to" 2 "--on has 1 node" submit "$work/program" --on test --executors 2

# --- things that are not there

start_node
says "a job name that is unknown" 1 "clusterctl job list" job status web
says "a node that is none" 1 "there is no node mars" node status mars
says "a duration that is none" 1 'milliseconds, or a duration such as 30d, not "xyz"' setting set retention xyz
echo 'process Nw(x: Text) -> Text { exec = ["./nw.sh"] }' >"$work/nw.flow"
ctl process register "$work/nw.flow" >/dev/null 2>"$work/said" || fail "a process cannot be registered"
has "a program that will not be there is told when it is registered" "$(cat "$work/said")" 'files = ["nw.sh"]'
says "a workflow that is none" 1 "there is no workflow Nd" workflow start Nd
same "and no process is meant by it" "$(grep -c Nw "$work/said")" 0
says "a directory instead of a file" 1 "Is a directory" job run "$work"
for i in $(seq 30); do echo "job job$i { exec = [\"true\"] cout = $i }"; done >"$work/wrong.flow"
says "all that is wrong with a file is told at once" 1 "cout = 30" job check "$work/wrong.flow"
same "each with its line" "$(grep -c '^wrong.flow:\|/wrong.flow:[0-9]*:[0-9]*: error: there is no setting' "$work/said")" 30

# --- status on a terminal

# on_terminal ARG…: runs clusterctl with a pseudo-terminal as its stdout
on_terminal() { SHELL=$BASH script -qec "$(printf '%q ' "$CLUSTERCTL" --data-dir "$data" "$@")" /dev/null </dev/null | tr -d '\r'; }
fields() { cut -d ' ' -f 1 | tr '\n' ' '; }
summary=$(on_terminal status)
same "a terminal gets a summary" "$(fields <<<"$summary")" \
	"node address role state ready leader members_live members_dead calls_running calls_waiting version member_versions Use  No "
same "with the node's values" "$(grep -cE '^(node +test|ready +true|No problems.)$' <<<"$summary")" 3
has "a pipe gets every field" "$(ctl status | fields)" " gossip_probes "
same "so does --all" "$(on_terminal status --all | fields)" "$(ctl status | fields)"
has "and JSON" "$(on_terminal status -o json)" '"gossip_probes":'
"$CLUSTERD" --data-dir "$work/waiting" --listen 127.0.0.1:0 --expect 3 2>/dev/null &
waiting=$!
shows_problem() { data=$work/waiting on_terminal status | grep -q '^problem .*3'; }
until_true "the summary shows a current problem" shows_problem
kill "$waiting"
wait "$waiting"

# --- a node that does not answer

kill -STOP "$node"
"$CLUSTERCTL" --data-dir "$data" --timeout 1s status --wait 2>/dev/null
same "one that stands still is not ready in time" $? 4
kill -CONT "$node"
finish
