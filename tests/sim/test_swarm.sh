#!/bin/bash
# tools/swarm counts what it has run, keeps what fails, and loses nothing when it is interrupted.
#   test_swarm.sh SWARM CLUSTERD_SIM
set -u
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/tmp"
export TMPDIR=$work/tmp
swarm=("$1" --simulator "$2" --keep "$work/kept" --jobs 2)

fail() {
	echo "FAILED: $1"
	cat "$work/out"
	exit 1
}

expect() { # EXIT_CODE WANTED PATTERN…
	[ "$1" -eq "$2" ] || fail "exit code $1 instead of $2"
	for pattern in "${@:3}"; do
		grep -qE -- "$pattern" "$work/out" || fail "it does not say: $pattern"
	done
	[ -z "$(ls "$TMPDIR")" ] || fail "it has left files behind"
}

"${swarm[@]}" --nodes 1 --from 9 --seeds 3 >"$work/out" 2>&1
expect $? 0 '^3 seeds, 0 failed' 'power [0-9]+' '--from 12$'

echo "seed 99 failed at 1 ms" >"$work/kept/99.trace"
"${swarm[@]}" --seeds 1 -- --plant quorum-small >"$work/out" 2>&1
expect $? 1 '^1 seeds, 1 failed' '1.trace:seed 1 '
! grep -q 99.trace "$work/out" || fail "it names a failure of an earlier run"

"${swarm[@]}" --nodes 1 --for 60 >"$work/out" 2>&1 &
while kill -0 $! && ! grep -qs seed "$TMPDIR"/*/said.*; do
	sleep 0.1
done
kill $!
wait $!
expect $? 130 '^[1-9][0-9]* seeds, 0 failed' '^[0-9]+ workflows' '--from [0-9]+$'
