#!/bin/bash
# A new or rebuilt server holds the operator back until it has the stored files, or until waiting cannot help.
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=tests/cluster/lib/nodes.sh
. "$here/nodes.sh"

patience=60
joins() { of "$1" status --wait >/dev/null || fail "$1 has not joined"; }
is_held() { ! timeout=300ms of "$1" status --wait >/dev/null 2>"$work/said" && grep -q "$2" "$work/said"; }
problem_is() { [ "$(of "$1" problems | grep -o 'the voter has yet[^)]*)')" = "$2" ]; }
count_on() { find "$work/$1/programs" -type f ! -name 'part.*' | wc -l; }
rebuild() { # NAME SEED [OPTION...]
	stop_member "$1"
	rm -rf "${work:?}/$1"
	start "$1" --join "$(address_of "$2")" "${@:3}"
}

start a
joins a
of a setting set problem_after 1h
mkdir "$work/inputs"
for i in $(seq 100); do echo "$i" >"$work/inputs/$i"; done
head -c 3M /dev/urandom >"$work/inputs/large"
large=$(sha256sum <"$work/inputs/large" | cut -c 1-64)
printf 'import Directory\nworkflow Main(d: Directory) -> Text { d.name }' >"$work/keep.flow"
of a run "$work/keep.flow" "$work/inputs" >/dev/null || fail "cannot upload"

start b --join "$(address_of a)" --file-max 1M
until_true "the vote does not wait for files" voters_are 2 a
until_true "a file that does not fit and is on no majority holds status --wait" is_held b "lacks 1 stored file (3.0 MiB).*too large"
same "the node is ready meanwhile" "$(status_field b ready)" true
until_true "the problem does not wait for problem_after" problem_is a "the voter has yet to fetch 1 stored file (3.0 MiB)"
# The rest of that script needs systemd.
said=$(voters="b=$work/b/clusterd.sock" bash -c "ctl() { '$CLUSTERCTL' --timeout ${slowness}s \"\$@\"; }; fail() { echo \"\$1\" && exit 1; }
	$(sed -n '/^\tfor voter/,/^\tdone/p' "$here/../../../tools/clusterctl/machines/upgrade.sh")" 2>&1) && fail "machine upgrade goes on"
has "machine upgrade stops before the next server" "$said" "the voter b has not fetched all stored files"
stop_member b
restart b --file-max 1M
until_true "a restart changes nothing" is_held b "lacks 1 stored file"
start c --join "$(address_of a)"
joins c
same "a new server has all files when status --wait succeeds" "$(count_on c)" 101
joins b
until_true "the problem ends when a majority has that file" problem_is a ""

rebuild a c
joins a
same "so has a rebuilt server" "$(count_on a)" 101

kill_member c
stop_member a
rm "$work/a/programs/$large"
restart a
until_true "a server that is down may have the last copy" is_held a "the server c may have $large"
until_true "c has failed" eval 'of a member list | grep -w c | grep -qw failed'
said=$(of a member remove c 2>&1) || fail "the removal fails: $said"
has "its removal counts the lost files" "$said" "no live node has 1 stored file;"
has "and names them" "$said" "$large \"large\""
joins a
ok "a file that all servers lack is not awaited"
start d --join "$(address_of a)"
joins d
ok "a server that does not lead also knows of the removal"
stop_member a
restart a
joins a
ok "and so does a restarted one"
finish
