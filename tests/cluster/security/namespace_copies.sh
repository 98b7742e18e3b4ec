#!/bin/bash
# Three namespaces run the same service, worker, pipeline and schedule, with the same names, keys and secrets. A confined
# token learns nothing of the others, removing one leaves them as they are, and a backup restores them.
#   namespace_copies.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the tasks; variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/node.sh"
cd "$work" && chmod 755 . || exit 1
CLUSTERD_NAMESPACE=staging start_node --http 127.0.0.1:0 --dns 127.0.0.1:0 # which waits in that namespace
address=$(head -n 1 "$data/endpoint") url=$(head -n 1 "$data/http-endpoint")
of() {
	ctl --namespace "$1" "${@:2}" 2>&1 | sed "/^namespace: $1\$/d"
	return "${PIPESTATUS[0]}"
}
as() { "$CLUSTERCTL" --address "$address" --token-file "$1.token" --timeout $((60 * slowness))s "${@:2}" 2>&1; }
value() { of "$1" sql "$2" | tail -n +2 | xargs; }
is() { [ "$(value "$1" "$2")" = "$3" ]; }
http() { curl -s -H "Authorization: Bearer $(cat "$1.token")" "$url$2" "${@:3}"; }

cat >shop.flow <<'END'
job db {
  type = service  volumes = {data: "data"}  secrets = {PASSWORD: "password"}  stop_grace = 0s  update = {min_healthy: 0s}
  exec = ["sh", "-c", "echo $PASSWORD >data/rows; echo $CLUSTERD_JOB_NAME in ${CLUSTERD_NAMESPACE:-default}; exec sleep 600"]
}
job web { type = service  needs = ["db"]  exec = ["sleep", "600"]  stop_grace = 0s  update = {min_healthy: 0s} }
job nightly { type = periodic  schedule = "@yearly"  workflow = Report }
process Read() -> Text { exec = ["sh", "-c", "echo $PASSWORD | rev"]  secrets = {PASSWORD: "password"}  stdout = text  cache = 1h }
workflow Report() -> Text { Read() with {retries = 0} }
workflow Hold() -> Text { signal("go") as Text }
END
cat >worker.py <<'END'
import clusterd, sys
worker = clusterd.Worker()
@worker.step
def price() -> str:
    return sys.argv[1]
@worker.workflow
async def child(ctx: clusterd.Context) -> str:
    return await ctx.call(price)
@worker.workflow
async def checkout(ctx: clusterd.Context) -> str:
    await ctx.sleep(0.01)
    return await ctx.start(child, key="child-1")
worker.run()
END
checks_out() { [ "$(of "$1" workflow start Checkout --key order-1 --wait)" = "\"made-in-$1\"" ]; }
declare -A held workers
for name in default staging team; do
	echo "hidden-$name" | of $name secret put password
	of $name kv put setting "hidden-$name" >/dev/null
	of $name apply --project shop shop.flow >out || fail "cannot apply the project in $name: $(cat out)"
	CLUSTERD_NAMESPACE=$name CLUSTERD_DATA_DIR=$data PYTHONPATH=$here/../../../sdk/python \
		python3 -B worker.py "made-in-$name" >"$name.log" 2>&1 &
	workers[$name]=$!
	held[$name]=$(of $name workflow start Hold --key held --queue line)
	of $name token create $name --role admin >$name.token
done
for name in default staging team; do
	same "$name has its own secret, and reuses no other result" "$(of $name workflow start Report --key daily --wait)" \
		"\"$(echo "hidden-$name" | rev)\""
	until_true "$name has its own worker and keys" checks_out $name
	of $name job dispatch nightly >/dev/null
	until_true "its schedule runs its workflow" is $name "SELECT count(*) FROM pi_instance WHERE process = 'Report'" 2
	same "its key has its value" "$(as $name kv get setting)" "hidden-$name"
	same "its volume has its data" "$(as $name exec db -- cat data/rows)" "hidden-$name"
	same "its task knows its names" "$(as $name job logs db)" "db in $name"
	same "its queue is not held up" "$(value $name "SELECT phase IS NULL FROM pi_instance WHERE key = 'held'")" 1
done
has "a caller without a namespace sees stored names" "$(ctl job list)" "staging~db"
same "the namespaces are listed" "$(ctl namespace list | tail -n +2 | cut -d ' ' -f 1 | xargs)" "default staging team"
has "the catalog lists short names" "$(of team catalog list job -o jsonl)" '"name":"db"'
mkdir -p project/deep && echo team >project/.clusterd-namespace
same "a file chooses one" "$(cd project/deep && ctl kv get setting)" hidden-team
same "the variable comes first" "$(cd project && CLUSTERD_NAMESPACE=staging ctl kv get setting)" hidden-staging
has "a restore of all volumes refuses a chosen namespace" "$(cd project && ctl backup restore --volumes 2>&1)" "--namespace default"
for words in "store delete a b" "extension load kafka" "registry logout a" "node drain a" "namespace delete staging"; do
	# shellcheck disable=SC2086 # a list of words
	has "the file keeps $words from the cluster" "$(cd project && ctl $words 2>&1)" "--namespace default"
