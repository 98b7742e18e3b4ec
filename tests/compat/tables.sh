#!/bin/bash
# Scripts read the tables of clusterctl by position, so a table of a release only gains columns at its end. This gives a node
# something of every kind, and compares the headers with those that the release printed.
#   tables.sh RELEASE CLUSTERD CLUSTERCTL [record]
# To record, it runs table_commands.txt with the programs of the release.
release=$1 CLUSTERD=$2 CLUSTERCTL=$3 mode=${4:-check}
. "$(dirname "$0")/../cluster/lib/node.sh"
. "$(dirname "$0")/compat_lib.sh"
# shellcheck source=/dev/null
. "$compat/../unpacked_servers.sh"
hash caddy 2>/dev/null || skip "caddy is not installed"
[ "$(grep -c : /proc/net/dev)" = 1 ] || skip "the ingress needs a network namespace with only loopback"
cd "$work" || exit 1
cp "$compat/fixture_0.8.flow" .
patience=60
export PYTHONPATH=$compat/../../sdk/python PYTHONDONTWRITEBYTECODE=1
must() { ctl "$@" >>ctl.log 2>&1 <<<value || fail "clusterctl $*"; }
keep_running() { "$CLUSTERCTL" --data-dir "$data" "$@" >>ctl.log 2>&1 & }

start_node --resource gpu=0 --tag zone=a --backup-every 5s
must process register "$compat/fixture.flow" fixture_0.8.flow
must workflow start Pipeline 1 --key pipeline --label a=b --queue q --wait
must workflow start Signalled --key waiting
ctl workflow start Failed --key failed --wait >>ctl.log 2>&1
must job dispatch array held
until_true "a task has a start time" sql_is 1 "SELECT count(*) FROM allocation WHERE task = 2 AND state = 'running'"
open_gate
must queue limit q 2
must process pause Held

cat >project.flow <<'END'
job web { type = service  exec = ["compat-gate", "--serve"]  cpu = 0.01  ports = ["http"]  volumes = {data: "data"}
	route = {host: "shop.example.com", port: "http"}  update = {min_healthy: 0s} }
job often { type = periodic  schedule = "@every 1s"  workflow = Tick }
workflow Tick(scheduled: Text) -> Text { scheduled }
END
must apply --project applied --message first project.flow
until_true "a schedule has run" sql_is 1 "SELECT count(*) > 0 FROM pi_instance WHERE process = 'Tick' AND state = 'completed'"
must job pause often
http_request /v1/projects/shop/up --data-binary 'job shop_db { type = service  project = {name: "shop", service: "db"}  cpu = 0.01
	exec = ["compat-gate", "--serve"]  update = {min_healthy: 0s} }' >>ctl.log || fail "cannot start a Compose project"
must ingress enable --local

mkdir worker && cp "$compat/shop.py" worker
for build in 1 2; do
	(cd worker && ctl deploy --name orders --count 1 --env "PYTHONPATH=$PYTHONPATH" --env ROUND=$build -- python3 -B shop.py) \
		>>ctl.log 2>&1 || fail "cannot deploy a worker"
	must workflow start PyOrder --key order-$build
	until_true "a function waits" sql_is $build "SELECT count(*) FROM pi_call WHERE process = 'total'"
done
keep_running workflow request order-2 total 1 --timeout 1h

must kv put key value --lease "$(ctl lease grant --ttl 1d --owner test)"
must secret put password
must token create shop --role app --workflows Pipeline --keys shop/ --ttl 1d
must setting set retention 30d
must context set saved --address 127.0.0.1:1 --token-file "$data/token"
must snapshot save backup.db
must extension load store
must store put things a 1 b 2
keep_running lock name -- compat-gate --serve
keep_running election campaign leader -- compat-gate --serve
keep_running topic publish news -- compat-gate --serve
until_true "a topic exists" sql_is 1 "SELECT count(*) FROM publication"
keep_running topic subscribe news

list_tables() { python3 "$compat/list_tables.py" "$CLUSTERCTL" --data-dir "$data" 2>>ctl.log; }
if [ "$mode" = record ]; then
	sleep 30 # until the work above has settled, and has samples of its usage
	grep -v '^#' "$compat/table_commands.txt" | list_tables >"$released/tables.txt"
	! grep '| none:' "$released/tables.txt" || fail "these commands print no table"
	exit
fi

# Some columns appear only when the work above has settled, so the commands whose tables differ are repeated.
cp "$released/tables.txt" expected.log || fail "the release has no list of tables"
all_begin_as_released() {
	sed 's/ | .*//' expected.log | uniq | list_tables >printed.log || fail "cannot list the tables"
	awk 'FILENAME == ARGV[1] { printed[$0]; next }
		{ for (line in printed) if (index(line, $0) == 1) next; print }' printed.log expected.log >different
	mv different expected.log
	[ ! -s expected.log ] || ! sleep 1
}
until_true "all $(wc -l <expected.log) lists of columns begin with those of the release" all_begin_as_released
finish
