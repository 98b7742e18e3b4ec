# What the operator does. Each function is a line of a plan. A NODE is a, b, c, primary or leader.
# shellcheck shell=bash disable=SC2034,SC2154 # variables that are shared with the other files
refused='' # the application and number of the last release that the cluster has certainly failed to start
drained='' backup='' backup_began=''
declare -A saved_setting=() saved_decision=() saved_placed=()

# --- Deployments

# release shop|quotes good|worker|web|migration|step: deploys a release in which that part is broken. One with a broken
# step starts well, and then fails every order. A broken web service also has a wrong route.
# Afterwards the files have the last good release.
release() {
	local number=$((++serial)) before=${release_of[$1]} job=shop_$2 shop_host=''
	[ -z "${in_doubt[$1]}" ] || before=''
	[ "$refused" != "$1 $((number - 1))" ] || [[ $2 == @(good|step) ]] || before=${return_to[$1]}
	[ "$1" = shop ] || job=quotes
	write_release "$1" "$number" "$2"
	case $2 in
	good)
		release_of[$1]=$number
		deploy "$1" || before=''
		;;
	step)
		# shellcheck disable=SC2086 # one word for each part
		may_serve "$number" ${parts_of[$1]}
		allow_problems
		if send "$1" operate; then expect_problem step_failing; else before=''; fi
		;;
	*)
		[ "$2" != web ] || { may_serve "$number" worker && shop_host=wrong.localhost; }
		if [ -n "$is_calm" ] && [ ${#planned_failure[@]} = 0 ]; then
			if [ "$2" = migration ]; then expect_problem job_failed shop_migrate project_blocked shop; else expect_problem rollout_failed "$job"; fi
			refused="$1 $number"
		elif [ "$refused" != "$1 $((number - 1))" ]; then
			before='' # The cluster may never get this release.
		fi
		send "$1" must_refuse "its $2 cannot start"
		[ "$refused" != "$1 $number" ] || still_serves
		;;
	esac
	return_to[$1]=$before
	write_release "$1" "${release_of[$1]}"
}

still_serves() {
	local name since=$EPOCHREALTIME
	for name in "${machines[@]}"; do
		patience=60 wait_until "orders: the old release serves through $name" has_orders "$since" "$(address_in "$name")"
	done
}

# revert shop|quotes: directly after a release, it must bring the one before that back.
revert() {
	local target=${return_to[$1]} command=(compose revert)
	[ "$1" = shop ] || command=(job revert quotes --wait)
	expected_problems=()
	if [ -z "$target" ]; then
		trouble
		any_may_serve "$1"
		operate "${command[@]}"
		return
	fi
	in_doubt[$1]=1 return_to[$1]='' release_of[$1]=$target
	write_release "$1" "$target"
	# shellcheck disable=SC2086 # one word for each part
	may_serve "$target" ${parts_of[$1]}
	if [ ${#mends[@]} = 0 ] && [ ${#planned_failure[@]} = 0 ]; then must "${command[@]}"; else operate "${command[@]}"; fi &&
		now_serves "$1" "$target"
}

# change environment|database|replicas|services: an edit of the Compose files. `services` adds or removes one.
change() {
	case $1 in
	environment) setting[greeting]=$((++serial)) ;;
	database) setting[connections]=$((100 + ++serial)) ;;
	replicas) setting[pages]=$((setting[pages] % 3 + 1)) ;;
	services) if [ "${setting[extra]}" = no ]; then setting[extra]=yes; else setting[extra]=no; fi ;;
	*) fail "the plan cannot change $1" ;;
	esac
	deploy shop
}

# new_image build|pull: of `pages`, which podman builds, or whose tag moves in the registry.
new_image() {
	serial=$((serial + 1))
	if [ "$1" = build ]; then write_page "$serial"; else push_page "$serial"; fi || return 0
	setting[image]=$1 setting[page]=$serial
	deploy shop
}

change_token() {
	local old=${setting[token_name]} failure=("${planned_failure[@]}")
	planned_failure=()
	create_token || return 0
	planned_failure=("${failure[@]}")
	deploy shop && operate token revoke "$old"
}

# Orders fail until the workers have the new password.
change_password() {
	setting[password]=password-$((++serial))
	trouble
	must compose exec db psql -c "ALTER ROLE postgres PASSWORD '${setting[password]}'"
	deploy shop must
}

# It changes no version, so a revert still leads to the same release.
restart_web() { operate compose restart web || return_to[shop]=''; }

stop_shop() {
	close_address a b c
	must compose "${1:-stop}"
}
reopen_shop() {
	deploy shop must
	open_address a b c
}
# restart_shop stop|down
restart_shop() {
	trouble
	stop_shop "$1"
	reopen_shop
}

