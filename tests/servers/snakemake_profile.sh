#!/bin/bash
# A Snakefile runs through examples/snakemake on three nodes that share a directory.
# snakemake_profile.sh CLUSTERD CLUSTERCTL SNAKEMAKE
# shellcheck disable=SC2034,SC2154 # variables of the sourced files
CLUSTERD=$1 CLUSTERCTL=$2 snakemake=$3
project=$(cd "$(dirname "$0")/../.." && pwd)
. "$(dirname "$0")/../cluster/lib/node.sh"
. "$(dirname "$0")/../cluster/lib/nodes.sh"
. "$(dirname "$0")/../cluster/lib/job_words.sh"

patience=90
offer=(--offer-cpus 2 --offer-memory 2G)
three_nodes "${offer[@]}"
until_true "all nodes vote" voters_are 3 a
token=$(of a token create snakemake --role admin 2>/dev/null)
for place in local shared; do
	mkdir "$work/$place"
	cp "$project/tests/servers/snakemake_profile.smk" "$work/$place/Snakefile"
done
export XDG_CACHE_HOME=$work/cache
touch "$work/local/go"
(cd "$work/local" && "$snakemake" --cores 2 >log 2>&1) || fail "the local run: $(cat "$work/local/log")"

# A shell's background command would ignore SIGINT.
begin() {
	env --default-signal=INT --chdir "$work/shared" PATH="$(dirname "$CLUSTERCTL"):$PATH" CLUSTERD_TOKEN="$token" \
		CLUSTERD_ADDRESS="$(nodes_from "$leader")" timeout --foreground $((200 * slowness)) \
		"$snakemake" "$1" --profile "$project/examples/snakemake" --seconds-between-status-checks 1 >"$work/snakemake.log" 2>&1 &
	pid_of[snakemake]=$!
}
await() {
	wait "${pid_of[snakemake]}"
	code=$?
	unset 'pid_of[snakemake]'
}
three_have_begun() { [ "$(find "$work/shared" -name 'began*' | wc -l)" = 3 ]; }

begin total
until_true "three rules run" three_have_begun
same "each fills a node" "$(value_of a "SELECT count(DISTINCT node) || ' ' || count(*) AS n FROM allocation")" "3 3"
until_true "there is a leader" agree a b c
killed=$leader
kill_member "$killed"
touch "$work/shared/go"
read -ra others <<<"$(others_of "$killed")"
await
[ $code = 0 ] || fail "the run has failed: $(cat "$work/snakemake.log")"
same "without its leader, the cluster gives the output of the local run" "$(diff -r "$work/local/out" "$work/shared/out" 2>&1)" ""
restart "$killed" --join "$(address_of "${others[0]}")" "${offer[@]}"
until_true "the server is back" agree a b c
same "threads and memory were reserved" \
	"$(value_of a "SELECT DISTINCT cpu || ' ' || memory AS x FROM attempt_usage ORDER BY 1" | xargs)" "1000 1000000000 2000 500000000"

begin broken
await
has "a failing rule fails the run" "$code $(grep -m 1 'Error in rule' "$work/snakemake.log")" "1 Error in rule broken"
has "its job has the error" "$(of a job logs "$(value_of a "SELECT max(id) AS id FROM job")" --stderr)" "no such sample"

begin wide
await
same "a rule with more threads than any node has runs, with the caller's HOME" "$code $(cat "$work/shared/wide")" "0 $HOME"
has "the run says so" "$(cat "$work/snakemake.log")" "a job has 16 threads, but gets the 2 CPUs of the largest node"

begin endless
until_true "a long rule runs" test -s "$work/shared/endless.pid"
kill -INT "${pid_of[snakemake]}"
await
until_true "Ctrl-C stops its job" is a stopped "SELECT state FROM job ORDER BY id DESC LIMIT 1"
! lives "$(cat "$work/shared/endless.pid")" || fail "the rule still runs"
finish
