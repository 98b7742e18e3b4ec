#!/bin/bash
# Keys, leases, locks and elections of a real node: races, contenders that are killed, a node that is. keys.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"

code_of() {
	"$@" >/dev/null 2>&1
	echo $?
}
lines() { wc -l <"$1"; }
has_lines() { [ "$(lines "$1")" -ge "$2" ]; }
ascends() { sort -n -u -c "$1" 2>/dev/null; }
# The number of keys below a prefix.
keys_below() { ctl kv list "$1" --keys-only -o jsonl | wc -l; }
none_below() { [ "$(keys_below "$1")" = 0 ]; }
is_below() { [ "$(keys_below "$1")" -ge "$2" ]; }

start_node

# --- keys

version=$(ctl kv put a 'one two')
same "a value comes back" "$(ctl kv get a)" 'one two'
head -c 100000 /dev/urandom >"$work/bytes"
ctl kv put bytes <"$work/bytes" >/dev/null
ctl kv get bytes | cmp -s - "$work/bytes" || fail "bytes do not come back as they were"
ok "any bytes come back"
same "a version that is another" "$(code_of ctl kv put a x --if-version $((version + 1)))" 1
same "a key that is there" "$(code_of ctl kv put a x --if-absent)" 1
same "a key that is not there" "$(code_of ctl kv get nothing)" 1
same "an expected version of what is not there" "$(code_of ctl kv delete nothing --if-version 3)" 1
same "wrong usage" "$(code_of ctl kv put a x --if-version x)" 2
next=$(ctl kv put a x --if-version "$version") || fail "a condition that holds is refused"
[ "$next" -gt "$version" ] || fail "versions do not rise"
ctl kv delete a --if-version "$next" >/dev/null || fail "a delete whose condition holds is refused"
has "a value that is too large" "$(head -c 1100000 /dev/zero | ctl kv put large 2>&1)" "value_max"
has "a key that is too long" "$(ctl kv put "$(head -c 1025 /dev/zero | tr '\0' k)" x 2>&1)" "1024"
has "a key that is empty" "$(ctl kv put '' x 2>&1)" "must not be empty"

for i in $(seq 1 25); do echo "p/$i"; done | xargs -P 4 -I{} "$CLUSTERCTL" --data-dir "$data" kv put {} v >/dev/null
same "all keys of a prefix" "$(keys_below p/)" 25
same "only so many" "$(ctl kv list p/ --limit 7 --keys-only -o jsonl | wc -l)" 7

# Keys and values may look like anything.
for key in "with spaces" "ключ/日本" "--like-an-option" '"quoted"'; do
	ctl kv put -- "$key" "of $key" >/dev/null || fail "$key cannot be a key"
	same "the value of $key" "$(ctl kv get -- "$key")" "of $key"
done
from=$(ctl kv put "odd one" "a b")
same "a watch tells such a key from its value" "$(ctl kv watch --from "$from" --prefix odd --count 1)" "$from put \"odd one\" a b"
said=$(ctl kv get $'\xff' 2>&1)
same "a key that is no text" $? 2
has "is shown" "$said" 'is not valid UTF-8: \xff'

same "a value of stdin" "$(echo piped | ctl kv put piped - >/dev/null; ctl kv get piped)" piped
same "no lease has the number 0" "$(code_of ctl kv put a x --lease 0)" 2
long=instances/$(head -c 100 /dev/zero | tr '\0' n)
ctl kv put "$long" 1 >/dev/null
same "a program is told all of a key" "$(ctl kv list instances/ --keys-only | awk 'NR == 2 { print $1 }')" "$long"

# --- who compares and swaps, from several sides at once