done
same "a command that reads the cluster works" "$(of team member list | wc -l)" 2
has "unless a confined token would find nothing" "$(as team notices status)" "is for the whole cluster"
for words in "job restart team~db" "workflow cancel team~held" "workflow cancel --all -p team~Hold" "volume move team~db data"; do
	# shellcheck disable=SC2086 # a list of words
	has "$words has a stored name" "$(ctl $words 2>&1)" "--namespace team"
done
has "a read can have one" "$(ctl volume export team~db data --live | tar -xO)" hidden-team
has "a move finds the volume of the namespace" "$(of team volume move db data --cancel)" "is not being moved"
cp shop.flow project/deep
has "apply uses the file of its directory, and says so" "$(ctl apply -p shop --dry-run project/deep 2>&1)" "namespace: team"
has "the option wins" "$(ctl --namespace staging apply -p shop --dry-run project/deep 2>&1)" "namespace: staging"
has "the variable must agree" "$(CLUSTERD_NAMESPACE=staging ctl apply -p shop project/deep 2>&1)" "CLUSTERD_NAMESPACE names staging"
mkdir second && echo staging >second/.clusterd-namespace
has "and so must the working directory" "$(cd second && ctl compose -f ../project/deep/shop.flow down 2>&1)" "working directory names staging"
has "a namespace does not speak for the cluster" "$(as team problems)" "No problems in the namespace team"
if [ "$(id -u)" = 0 ] && chown nobody project/.clusterd-namespace; then
	has "the file of another user is refused" "$(cd project && ctl kv get setting 2>&1)" "belongs to another user"
	has "by Python too" "$(cd project && PYTHONPATH=$here/../../../sdk/python CLUSTERD_DATA_DIR=$data \
		python3 -Bc 'import clusterd; clusterd.Client().sql("SELECT 1")' 2>&1)" "belongs to another user"
fi
has "a stored name does not get a key of default" "$(ctl workflow start team~Hold --key other 2>&1)" "--namespace team"
has "nor the reverse" "$(ctl workflow start Hold --key team~other 2>&1)" "another namespace"
extra=$(of apps kv put a b >/dev/null && of apps process register <(grep '^workflow Hold' shop.flow) >/dev/null && of apps workflow start Hold)
of apps workflow cancel --all -p Hold --yes >/dev/null
until_true "a bulk action follows one" is apps "SELECT state FROM pi_instance WHERE id = $extra" cancelled
is default "SELECT state FROM pi_instance WHERE key = 'held'" running || fail "and it also cancels that of default"
echo 'job lacks { secrets = {A: "absent"}  exec = ["true"] } workflow Bad() -> Text { fail("no") }' >lacks.flow
of apps job run lacks.flow >/dev/null
advises() { of apps job status lacks | grep -q "clusterctl --namespace apps secret put absent"; }
until_true "a recommended command has the namespace" advises
has "also one of clusterctl itself" "$(of apps workload nothing)" "clusterctl --namespace apps workload"
of apps job stop lacks >/dev/null
of apps workflow start Bad >/dev/null
remedies() { of apps problems | grep -q "clusterctl --namespace apps workflow"; }
until_true "and so has the remedy of a problem" remedies
same "which is not another namespace's" "$(of team problems | grep -c Bad)" 0
for words in "staging workflow purge --force" "staging link revoke --all" "staging setting set retention 1d"; do
	# shellcheck disable=SC2086 # a list of words
	has "the namespace $words is refused" "$(of $words)" "would change the whole cluster"
