#!/bin/bash
# Runs examples/map-reduce on three servers, and kills the one that split the text while the parts are being counted.
#   map_reduce.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables of the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/nodes.sh"
example=$here/../../../examples/map-reduce
cd "$work" || exit 1

# Steps inherit the node's PATH. This basename, which count.sh calls, holds them until the test lets them go.
mkdir bin
cat >bin/basename <<END
#!/bin/sh
touch "$work/counting-\$CLUSTERD_NODE"
until [ -e "$work/go" ]; do sleep 0.02; done
exec $(command -v basename) "\$@"
END
chmod +x bin/basename
launch() {
	shift
	PATH=$work/bin:$PATH exec "$@"
}

start a --expect 3 --exec-slots 2
for name in b c; do start $name --expect 3 --exec-slots 2 --join "$(address_of a)"; done
until_true "three servers agree" agree a b c
until_true "all have a vote" voters_are 3 a

seq 60000 | tr 0-9 a-j | sed 's/^\(.\)\(.\)/\1 \2 The /' >text
tr ' ' '\n' <text | tr T t | grep . | LC_ALL=C sort | uniq -c | awk '{ print $1, $2 }' | LC_ALL=C sort -k1,1nr -k2 >expected
of a process register "$example/map-reduce.flow" >/dev/null || fail "the example is refused"
id=$(of b workflow start WordCount text 12) || fail "the workflow does not start"
all_count() { [ -e counting-a ] && [ -e counting-b ] && [ -e counting-c ]; }
until_true "every node counts a part" all_count

victim=$(of a sql "SELECT node FROM pi_call WHERE process = 'Split'" -o jsonl | sed 's/.*:"\(.*\)".*/\1/')
kill_member "$victim"
rm -rf "${work:?}/$victim"
touch go
read -r survivor other <<<"$(others_of "$victim")"
timeout=$((60 * slowness))s of "$survivor" workflow wait "$id" --output-dir out >/dev/null || fail_with "$survivor" "the workflow fails"
cmp out/words.txt expected || fail "the counts are wrong"
ok "the counts are right without $victim, which held the first copy of every part"
same "no call has failed" "$(of "$other" workflow history "$id" | grep -c _failed)" 0

cat >spoil.flow <<'END'
import File
process Spoil(f: File) -> () { exec = ["sh", "-c", "test $(stat -c %h \"$0\") = 1 && chmod u+w \"$0\" && echo x >>\"$0\"", f]  retries = 0 }
process Size(f: File) -> Number { exec = ["stat", "-c", "%s", f] }
workflow Main(f: File) -> [Number] { spoiled = each k in [1, 2, 3, 4] { Spoil(f) }  each n in [1, 2, 3, 4] { Size(f) after spoiled } }
END
head -c 17000000 /dev/urandom >large
same "each step on every node can change its own copy of a large input" "$(of "$survivor" run spoil.flow large 2>/dev/null)" \
	"[17000000,17000000,17000000,17000000]"

copies_equal() { diff <(ls "$survivor/programs") <(ls d/programs) >/dev/null; }
start d --join "$(address_of "$survivor")" --program-kept 4s
start w --role agent --join "$(address_of "$survivor")"
until_true "a new server fetches the files that are in use" copies_equal
of w workflow wait "$id" --output-dir through-agent >/dev/null || fail "an agent cannot download"
cmp through-agent/words.txt expected || fail "the download through an agent is wrong"
ok "a node without the file downloads it from another"
finish
