#!/bin/bash
# The input and the CSV of `clusterctl sql`, and .flow files whose lines end in CR alone.
# Usage: sql.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2119,SC2154 # variables and optional arguments of node.sh
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=../lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
start_node

piped() { printf %b "$1" | ctl sql "${@:2}" 2>&1 || echo "exit $?"; } # INPUT ARGUMENT...
for end in '\n' '\r\n' '\r'; do
	same "a statement with a byte order mark and $end is read" \
		"$(piped "\xef\xbb\xbf-- it's a sum${end}SELECT /* ' */ 1 -- one$end + 2 AS n;$end" -o jsonl)" '{"n":3}'
done
same "a literal keeps its CR" "$(piped "SELECT hex('--\r') AS n" - -o jsonl)" '{"n":"2D2D0D"}'
same "an argument leaves the input unread" "$(echo rest | { ctl sql 'SELECT 1' >/dev/null && cat; })" rest
same "an argument may begin with a comment" "$(ctl sql $'-- a=b\nSELECT 1 AS n' -o jsonl)" '{"n":1}'
has "JSON warns of a repeated column" "$(piped 'SELECT 1 AS a, 2 AS b, 3 AS a' -o json)" 'columns 1 and 3 have the same name'
has "empty input is a usage error" "$(piped ' \n')" "exit 2"
same "UTF-16 is read" "$(echo 'SELECT 1 AS n' | iconv -t UTF-16 | ctl sql -o jsonl)" '{"n":1}'
has "NUL does not cut a statement short" "$(piped 'SELECT 1\0 + 2')" "not UTF-8 text"
has "two statements are refused" "$(piped 'SELECT 1; SELECT 2')" "more than one statement"

has "tables are listed with their columns" "$(ctl sql --tables | tr -s ' ')" "timer table due_ms, instance, ref"
has "views are listed" "$(ctl sql --tables -o jsonl)" '{"name":"pi_event","type":"view"'
same "each has a description in catalog/table_list.h" "$(ctl sql --tables -o jsonl | grep -v '"description":"')" ""
names=$(ctl sql --tables | sed '1d; s/ .*//')
same "a pipe gets them by name" "$names" "$(LC_ALL=C sort <<<"$names")"
same "a terminal gets the common ones first" \
	"$(script -qec "'$CLUSTERCTL' --data-dir '$data' sql --tables" /dev/null </dev/null | sed -n '2,12s/ .*//p' | xargs)" \
	"pi_instance pi_call pi_event process job allocation node problem kv audit abandoned_child"
for pair in JOBS:job instances:pi_instance workflows:pi_instance tasks:allocation keys:kv processes:process \
	alocation:allocation history:pi_history events:pi_event zebra: '"":'; do
	same "the suggestion for ${pair%:*}" \
		"$(piped "SELECT * FROM ${pair%:*}" | sed -n 's/^Did you mean \(.*\)?$/\1/p')" "${pair#*:}"
done
for options in '--tables x' '--format xml' '--format csv -o json'; do
	# shellcheck disable=SC2086 # several words
	has "$options is a usage error" "$(piped 'SELECT 1' $options)" "exit 2"
done

values="SELECT NULL, '', '007', -7, 1.5, 9007199254740993, ' =1+1', '=\"é\",' || char(10)"
same "CSV tells NULL, text and numbers apart" "$(piped "$values" --format csv | tail -n +2)" \
	$',"","007",-7,1.5,9007199254740993,"\' =1+1","\'=""é"",\n"'
same "a spreadsheet gets text and long integers as constants" "$(piped "$values" --format spreadsheet | tail -n +2)" \
	$',"=""""","=""007""",-7,1.5,"=""9007199254740993""","="" =1+1""","\'=""é"",\n"'
same "an empty result has a header" "$(piped 'SELECT 1 AS "=a", 2 AS b WHERE 0' --format spreadsheet)" \
	$'\xef\xbb\xbf"\'=a","b"'
has "truncated CSV has a warning" "$(piped 'VALUES (1), (2)' --format csv --limit 1)" "there are more rows"
has "a row limit is named" "$(piped '' --tables --limit 2)" "limit of rows"
same "a lone NULL is no blank line" "$(piped 'SELECT NULL AS a' --format csv)" $'"a"\n""'
has "replaced bytes have a warning" "$(piped 'SELECT char(97, 0, 98)' -o json)" "may stand for NUL"
for statement in .tables 'SHOW TABLES' 'SELECT * FROM absent'; do
	has "$statement points to --tables" "$(piped "$statement")" "sql --tables"
done

flow() { printf %b "$1" >"$work/a.flow" && ctl "${@:2}" 2>&1 || echo "exit $?"; } # TEXT ARGUMENT...
hidden='workflow A() -> Number { 1 }\r# the second\r\rworkflow B() -> Number { 2 }\r\n'
has "a comment may not hide code" "$(flow "$hidden" run "$work/a.flow")" "a.flow:4: a comment that ends in CR alone"
has "nor in a simulation" "$(flow "$hidden" workflow simulate "$work/a.flow")" "a.flow:4: a comment that ends in CR alone"
same "a CR that hides nothing is accepted" \
	"$(flow '# a\r\r\nworkflow A() -> Text {\r"#"\r}\r# b\r # c\r' run "$work/a.flow")" '"#"'
stop_node
finish
