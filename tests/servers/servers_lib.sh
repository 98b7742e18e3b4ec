# shellcheck shell=bash
# Runs the images of build_images.sh under a root daemon, without a `user` setting. The caller provides ctl, value (for
# SQL), check WHAT PATTERN COMMAND... (which waits for matching output) and restart_daemon.

server_tasks() {
	value "SELECT a.id FROM allocation a JOIN job j ON j.id = a.job WHERE j.name GLOB '$1' AND a.finished_ms IS NULL ORDER BY 1"
}
in_server() { ctl allocation exec "$(server_tasks "server_$1")" -- "${@:2}" </dev/null; }
in_postgres() { in_server postgres env PGPASSWORD=word psql -qtAh 127.0.0.1 -U postgres app -c "$1"; }
in_mariadb() { in_server mariadb mariadb -Ne "$1"; }
# On an emulated processor, a start may time out and be repeated. Such an attempt has run no server.
server_ends() {
	value "SELECT a.exit_code FROM allocation a JOIN job j ON j.id = a.job WHERE j.name GLOB 'server_*' AND a.started_ms > 0" | xargs
}
run_servers() {
	ctl job run "$1/servers.flow" >/dev/null
	check "the four servers are healthy" 4 value "SELECT count(*) FROM endpoint WHERE job GLOB 'server_*'"
}
stop_servers() {
	local name
	for name in nginx postgres redis mariadb; do ctl job stop "server_$name" >/dev/null; done
	check "they stop" "" server_tasks 'server_*'
}

check_servers() { # DIRECTORY of the archives
	local tasks common='type = service stop_grace = 2m update = {drain: 0s}' patient='interval: 3s, timeout: 1m, grace: 10m'
	cat >"$1/servers.flow" <<END
job server_nginx { $common image = "oci-archive:nginx.tar" ports = {http: {to: 80, port: 8082}} health = {http: "http", $patient} }
job server_postgres { $common image = "oci-archive:postgres.tar" ports = {pg: {to: 5432}} health = {tcp: "pg", $patient}
	volumes = {data: "/var/lib/postgresql"} env = {POSTGRES_PASSWORD: "word"} }
job server_redis { $common image = "oci-archive:redis.tar" ports = {redis: {to: 6379}} health = {image: true, $patient}
	volumes = {data: "/data"} }
job server_mariadb { $common image = "oci-archive:mariadb.tar" ports = {sql: {to: 3306}} health = {tcp: "sql", $patient}
	mounts = {"/var/lib/mysql": {volume: "data", copy: true}} }
END
	run_servers "$1"
	check "nginx serves its page" welcome busybox wget -qO- http://127.0.0.1:8082/
	check "and logs through /dev/stdout" "*GET / HTTP*" ctl job logs server_nginx
	check "PostgreSQL takes a row" "" in_postgres "CREATE TABLE t AS SELECT 'kept'"
	check "Redis takes a key" OK in_server redis redis-cli set key kept
	check "MariaDB takes a row" "" in_mariadb "CREATE DATABASE app; CREATE TABLE app.t AS SELECT 'kept' AS c"
	check "PostgreSQL is process 1, as its own user" "postgres*999" in_server postgres sh -c 'cat /proc/1/comm; grep Uid /proc/1/status'
	tasks=$(server_tasks 'server_*')
	check "PostgreSQL takes a row that a crash would lose" "" in_postgres "CREATE UNLOGGED TABLE u AS SELECT 'kept'"
	in_postgres "SELECT pg_sleep(600)" >/dev/null 2>&1 &
	check "an exec is under way" 1 in_postgres "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
	restart_daemon
	check "its end does not crash PostgreSQL" kept in_postgres "TABLE u"
	check "the tasks survive a restart of the daemon" "$tasks" server_tasks 'server_*'
	check "and still serve" welcome busybox wget -qO- http://127.0.0.1:8082/
	stop_servers
	check "each has shut down by itself" "0 0 0 0" server_ends
	run_servers "$1"
	check "PostgreSQL has kept its row" kept in_postgres "TABLE t"
	check "Redis has saved its key when it stopped" kept in_server redis redis-cli get key
	check "MariaDB has kept its row" kept in_mariadb "SELECT c FROM app.t"
	stop_servers
}
