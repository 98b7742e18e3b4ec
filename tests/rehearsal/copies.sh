# Machines that come back with an earlier state. The functions from `snapshot` on are lines of a plan.
# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # code for wait_until; variables that are shared with the other files
copied='' # the node whose earlier disks are the set `earlier`

stamp_on() { tr -d '\0' <"$(echo "$work/$1"-volumes/shop_db/.shop_data.?.stamp)" | cut -d ' ' -f 2; }
recorded_stamp() { timeout=5s values "SELECT stamp FROM volume WHERE job = 'shop_db' AND node = '$1'" | cut -d ' ' -f 2; }
is_superseded() {
	local stamp
	stamp=$(recorded_stamp "$copied")
	[ -n "$stamp" ] && [[ ${stamp%:*} != "${copied_stamp%:*}" || ${stamp#*:} -gt ${copied_stamp#*:} ]]
}
has_ended() { ! kill -0 "${pid_of[$1]}" 2>/dev/null; }
waits_on() { [[ $(clusterctl --timeout 5s job status shop_db 2>&1) == *"is not the directory that is now on $1"* ]]; }
runs_no_database() { ! on_machine "$1" pgrep -f "${command_of[patroni]}" >/dev/null || fail "orders: $1 runs the database on an earlier state"; }
# A refused machine would otherwise be a problem for an hour.
shorten_refusals() {
	must setting set problem_quiet 40s
	mends+=("must setting set problem_quiet 1h")
}

# snapshot NODE: of its disks, while it runs.
snapshot() {
	find_node "$1"
	trouble
	copy_disks "$target" earlier
	copied=$target copied_stamp=$(stamp_on "$target")
}

# retire NODE: like `replace`, but the old machine is kept for `roll_back`, which then is its return.
retire() {
	snapshot "$1"
	replace "$target"
}

# clone NODE: a snapshot of it boots at another address, and must leave the original alone.
clone() {
	local address
	find_node "$1"
	trouble
	shorten_refusals
	copy_disks "$target" clone
	mount_disks clone
	if [ -z "${address_of_host[clone]:-}" ]; then hosts clone; else reconnect clone; fi
	install_release clone current
	node_name=$target may_end=1 boot clone
	wait_until "recovery: the clone of $target is refused" has_ended clone
	runs_no_database clone
	! has_ended "$target" || fail "recovery: the clone has evicted $target"
	address=$(values "SELECT address FROM node WHERE name = '$target' AND state = 'alive'")
	[ "$address" = "$(listen_of "$target")" ] || fail "recovery: after its clone has booted, $target has the address $address"
	power_off clone
	unmount_disks clone
	rm "$work"/disks/clone{,-volumes}
	expect_problem node_refused "$target"
}

# roll_back: the machine of the last `snapshot` or `retire` boots with those disks. If the cluster refuses its data
# directory, the operator rebuilds the node. Either way, its volume must wait for the operator.
roll_back() {
	[ -n "$copied" ] || fail "the plan rolls back without a snapshot"
	wait_until "recovery: the stamp of a volume in use rises" is_superseded
	impair "$copied" :
	shorten_refusals
	copied=''
	power_off "$target"
	insert_disks "$target" earlier
	may_end=1 power_on "$target"
	use_working_node
	wait_until "orders: the earlier state of $target is noticed" "has_ended $target || waits_on $target"
	runs_no_database "$target"
	if has_ended "$target"; then
		say "  $target is refused, and rebuilt with its volumes"
		power_off "$target"
		find "$work/$target" -mindepth 1 -delete
		power_on "$target"
		wait_until "orders: the database waits for its volume on $target" waits_on "$target"
		runs_no_database "$target"
	fi
	expect_problem volume_in_doubt shop_db/shop_data
}
