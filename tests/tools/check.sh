#!/bin/bash
# The seeds, the table and --continue of tools/check, in a small repository with steps of its own.
root=$(cd "$(dirname "$0")/../.." && pwd)
# shellcheck source=/dev/null
. "$root/tests/cluster/lib/node.sh"
cd "${work:?}" || exit 1
installed git || exit 77
unset CI SEED

mkdir -p tools/checks
cp "$root/tools/check" tools/
ln -s /bin/true tools/bootstrap
step() { echo "echo $1 \$SEED >>ran; $2" >"tools/checks/$1.sh"; }
step a true
step b false
# shellcheck disable=SC2016 # for the step
step c '[ -z "$SIGNAL" ] || kill -s "$SIGNAL" "$(cat pid)" $$'
step d 'exit 77'
step e 'echo "skipped: one case"'
commit() { git -c user.name=test -c user.email=test@example.org commit -q --allow-empty -m "$1" && git rev-parse --short HEAD; }
git init -q 2>/dev/null && git add tools
first=$(commit first)

check() {
	: >ran
	sh -c 'echo $$ >pid && exec tools/check "$@"' sh "$@" >check.log 2>&1
	echo $?
}
rows() { awk '/^[a-e]  / { $NF = ""; print }' check.log | xargs; }

same "there is nothing to continue at first" "$(check --continue)" 2
same "a run is interrupted" "$(SIGNAL=TERM check)" 130
read -r _ seed <ran
has "it has printed its seed" "$(cat check.log)" "SEED=$seed tools/check a"
same "and a table" "$(rows)" \
	"a passed $first $seed b FAILED $first $seed c interrupted $first $seed d not reached - $seed e not reached - $seed"
same "it is continued, and killed" "$(SIGNAL=KILL check --continue)" 137

second=$(commit second)
same "bad arguments are refused" "$(check a z) $(SEED=x check) $(check --continue a)" "2 2 2"
same "a failure before the interruption counts" "$(check --continue)" 1
same "only the rest runs, with the same seed" "$(xargs <ran)" "c $seed d $seed e $seed"
same "each result has its commit" "$(rows)" \
	"a passed $first $seed b FAILED $first $seed c passed $second $seed d skipped $second $seed e partly skipped $second $seed"

same "a new run is judged by its own steps" "$(check a)" 0
[ "$(cat ran)" != "a $seed" ] || fail "the seed is not new"
step b true
same "SEED repeats a run" "$(SEED=7 check b) $(cat ran)" "0 b 7"
has "uncommitted changes are marked, and the other results stay" "$(rows)" "b passed $second-dirty 7 c passed"
same "a skipped step fails only in CI" "$(check d) $(CI=true check d)" "0 1"
finish