# --- Orders

hold() { place_order held; }
decline() { allow_problems && place_order declined; }
approve() { decide held approve; }
cancel() { decide held cancel; }
# retry current|same: on the current build, or on that of the order.
retry() { if [ "$1" = same ]; then decide declined retry_same; else decide declined retry; fi; }

# --- Machines

# drain NODE: until the next `recover`.
drain() {
	find_node "$1"
	drained=$target
	close_address "$drained"
	operate node drain "$drained"
	is_calm=''
}

# replace NODE: by an empty machine of the same name.
replace() {
	find_node "$1"
	trouble
	power_off "$target"
	lose_disk "$target"
	power_on "$target"
	expect_problem '(job_unplaceable|service_unhealthy)' shop_db # the second while the image is pulled
}

stop_daemon() { # NAME
	local daemon
	daemon=$(pgrep -P "${pid_of[$1]}")
	kill "$daemon"
	until_true "recovery: the daemon of $1 stops" test ! -e "/proc/$daemon"
}
restart_daemon() { # NAME
	stop_daemon "$1"
	start_daemon "$1"
	timeout=2m of "$1" status --wait >/dev/null || fail "recovery: $1 is not ready after a restart"
}
# upgrade a|b|c: from the release on which the plan began. The operator's client follows the last of them.
upgrade() {
	local version
	version=$(awk '$2 == "MACHINE_VERSION" { print $3 }' "$source_tree/src/records/version.h")
	note restarting
	install_release "$1" current
	restart_daemon "$1"
	note restarted
	[ "$(readlink "$work"/programs/{a,b,c} | sort -u)" = current ] || return 0
	install_release operator current
	wait_until "recovery: the cluster is upgraded" "is $1 1 \"SELECT value >= $version AS value FROM meta WHERE key = 'machine_version'\""
	must ingress status --root-certificate
	grep -qF "$(sed -n 2p "$work/root.pem")" "$work/output" || fail "recovery: the upgrade has changed the root certificate"
}

# --- Backups

copy_array() { # FROM TO
	local -n from=$1 to=$2
	local key
	to=()
	for key in "${!from[@]}"; do to+=(["$key"]="${from[$key]}"); done
}
# A restore uses the last backup that was taken while nothing was wrong, and so with known secrets and orders.
back_up() {
	local began=$EPOCHREALTIME
	operate backup run && [ -n "$is_calm" ] || return 0
	backup=$(sed -n 's/^saved the backup \([^ ]*\) .*/\1/p' "$work/output") backup_began=$began
	copy_array setting saved_setting
	copy_array decision_of saved_decision
	copy_array is_placed saved_placed
}
need_backup() { [ -n "$backup" ] || fail "the plan restores without a backup"; }

# An interrupted restore is repeated.
restore_database() {
	local failure=("${planned_failure[@]}") restore=(backup restore "$backup" --volume shop_db/shop_data --replace)
	need_backup
	planned_failure=()
	trouble
	stop_shop
	note lost_since "$backup_began"
	planned_failure=("${failure[@]}")
	limit_in_trouble=5m attempt "${restore[@]}" || { [ ${#failure[@]} -gt 0 ] && must "${restore[@]}"; } ||
		fail "recovery: the restore has failed: $(tail -n 8 "$work/output")"
	run_printed must "volume delete" "$(cat "$work/output")"
	setting[password]=${saved_setting[password]}
	reopen_shop
}

# All machines are lost, with their disks.
restore_cluster() {
	local name first recover=(--data-dir "$work/a" --timeout 5m recover "$backup" --repository "$work/backups"
		--password-file "$work/backup-password")
	need_backup
	trouble
	close_address a b c
	power_off a b c
	note lost_since "$backup_began"
	for name in "${machines[@]}"; do lose_disk "$name"; done
	for name in password token token_name; do setting["$name"]=${saved_setting[$name]}; done
	copy_array saved_decision decision_of
	copy_array saved_placed is_placed
	any_may_serve shop
	any_may_serve quotes

	clusterctl "${recover[@]}" >"$work/output" 2>&1 </dev/null &
	first=$!
	wait_until "recovery: recover makes a data directory" "grep -q '^Waiting for that node' $work/output || ! kill -0 $first"
	power_on a
	wait $first
	cat "$work/output" >>"$work/commands"
	power_on b c
	wait_until "recovery: the nodes join the restored cluster" is a 3 "\"SELECT count(*) AS n FROM node WHERE state = 'alive' AND cpu > 0\""
	clusterctl "${recover[@]}" >"$work/output" 2>&1 </dev/null || fail "recovery: recover has failed: $(tail "$work/output")"
	cat "$work/output" >>"$work/commands"
	open_address a b c
	expect_problem backup_overdue
	notice
}
