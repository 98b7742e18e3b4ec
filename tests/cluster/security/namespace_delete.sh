#!/bin/bash
# Previews are created, used and deleted under one name, beside a namespace whose name begins with theirs. Each of them starts
# with nothing, and none leaves rows, files or memory behind. Everything of a preview contains the word "marker".
#   namespace_delete.sh CLUSTERD CLUSTERCTL [PREVIEWS HEAP_PROBE]
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the tasks; variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2 previews=${3:-3} probe=${4:-}
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/node.sh"
cd "$work" && chmod 755 . && mkdir shop app || exit 1
# The checkout may lie in /tmp, and the namespace has its own.
cp -r "$here/../../../sdk/python" sdk && cp -r "$(python3 -c 'import msgspec; print(msgspec.__path__[0])')" sdk/
of() { ctl --namespace "$1" "${@:2}" 2>&1 </dev/null; }
must() { of "$@" >out || fail "$*: $(cat out)"; }
value() { of "$1" sql "$2" | tail -n +2 | xargs; }
is() { [ "$(value "$1" "$2")" = "$3" ]; }
http() { curl -s -X "$1" -H "Authorization: Bearer $(cat "$data/token")" "$url/v1/namespaces/$2"; }
mkfifo heap
printf '#!/bin/sh\nHEAP_PROBE=%q LD_PRELOAD=%q exec %q "$@"\n' "$work/heap" "$probe" "$CLUSTERD" >probed && chmod +x probed
# The option makes the allocator overwrite what is freed, so that a stale pointer to a definition fails.
CLUSTERD=$work/probed GLIBC_TUNABLES=glibc.malloc.perturb=165 start_node --http 127.0.0.1:0 --program-kept 1s --offer-cpus 8
url=$(head -n 1 "$data/http-endpoint")

cat >app/app.py <<'END'
import clusterd
worker = clusterd.Worker()
@worker.task
def echo(text: str) -> str: return text
worker.run()
END
# use NAMESPACE WORD [deploy]
use() {
	echo "$2" >shop/note.txt
	cat >shop/shop.flow <<-END
		job db { type = service  cpu = 0.1  ports = ["sql"]  volumes = {data: "data"}  files = ["note.txt"]  stop_grace = 0s
			env = {CLUSTERD_DNS: "node"}  update = {min_healthy: 0s, drain: 0s}
			script = "ls data; echo $2 | tee data/rows; [ ! -e $data/token ] && echo $2 | tee /var/tmp/$2 >/tmp/$2; exec sleep 600" }
		process Say() -> Text { exec = ["sh", "-c", "echo $2 >&2; echo $2"]  stdout = text  rate = "1/h" }
		process Big() -> Text { exec = ["echo", "$2"]  stdout = text  cpu = 0.1 }
		process Fail() -> () { exec = ["sh", "-c", "echo $2 >&2; false"]  retries = 0 }
		process Nobody() -> () {}
		workflow Main() -> Text { Say() }
		workflow Large() -> Text { Big() }
		workflow Broken() -> () { Fail() }
		workflow Hook(request: Json) -> () { Nobody() }
		workflow Waits() -> () { Nobody() }
	END
	must "$1" apply --project shop shop
	must "$1" kv put "key-$2" "$2"
	echo "$2" | ctl --namespace "$1" secret put password >/dev/null 2>&1 || fail "the secret is refused"
	must "$1" workflow start Main --wait --key "$2"
	grep -qx "\"$2\"" out || fail "$2 runs the code of an earlier namespace: $(cat out)"
	must "$1" workflow start Large --wait
	of "$1" workflow start Broken --wait >/dev/null
	must "$1" workflow start Waits --key "waits-$2"
	must "$1" process pause Nobody
	must "$1" workflow emit "paid-$2" --key "$2"
	must "$1" kv put leased "$2" --lease "$(ctl --namespace "$1" lease grant --ttl 1h 2>/dev/null)"
	must "$1" file put shop/note.txt
	must "$1" link revoke --instance "$(value "$1" "SELECT max(id) FROM pi_instance")"
	must default quota set "namespace:$1" --cpu 4
	ctl --namespace "$1" token create "ci-$2" --role write >"$1.token" 2>/dev/null || fail "the token is refused"
	[ $# = 2 ] || { echo "$2" >app/note.txt && (cd app && must "$1" deploy --name api --count 0..1 --exclude out \
		--env "PYTHONPATH=$work/sdk" -- python3 -B app.py); } || exit 1
}
# Prints what any table has of the previews, apart from their quota, the records of that and of their deletions, and the answers in sessions.
remains() {
	python3 - "$data/catalog.db" <<-'END'
		import re, sqlite3, sys
		catalog = sqlite3.connect(f"file:{sys.argv[1]}?mode=ro", uri=True)
		for (table,) in catalog.execute("SELECT name FROM sqlite_schema WHERE type = 'table'").fetchall():
		    columns = [row[1] for row in catalog.execute(f"PRAGMA table_info('{table}')")]
		    for row in catalog.execute(f"SELECT * FROM '{table}'") if table not in ("namespace_deletion", "session") else []:
		        if re.search(r"marker|\bpr\b(?!-)", repr(row)) and table != "quota" and not (table == "audit" and row[3] in ("namespace delete", "quota set")):
		            print(table, repr(row)[:200])
		    for column, parent in ("instance", "pi_instance"), ("job", "job"):
		        if column in columns:
		            orphans = f"SELECT * FROM '{table}' WHERE typeof({column}) = 'integer' AND {column} > 0 AND {column} NOT IN (SELECT id FROM {parent})"
		            for row in catalog.execute(orphans):
		                print(table, "without its", column, row)
	END
}
# The log, the free pages of the catalog and the automatic snapshots are replaced later.
files() { (cd "$data" && find . -name '*pr~*' -o -name pr -o -name '*.pr' && grep -rlsE 'marker|pr~' . | grep -vE '^./(log/|catalog.db|backups/)'); }
nothing() { [ -z "$("$1" | tee found.log)" ]; }
# Prints the KiB of the heap that are in use. It takes the least of several samples, because a checkpoint briefly needs more.
memory() { [ -z "$probe" ] || for _ in {1..10}; do timeout 60 head -n 1 heap && sleep 0.2; done | sort -n | head -n 1; }
count_rows() { python3 -c 'import sqlite3, sys; print(sum(line.startswith("INSERT") and not line.startswith(("INSERT INTO \"audit", "INSERT INTO \"kv_change"))
	for line in sqlite3.connect(f"file:{sys.argv[1]}?mode=ro", uri=True).iterdump()))' "$data/catalog.db"; }