ctl kv put counter 0 >/dev/null
cat >"$work/count" <<'EOF'
for i in 1 2 3 4 5 6 7 8 9 10; do
	until {
		found=$("$CLUSTERCTL" --data-dir "$data" kv get counter -o json)
		value=${found#*'"value":"'} value=${value%%'"'*}
		version=${found#*'"version":'} version=${version%%,*}
		"$CLUSTERCTL" --data-dir "$data" kv put counter $((value + 1)) --if-version "$version" >/dev/null 2>&1
	}; do :; done
done
EOF
export CLUSTERCTL data work
racers=
for i in 1 2 3 4; do
	bash "$work/count" &
	racers="$racers $!"
done
for racer in $racers; do wait "$racer" || fail "a racer gives up"; done
same "no increment is lost" "$(ctl kv get counter)" 40

# --- watch: nothing is lost, also when the node is killed meanwhile

from=$(ctl kv put w/0 0)
"$CLUSTERCTL" --data-dir "$data" kv watch --prefix w/ --from "$from" --count 61 -o jsonl >"$work/watched" &
watcher=$!
: >"$work/put"
echo "$from" >>"$work/put"
for i in $(seq 1 20); do ctl kv put "w/$i" "$i" >>"$work/put"; done
until_true "the watcher follows" has_lines "$work/watched" 21
kill_node
start_node
for i in $(seq 21 40); do ctl kv put "w/$i" "$i" >>"$work/put"; done
stop_node
start_node
for i in $(seq 21 40); do ctl kv delete "w/$i" >>"$work/put"; done
wait "$watcher" || fail "the watcher gives up"
sed 's/.*"version":\([0-9]*\).*/\1/' "$work/watched" >"$work/versions"
cmp -s "$work/versions" "$work/put" || fail "the watcher saw $(tr '\n' ' ' <"$work/versions") of $(tr '\n' ' ' <"$work/put")"
ok "a watcher sees every change once, in order, over two restarts"
ascends "$work/versions" || fail "versions do not rise"
same "what was there, then what comes" "$(ctl kv watch --prefix w/ --state --count 3 | cut -d ' ' -f 2 | sort -u)" "is"
same "who is not read any more ends" "$(timeout $((60 * slowness)) "$CLUSTERCTL" --data-dir "$data" kv watch --prefix w/ --state | head -n 1 >"$work/first"
	echo "${PIPESTATUS[0]}")" 0
ctl setting set change_bytes_kept 1048576
head -c 600000 /dev/zero >"$work/bytes"
for i in 1 2 3; do ctl kv put busy <"$work/bytes" >/dev/null; done
has "what is not kept any more" "$(ctl kv watch --prefix w/ --from "$from" 2>&1)" "compacted"

# --- leases

lease=$(ctl lease grant --ttl 4s --owner test)
ctl kv put leased/a 1 --lease "$lease" >/dev/null
"$CLUSTERCTL" --data-dir "$data" kv watch leased/a --count 1 >"$work/ended" &
watcher=$!
same "a lease and its keys" "$(sql "SELECT owner, ttl_ms, state, count(*) FROM lease JOIN lease_key ON lease = id")" "test|4000|held|1"
wait "$watcher"
has "the key ends with its lease" "$(cat "$work/ended")" "delete leased/a"
same "the lease has gone" "$(sql "SELECT count(*) FROM lease")" 0
same "a lease that has ended" "$(code_of ctl lease keep-alive "$lease" --once)" 1
same "a key for it" "$(code_of ctl kv put leased/b 1 --lease "$lease")" 1
lease=$(ctl lease grant --ttl 2s)
ctl kv put leased/c 1 --lease "$lease" >/dev/null
"$CLUSTERCTL" --data-dir "$data" lease keep-alive "$lease" &
keeper=$!
begun=$SECONDS
until_true "time passes" eval '[ $((SECONDS - begun)) -ge 4 ]'
same "a lease that is kept alive" "$(ctl kv get leased/c)" 1
kill "$keeper"
wait "$keeper" 2>/dev/null
until_true "nobody keeps it alive" none_below leased/
lease=$(ctl lease grant --ttl 9s)
"$CLUSTERCTL" --data-dir "$data" --timeout 1s lease keep-alive "$lease" 2>"$work/said" &
keeper=$!
begun=$SECONDS
until_true "it is kept alive once" eval '[ $((SECONDS - begun)) -ge 2 ]'
kill -STOP "$node"
until_true "a keep-alive is not answered in time" eval '[ $((SECONDS - begun)) -ge 6 ]'
kill -CONT "$node"
ctl lease revoke "$lease" || fail "a lease ends though its time is not over"
wait "$keeper"
same "who keeps it alive goes on until it has ended" "$? $(cat "$work/said")" \
	"1 clusterctl: there is no lease $lease: it expired, was revoked or was never granted"
lease=$(ctl lease grant --ttl 1h)
for i in $(seq 1 30); do ctl kv put "leased/$i" 1 --lease "$lease" >/dev/null; done
ctl lease revoke "$lease"
until_true "its keys go with a lease that is revoked" none_below leased/

# --- locks: one holder at a time, tokens that rise

cat >"$work/critical" <<'EOF'
mkdir "$work/inside" || { echo "$CLUSTERD_LOCK is held twice" >>"$work/violations"; exit 1; }
echo "$CLUSTERD_FENCING_TOKEN" >>"$work/tokens"
sleep 0.02
rmdir "$work/inside"
EOF
racers=
for i in 1 2 3 4 5 6; do
	(for j in 1 2 3 4; do ctl lock turn -- bash "$work/critical" || exit 1; done) &
	racers="$racers $!"
done
for racer in $racers; do wait "$racer" || fail "a contender fails"; done
[ ! -e "$work/violations" ] || fail "$(cat "$work/violations")"
same "everybody had the lock" "$(lines "$work/tokens")" 24
ascends "$work/tokens" || fail "fencing tokens do not rise: $(tr '\n' ' ' <"$work/tokens")"
ok "fencing tokens rise"
same "nothing is left of a lock" "$(keys_below lock/)" 0
same "the exit code is the command's" "$(code_of ctl lock turn -- sh -c 'exit 7')" 7
same "a command that is not there" "$(code_of ctl lock turn -- /nowhere/at/all)" 127

# A holder that is killed: its command ends with it, and what that has started; the next one has the lock when the lease has run out.
"$CLUSTERCTL" --data-dir "$data" lock turn --ttl 1s -- \
	sh -c 'setsid sleep 1000 & echo $! >"$work/below"; echo $$ >"$work/victim"; sleep 1000' &
holder=$!
until_true "the holder runs" test -s "$work/victim"
"$CLUSTERCTL" --data-dir "$data" lock turn --ttl 2s -- sh -c 'echo "$CLUSTERD_FENCING_TOKEN" >>"$work/tokens"' &
second=$!
"$CLUSTERCTL" --data-dir "$data" lock turn --ttl 2s -- sh -c 'echo "$CLUSTERD_FENCING_TOKEN" >>"$work/tokens"' &
third=$!
until_true "others wait" is_below lock/turn/ 3
same "somebody who does not wait at all" "$(code_of ctl lock turn --wait 0s -- true)" 4
same "and need not" "$(code_of ctl lock free --wait 0s -- true)" 0
same "somebody who does not wait long" "$(code_of ctl lock turn --wait 300ms -- true)" 4
kill -9 "$holder"
wait "$holder" 2>/dev/null
until_true "the command of a holder that was killed ends" eval '! kill -0 "$(cat "$work/victim")" 2>/dev/null'
until_true "and what it has started" eval '! kill -0 "$(cat "$work/below")" 2>/dev/null'
wait "$second" && wait "$third" || fail "those who waited behind a holder that was killed fail"
ok "those who waited have the lock"
same "each of them" "$(lines "$work/tokens")" 26
ascends "$work/tokens" || fail "fencing tokens do not rise: $(tr '\n' ' ' <"$work/tokens")"

# One who waits and is killed is passed over; one who waits and is interrupted leaves at once.
"$CLUSTERCTL" --data-dir "$data" lock turn --ttl 30s -- sh -c 'echo >"$work/holds"; until [ -e "$work/enough" ]; do sleep 0.02; done' &
holder=$!
until_true "the holder runs" test -e "$work/holds"
"$CLUSTERCTL" --data-dir "$data" lock turn --ttl 1s -- true &
killed=$!
until_true "one waits" is_below lock/turn/ 2
"$CLUSTERCTL" --data-dir "$data" lock turn --ttl 30s -- true &
interrupted=$!
until_true "another waits" is_below lock/turn/ 3
"$CLUSTERCTL" --data-dir "$data" lock turn --ttl 30s -- touch "$work/reached" &
last=$!
until_true "the last waits" is_below lock/turn/ 4
kill -9 "$killed"
wait "$killed" 2>/dev/null
kill -TERM "$interrupted"
wait "$interrupted"
same "one who is interrupted says by what" $? 143
touch "$work/enough"
wait "$holder" || fail "the holder fails"
wait "$last" || fail "the last one fails"
ok "who is gone is passed over"

# A shell dies of SIGINT, and what it has begun in the background ignores it: the lock is held until that has ended, too.
for signal in INT HUP; do
	"$CLUSTERCTL" --data-dir "$data" lock turn -- \
		sh -c 'sh -c "trap \"\" HUP; echo >\"$work/works\"; while [ -e \"$work/works\" ]; do sleep 0.02; done" & wait' &
	holder=$!
	until_true "the holder runs" test -e "$work/works"
	read -r guard <"/proc/$holder/task/$holder/children"
	read -r shell <"/proc/$guard/task/$guard/children"
	kill -$signal "$holder"
	until_true "its shell ends by SIG$signal" eval '! kill -0 "$shell" 2>/dev/null'
	same "what goes on has the lock" "$(code_of ctl lock turn --wait 1s -- true)" 4
	rm "$work/works"
	wait "$holder"
	same "then it is given back" $? $((128 + $(kill -l $signal)))
done

# A command that was told to reload, and one that takes long to end, are not killed while they have the lock.
rm -f "$work/victim"
"$CLUSTERCTL" --data-dir "$data" lock turn --grace 100ms -- \
	sh -c 'trap "echo >\"$work/reloaded\"" HUP; trap "sleep 1; exit 7" TERM; echo >"$work/victim"; while :; do sleep 0.02; done' &
holder=$!
until_true "the holder runs" test -e "$work/victim"
kill -HUP "$holder"
until_true "it reloads" test -e "$work/reloaded"
kill -TERM "$holder"
wait "$holder"
same "it ends in order" $? 7

# Ctrl-Z stops neither who keeps the lease alive nor the command, and who reads that has the terminal.
rm -f "$work/victim" "$work/enough"
set -m # in groups of their own, as in a terminal: the others would not be stopped anyway
"$CLUSTERCTL" --data-dir "$data" lock turn -- sh -c 'echo $$ >"$work/victim"; until [ -e "$work/enough" ]; do sleep 0.02; done; exit 7' &
holder=$!
set +m
until_true "the holder runs" test -s "$work/victim"
read -r _ _ _ _ group _ <"/proc/$(cat "$work/victim")/stat"
kill -TSTP "$holder" "-$group"
kill -TTIN "$holder"
kill -TTOU "$holder"
touch "$work/enough"
until_true "both go on" eval '! kill -0 "$holder" 2>/dev/null'
wait "$holder"
same "to the end" $? 7
rm "$work/enough"
cat >"$work/reader" <<'EOF'
"$CLUSTERCTL" --data-dir "$data" lock turn -- sh -c 'echo begun; until [ -e "$work/enough" ]; do sleep 0.02; done' |
	{ read -r begun; read -r typed </dev/tty; echo "$begun $typed" >"$work/typed"; touch "$work/enough"; }
EOF
echo word | script -qec "bash '$work/reader'" /dev/null >/dev/null
same "the reader is in front" "$(cat "$work/typed")" "begun word"
echo '"$CLUSTERCTL" --data-dir "$data" lock turn -- sh -c "read -r typed; echo \$typed" | cat >"$work/typed"' >"$work/asker"
echo yes | script -qec "bash '$work/asker'" /dev/null >/dev/null
same "but a command that asks is answered" "$(cat "$work/typed")" yes

# The lease is lost: the command is told, then killed, and the exit code says so.
rm -f "$work/victim"
"$CLUSTERCTL" --data-dir "$data" lock stubborn --ttl 1s --grace 200ms -- \
	sh -c 'trap "echo told >>\"$work/told\"" TERM; echo $$ >"$work/victim"; while :; do sleep 0.1; done' 2>"$work/said" &
holder=$!
until_true "the holder runs" test -s "$work/victim"
ctl lease revoke "$(sql "SELECT lease FROM lease_key WHERE key LIKE 'lock/stubborn/%'")" || fail "the lease cannot be revoked"
wait "$holder"
same "a lock that is lost" $? 1
has "it says so" "$(cat "$work/said")" "lost"
same "its command was told" "$(cat "$work/told")" "told"
kill -0 "$(cat "$work/victim")" 2>/dev/null && fail "its command goes on"

# The node is gone for longer than the lease lasts: the holder gives up by itself.
rm -f "$work/victim"
"$CLUSTERCTL" --data-dir "$data" lock alone --ttl 1s -- sh -c 'echo $$ >"$work/victim"; exec sleep 1000' 2>"$work/said" &
holder=$!
until_true "the holder runs" test -s "$work/victim"
kill_node
wait "$holder"
same "no keep-alive is answered" $? 1
has "it says so" "$(cat "$work/said")" "could not be renewed"
kill -0 "$(cat "$work/victim")" 2>/dev/null && fail "its command goes on"
start_node

# --- elections

"$CLUSTERCTL" --data-dir "$data" election campaign boss first >"$work/first" &
first=$!
until_true "somebody leads" has_lines "$work/first" 1
"$CLUSTERCTL" --data-dir "$data" election campaign boss second >"$work/second" &
second=$!
until_true "another one waits" is_below election/boss/ 2
"$CLUSTERCTL" --data-dir "$data" election observe boss >"$work/observed" &
observer=$!
until_true "the leader is observed" has_lines "$work/observed" 1
same "the one who came first" "$(cut -d ' ' -f 2 "$work/observed")" first
kill -INT "$first"
wait "$first" || fail "a leader that is interrupted does not resign in peace"
until_true "the next one leads" has_lines "$work/second" 1
until_true "and is observed" has_lines "$work/observed" 2
same "the one who came next" "$(tail -n 1 "$work/observed" | cut -d ' ' -f 2)" second
same "its token is what it was told" "leader $(tail -n 1 "$work/observed" | cut -d ' ' -f 1)" "$(cat "$work/second")"
ctl election resign boss || fail "nobody resigns"
wait "$second"
same "a leader that was made to resign" $? 1
same "nobody leads" "$(code_of ctl election observe boss --once)" 1
same "nobody can resign" "$(code_of ctl election resign boss)" 1
same "leading while a command runs" "$(ctl election campaign boss -- sh -c 'echo $CLUSTERD_ELECTION' | tail -n 1)" boss
kill "$observer"

# Several elections, as of the parts of some work: one of them changes its leader, the others keep theirs.
leaders() { ctl election observe -o jsonl | sed 's/"token":[0-9]*,//' | tr -d '\n'; }
lead() { [ "$(leaders)" = "$1" ]; }
candidates=
for shard in 0 1 2; do
	"$CLUSTERCTL" --data-dir "$data" election campaign shard/$shard "first of $shard" --ttl 3s >/dev/null &
	candidates="$candidates $!"
	[ $shard = 1 ] && victim=$!
	until_true "shard $shard has a candidate" is_below election/shard/$shard/ 1
	"$CLUSTERCTL" --data-dir "$data" election campaign shard/$shard "second of $shard" >/dev/null &
	candidates="$candidates $!"
	until_true "and another one" is_below election/shard/$shard/ 2
done
led() { echo "{\"election\":\"shard/0\",\"value\":\"first of 0\"}{\"election\":\"shard/1\",\"value\":\"$1 of 1\"}{\"election\":\"shard/2\",\"value\":\"first of 2\"}"; }
same "each shard has a leader" "$(leaders)" "$(led first)"
kill -9 "$victim"
until_true "one of them gets another one, and only that" lead "$(led second)"
kill $candidates 2>/dev/null
wait $candidates 2>/dev/null
has "names are quoted in JSON" "$(ctl election campaign 'a"b' -o json -- true)" '{"key":"election/a\"b/'
stop_node

# Without a leader nobody gets a lock, whatever a node alone would say, and that is known in time.
data=$work/alone
"$CLUSTERD" --data-dir "$data" --listen 127.0.0.1:0 --name alone --expect 3 >>"$work/node.log" 2>&1 &
node=$!
until_true "a node answers" eval 'ctl --consistency local kv list >/dev/null 2>&1'
same "a lock without a leader" "$(code_of timeout $((60 * slowness)) "$CLUSTERCTL" --data-dir "$data" --consistency local --timeout 1s lock turn -- true)" 4
said=$(timeout $((60 * slowness)) "$CLUSTERCTL" --data-dir "$data" lock turn --wait 1s -- true 2>&1)
has "says so" "$said" "no leader"
stop_node
finish
