#!/bin/bash
# What somebody sees who begins: files with mistakes, odd values, workers, what is printed. first_use.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
start_node
cd "$work" || exit 1

# --- all errors of a file

for i in $(seq 20); do echo "workflow W$i(x: Text) -> Text { Missing$i(x) }"; done >errors.flow
ctl process register errors.flow >said 2>&1
same "a file with errors: exit code" $? 1
same "each of twenty errors is said, at the beginning of a line" "$(grep -c '^errors.flow:[0-9]*:3[0-9]: error: there is no process or workflow `Missing' said)" 20
same "then, that nothing came of it" "$(tail -n 1 said)" "clusterctl: nothing was registered"
same "nothing did" "$(sql "SELECT count(*) FROM process")" 0

# --- files that others wrote

mkdir -p "a b/ü"
printf '\xef\xbb\xbfprocess Cat(a: Text) -> Text {\r\n\tfiles = ["x y.sh"]\r\n\texec = ["sh", "x y.sh", a]\r\n}\r\nworkflow W(a: Text) -> Text { Cat(a) }\r\n' >"a b/ü/w.flow"
echo 'printf "\"%s\"" "$1"' >"a b/ü/x y.sh"
same "a byte order mark, CRLF, and names with spaces" "$(ctl run "a b/ü/w.flow" "é 1")" '"é 1"'
tr -d '\r' <"a b/ü/w.flow" | tail -c +4 >"a b/ü/plain.flow"
same "without them it is the same" "$(ctl process register "a b/ü/plain.flow" | grep -c unchanged)" 2
iconv -f utf-8 -t utf-16 "a b/ü/plain.flow" >"a b/ü/wide.flow"
same "and in UTF-16" "$(ctl process register "a b/ü/wide.flow" | grep -c unchanged)" 2
echo 'process P(a: Text) -> Text { files = ["gone.sh"] exec = ["cat"] } workflow V(a: Text) -> Text { Missing(a) }' >"a b/gone.flow"
ctl process register "a b/gone.flow" 2>said
has "a file that is not there: which one" "$(cat said)" "cannot read a b/gone.sh: No such file or directory"
has "where it is named" "$(cat said)" "a b/gone.flow:1:39: error:"
has "and all else that is wrong" "$(cat said)" "no process or workflow \`Missing\`"
ctl process register "a b" 2>said
has "a directory is no file" "$(cat said)" "Is a directory"

# --- words that are not right

# wrong WHAT EXIT_CODE PART-OF-WHAT-IS-SAID COMMAND…
wrong() {
	local what=$1 code=$2 part=$3
	shift 3
	ctl "$@" >out 2>said
	[ $? = "$code" ] || fail "$what: the exit code is not $code"
	has "$what" "$(cat said)" "$part"
	[ ! -s out ] || fail "$what: something is on stdout"
}
wrong "an option with a typing mistake" 2 'did you mean --wait?' workflow start X --wiat
wrong "a word too many" 2 'unexpected argument "extra"' workflow list extra
wrong "a state that there is not" 2 'not "runing"' workflow list --state runing
cat >echo.flow <<'F'
process Echo(a: Text) -> Text { exec = ["printf", "%s", a] stdout = text }
process Nobody(a: Text) -> Text
process Angry(a: Text) -> Text { exec = ["sh", "-c", "printf '\\033[31mred\\n' >&2; exit 1"] retries = 0 }
workflow Say(a: Text) -> Text { Echo(a) }
workflow Wait(a: Text) -> Text { Nobody(a) }
workflow Shout(a: Text) -> Text { Angry(a) }
F
ctl process register echo.flow >/dev/null || fail "a file is refused"
same "text that begins with a dash goes behind --" "$(ctl workflow start Say --wait -- -x)" '"-x"'
wrong "without it there is a hint" 2 'put -- before' workflow start Say -x
wrong "text that is not UTF-8 is named" 1 'argument 1 is not UTF-8' workflow start Say $'\xff'
wrong "a version is a number" 1 'must be a positive integer' workflow start Say@x hello
wrong "of what is shown, too" 1 'must be a positive integer' process show Say@x
wrong "one that there is not is named" 1 'Say has no version 7' process show Say@7

