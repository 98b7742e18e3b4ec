#!/bin/bash
# The default queue of a pool on three nodes: a call that blocks and one that crashes its program harm no other call.
#   pool_queue.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables shared with the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
for library in node nodes; do
	# shellcheck source=/dev/null
	. "$(dirname "$0")/../lib/$library.sh"
done
count=900 crashing=400 blocking=500

cat >"$work/step.sh" <<'END'
#!/bin/bash
pattern='"call":([0-9]+).*"attempt":([0-9]+).*"n":([0-9]+)'
while read -r line; do
	[[ $line =~ $pattern ]] || continue
	call=${BASH_REMATCH[1]} attempt=${BASH_REMATCH[2]} n=${BASH_REMATCH[3]}
	echo "$n $attempt" >>"$WORK/started"
	[ "$n $attempt" = "$CRASHING 1" ] && exit 9
	[ "$n" = "$BLOCKING" ] && until [ -e "$WORK/release" ]; do sleep 0.05; done
	read -r -t 0 && echo "$n" >>"$WORK/overlaps"
	echo "{\"call\":$call,\"output\":$n}"
done
END
chmod +x "$work/step.sh"
cat >"$work/queue.flow" <<END
process Step(n: Number) -> Number {
  pool = ["./step.sh"]  files = ["step.sh"]  retries = 1
  env = {WORK: "$work", CRASHING: "$crashing", BLOCKING: "$blocking"}
}
workflow All(ns: [Number]) -> [Number] { each n in ns { Step(n) } }
END
: >"$work/started"
: >"$work/overlaps"

start a --expect 3 --pool-children 1
start b --expect 3 --pool-children 1 --join "$(address_of a)"
start c --expect 3 --pool-children 1 --join "$(address_of a)"
until_true "three nodes form a cluster" agree a b c
of a process register "$work/queue.flow" >/dev/null || fail "cannot register the definitions"

numbers="[$(seq -s, $count)]"
instance=$(of a workflow start All "$numbers")
all_started() { [ "$(wc -l <"$work/started")" -gt $count ]; }
patience=60 until_true "every call starts while one is blocked" all_started
touch "$work/release"
same "the result is complete" "$(of a workflow wait "$instance" | tr -d ' \n')" "$numbers"
same "only the call that crashed has a second attempt" "$(sort -n "$work/started")" \
	"$({ seq -f '%g 1' $count && echo "$crashing 2"; } | sort -n)"
same "no program has two calls at a time" "$(cat "$work/overlaps")" ""
finish
