#!/bin/bash
# The manual's recipes for PostgreSQL, MariaDB and SQLite, as printed, while each database is written to and uploads are slow.
# Each then starts from its restored volume, and has every transaction whole. It needs root; tools/check backup runs it.
# Usage: backup_recipes.sh CLUSTERD CLUSTERCTL POSTGRESQL_PROGRAMS MARIADB_ROOT
CLUSTERD=$1 CLUSTERCTL=$2 maria=$4
# shellcheck source=tests/cluster/backup/backup_lib.sh
. "$(dirname "$0")/../cluster/backup/backup_lib.sh"
patience=300
chmod 711 "$work"
mkdir -m 777 sockets programs
restic version

# MariaDB is only unpacked, so its programs are told where everything is.
export MYSQL_HOME=$work
for program in mariadb mariadbd mariadb-backup; do
	printf '#!/bin/sh\nLD_LIBRARY_PATH=%s exec %s "$@"\n' "$(echo "$maria"/usr/lib/*-linux-gnu)" \
		"$(PATH=$maria/usr/bin:$maria/usr/sbin type -P $program)" >programs/$program
done
chmod 755 programs/*
printf '[client-server]\nsocket=%s\n[mariadbd]\nuser=root\nbasedir=%s\nskip-networking\ninnodb_log_file_size=32M\n' \
	"$work/sockets/maria" "$maria/usr" >my.cnf
cat >start-maria <<END
[ -e data/mysql ] || { mkdir data/mysql && { echo 'USE mysql;'; cat $maria/usr/share/m*/m*_{system_tables,performance_tables,system_tables_data}.sql; } |
	mariadbd --datadir=\$(realpath data) --bootstrap; }
exec mariadbd --datadir=\$(realpath data)
END
export PATH=$work/programs:$PATH:$3 PGHOST=$work/sockets PGUSER=app

wrap_restic <<<'set -- --limit-upload 4096 "$@"'
start a
of a status --wait >/dev/null
cat >jobs.flow <<FLOW
job postgresql {
  type = service  user = "nobody"  volumes = {data: "data"}  env = {PGHOST: "$PGHOST", PGUSER: "app"}  stop_signal = "SIGINT"
  exec = ["sh", "-c", "test -e data/PG_VERSION || initdb -N -U app -A trust data/; exec postgres -D data/ -h '' -k $PGHOST -c fsync=off"]
  $(recipe postgresql)
}
job mariadb {
  type = service  volumes = {data: "data"}  env = {MYSQL_HOME: "$work"}  exec = ["bash", "$work/start-maria"]
  $(recipe mariadb)
}
job sqlite {
  type = service  volumes = {data: "data"}  exec = ["sleep", "1000"]
  $(recipe sqlite)
}
FLOW
of a job run jobs.flow >/dev/null || fail "cannot run the jobs"

# --- Each transaction adds a row and counts it in another table.
databases=(postgresql mariadb sqlite)
on_postgresql() { psql -XqAt postgres -c "$1"; }
on_mariadb() { mariadb -uroot -N -e "CREATE DATABASE IF NOT EXISTS shop; USE shop; $1"; }
on_sqlite() { [ -d a-volumes/sqlite/data.0 ] && sqlite3 a-volumes/sqlite/data.0/app.db '.timeout 60000' "$1"; }
quiet() { "$@" >/dev/null 2>&1; }
for name in "${databases[@]}"; do
	until_true "$name runs" quiet "on_$name" "CREATE TABLE item (n int); CREATE TABLE total (n int); INSERT INTO total VALUES (0)"
done
on_postgresql "CREATE TABLE bulk AS SELECT repeat(md5(n::text), 30) FROM generate_series(1, 60000) AS n"
on_mariadb "CREATE TABLE bulk AS SELECT repeat(md5(seq), 30) AS text FROM seq_1_to_30000"
quiet on_sqlite "PRAGMA journal_mode = WAL; CREATE TABLE bulk AS SELECT zeroblob(1000) FROM generate_series(1, 30000)"
add="BEGIN; INSERT INTO item VALUES (1); UPDATE total SET n = n + 1; COMMIT;"
touch busy
writers=()
for name in "${databases[@]}"; do
	while [ -e busy ] && "on_$name" "$add $add $add"; do sleep 0.05; done &
	writers+=($!)
done
# Two checkpoints in a row recycle the WAL that a base backup needs.
while [ -e busy ] && quiet on_postgresql "$add SELECT pg_switch_wal(); CHECKPOINT"; do sleep 0.1; done &
writers+=($!)

of a secret put pw <password.txt >/dev/null
succeeds "a repository is created" created backup configure --later --repository "$work/repository" --password-secret pw
# shellcheck disable=SC2016 # evaluated in each attempt
until_true "all are written to" eval '[[ $(on_postgresql "TABLE total") -gt 9 && $(on_mariadb "SELECT n FROM total") -gt 9 ]]'
succeeds "they are saved under load" "with 3 volumes" backup run
for pid in "${writers[@]}"; do lives "$pid" || fail "a database has refused a write during the backup"; done
rm busy
wait "${writers[@]}"
same "PostgreSQL keeps no slot" "$(on_postgresql "SELECT count(*) FROM pg_replication_slots")" 0

for name in "${databases[@]}"; do
	of a job stop "$name" >/dev/null
	of a job wait "$name" 2>/dev/null
	of a volume delete "$name" data || fail "cannot delete the volume of $name"
	succeeds "$name is restored" "restored volume" backup restore --volume "$name/data"
done
of a job run jobs.flow >/dev/null || fail "cannot run the jobs again"
for name in "${databases[@]}"; do
	until_true "$name starts from it" quiet "on_$name" "SELECT n FROM total"
	rows=$("on_$name" "SELECT count(*) FROM item")
	[ "$rows" -gt 0 ] || fail "$name has lost its rows"
	same "with whole transactions" "$("on_$name" "SELECT n FROM total")" "$rows"
	[ "$("on_$name" "SELECT count(*) FROM bulk")" -ge 30000 ] || fail "$name has lost a table"
done
finish
