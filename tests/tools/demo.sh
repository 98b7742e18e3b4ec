#!/bin/bash
# tools/demo does what it says, ignores the caller's cluster, and leaves nodes running only with --keep.
#   demo.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../cluster/lib/node.sh"
demo=("$here/../../../tools/demo" --build "$(dirname "$CLUSTERD")/../..")
trap '"$work"/clusterd-demo.*/stop 2>/dev/null; cleanup' EXIT
nothing_is_left() { [ -z "$(find "$work" -name 'clusterd-demo.*'; find /proc/[0-9]*/cwd -lname "$work/*" 2>/dev/null)" ]; }

"${demo[@]}" --kepe 2>/dev/null
same "an unknown option is refused" $? 2

CLUSTERD_CONTEXT=production CLUSTERD_ROLE=agent "${demo[@]}" --keep >"$work/demo.log" 2>&1 || fail "the demo fails"
same "it replaces no definition" "$(grep 'warning: .* replace' "$work/demo.log")" ""
files=$(find /usr/share/common-licenses -type f | wc -l)
same "the job ran on two nodes" "$(grep -o 'hello from n.' "$work/demo.log" | sort -u | wc -l)" 2
has "the report is complete" "$(cat "$work/demo.log")" "{\"files\":$files,"
same "sqlite3 shows one result for each file" "$(grep -cE 'return +Count .* /usr' "$work/demo.log")" "$files"
killed=$(sed -n 's/^== The leader, \(n.\), is killed.*/\1/p' "$work/demo.log")
data=$(echo "$work"/clusterd-demo.*)/$killed
same "the pipeline has counted the words of its file" "$(head -n 1 "$data/../counts/words.txt")" \
	"$(grep -oiw the /usr/share/common-licenses/GPL-3 | wc -l) the"
has "the killed node was the leader" "$(cat "$data.log")" "$killed is the leader"
same "it is back, and has the result" "$(ctl sql -o jsonl 'SELECT state FROM pi_instance WHERE id = 1')" '{"state":"completed"}'
has "the web UI is served" "$(curl -sS "$(grep '^http://' "$work/demo.log")")" "<title>"
"$data/../stop" || fail "cannot stop the cluster"
until_true "stop removes everything" nothing_is_left

"${demo[@]}" >"$work/second.log" 2>&1 &
until_true "another demo has its nodes" grep -qs 'status --wait' "$work/second.log"
kill $! && wait $!
until_true "an interrupted demo leaves nothing" nothing_is_left
finish
