#!/bin/bash
# Tests the election, the quorum and the health checks of examples/postgres.
#   replicas.sh CLUSTERD CLUSTERCTL IMAGES [PART...], where IMAGES has the result of tests/stack/build_debian.sh
# The parts are the functions part_NAME below; the default is all. WITHOUT names a function of patches.py to leave out.
# shellcheck disable=SC2016,SC2034,SC2154,SC2317 # code for `await`; variables of the sourced files; functions called by name
CLUSTERD=$1 CLUSTERCTL=$2 images=$(realpath "$3")
parts=("${@:4}")
# shellcheck source=/dev/null
. "$(dirname "$0")/replicas_lib.sh"
[ $# -gt 3 ] || mapfile -t parts < <(sed -n 's/^part_\([a-z_]*\)() .*/\1/p' "$patroni_here/replicas.sh")

count_of() { echo "SELECT count(*) FROM t WHERE n = $1"; }
must_commit() { commits "$@" || fail "replica $1 does not commit"; }
set_aside() { find "$work"/db-? -maxdepth 1 -name 'diverged-*' | wc -l; }
lose_volume() { find "$work/db-$1" -mindepth 1 -delete; }
fill() { fallocate -l "$(df -B1 --output=avail "$work/db-$1" | tail -n 1)" "$work/db-$1/filler" || fail "cannot fill the disk"; }
signal() { in_replica "$1" sh -c "kill -$2 $3" || fail "cannot send a signal"; } # N SIGNAL PIDS
patroni_of() { in_replica "$1" sh -c 'grep -l "patches[.]py" /proc/[0-9]*/cmdline' | cut -d / -f 3 | sort -n | head -n 1; }
refuse_replication() { inside "db-$1" nft add rule inet faults losses iifname out tcp dport 5432 reject with tcp reset; }
keeps_role() { # SECONDS
	local before
	before=$(key election)
	sleep "$1"
	same "the primary has kept its role for $1 s" "$(primary) $(key election)" "$p $before"
}

# --- Divergence

# The second primary dies before anyone follows it, with a commit that was never acknowledged.
part_reused_timeline() {
	local second third
	refuse_replication "$s1" && refuse_replication "$s2"
	crash "$p"
	await "a standby is promoted" 'second=$(primary) && [ "$(sql "$second" "SELECT pg_is_in_recovery()")" = f ]'
	third=$((3 - p - second))
	! commits "$second" 70 || fail "a commit was acknowledged without a standby"
	crash "$second"
	heal
	boot "$p"
	await "the two others commit" "one_commits $p $third"
	same "on a timeline of their own" "$(sql "$(primary)" 'SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8)')" 00000004
	boot "$second"
	until_whole
	are_equal "$(count_of 70)" 0
	has "it was rewound" "$(cat "$work/db-$second.log")" "rewound the database"
	same "and not set aside" "$(set_aside)" 0
}

# The primary goes on writing while its predecessor is rewound.
part_rewind_during_writes() {
	local old=$p client
	cut_replicas "$p" "$s1" && cut_replicas "$p" "$s2"
	sql "$p" 'SET synchronous_commit = local; INSERT INTO t VALUES (70)'
	crash "$p"
	await "another primary commits" "one_commits $s1 $s2"
	heal
	limit=100 in_replica "$(primary)" sh -c 'echo "INSERT INTO t VALUES (0)" | pgbench -h /tmp -nf - -R 200 -T 100' >/dev/null 2>&1 &
	client=$!
	boot "$old"
	await "it is rewound" "grep 'rewound the database' $work/db-$old.log"
	has "and was consistent before it took its place" "$(sed '/rewound the database/q' "$work/db-$old.log" | sed -n '/pg_rewind/,$p')" \
		"consistent recovery state reached"
	until_whole
	sql "$p" "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'pgbench'" >/dev/null
	wait $client
	are_equal "$(count_of 70)" 0
}

# The former primary has gone further, but on a timeline that was abandoned.
part_abandoned_timeline() {
	local second third
	cut_replicas "$p" "$s1" && cut_replicas "$p" "$s2"
	sql "$p" 'SET synchronous_commit = local; INSERT INTO t SELECT 70 FROM generate_series(1, 100000)'
	crash "$p"
	await "another primary commits" "one_commits $s1 $s2"
	heal
	second=$(primary) && third=$((3 - p - second))
	must_commit "$second" 1
	crash "$second"
	# The quorum as it is during the first commits after a failover.
	of a kv put db/sync "{\"leader\": \"db-$p\", \"sync_standby\": \"db-$second,db-$third\", \"quorum\": 1}" >/dev/null
	of a kv put db/failover "{\"member\": \"db-$p\"}" >/dev/null
	boot "$p"
	await "there is a primary" '[ -n "$(primary)" ]'
	same "which is not the former one, although it was asked for" "$(primary)" "$third"
	boot "$second"
	until_whole
	are_equal "SELECT sum(n) FROM t" 1
}

# A standby has the history file of a timeline that it never reached, and that nobody else knows.
part_unreached_timeline() {
	crash "$s1"
	printf '1\t0/1000000\tno recovery target specified\n' | install -o 999 /dev/stdin "$work/db-$s1/current/pg_wal/00000003.history"
	boot "$s1"
	patience=30 until_whole
}

# Two volumes are lost. One of them returns, with a commit that the remaining replica never had.
part_forgotten_volume() {
	local old=$p
	crash "$s2"
	must_commit "$p" 70
	crash "$p" "$s1"
	cp -a "$work/db-$p" "$work/memory/forgotten"
	lose_volume "$p" && lose_volume "$s1"
	boot 0 1 2
	until_whole
	crash "$old"
	# These are moved into the present volume, whose file `generation` is tied to its inode.
	rm -r "$work/db-$old/current" && mv "$work/memory/forgotten"/{current,lineage} "$work/db-$old" && rm -r "$work/memory/forgotten"
	boot "$old"
	until_whole
	are_equal "$(count_of 70)" 0
	same "its database is set aside" "$(set_aside)" 1
	has "as the log says" "$(cat "$work/db-$old.log")" "may have acknowledged commits"
	has "and has the commit" "$(in_replica "$old" sh -c "cd /data/diverged-* && rm -f standby.signal &&
		echo '$(count_of 70)' | postgres --single -D . postgres" 2>&1)" 'count = "1"'
}

# A copy has run as a primary elsewhere, on the same timeline.
part_same_timeline() {
	crash "$s1"
	limit=60 in_replica "$p" sh -c 'pg_basebackup -cfast -h /tmp -D /data/copy && echo "INSERT INTO t VALUES (70)" |
		postgres --single -D /data/copy -c synchronous_commit=local postgres' >"$work/copy.log" 2>&1 || fail "cannot make a copy"
	rm -r "$work/db-$s1/current" && mv "$work/db-$p/copy" "$work/db-$s1/current"
	boot "$s1"
	patience=40 until_whole
	must_commit "$p" 1
	patience=10 are_equal "SELECT sum(n) FROM t" 1
}

# During a transaction with many subtransactions, a standby that starts accepts no connections until it has more WAL.
part_needs_wal_to_start() {
	local client
	limit=100 sql "$p" "BEGIN; $(printf 'SAVEPOINT s; INSERT INTO t VALUES (1); %.0s' {1..100}) SELECT pg_sleep(100)" >/dev/null &
	client=$!
	await "the transaction is open" "sql $p 'SELECT wait_event FROM pg_stat_activity' | grep PgSleep"
	sql "$p" CHECKPOINT && sleep 2 && sql "$s1" CHECKPOINT
	crash "$s1"
	sql "$p" "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'PgSleep'" >/dev/null
	wait $client
	boot "$s1"
	until_whole
}

part_missing_wal() {
	crash "$s1"
	sql "$p" "ALTER SYSTEM SET max_slot_wal_keep_size = 0" && sql "$p" "ALTER SYSTEM SET wal_keep_size = 0" && sql "$p" "SELECT pg_reload_conf()" >/dev/null
	for n in 1 2 3; do must_commit "$p" 1 && sql "$p" "SELECT pg_switch_wal()" >/dev/null && sleep 0.3 && sql "$p" CHECKPOINT; done
	sql "$p" "ALTER SYSTEM RESET ALL" && sql "$p" "SELECT pg_reload_conf()" >/dev/null
	boot "$s1"
	until_whole
	has "the standby has copied the primary" "$(cat "$work/db-$s1.log")" "no longer has the WAL"
	are_equal "$(count_of 1)" 3
}

part_reinit() {
	: >"$work/db-$s1.log"
	has "patronictl starts it" "$(in_replica "$p" patronictl reinit db "db-$s1" --force 2>&1)" Success
	patience=20 await "the copy is made beside the database" "test -e $work/db-$s1/partial"
	crash "$s1"
	boot "$s1"
	until_whole
}

# --- Acknowledgements

part_only_members_acknowledge() {
	local client
	crash "$s1" "$s2"
	sleep 10 # longer than their leases
	limit=8 in_replica "$p" sh -c 'mkdir /tmp/wal && pg_receivewal -h /tmp -D /tmp/wal --synchronous' 2>/dev/null &
	client=$!
	await "another program streams" "sql $p 'SELECT state FROM pg_stat_replication' | grep streaming"
	! commits "$p" || fail "pg_receivewal has acknowledged a commit"
	wait $client
	same "the primary stays" "$(primary)" "$p"
	crash "$p"
	boot "$s1" "$s2"
	await "the two standbys elect one of them" "one_commits $s1 $s2"
}

# The replica that was absent has lost its volume, and the other standby has every commit.
part_absent_standby() {
	crash "$s1"
	patience=20 await "it leaves the quorum" "! key sync | grep db-$s1"
	must_commit "$p" 1
	crash "$p"
	lose_volume "$s1"
	boot "$s1"
	await "the two commit" "commits $s2"
	same "and have the commit" "$(sql "$s2" "$(count_of 1)")" 1
}

# Patroni is frozen, so the former primary never steps down. Only one standby reaches it.
part_frozen_patroni() {
	local writer
	cut_replicas "$p" "$s1"
	signal "$p" STOP "$(patroni_of "$p")"
	(n=1 && while commits "$p" $n; do echo $((n++)); done >"$work/acknowledged") &
	writer=$!
	await "another primary commits" "one_commits $s1 $s2"
	wait $writer
	same "it has all $(wc -l <"$work/acknowledged") commits of the former one" \
		"$(sql "$(primary)" "SELECT count(*) FROM t WHERE n BETWEEN 1 AND $(tail -n 1 "$work/acknowledged")")" "$(wc -l <"$work/acknowledged")"
	signal "$p" CONT "$(patroni_of "$p")"
	heal
	until_whole
}

# --- A primary that cannot commit

gives_way() { # CAUSE
	local since=$SECONDS
	patience=35 await "another primary commits" "one_commits $s1 $s2"
	echo "after $((SECONDS - since)) s"
	has "the former one has said why" "$(grep 'another replica becomes' "$work/db-$p.log")" "$1"
}
part_full_disk() {
	fill "$p"
	gives_way "the disk is full"
	await "its health check names the cause" "health $p | grep 'the disk is full'"
	rm "$work/db-$p/filler"
	until_whole
}
part_cut_from_standbys() {
	cut_replicas "$p" "$s1" && cut_replicas "$p" "$s2"
	gives_way "no standby confirms"
	heal
	until_whole
}
part_frozen_postgresql() {
	signal "$p" STOP "$(head -n 1 "$work/db-$p/current/postmaster.pid")"
	gives_way PostgreSQL
	until_whole
}
part_all_disks_full() {
	fill 0 && fill 1 && fill 2
	keeps_role 15
	same "its health check names the cause" "$(health "$p")" "the disk is full"
	rm "$work"/db-?/filler
	until_whole
}
part_without_keys() {
	local started
	started=$(sql "$p" 'SELECT pg_postmaster_start_time()')
	cut_keys "$p"
	keeps_role 25
	must_commit "$p"
	heal
	await "it takes the leader key again" 'key leader'
	until_whole
	same "and has never restarted" "$(sql "$p" 'SELECT pg_postmaster_start_time()')" "$started"
}
part_all_connections_taken() {
	local clients
	limit=40 in_replica "$p" python3 -c 'import psycopg2, time
connections = []
for _ in range(600):
    try:
        connections.append(psycopg2.connect(host="/tmp"))
    except psycopg2.Error:
        time.sleep(0.1)' &
	clients=$!
	await "no connection is left" "sql $p 'SELECT 1' | grep 'too many clients'"
	crash "$s1" && boot "$s1"
	keeps_role 12
	patience=20 until_whole
	kill $clients
}

# --- Operation

part_switchover() {
	local candidate=$s2
	has "patronictl switches" "$(limit=30 in_replica "$p" patronictl switchover db --leader "db-$p" --candidate "db-$s2" --force 2>&1)" Successfully
	until_whole
	same "to the candidate" "$p" "$candidate"
	same "nothing is rewound" "$(grep -h 'another history' "$work"/db-?.log)" ""
	has "a setting on which commits rely cannot be changed" \
		"$(in_replica "$p" patronictl edit-config -s synchronous_mode=false --force --quiet 2>&1)" "does not allow a change of synchronous_mode"
}

part_standby_health() {
	refuse_replication "$p"
	crash "$s1" && boot "$s1"
	patience=30 await "a standby says why it is not healthy" "health $s1 | grep 'follows no primary, because it cannot query db-$p'"
	! health_path=healthy is_healthy "$s1" || fail "it counts as healthy"
}

# A dump has changed the passwords of both roles.
part_imported_passwords() {
	sql "$p" "ALTER ROLE postgres PASSWORD 'other'; ALTER ROLE clusterd_replication PASSWORD 'other'"
	crash "$p"
	await "the next primary commits" "one_commits $s1 $s2"
}

part_missing_name() {
	sed 's/def _get_node_to_follow/def renamed/' "$package/ha.py" >"$root/opt/ha.py"
	has "the recipe refuses to start" "$(in_replica "$p" sh -c 'cp -r /usr/lib/python3/dist-packages/patroni /tmp && cp /opt/ha.py /tmp/patroni &&
		PYTHONPATH=/tmp python3 /opt/patches.py /tmp/patroni.yml' 2>&1)" "lacks Ha._get_node_to_follow"
}

part_no_empty_database() {
	crash 0 1 2
	lose_volume 0 && lose_volume 1 && lose_volume 2
	boot 0 1 2
	await "the replicas wait" "health 0 | grep 'every replica has lost its data'"
	same "and create nothing" "$(find "$work"/db-? -name PG_VERSION)" ""
}

for part in "${parts[@]}"; do
	declare -F "part_$part" >/dev/null || fail "there is no part $part"
	echo "--- $part"
	use_recipe
	if [ -n "${WITHOUT:-}" ]; then
		grep -q ", $WITHOUT),\$" "$recipe/patches.py" || fail "there is no patch $WITHOUT"
		sed -i "/, $WITHOUT),\$/d" "$recipe/patches.py"
		health_path=read-only-quorum # Patroni's own, which needs no patch
	fi
	new_database >/dev/null
	"part_$part"
done
finish
