#!/bin/bash
# The seeds, the table, --continue and the release run of tools/check, in a small repository with steps of its own.
root=$(cd "$(dirname "$0")/../.." && pwd)
# shellcheck source=/dev/null
. "$root/tests/cluster/lib/node.sh"
cd "${work:?}" || exit 1
installed git || exit 77
unset CI SEED CLUSTERD_CHECK_ONCE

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

printf '%s\n' '# 2a a comment' 'e 1a 1' 'c 2a 1' 'a 2a 1' 'b 2b 1' 'f 3a 1' 'd weekly repeats' >tools/checks/release.txt
await() { echo "timeout $((20 * ${slowness:?})) sh -c 'until grep -q ^$1 ran; do sleep 0.05; done'"; }
order() { cut -d ' ' -f 1 ran | xargs; }
step c "$(await b)"
step b "$(await a) && sleep 0.2 && echo end >>ran"
step f 'printenv CLUSTERD_CHECK_ONCE'
same "the lanes of a release run side by side" "$(check release)" 0
same "its stages and the steps of a lane run in order, without the weekly ones" "$(order | sed 's/ b//')" "e c a end f"
has "it prints its total time" "$(cat check.log)" "Total time: "
same "only a release leaves out repeats" "$(check release f) $(order) $(check f)" "0 f 1"
same "it refuses other steps" "$(check release d) $(check release z) $(check release --continue)" "2 2 2"

step b 'echo $$ >sleeper; echo sleeping >>ran; exec sleep 600'
step c "$(await sleeping); kill \$(cat pid); sleep 600"
same "a release run is interrupted" "$(check release)" 130
has_ended() { ! grep -qs sleep "/proc/$(cat sleeper)/cmdline"; }
until_true "which ends the steps of all lanes" has_ended
step b true
step c true
same "it continues as a release run" "$(check --continue) $(order | sed 's/b //')" "0 c a f"

step c 'echo the cause; false'
same "a failure does not stop the other steps" "$(check release) $(order | sed 's/ b//')" "1 e c a f"
has "and its output is shown" "$(cat check.log)" "the cause"
step c 'exit 77'
same "a release may skip no step" "$(check release)" 1
step e false
same "nothing runs without the shared builds" "$(check release) $(order)" "1 e"

plan=$root/tools/checks/release.txt
same "the real plan has one valid row for each step" \
	"$(sed -E '/^(#|$)/d; s/ +([1-9][a-z] +[0-9]+|weekly +[a-z].*)$//' "$plan" | sort)" "$(basename -s .sh "$root"/tools/checks/*.sh | sort)"
same "its budgets fit into two hours" "$(awk '/^[a-z]/ && $2 != "weekly" { if ((lane[$2] += $3) > stage[$2 + 0]) stage[$2 + 0] = lane[$2] }
	END { for (i in stage) total += stage[i]; print (total > 0 && total <= 120) }' "$plan")" 1
same "the last release is found, and 0.11 is later than 0.9" \
	"$(CLUSTERD_BUILD_0_11=/ CLUSTERD_BUILD_0_9=/usr "$root/tools/released-build" last)" /
finish