use pr-2 neighbour
neighbour() { of pr-2 sql "SELECT (SELECT count(*) FROM process), (SELECT count(*) FROM pi_instance), (SELECT count(*) FROM kv_change),
	(SELECT count(*) FROM audit), (SELECT count(*) FROM event), (SELECT group_concat(id) FROM allocation WHERE state = 'running')"; }
before=$(neighbour)

# ---- What a deletion shows, asks and refuses ----
use pr marker-0 deploy
link=$(ctl --namespace pr link create --start Hook) || fail "the link is refused"
has "a dry run shows the content" "$(of default namespace delete pr --dry-run | xargs)" "builds: 1 projects: 1 volumes: 1 secrets: 1 tokens: 1 events: 1"
has "so does the route" "$(http DELETE 'pr?dry_run=true')" '"deleting":false,"content":{"jobs":'
has "a script must confirm" "$(of default namespace delete pr)" "add --yes"
has "so must a request" "$(http DELETE pr)" "still has"
has "a terminal is asked" "$(echo n | script -qec "$CLUSTERCTL --data-dir $data namespace delete pr" /dev/null)" "nothing was deleted"
has "default cannot be deleted" "$(of default namespace delete default --yes)" "there is no namespace default"
echo 'job slow { type = service  cpu = 0.1  stop_grace = 60s  update = {min_healthy: 0s}
	script = "trap \"\" TERM; echo up; until [ -e '"$work"'/go ]; do sleep 0.05; done" trusted = true }' >slow.flow
must pr job run slow.flow
until_true "a task runs that is slow to stop" eval 'of pr job logs slow | grep -q up'
"$CLUSTERCTL" --data-dir "$data" --namespace pr topic publish marker -- sleep 600 >/dev/null 2>&1 &
publisher=$!
until_true "a topic is published" is pr "SELECT count(*) FROM topic" 1
failed=$(value pr "SELECT id FROM pi_instance WHERE state = 'failed'")
same "the route begins a deletion" "$(http DELETE 'pr?with_content=true')" '{"deleting":true}'
has "a write is refused meanwhile" "$(of pr kv put a b)" "is being deleted"
has "and so is a token" "$(of pr token create late --role read)" "is being deleted"
has "and a retry by id" "$(ctl workflow retry "$failed" 2>&1)" "is being deleted"
until_true "the namespace's token has ended" eval '! "$CLUSTERCTL" --address "$(head -n 1 "$data/endpoint")" --token-file pr.token kv list 2>/dev/null'
has "a client that gives up does not end it" "$(of default --timeout 1s namespace delete pr)" "continues in the background"
until_true "its work has ended, apart from that task" is pr "SELECT count(*) FROM pi_instance WHERE finished_ms IS NULL" 0
kill -STOP $publisher # It would publish again, and so create the namespace.
touch go
until_true "the cluster finishes it" is default "SELECT count(*) FROM namespace WHERE name = 'pr'" 0

