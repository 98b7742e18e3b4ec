#!/bin/bash
# Tests what docs/guides/availability.md and examples/postgres/README.md promise, with examples/stack on three machines.
#   availability.sh CLUSTERD CLUSTERCTL IMAGES [PART...], where IMAGES has the result of build_debian.sh
# The parts are the functions part_NAME below; the default is all. FAULTS (20) and SEED choose the random faults, and
# KINDS those of the part `each`. LOAD_SECONDS (600) is the length of the part `load`. A failure leaves logs in $KEEP_LOGS.
# A pause that is too long fails the test at its end, so that one run measures them all.
# shellcheck disable=SC2034,SC2154,SC2317 # variables of the sourced files; functions that are called by name
CLUSTERD=$1 CLUSTERCTL=$2 images=$(realpath "$3")
export CLUSTERD_ELECTION_TIMEOUT=250ms # The default, as in the guide. A longer one delays the start of `lost_after`.
parts=("${@:4}")
[ $# -gt 3 ] || parts=(update drain daemon each faults load power disk repairs settings pending restore partial starts outdated timeline diverged replay snapshot)
guide=$(realpath "$(dirname "$0")/../../examples/postgres/README.md")
# shellcheck source=/dev/null
. "$(dirname "$0")/shop_lib.sh"
# shellcheck source=/dev/null
. "$shop_here/disks_lib.sh"
# shellcheck source=/dev/null
. "$shop_here/faults_lib.sh"
too_long=()

keep_logs() {
	[ -n "${KEEP_LOGS:-}" ] && mkdir -p "$KEEP_LOGS" || return 0
	for name in "${machines[@]}"; do mend_network "$name"; done
	cp "$work"/{?.log,orders,commits} "$KEEP_LOGS"
	clusterctl --timeout 30s compose -p shop logs --timestamps >"$KEEP_LOGS/shop.log" 2>&1
}
end_test() { # EXIT_CODE
	if [ "$1" = 1 ]; then explain_failure >&2; fi
	mend_disks
	if [ "$1" = 1 ]; then keep_logs; fi
	(power_off "${!init_of[@]}")
	release_disks
	release_machines
}

pause_is_within() { # SECONDS WHAT SINCE NODE...
	local pause
	orders_succeed "${@:4}"
	pause=$(longest_pause "${@:3}")
	echo "$2: ${acknowledged:-orders} paused for $pause s (limit $1 s, load $(cut -d ' ' -f 1 /proc/loadavg))"
	[ "${pause/./}" -le "${1}0" ] || too_long+=("$2: ${acknowledged:-orders}, $pause s")
}
follow_guide() { # NAME of a block
	awk -v mark="<!-- recipe: $1 -->" '$0 == mark { found = 1 } found && /^```/ { if (inside++) exit; next } inside' "$guide" |
		sed 's/compose up/& --builder podman/' >"$work/recipe"
	[ -s "$work/recipe" ] || fail "the guide has no recipe $1"
	bash -e "$work/recipe" </dev/null >"$work/recipe.out" 2>&1 || fail "the recipe $1 fails: $(tail "$work/recipe.out")"
}
must() { "$@" >"$work/must" 2>&1 || fail "$* has failed: $(tail "$work/must")"; }
task_on() { current_tasks task "job_name = 'shop_db' AND node_name = '$1'"; }
survivors_of() { read -ra survivors <<<"$(others_of "$1")" && use "${survivors[0]}"; }
with_orders() {
	start_orders
	"$@"
	stop_orders
	check_orders
	check_equal
}
with_writers() {
	start_writers
	"$@"
	stop_writers
}

# --- Orders continue

update() {
	local since=$EPOCHREALTIME
	sed -i 's/^RELEASE = 1/RELEASE = 2/' app/web.py
	up
	pause_is_within 6 "an update of the application" "$since" a b c
	same "the new release serves" "$(awk '$3 == "ok" { release = $6 } END { print release }' "$work/orders")" 2
	since=$EPOCHREALTIME
	echo DB_SETTINGS=max_connections=120 >>.env
	up
	until_whole
	pause_is_within 6 "an update of the database" "$since" a b c
	same "which has changed its setting" "$(query 'SHOW max_connections')" 120
}
part_update() { with_orders update; }

drain() {
	local name since=$EPOCHREALTIME
	name=$(primary_node)
	survivors_of "$name"
	must clusterctl --timeout 5m node drain "$name"
	has "a second drain is refused" "$(clusterctl node drain "${survivors[1]}" 2>&1)" --force
	orders_succeed "${survivors[@]}"
	must clusterctl node drain "$name" --cancel
	until_whole
	pause_is_within 6 "a drain of the primary's node" "$since" "${survivors[@]}"
}
part_drain() { with_orders drain; }

# Longer than Patroni's lease, and than `lost_after`.
daemon() {
	local name started since=$EPOCHREALTIME
	name=$(primary_node) started=$(query 'SELECT pg_postmaster_start_time()')
	survivors_of "$name"
	kill_daemon "$name"
	sleep 35
	orders_succeed "${survivors[@]}"
	start_daemon "$name"
	until_whole
	pause_is_within 35 "a killed daemon" "$since" "${survivors[@]}"
	same "its primary has kept running" "$(query 'SELECT pg_postmaster_start_time()')" "$started"
}
part_daemon() { with_orders daemon; }

health_of() { curl -s -m 3 -o /dev/null -w '%{http_code}' "http://$(address_in "$1")/.well-known/clusterd/health"; }
is_out_of_service() { # NODE
	[ "$(health_of "$1") $(health_of "${survivors[0]}") $(health_of "${survivors[1]}")" = "503 200 200" ] || ! sleep 1
}
recover() {
	local patience=120
	until_whole >/dev/null
	orders_succeed "${machines[@]}"
	commits_succeed "${machines[@]}"
	check_replicas >/dev/null
}
# A fault lasts until the others have given the machine up, and writes succeed.
single_fault() { # KIND NODE
	local what since=$EPOCHREALTIME
	what="$1 $2 (primary $(primary_node), leader $(status_field a leader))"
	echo "$(date -u +%T) $what"
	survivors_of "$2"
	[ "$1" != link ] || survivors=("${survivors[1]}") # The tasks at its ends cannot reach each other: their traffic is not relayed.
	"break_$1" "$2"
	sleep 30
	patience=90 commits_succeed "${survivors[@]}"
	patience=90 orders_succeed "${survivors[@]}"
	[ "$1" != tunnel ] || patience=20 until_true "only $2 fails the health URL" is_out_of_service "$2" >/dev/null
	"mend_$1" "$2"
	recover
	acknowledged=commits pause_is_within 35 "$what" "$since" "${survivors[@]}"
	pause_is_within 35 "$what" "$since" "${survivors[@]}"
}
# The second one hits another machine, either during the first or as that ends. Writes need to resume only afterwards.
pair_of_faults() { # KIND NODE KIND 0|1 SECONDS during|after
	local second since
	survivors_of "$2"
	second=${survivors[$4]}
	echo "$(date -u +%T) $1 $2, and $5 s later, $6 that, $3 $second (primary $(primary_node))"
	"break_$1" "$2"
	sleep "$5"
	[ "$6" = during ] || "mend_$1" "$2"
	"break_$3" "$second"
	sleep 20
	[ "$6" = after ] || "mend_$1" "$2"
	"mend_$3" "$second"
	since=$EPOCHREALTIME
	recover
	echo "after both had ended, commits paused for $(acknowledged=commits longest_pause "$since" "${survivors[1 - $4]}") s"
}

each_fault() { for kind in ${KINDS:-${fault_kinds[*]}}; do single_fault "$kind" "$(primary_node)"; done; }
part_each() { with_orders with_writers each_fault; }

# Half of the faults begin on the primary's machine, and a third are pairs.
faults() {
	local seed=${SEED:-$RANDOM} orders=(during after) count=${#fault_kinds[@]} number name
	echo "SEED=$seed"
	RANDOM=$seed
	for ((number = 0; number < ${FAULTS:-20}; number++)); do
		name=$(primary_node)
		survivors_of "$name"
		((RANDOM % 2)) || name=${survivors[RANDOM % 2]}
		if ((RANDOM % 3)); then
			single_fault "${fault_kinds[RANDOM % count]}" "$name"
		else
			pair_of_faults "${fault_kinds[RANDOM % count]}" "$name" "${fault_kinds[RANDOM % count]}" $((RANDOM % 2)) \
				$((RANDOM % 30)) "${orders[RANDOM % 2]}"
		fi
	done
}
part_faults() { with_orders with_writers faults; }

# pgbench has more clients than the machines have processors. A transaction stays open throughout, and a backup is taken.
part_load() {
	local seconds=${LOAD_SECONDS:-600} identity before transaction bench
	identity='SELECT pg_postmaster_start_time(), timeline_id FROM pg_control_checkpoint()'
	before=$(query "$identity")
	must compose exec db pgbench --initialize --scale 10
	configure_backups
	clusterctl --timeout 1h compose exec db psql -c "BEGIN; CREATE TABLE held (); SELECT pg_sleep($seconds); ROLLBACK" \
		</dev/null >"$work/transaction" 2>&1 &
	transaction=$!
	clusterctl --timeout 1h compose exec db pgbench --client $((16 * $(nproc) < 64 ? 16 * $(nproc) : 64)) --jobs "$(nproc)" \
		--time "$seconds" </dev/null >"$work/pgbench" 2>&1 &
	bench=$!
	sleep $((seconds / 2))
	must clusterctl --timeout 10m backup run
	wait $bench || fail "pgbench has failed: $(tail "$work/pgbench")"
	wait $transaction || fail "the long transaction has failed: $(tail "$work/transaction")"
	echo "pgbench: $(grep -E 'actually processed|^tps' "$work/pgbench" | xargs) (load $(cut -d ' ' -f 1 /proc/loadavg))"
	same "the primary is the same after $seconds s of pgbench" "$(query "$identity")" "$before"
	must compose exec db pgbench --initialize --init-steps d
	until_whole
}

power() {
	local since
	power_off a b c
	since=$EPOCHREALTIME
	power_on a b c
	pause_is_within 35 "a power failure of all machines" "$since" a b c
	until_whole
	isolate a && isolate b
	sleep 30
	since=$EPOCHREALTIME
	heal
	pause_is_within 35 "the end of a partition of all machines" "$since" a b c
	until_whole
}
part_power() { with_orders power; }

disk() {
	local name task since=$EPOCHREALTIME
	name=$(primary_node) && task=$(task_on "$name")
	survivors_of "$name"
	power_off "$name"
	lose_disk "$name"
	orders_succeed "${survivors[@]}"
	power_on "$name"
	until_true "the volume is missing" eval 'clusterctl volume list | grep -q "shop_data.* missing"'
	task=$task follow_guide disk
	until_whole
	orders_succeed "$name"
	pause_is_within 35 "the loss of the primary's disk" "$since" "${survivors[@]}"
	must compose logs --tail 1 db
	same "the replica has the first order" \
		"$(compose exec --task "$task" db psql -h /tmp -tAc 'SELECT min(id) FROM orders')" "$(query 'SELECT min(id) FROM orders')"
}
part_disk() { with_orders disk; }

part_repairs() {
	local standby name
	must query "ALTER ROLE postgres PASSWORD 'a:new-pässword'"
	echo DB_PASSWORD=a:new-pässword >>.env
	up
	until_whole
	standby=$(current_tasks task "job_name = 'shop_db' AND NOT serving" | head -n 1)
	name=$(current_tasks node_name "job_name = 'shop_db' AND task = $standby")
	survivors_of "$name"
	has "patronictl has the new password" "$(compose exec db patronictl reinit shop-db "shop-db-$standby" --force 2>&1)" Success
	until_true "a standby drops its data" test ! -e "$work/$name-volumes/shop_db/shop_data.$standby/current/global/pg_control"
	power_off "$name"
	power_on "$name"
	until_true "and copies the primary despite a power failure" eval "on_replica $standby 'SELECT 1' >/dev/null 2>&1 || ! sleep 1"
	until_whole
	with_orders true
}

on_each_replica() { for task in 0 1 2; do on_replica "$task" "$1"; done | xargs; }
part_settings() {
	local bad started primary
	primary=$(current_tasks task "job_name = 'shop_db' AND serving") # `query` might choose the replica that keeps crashing.
	started=$(on_replica "$primary" 'SELECT pg_postmaster_start_time()')
	for bad in shared_buffers=1000GB "work_mem=77MB no_such_setting=1" max_connections=10; do
		echo "DB_SETTINGS='$bad'" >>.env
		if compose up --wait --builder podman >"$work/up" 2>&1; then fail "up has accepted $bad"; fi
		has "up refuses $bad" "$(cat "$work/up")" DB_SETTINGS
		same "the primary is untouched" "$(on_replica "$primary" "SELECT pg_postmaster_start_time(), current_setting('work_mem'),
			(SELECT count(*) FROM pg_settings WHERE pending_restart)")" "$started|4MB|0"
	done
	echo DB_SETTINGS= >>.env
	up
	until_whole
}

part_pending() {
	echo DB_SETTINGS=max_connections=60 >>.env
	up
	until_whole
	has "a lower limit is pending" "$(compose exec db patronictl list)" "max_connections: "
	with_orders disk
	follow_guide lower
	until_whole
	same "until the restarts" "$(on_each_replica 'SHOW max_connections')" "60 60 60"
}

# --- Restores

contents() { query 'SELECT count(*), md5(string_agg(item, id::text ORDER BY id)) FROM orders'; }
configure_backups() {
	printf %s backup-password | must clusterctl secret put backup-password
	must clusterctl backup configure --later --repository "$work/backups" --password-secret backup-password --schedule @yearly
}
back_up() {
	with_orders true
	saved=$(contents)
	configure_backups
	must clusterctl --timeout 10m backup run
}
has_data() { # WHEN
	same "the database has its data $1" "$(contents)" "$saved"
	until_whole >/dev/null
}

part_restore() {
	back_up
	must query 'DELETE FROM orders'
	follow_guide restore
	has_data "after a restore"
	with_orders true
}

restore() { must clusterctl --timeout 10m backup restore --volume shop_db/shop_data "$@"; }
delete_volumes() { for task in "$@"; do must clusterctl volume delete shop_db shop_data --task "$task"; done; }
# `up` has returned early, and a replica gives this reason.
waits() { # WHEN REASON
	local since
	since=$(date -u +%FT%TZ)
	must compose up --builder podman --no-wait
	until_true "a replica waits $1" eval "compose logs db --since $since 2>&1 | grep -q '$2' || ! sleep 1"
	sleep 10
	same "and none serves" "$(primary_node)" ""
}

# The replica that has not been restored has missed a commit, so it has neither the backup nor the present data.
part_partial() {
	local name task
	back_up
	survivors_of "$(primary_node)"
	name=${survivors[1]} && task=$(task_on "$name")
	must clusterctl --timeout 5m node drain "$name"
	must query 'DELETE FROM orders'
	must compose stop
	must clusterctl node drain "$name" --cancel
	restore --replace --task $(((task + 1) % 3))
	restore --replace --task $(((task + 2) % 3))
	waits "after a restore of two" "restore all replicas"
	follow_guide restore
	has_data "after a restore of all"
}

part_starts() {
	local name task
	back_up
	must compose down
	up
	has_data "after down and up"

	task=$(task_on "$(primary_node)")
	must compose down
	delete_volumes "$task" $(((task + 1) % 3))
	up
	has_data "that only one standby had"

	# No key says that a database exists, and only a machine that is off has it.
	name=$(current_tasks node_name "job_name = 'shop_db' AND task = 2")
	must compose down
	delete_volumes 0 1
	must clusterctl kv delete --prefix clusterd/jobs/shop_db/
	survivors_of "$name"
	power_off "$name"
	until_true "the others notice" all_see 2 alive "${survivors[@]}"
	waits "for a machine that is off" "the data may be on shop-db-2"
	power_on "$name"
	until_true "it asks whether to keep its data" eval 'compose logs db 2>&1 | grep "task 2 db rm /data/generation" >/dev/null || ! sleep 1'
	must compose exec --task 2 db rm /data/generation
	until_whole
	has_data "when that returns"

	must compose down
	delete_volumes 0 1 2
	waits "when all volumes are gone" "every replica has lost its data"
	follow_guide restore
	has_data "after a restore over empty volumes"

	must compose down --volumes
	up
	same "down --volumes and up give a new database" "$(query 'SELECT count(*) FROM orders')" 0
	follow_guide restore
	has_data "after a restore over another database"

	must compose down --volumes
	restore --task 2
	up
	has_data "after down --volumes and a restore of the last replica only"
	with_orders true
}

# A volume is forgotten while its machine is off, and so misses a restore.
part_outdated() {
	local name task
	back_up
	must query 'DELETE FROM orders'
	name=$(primary_node)
	[ "$name" != a ] || name=c # a has the repository
	task=$(task_on "$name")
	must compose stop
	survivors_of "$name"
	power_off "$name"
	until_true "the others notice" all_see 2 alive "${survivors[@]}"
	must clusterctl volume forget shop_db shop_data --task "$task"
	has "the others are restored" "$(clusterctl --timeout 10m backup restore --volume shop_db/shop_data --replace 2>&1)" "restored the keys"
	power_on "$name"
	until_true "the machine returns" all_see 3 alive "${machines[@]}"
	waits "with an outdated volume" "volume delete shop_db shop_data --task $task"
	must compose stop
	delete_volumes "$task"
	up
	has_data "when that is deleted"
}

# Switches the primary's machine off, after it has gone further than the next primary will. Sets `name` and `task`.
abandon_timeline() {
	name=$(primary_node) && task=$(task_on "$name")
	must query 'DROP TABLE IF EXISTS abandoned, acknowledged'
	must compose exec --task "$task" db sh -c "kill -STOP $(query 'SELECT pid FROM pg_stat_replication' | xargs)"
	must query 'SET synchronous_commit = local; CREATE TABLE abandoned AS SELECT generate_series(1, 1000000)'
	survivors_of "$name"
	power_off "$name"
	until_true "another primary commits" eval "query 'CREATE TABLE acknowledged AS SELECT 1' >/dev/null 2>&1 || ! sleep 1"
}

# The new primary dies before the former one has been rewound.
part_diverged() {
	local name task second
	abandon_timeline
	second=$(primary_node)
	survivors_of "$second"
	power_off "$second"
	power_on "$name"
	until_true "there is a primary" eval "query 'CREATE TABLE IF NOT EXISTS later ()' >/dev/null 2>&1 || ! sleep 1"
	same "the commit has survived" "$(query 'TABLE acknowledged')" 1
	power_on "$second"
	until_whole
	same "each replica has it, and none the abandoned rows" \
		"$(on_each_replica "SELECT *, to_regclass('abandoned') IS NULL FROM acknowledged")" "1|t 1|t 1|t"
}

# The new primary's volume is lost before the former one has been rewound.
part_timeline() {
	local name task
	abandon_timeline
	task=$(task_on "$(primary_node)")
	must compose stop
	power_on "$name"
	until_true "the machine returns" all_see 3 alive "${machines[@]}"
	delete_volumes "$task"
	up
	same "the commit has survived" "$(query 'TABLE acknowledged')" 1
	until_whole
}

# After a power failure, the primary stays off, and the only standby that has a commit is the slower to replay its WAL.
part_replay() {
	local name slow fast settings=/data/current/postgresql.base.conf
	name=$(primary_node)
	survivors_of "$name"
	slow=$(task_on "${survivors[0]}") fast=$(task_on "${survivors[1]}")
	must compose exec --task "$slow" db sh -c "echo recovery_min_apply_delay=50s >>$settings && sync $settings && pg_ctl reload -D /data/current"
	must query 'CREATE TABLE on_both ()'
	until_true "the fast standby is ahead" eval "on_replica $fast 'TABLE on_both' >/dev/null 2>&1"
	must compose exec --task "$(task_on "$name")" db sh -c \
		"kill -STOP $(query "SELECT pid FROM pg_stat_replication WHERE application_name = 'shop-db-$fast'")"
	must query 'CREATE TABLE on_one AS SELECT 1'
	power_off a b c
	power_on "${survivors[@]}"
	until_true "there is a primary" eval "query 'CREATE TABLE IF NOT EXISTS on_both ()' >/dev/null 2>&1 || ! sleep 1"
	same "the commit has survived" "$(query 'TABLE on_one')" 1
	must compose exec --task "$slow" db sh -c "sed -i /^recovery_min_apply_delay/d $settings && sync -f $settings"
	power_on "$name"
	until_whole
}

# The snapshot's keys name a primary that then misses a failover and a commit. It is the first to return.
part_snapshot() {
	local stale name
	stale=$(primary_node)
	must query 'CREATE TABLE marks (mark text)'
	must clusterctl --timeout 5m snapshot save "$work/snapshot.db" --with-files
	survivors_of "$stale"
	power_off "$stale"
	until_true "another primary commits" eval "query \"INSERT INTO marks VALUES ('later')\" >/dev/null 2>&1 || ! sleep 1"
	power_off "${survivors[@]}"
	for name in "${machines[@]}"; do must find "$work/$name" -mindepth 1 -delete; done
	use "$stale"
	must clusterctl --timeout 5m snapshot restore "$work/snapshot.db" --data-dir "$work/$stale"
	power_on "$stale"
	until_true "the stale replica waits" eval 'compose logs db 2>&1 | grep "waiting to compare" >/dev/null || ! sleep 1'
	sleep 10
	same "and does not serve" "$(primary_node)" ""
	power_on "${survivors[@]}"
	until_whole
	same "the commit has survived the restore" "$(query 'SELECT DISTINCT mark FROM marks')" later
}

for part in "${parts[@]}"; do
	declare -F "part_$part" >/dev/null || fail "there is no part $part"
done
provide_disks
begin_shop "$images"
for part in "${parts[@]}"; do
	echo "--- $part"
	"part_$part"
done
must compose down
must clusterctl ingress disable
[ ${#too_long[@]} = 0 ] || fail "these pauses were too long:$(printf '\n  %s' "${too_long[@]}")"
finish
