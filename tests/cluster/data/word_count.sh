#!/bin/bash
# examples/word-count on three machines, of which one with a task loses power.
#   word_count.sh CLUSTERD CLUSTERCTL
# shellcheck source=tests/cluster/lib/namespaces_lib.sh
. "$(dirname "$0")/../lib/namespaces_lib.sh"
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=tests/cluster/lib/nodes.sh
. "$here/nodes.sh"
# shellcheck source=tests/cluster/lib/job_words.sh
. "$here/job_words.sh"
namespaces_begin
patience=90
cd "$work" || exit 1
installed python3 || exit 77
PATH=$(dirname "$CLUSTERCTL"):$PATH

cp -r "$here/../../../examples/word-count" example
sed -i "s|/usr/share/common-licenses|$work/texts|" example/word-count.flow
mkdir texts
for file in 1 2 3 4; do echo "A rose is a rose, a" >texts/$file; done
hosts a b c
three_nodes
of a job run example/word-count.flow >/dev/null || fail "the job does not run"
until_true "the tasks publish on three machines" is a 3 \
	"SELECT count(DISTINCT substr(address, 1, instr(address, ':'))) AS n FROM publication"

read -r survivor _ <<<"$(others_of "$leader")"
inside "$survivor" clusterctl --data-dir "$survivor" collection subscribe words --wait --markers 2>subscriber.log |
	example/top.py >top.log &
shows() { [ "$(tail -n 1 top.log)" = "$1" ]; }
until_true "the subscriber adds up the partitions" shows "live: 24 words: a=12 rose=8 is=4"
echo rose >>texts/2
until_true "and sees new text" shows "live: 25 words: a=12 rose=9 is=4"

before=$(wc -l <top.log)
power_off "$leader"
for file in texts/*; do echo rose >>"$file"; done
until_true "after the power cut, each word is counted once" shows "live: 29 words: rose=13 a=12 is=4"
has "the subscriber knew that it was stale meanwhile" "$(tail -n "+$((before + 1))" top.log)" stale:

of "$survivor" job scale word_count 5 || fail "the job cannot be scaled"
until_true "five tasks publish" is "$survivor" 5 "SELECT count(*) AS n FROM topic_client WHERE role = 'publisher' AND partitions = 5"
counts_all() {
	inside "$survivor" clusterctl --data-dir "$survivor" collection subscribe words --want state --markers 2>>subscriber.log |
		example/top.py | tail -n 1 | grep -q ": 29 words: rose=13 a=12 is=4"
}
until_true "and count each word once" counts_all
finish
