#!/bin/bash
# The seeds of the simulator combine all loads with each other, with different faults, and with upgrades.
#   test_mix.sh CLUSTERD_SIM
set -u
sim=$1
fail() { echo "FAILED: $1" && exit 1; }
plans=$("$sim" --plan --seeds 200)
mapfile -t loads < <("$sim" --help | sed -n '/^Loads:/,$s/^  --\([a-z]*\) .*/\1/p' | grep -vxE 'operated|liveness|replacing')
[ ${#loads[@]} -ge 13 ] || fail "the help lists only these loads: ${loads[*]}"

for load in "${loads[@]}"; do
	with=$(grep -w "$load" <<<"$plans")
	for other in "${loads[@]}" upgrade; do
		[ "$(grep -cw "$other" <<<"$with")" -ge 20 ] || fail "$load meets $other in fewer than 20 seeds"
	done
done
for fault in power kill stop io space clock partition net pause slow members flip; do
	[ "$(grep -ow "$fault=[0-9]" <<<"$plans" | sort -u | wc -l)" -eq 3 ] || fail "$fault does not get each weight"
	grep -qv " $fault=" <<<"$plans" || fail "no seed leaves out $fault"
done
grep -qv upgrade <<<"$plans" || fail "every seed upgrades"

chosen='; loads deployments steps files settings; faults kill=. net=.; .*; upgrade from'
[ "$("$sim" --plan --seeds 20 --files --steps --deployments --faults kill,net --upgrade | grep -c "$chosen")" -eq 20 ] ||
	fail "the options do not override the seed"
"$sim" --liveness --files 2>&1 | grep -q 'cannot be combined' || fail "--liveness accepts another load"

first_choice() { "$sim" --steps --trace "$@" 2>&1 | grep -m 1 'most steps are'; }
for seed in 1 2 3; do
	alone=$(first_choice --seed $seed) || fail "the trace lacks the first choice of the steps"
	[ "$(first_choice --seed $seed --jobs --keys --workflows)" = "$alone" ] || fail "other loads draw from the stream of the steps"
done