# ---- Previews ----
for ((i = 1; i <= previews; i++)); do
	if ((i % 10 == 1)); then use pr "marker-$i" deploy; else use pr "marker-$i"; fi
	inherited="$(value pr "SELECT max(version) FROM process") $(of pr job logs db | xargs)"
	[ "$inherited" = "1 marker-$i" ] || fail "preview $i has an earlier version or volume: $inherited"
	[ "$i" != 1 ] || has "a link does not reach a later namespace" "$(curl -s -d '{}' "$link")" revoked
	must default namespace delete pr --yes
	[ "$i" != $(((previews + 1) / 2)) ] || half=$(memory) half_rows=$(count_rows) half_files=$(find /proc/"$node"/fd | wc -l)
done
echo "after half and all of $previews previews: ${probe:+$half and $(memory) KiB, }$half_rows and $(count_rows) rows," \
	"$half_files and $(find /proc/"$node"/fd | wc -l) descriptors"
patience=5 until_true "no table has anything of them" nothing remains
patience=10 until_true "and no file has" nothing files
metrics() { curl -s -H "Authorization: Bearer $(cat "$data/token")" "$url/metrics" | grep 'pr~\|"pr"'; }
until_true "nor have the metrics, after the next sample of usage" nothing metrics
same "another namespace keeps all that it has" "$(neighbour) $(of pr-2 exec db -- cat data/rows)" "$before neighbour"
[ -z "$probe" ] || same "memory does not grow" $((half > 0 && $(memory) - half < 1024)) 1

# ---- More rows than one command deletes ----
echo 'process Nobody() -> () {} workflow Waits() -> () { Nobody() }' >many.flow
for ((i = 0; i < 18; i++)); do sed -i "s/Nobody[0-9]*/Nobody$i/g" many.flow && must pr process register many.flow; done
python3 - "$url" "$(cat "$data/token")" <<'END' || fail "cannot fill the namespace"
import http.client, sys
node = http.client.HTTPConnection(sys.argv[1].removeprefix("http://"))
for method, path, body in [("PUT", f"kv/marker{i}", "1") for i in range(600)] + [("POST", "workflows/Waits/start", "{}")] * 70:
    node.request(method, f"/ns/pr/v1/{path}", body, {"Authorization": f"Bearer {sys.argv[2]}", "Content-Type": "application/json"})
    response = node.getresponse()
    assert (text := response.read()) is not None and response.status < 300, text
END
must default namespace delete pr --yes
until_true "they go in several" nothing remains
ci() { "$CLUSTERCTL" --address "$(head -n 1 "$data/endpoint")" --token-file "$1.token" namespace delete "$2" --yes 2>&1; }
for name in pr-2 default; do ctl --namespace $name token create "admin-$name" --role admin >$name.token 2>/dev/null; done
for pair in pr-2:pr pr-2:default default:pr-2 default:default; do
	has "a confined admin is refused $pair" "$(ci "${pair%:*}" "${pair#*:}")" "permission denied"
done
rm go
must pr-2 job run slow.flow
until_true "its namespace has a slow task" eval 'of pr-2 job logs slow | grep -q up'
ci pr-2 pr-2 >deleted &
deleting=$!
until_true "a confined admin begins to delete its namespace" eval 'http DELETE "pr-2?dry_run=true" | grep -q deleting.:true'
same "only its token stays" "$(of pr-2 token list | awk 'NR > 1 { print $1 }')" admin-pr-2@pr-2
touch go
wait $deleting || fail "a confined admin cannot delete its namespace: $(cat deleted)"
same "the name is free when it returns" "$(value default "SELECT count(*) FROM namespace WHERE name = 'pr-2'")" 0
has "and its token is gone" "$(ci pr-2 pr-2)" "authentication failed"
same "the quotas stay" "$(value default "SELECT owner FROM quota ORDER BY 1")" "namespace:pr namespace:pr-2"
stop_node
start_node
same "a restart finds no definitions" "$(value default "SELECT (SELECT count(*) FROM unit) + (SELECT count(*) FROM file)")" 0
finish
