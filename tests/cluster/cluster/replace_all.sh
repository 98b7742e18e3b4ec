#!/bin/bash
# Replaces every machine of a busy cluster in turn, as fast as the commands return, and deletes the old disks.
#   replace_all.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154,SC2016 # variables shared with the sourced files, and those of tasks
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
. "$(dirname "$0")/../lib/nodes.sh"
. "$(dirname "$0")/../lib/job_words.sh"
patience=90 timeout=$((90 * slowness))s

three_nodes --extension store
any() { "$CLUSTERCTL" --address "$(printf "$work/%s/clusterd.sock," f e d c b)$work/a/clusterd.sock" --timeout $((90 * slowness))s "$@"; }
cat >"$work/files.flow" <<'FLOW'
import File
import Directory
process Write(n: Text) -> File { exec = ["sh", "-c", "sleep 0.3; seq $0 20000 >out; echo out", n]  stdout = text }
workflow Make(n: Text) -> File { Write(n) }
workflow Keep(files: Directory) -> Directory { files }
FLOW
any process register "$work/files.flow" >/dev/null || fail "cannot register"
mkdir "$work/in"
head -c 30000000 /dev/urandom | split -b 100000 - "$work/in/"
any workflow start Keep "$work/in" --wait >/dev/null || fail "cannot store the files"
# Servers keep a file that a key names without its size, but do not fetch it. So only the leaves pass this one on.
hash=$(sha256sum <"$work/files.flow" | cut -d ' ' -f 1)
{ of a file put "$work/files.flow" && of a kv put file "{\"sha256\":\"$hash\"}"; } >/dev/null || fail "cannot upload"
cat >"$work/writer" <<SCRIPT
while row=\$(date +%s%N); do echo \$row >>data/rows && echo \$row >>$work/written.\$CLUSTERD_TASK; sleep 0.05; done
SCRIPT
job_file db "job db { type = service  count = 3  max_per_node = 1  exec = [\"sh\", \"$work/writer\"]  volumes = {data: \"data\"}
  update = {min_healthy: 100ms} }"
job=$(run_job a db)
until_true "each machine has a volume" running_are a "$job" 3

load() { # notes what the cluster has acknowledged
	for ((n = 1; n <= 2000; n++)); do
		[ ! -e "$work/enough" ] || break
		any kv put "key/$n" $n >/dev/null && echo $n >>"$work/keys"
		id=$(any workflow start Make $n) && echo "$n $id" >>"$work/instances"
		sleep 0.1
	done 2>>"$work/load.log"
}
load &
loader=$!
until_true "the cluster is busy" test -s "$work/instances"

for pair in a:d b:e c:f; do
	old=${pair%:*} new=${pair#*:}
	of "$old" store put machines "$old" "was-$old" --level one >/dev/null || fail "cannot write to the store"
	start "$new" --extension store --join "$(address_of "$old")"
	of "$new" status --wait >/dev/null || fail_with "$new" "it does not join"
	of "$new" node drain "$old" --steps || fail "cannot drain $old"
	of "$new" volume move db data --node "$new" --task "$(value_of "$new" "SELECT task FROM volume WHERE node = '$old'")" ||
		fail "cannot move the volume of $old"
	of "$new" member leave "$old" || fail "$old cannot leave"
	kill_member "$old" 2>/dev/null
	rm -rf "${work:?}/$old" "$work/$old-volumes"
	ok "$new has replaced $old"
done
touch "$work/enough"
wait $loader

[ "$(find "$work"/[def]/programs -name "$hash" | wc -l)" -ge 2 ] || fail "the file of a key is not on a majority"
of f workflow wait 1 --output-dir "$work/out" >/dev/null || fail "the stored files cannot be read"
diff -r "$work/in" "$work/out/in" || fail "stored files have changed"
while read -r n id; do
	of f workflow wait "$id" --output-dir "$work/result.$n" >/dev/null || fail "the result of instance $id is lost"
	seq "$n" 20000 | cmp - "$work/result.$n/out" || fail "the result of instance $id is wrong"
done <"$work/instances"
ok "all files and $(wc -l <"$work/instances") results are there"
while read -r n; do [ "$(of f kv get "key/$n")" = "$n" ] || fail "key $n is lost"; done <"$work/keys"
ok "all $(wc -l <"$work/keys") keys are there"
for old in a b c; do has "the store has the write of $old" "$(of f store get machines $old --level all)" "was-$old"; done
until_true "all tasks run" running_are f "$job" 3
for task in 0 1 2; do
	cp "$work/written.$task" "$work/expected" || fail "task $task has written nothing"
	same "volume $task has every row" "$(cat "$work"/?-volumes/db/data.$task/rows | grep -cvxFf - "$work/expected")" 0
done
until_true "the new servers vote" voters_are 3 f
until_true "no old one counts as failed" is f 0 "SELECT count(*) AS n FROM node WHERE name < 'd' AND state <> 'left'"
finish
