#!/bin/bash
# The files that the programs parse: their encodings, the lines and causes in their errors, and "-" for JSON.
#   text_input.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
cd "$work" || exit 1
wide() { printf %b "$1" | iconv -f UTF-8 -t UTF-16; }

refusal() { printf %b "$1" >a.conf && "$CLUSTERD" --data-dir /dev/null/none --config a.conf 2>&1 | head -n 1; }
for end in '\n' '\r\n' '\r'; do
	has "an empty value has its own line" "$(refusal "name = a${end}datacenter = # later$end${end}exec_slots = 3")" \
		"a.conf:2:1: error: this setting has no value"
done
has "also at the end" "$(refusal 'name =\n')" "a.conf:1:1: error: this setting has no value"
for value in 'grep --color=never error' 'sh -c "cat"'; do
	has "a bare value needs quotes" "$(refusal "name =\n \"a\"\nlog_command = $value\nexec_slots = 3")" \
		"a.conf:3:15: error: this value is ambiguous without quotes"
done

wide '# ü\r\ndatacenter = east\r\n' >a.conf
start_node --config a.conf
has "a configuration in UTF-16 is read" "$(ctl member list)" east
printf 'workflow A() -> Number {\r  missing\r}\r' >a.flow
has "CR alone counts as a line end in an error" "$(ctl process register a.flow 2>&1)" "a.flow:2:3"

wide 'workflow Echo(n: Text) -> Text { n }\r\nworkflow Wait() -> Text { signal("go") as Text }\r\n' >a.flow
ctl process register a.flow >/dev/null || fail "a source in UTF-16 is refused"
same "arguments in UTF-16 are read" "$(wide '{"n":\r\n"ü"}' | ctl workflow start Echo --args - --wait)" '"ü"'
wide '{"n": "a"}\r\n{"n": "ü"}\r\n' >starts
ctl workflow start Echo --each starts --key k >/dev/null
same "so is a file of starts" "$(ctl workflow wait key:k-2)" '"ü"'
has "an error in JSON names its line" "$(printf '{\r\n\r\n"n": }' | ctl workflow start Echo --args - 2>&1)" "(line 3)"
for command in 'process register' 'workflow start Echo --args' 'workflow start Echo --each'; do
	# shellcheck disable=SC2086 # several words
	has "UTF-16 without a mark is named by $command" "$(tail -c +3 starts | ctl $command - 2>&1)" "save the file as UTF-8"
done
has "a collection's error names its line" "$(printf '\xef\xbb\xbf+b\r\n\r\n-b' | ctl collection publish c 2>&1)" "(line 3; the CR of"
wide "$(cat "$data/token")\r\n" >token
has "a token in UTF-16 is read" "$("$CLUSTERCTL" --address "$(cat "$data/endpoint")" --token-file token member list)" east

id=$(ctl workflow start Wait)
echo '"piped"' | ctl workflow signal "$id" go - || fail "a signal does not take -"
same "a signal's value comes from the input" "$(ctl workflow wait "$id")" '"piped"'
same "also with a start" "$(echo '"first"' | ctl workflow start Wait --key w --signal go --signal-value - --wait)" '"first"'
has "a request reads it too" "$(echo '{' | ctl workflow request "$id" go - 2>&1)" "standard input is not valid JSON"
has "but only once" "$(echo '{}' | ctl workflow start Wait --key v --args - --signal go --signal-value - 2>&1)" "only one value"
"$CLUSTERCTL" --data-dir "$data" service announce mirror --tagged -- cat &
server=$!
same "a service's request comes from the input" "$(printf '[1,\n2]\n' | ctl service call mirror --stdin --wait | tr -d ' ')" '[1,2]'
same "a request - stays text" "$(echo 1 | ctl service call mirror - 2>said)" -
has "with a warning" "$(cat said)" "pass --stdin"
has "two requests are refused" "$(echo 1 | ctl service call mirror 2 --stdin 2>&1)" "not both"
kill $server
has "a service says why it ends" "$(ctl service announce short --tagged -- false 2>&1)" "because false has exited"
has "an argument - stays text, with a warning" "$(ctl workflow start Echo - --wait 2>&1 | tr -d '\n')" 'cat)""-"'
finish
