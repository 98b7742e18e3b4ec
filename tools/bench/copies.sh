#!/bin/bash
# How long `clusterctl copies` takes while three servers look for all their stored files.
#   copies.sh BUILD [FILES]
#
# The default is 100,000 small files. The script exits with 1 if any of five runs takes more than 10 s.
# shellcheck disable=SC2034,SC2154 # variables of the sourced files
CLUSTERD=$1/src/daemon/clusterd CLUSTERCTL=$1/tools/clusterctl/clusterctl files=${2:-100000}
# shellcheck source=/dev/null
. "$(dirname "$0")/../../tests/cluster/lib/node.sh"
# shellcheck source=/dev/null
. "$here/nodes.sh"
timeout=20m patience=1200
batch=2000
all_whole() { of a copies | grep -Eq '^stored files +3 +3'; }

start a --expect 3
for name in b c; do start $name --expect 3 --join "$(address_of a)"; done
for name in a b c; do of $name status --wait >/dev/null || fail "$name is not ready"; done
printf 'import Directory\nworkflow Keep(d: Directory) -> Directory { d }' >"$work/keep.flow"
of a process register "$work/keep.flow" >/dev/null
for ((first = 0; first < files; first += batch)); do
	mkdir "$work/inputs"
	seq $first $((first + batch - 1)) | split -l 1 -a 3 - "$work/inputs/"
	of a workflow start Keep "$work/inputs" >/dev/null || fail "cannot upload"
	rm -r "$work/inputs"
done
until_true "every server has every file" all_whole
echo "files on c: $(find "$work/c/programs" -type f | wc -l)"
for _ in 1 2 3 4 5; do
	began=${EPOCHREALTIME/[.,]/}
	all_whole || fail "a server has not responded in time"
	echo $(((${EPOCHREALTIME/[.,]/} - began) / 1000)) >>"$work/ms"
done
echo "copies: $(sort -n "$work/ms" | xargs) ms (target: at most 10000)"
[ "$(sort -n "$work/ms" | tail -n 1)" -le 10000 ]