cat >ask.flow <<'F'
workflow Ask() -> Text { signal("answer", "k") }
workflow AskNumber() -> Text { signal("answer", 1) }
F
ctl process register ask.flow >/dev/null || fail "a file is refused"
id=$(ctl workflow start Ask)
wrong "a signal's value that is not JSON" 1 'the value is not valid JSON (strings need "quotes")' workflow signal "$id" answer yes
other=$(ctl workflow start AskNumber)
wrong "a key that is not" 1 'the key is not valid JSON' workflow signal "$other" answer '"yes"' --key k
ctl workflow cancel "$other"
other=$(ctl workflow start Ask)
ctl workflow signal "$other" answer '"yes"' --key k || fail "a key of type Text needs quotes"
same "a key of type Text needs no quotes" "$(ctl workflow wait "$other")" '"yes"'
ctl workflow cancel "$id"
wrong "a cancelled workflow is said to be so" 1 "workflow $id is cancelled" workflow wait "$id"
has "once" "$(head -n 1 said)|" "cancelled|"

# --- a worker

cat >beside.sh <<'END'
while read -r line; do
	printf '{"call":%s,"output":"beside"}\n' "$(printf '%s' "$line" | sed 's/.*"call": *\([0-9]*\).*/\1/')"
done
END
"$CLUSTERCTL" --data-dir "$data" worker run -p Nobody -- sh beside.sh 2>worker.log &
worker=$!
same "a worker's command runs where it was typed" "$(ctl --timeout $((20 * slowness))s workflow start Wait x --wait)" '"beside"'
kill "$worker"
wait "$worker" || fail "a worker does not stop as it should"
wrong "a worker for a workflow is refused once" 1 "Wait is a workflow; a worker can serve only processes" worker run -p Wait -- cat
same "and ends" "$(wc -l <said | tr -d ' ')" 2
wrong "a worker whose program is not there" 1 "cannot find the program nodee" worker run -p Nobody -- nodee worker.js
wrong "or cannot be run" 1 "cannot find the program ./beside.sh" worker run -p Nobody -- ./beside.sh

# --- what is printed

ctl --timeout 500ms workflow start Wait x --wait >out 2>said
same "a workflow that goes on when the time is out: exit code" $? 4
id=$(sql "SELECT max(id) FROM pi_instance")
has "its id is told" "$(cat said)" "clusterctl workflow wait $id"
ctl workflow start Say "$(head -c 50000 /dev/zero | tr '\0' x)" >/dev/null
ctl workflow start Shout x --wait 2>/dev/null
ctl workflow list >out
longest=$(awk '{ if (length($0) > longest) longest = length($0) } END { print longest }' out)
[ "$longest" -lt 300 ] || fail "a long result makes a line of $longest characters"
ok "a long result does not fill the list"
grep -q "$(printf '\033')" out && fail "what a program wrote tells the terminal what to do"
ok "no table tells the terminal what to do"
cat >nap.flow <<'F'
workflow Nap(a: Text) -> Text { Say(a) after sleep(300ms) }
F
ctl process register nap.flow >/dev/null || fail "a file is refused"
ctl workflow history "$(ctl workflow start Nap x)" --follow >out
same "a history that is followed is one table" "$(grep -c '^seq' out) $(grep -c 'result *"x"$' out)" "1 1"
ctl workflow start Shout x --wait 2>/dev/null
ctl workflow show "$(sql "SELECT max(id) FROM pi_instance")" -o json >out
same "a workflow is one JSON value, with its calls" \
	"$(sqlite3 :memory: "SELECT json_extract(readfile('out'), '\$[0].process', '\$[0].calls[0].process', '\$[0].calls[0].state')")" \
	'["Shout","Angry","failed"]'

stop_node

# --- manual pages

"$CLUSTERD" --man >clusterd.8
"$CLUSTERCTL" man >clusterctl.1
for page in clusterd.8 clusterctl.1; do
	grep -q '^\.SH OPTIONS' "$page" && ! grep -q '^\.[^A-Z]' "$page" || fail "$page is no manual page"
	! installed groff || same "$page is right" "$(groff -man -Kutf8 -Tutf8 -ww "$page" 2>&1 >/dev/null)" ""
done
has "an option of the node is in its page" "$(cat clusterd.8)" '.B \-\-drain\-timeout DURATION'

# --- the node's own options

"$CLUSTERD" --bad >out 2>said
same "an option that there is not: exit code" $? 2
has "it is named" "$(cat said)" "unknown option --bad"
printf '\xef\xbb\xbflog_level = "info"\r\nexec_slots = 3\r\n' >node.conf
start_node --config node.conf
kill -HUP "$node"
until_true "who reloads is told what that does" grep -q "reloaded log_level and tag from .*node.conf" node.log
echo 'log_level = "loud"' >node.conf
kill -HUP "$node"
until_true "a mistake in the file is told with its place" grep -q "node.conf:1:13: error: log-level must be debug" node.log
same "and the node goes on" "$(ctl status -o json | grep -c '"state":"primary"')" 1
stop_node
finish
