#!/bin/bash
# Tests what `run` says besides the result, the summaries of errors, and a recreated step whose program has "=" in its path.
# run_reports.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
cd "$work" || exit 1
start_node --exec-slots 2

mkdir lib
program() { printf '#!/bin/sh\n%s\n' "$2" >"$1" && chmod +x "$1"; }
program say 'echo main'
program lib/say 'echo old'
cat >lib/lib.flow <<'F'
process Say() -> Text { exec = ["./say"]  files = ["say"]  stdout = text }
workflow Inner() -> Text { Say() }
F
cat >outer.flow <<'F'
process Own() -> Text { exec = ["./say"]  files = ["say"]  stdout = text  cache = 1h }
workflow Outer() -> [Text] { [Own(), Inner()] }
F
same "--with registers a file with its own attachments" "$(ctl run outer.flow --with lib/lib.flow 2>&1)" '["main","old"]'
program lib/say 'echo new'
output=$(ctl run outer.flow 2>&1)
for name in Inner Say; do
	has "run names $name, which comes from the cluster" "$output" "using $name@1 from the cluster; to register it again, add --with lib/lib.flow"
done
has "and a step that cache has reused" "$output" "Own was reused by \`cache\` in 1 of 1 steps"
echo 'process Unused() -> ()' >third.flow
has "--with can be repeated" "$(ctl run outer.flow --with third.flow --with lib/lib.flow 2>&1)" '["main","new"]'
echo 'workflow Fresh() -> Text { Say() }' >fresh.flow
echo 'workflow Top() -> Text { Fresh() }' >top.flow
has "a dry run reads it too" "$(ctl run top.flow --with fresh.flow --dry-run 2>&1)" Say

# shellcheck disable=SC2016 # The step expands this.
program rate=1.sh 'seq -f "loading part %g" 100 >&2; printf "\033[1;31m%s is broken\033[0m\n    at main\n" "$1" >&2; exit 3'
cat >bad.flow <<'F'
process Bad(id: Text) -> () { exec = ["./rate=1.sh", id]  files = ["rate=1.sh"]  retries = 0 }
workflow Caught() -> Number { try { 1 after Bad("liver") } else _ -> 2 }
workflow Main() -> () { Bad("true") }
F
has "run names a caught failure" "$(ctl run bad.flow -p Caught 2>&1 | grep 'caught a failure of Bad (call 1)')" \
	'liver is broken; it had the arguments {"id":"liver"}'
same "and no other" "$(ctl run bad.flow --key bad 2>&1 | grep -c caught)" 0
summary='failed.* … .*; true is broken *$'
same "a list shows the end of an error" "$(ctl workflow list --state failed | grep -c " … .*; true is broken")" 1
same "so do the calls of workflow show" "$(ctl workflow show bad | grep -c "$summary")" 1
has "JSON has the stored error" "$(ctl workflow list --state failed -o json)" '\u001b[1;31mtrue is broken'
has_problem() { ctl problems | grep -q "Bad (call 1) $summary"; }
until_true "a problem's cause has the end of the error" has_problem
ctl workflow recreate bad debug >/dev/null 2>&1
debug/run.sh 2>/dev/null
same "the recreated script runs the program, and not its argument" $? 3

cat >stuck.flow <<'F'
process Wide() -> () { exec = ["true"]  cpu = 1000 }
process Away() -> () { exec = ["true"]  on = "nowhere" }
process Slow() -> () { exec = ["sh", "-c", "touch $0/started; until [ -e $0/go ]; do sleep 0.1; done", "WORK"] }
process Fails() -> () { exec = ["sh", "-c", "until [ -e $0/fail ]; do sleep 0.1; done; exit 1", "WORK"]  retries = 0 }
workflow Main() -> [()] { [Slow(), Fails(), Wide(), Away(), Away()] }
F
sed -i "s|WORK|$work|" stuck.flow
script -qefc "'$CLUSTERCTL' --data-dir '$data' run stuck.flow --key stuck" /dev/null </dev/null >screen &
until_true "run says why a step with resources cannot start" grep -qsi 'is waiting: .*cpu.*the step is Wide' screen
ctl workflow wait stuck 2>quiet &
until_true "without a terminal, too" grep -qs 'is waiting: .*the step is Away' quiet
until_true "a step runs" test -e started
touch fail
until_true "cancelled steps are counted as such" grep -q 'Away .*2 cancelled' screen
touch go
ctl workflow wait stuck 2>/dev/null
same "and not as failed" "$(grep -c 'Away .* failed' screen)" 0
same "each process is named once" "$(grep -c 'the step is Away' screen)" 1

cat >full.flow <<'F'
process Hold() -> () { exec = ["sh", "-c", "echo >>$0/held; until [ -e $0/free ]; do sleep 0.1; done", "WORK"] }
workflow Main() -> [()] { [Hold(), Hold()] }
F
sed -i "s|WORK|$work|" full.flow
ctl run full.flow --key first >/dev/null &
slots_are_taken() { [ "$(grep -sc '' held)" = 2 ]; }
until_true "a workflow takes all slots" slots_are_taken
ctl run full.flow --resume --key second >/dev/null 2>notes &
until_true "run says that the cluster is full" grep -qs 'workflow [0-9]* is waiting: no free slot' notes
has "--resume warns of the instance that is still running" "$(grep 'is still running' notes)" "workflow wait"
touch free
ctl workflow wait second >/dev/null 2>&1

as() { "$CLUSTERCTL" --address "$(head -n 1 "$data/endpoint")" --token-file "$1.token" "${@:2}" 2>&1; }
tag() { echo "process Tag() -> () { exec = [\"$1\"]  retries = 0 } workflow Tags() -> () { Tag() }" >tag.flow; }
for name in ann bob; do ctl token create $name --role write >$name.token; done
echo 'process Never() -> () { exec = ["true"]  on = "nowhere" }
workflow Shared(waits: Number) -> [()] { each n in range(waits) { Never() } }' >shared.flow
ctl process register shared.flow >/dev/null 2>&1
as ann workflow start Shared 1 >/dev/null
warnings_of() { as "$1" run shared.flow 0 --resume | grep -c 'is still running'; }
same "--resume warns only the token that started the running instance" "$(warnings_of ann) $(warnings_of bob)" "1 0"
tag false && as ann run tag.flow --key ann >/dev/null
tag true && has "run warns that it replaces another token's process" "$(as bob run tag.flow)" \
	"Tag@2 replaces @1 (registered by another token, ann)"
has "a retry names the other token" "$(as ann workflow retry ann)" "Tag@2 was registered by another token, bob"
tag /bin/false && same "a token replaces its own process silently" "$(as bob run tag.flow --key bob | grep -c token)" 0
tag /bin/true && as bob run tag.flow >/dev/null
same "and retries with it" "$(as bob workflow retry bob | grep -c token)" 0

echo 'import File
process Join(all: [File]) -> () { exec = ["true", ...all]  cpu = 0.1  retries = 0 }
workflow Many(one: File) -> () { Join(each n in range(4600) { {name: f"{n}", size: one.size, sha256: one.sha256} }) }' >many.flow
has "a step with too many files names the limit" "$(ctl run many.flow say 2>&1 | grep Directory)" "limit of 9,000"
stop_node
finish