done
has "files are listed only for the cluster" "$(as team file list)" "belong to the whole cluster"
echo 'process Dry() -> Text { exec = ["echo"]  secrets = {A: "password"}  stdout = text  cache = 1h } workflow Wet() -> Text { Dry() }' >dry.flow
as staging run dry.flow >/dev/null
has "a dry run finds the results of its namespace" "$(as staging run dry.flow --dry-run | xargs)" "reuse Dry 1"
echo 'import File process Sort(f: File) -> File { exec = ["sort", f]  stdout = file  output = "o" } workflow Sorted(f: File) -> File { Sort(f) }' >sort.flow
has "and needs no upload of its inputs" "$(as staging run sort.flow dry.flow --dry-run && echo passes)" passes
mkdir app && echo 'import clusterd; w = clusterd.Worker(); w.task(name="One")(lambda: 1); w.run()' >app/w.py
# The checkout may lie in /tmp, and the namespace has its own.
cp -r "$here/../../../sdk/python" sdk && cp -r "$(python3 -c 'import msgspec; print(msgspec.__path__[0])')" sdk/
deploy=(deploy --name app --workflows Mail --token-env TOKEN --env "PYTHONPATH=$work/sdk" -- python3 -B w.py)
has "a deployment creates its app token" "$(cd app && of apps "${deploy[@]}")" "created the token"
same "once" "$(cd app && of apps "${deploy[@]}" | grep -c "created the token")" 0
of apps token create apps --role write >apps.token
(cd app && as ../apps "${deploy[@]}") >out || fail "a confined token cannot repeat the deployment: $(cat out)"
of apps job stop app >/dev/null
ctl kv put 'old~key' text >/dev/null
has "a prefix of ordinary keys cannot become one" "$(of old kv put a b)" "has keys that begin with that name"
same "and stays ordinary" "$(as default kv get 'old~key')" text
echo 'job thief { exec = ["true"]  secrets = {A: "team~password"} }' >thief.flow
has "a definition cannot name another one" "$(as default job run thief.flow)" "another namespace"
echo 'workflow Call() -> Text { Only() }' >call.flow
echo 'workflow Only() -> Text { "x" }' >only.flow && ctl process register only.flow >/dev/null
has "nor fall back to default" "$(as staging process register call.flow)" "there is no process or workflow"
route() { echo "job site { type = service  ports = [\"http\"]  exec = [\"sleep\", \"600\"]  stop_grace = 0s
	route = {port: \"http\", host: \"$2\"} }" >site.flow && of "$1" job run site.flow; }
route team '*.example.com' >/dev/null
has "hosts are global" "$(route staging shop.example.com)" "overlaps a route of another namespace"

samples() { ctl top | grep -q '^team~db '; }
until_true "top shows stored names without a namespace" samples
same "and in one, only its own jobs" "$(of staging top | grep -E '^(db|[a-z]+~[a-z]+) ' | cut -d ' ' -f 1)" db

everything() { for table in process pi_instance job allocation kv secret project_service; do of "$1" sql "SELECT * FROM $table"; done; }
until_true "the site runs" is team "SELECT count(*) FROM allocation WHERE state = 'running'" 3
before=$(everything team)
job=$(value team "SELECT id FROM job WHERE name = 'db'") task=$(value team "SELECT id FROM allocation WHERE job = $job")
lease=$(of team lease grant --ttl 1h)
for name in default staging; do
	while read -r words; do
		# shellcheck disable=SC2086 # a list of words
		as $name $words </dev/null >out && fail "$name can run $words: $(cat out)"
		! grep -E "hidden-team|made-in-team|Hold" out || fail "$name learns something from $words"
	done <<END
--namespace team job list
workflow show ${held[team]}
workflow history ${held[team]}
workflow logs ${held[team]}
workflow wait ${held[team]}
workflow signal ${held[team]} go "x"
workflow cancel ${held[team]}
workflow pause ${held[team]}
workflow fork ${held[team]}
workflow retry ${held[team]}
workflow start team~Report
link create ${held[team]}
link revoke --all
process show team~Read
job status $job
job logs $job
job stop $job
job scale $job 2
job restart $job
job start $job
job stop team~db
allocation exec $task -- cat data/rows
allocation logs $task
volume export team~db data
kv get team~setting
kv put x y --lease $lease
lease revoke $lease
secret delete team~password
project remove team~shop
token create more --role admin
token list
setting set retention 1s
snapshot save copy.db
namespace delete team
END
	for table in $(sql "SELECT name FROM sqlite_schema WHERE type IN ('table', 'view')"); do
		echo "SELECT * FROM $table" >>$name.sql
	done
	seen=$(while read -r statement; do http $name /v1/sql -d "{\"sql\": \"$statement\"}"; done <$name.sql
		for path in kv secrets workers jobs instances volumes problems status "jobs/$job" "instances/${held[team]}"; do
			http $name "/v1/$path"
		done
		http $name /metrics; http $name /ns/team/v1/jobs | grep -v confined
		as $name catalog list job; as $name workload; as $name volume list
		as $name sql "SELECT 1 FROM kv WHERE json_extract('{}', value)")
	seen=$(sed -E "s/prefix.{5}$name~//g" <<<"$seen") # which a unit records
	has "$name sees its own rows" "$seen" "made-in-$name"
	same "and nothing of the others" "$(grep -oE ".{0,60}(team|staging~|$(echo hidden-team | rev)).{0,30}" <<<"$seen")" ""
done
echo hidden-team >data.txt
file=$(of team file put data.txt) hash=$(sha256sum <data.txt | cut -c 1-64)
same "an upload belongs to the chosen namespace" "$(as team file get "$hash")" hidden-team
has "which can list it" "$(http team "/v1/files?starts=${hash:0:3}")" "${hash:0:32}"
record="{name: \"a\", size: 12, sha256: \"$hash\"}"
cat >files.flow <<END
import File
process Show(input: File) -> Text { exec = ["cat", input]  stdout = text  retries = 0 }
process Name(file: Json) -> Json { exec = ["echo", file]  retries = 0 }
process Claim(file: Json) -> File { exec = ["echo", file]  retries = 0 }
workflow Given(input: File) -> Text { Show(input) }
workflow Written() -> Text { Show($record) }
workflow Named() -> Json { Name($record) }
workflow Claimed() -> File { Claim($record) }
END
for name in default staging; do
	as $name process register files.flow >out || fail "cannot register in $name: $(cat out)"
	has "$name cannot download the file of another" "$(as $name file get "$hash")" "there is no file with the hash"
	has "nor over HTTP" "$(http $name "/v1/files/$hash")" "there is no file with the hash"
	same "nor list it" "$(http $name "/v1/files?starts=${hash:0:3}")" '{"prefixes":[]}'
	has "nor skip its upload" "$(http $name "/v1/files?size=12&sha256=$hash" -X POST)" '"offset":0'
	has "nor pass it to a workflow" "$(as $name workflow start Given "$file" --wait)" "has no file with the hash"
	echo "job taken { program = {path: \"p\", sha256: \"$hash\", size: 12, at: [\"a\"]}  exec = [\"cat\", \"p\"] }" >taken.flow
	has "nor make it a program" "$(as $name job run taken.flow)" "has no file with the hash"
	echo "import File process Taken(input: File = $record) -> Text { exec = [\"cat\", input] }" >taken.flow
	has "nor a default" "$(as $name process register taken.flow)" "has no file with the hash"
	echo "job late { after = {end: $job}  exec = [\"true\"] }" >late.flow
	has "nor wait for a job of another" "$(as $name job run late.flow)" "there is no job $job to start after"
done
has "a workflow cannot write it as a record" "$(as staging workflow start Written --wait)" "has no file with the hash"
has "a step can name it" "$(as staging workflow start Named --wait)" "$hash"
has "but cannot return it" "$(as staging workflow start Claimed --wait)" "must return the path of a file"
of staging token create app --role app --workflows '*' >app.token
for name in staging app; do
	has "so $name does not gain it" "$(as $name file get "$hash")" "there is no file with the hash"
done
as app file put data.txt >/dev/null
has "an upload gives it" "$(as staging workflow start Written --wait)" hidden-team
of staging token revoke app >/dev/null
has "a confined admin cannot trust work" "$(echo 'job t { exec = ["true"] trusted = true }' >t.flow; as staging job run t.flow)" "permission denied"

ctl workflow cancel --all --state running --yes >/dev/null 2>&1
until_true "a bulk action without a namespace acts on default" is default "SELECT state FROM pi_instance WHERE key = 'held'" cancelled
ctl snapshot save backup.db >/dev/null || fail "cannot save a snapshot"
has "a namespace with content stays" "$(ctl namespace delete staging 2>&1)" "still has"
kill "${workers[staging]}"
as staging project remove shop >out || fail "cannot remove the project: $(cat out)"
as staging workflow cancel --all --state running --yes >/dev/null
until_true "its work ends" is staging "SELECT count(*) FROM (SELECT finished_ms FROM job UNION ALL SELECT finished_ms FROM pi_instance) WHERE finished_ms IS NULL" 0
for state in completed failed cancelled; do as staging workflow delete --all --state $state --yes >/dev/null; done
as staging volume delete db data >/dev/null
as staging secret delete password >/dev/null
as staging kv delete setting >/dev/null
ctl token revoke staging@staging 2>/dev/null
same "an empty one is deleted" "$(ctl namespace delete staging 2>&1)" ""
has "its workflows are gone" "$(of staging workflow start Hold)" "there is no workflow"
same "the rows and tasks of another are unchanged" "$(everything team)" "$before"
same "and so is its volume" "$(of team exec db -- cat data/rows)" hidden-team

ctl node stop >/dev/null 2>&1
wait "$node"
data=$work/restored
ctl snapshot restore backup.db >out 2>&1 || fail "cannot restore the backup: $(cat out)"
start_node
for name in default staging team; do
	same "the backup has the keys, secrets and definitions of $name" "$(of $name kv get setting) $(of $name workflow start Report --no-cache --wait)" \
		"hidden-$name \"$(echo "hidden-$name" | rev)\""
done
finish
