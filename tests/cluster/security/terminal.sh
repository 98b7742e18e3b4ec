#!/bin/bash
# Control characters from tasks, keys and peers do not reach the terminal. terminal.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables of the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
. "$(dirname "$0")/../lib/nodes.sh"
. "$(dirname "$0")/../lib/job_words.sh"
export NO_COLOR=1

# A window title, a screen clear, CSI as a C1 control, and a right-to-left override.
hostile=$'\033]0;title\a\033[2J\xc2\x9b2J\xe2\x80\xaeend'
shown='�]0;title��[2J�2J�end'
on_terminal() { script -qec "$(printf '%q ' "$CLUSTERCTL" --data-dir "$work/a" "$@")" /dev/null </dev/null; }

start a
until_true "the node offers resources" capacity_is_known a 1
printf '%s' "$hostile" >"$work/text"
job_file loud "job loud { retries = 0 exec = [\"sh\", \"-c\", \"cat $work/text >&2; printf '\\\\033[31mred'; exit 1\"] }"
id=$(run_job a loud)
has "an error message is filtered" "$(of a job wait "$id" 2>&1)" "$shown"
has "a table is filtered" "$(of a job status "$id")" "$shown"
has "so is its header" "$(of a sql "SELECT 1 AS \"$hostile\"")" "$shown"
has "task output is filtered on a terminal" "$(on_terminal job logs "$id" --stderr)" "$shown"
has "but keeps its colours" "$(on_terminal job logs "$id")" $'\033[31mred'
same "a pipe receives it unchanged" "$(of a job logs "$id" --stderr)" "$hostile"

of a kv put key "$hostile" >/dev/null
has "a value is filtered on a terminal" "$(on_terminal kv get key)" "$shown"
same "and unchanged in a pipe" "$(of a kv get key)" "$hostile"
long=$(printf '€%.0s' $(seq 9000))
of a kv put long "$long" >/dev/null
same "a character that spans two writes is intact" "$(on_terminal kv get long | tr -d '\r')" "$long"

of a kv put bar $'10%\r90%' >/dev/null
has "a value keeps its carriage return" "$(on_terminal kv get bar)" $'10%\r90%'
printf 'process P() -> () {\n exec = ["true"]\n}\n' >"$work/p.flow"
of a apply --project p "$work/p.flow" >/dev/null 2>&1
printf 'process P() -> () {\r\n exec = ["false"]\r retries = 1\r\n}\r\n' >"$work/p.flow"
for how in on_terminal 'of a'; do
	plan=$($how apply --project p --dry-run "$work/p.flow")
	has "a carriage return cannot hide a line of a plan ($how)" "$plan" '"false"]� retries'
	same "CRLF is a line end there" "$(grep -c � <<<"$plan")" 1
done

said=$("$CLUSTERD" --data-dir "/dev/null/$hostile"$'\nforged' --listen 127.0.0.1:0 2>&1)
has "the daemon's log is filtered, and its further lines are indented" "$said" "$shown"$'\n  forged'
finish
