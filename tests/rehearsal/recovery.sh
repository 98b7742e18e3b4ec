# `recover` ends the failures. The shop must then become whole by itself, or by the commands that `problems` prints.
# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # code for wait_until; variables that are shared with the other files
declare -A next_remedy=() # by problem: when its remedy may run
self_repair=45            # seconds that the cluster gets before a service is restarted, and between two remedies

# Prints what is not as declared. It does not ask `problems`, which is compared with it.
find_defects() {
	local name
	timeout=5s values "WITH wanted (name, tasks) AS (VALUES ('shop_db', 3), ('shop_web', 2), ('shop_worker', 2),
			('shop_pages', 1), ('quotes', 2), ('clusterd_ingress', 3))
		SELECT name || ' lacks healthy tasks' AS value FROM wanted WHERE tasks > (SELECT count(*) FROM allocation a JOIN job j ON j.id = a.job
			JOIN node n ON n.id = a.node WHERE j.name = wanted.name AND a.state = 'running' AND a.healthy AND NOT a.stopping AND n.state = 'alive')
		UNION ALL SELECT b.job || ' lacks healthy tasks of build ' || b.build FROM worker_build b JOIN job j ON j.type = 'build'
			AND j.name = b.job AND j.version = b.build WHERE j.finished_ms ISNULL AND b.healthy < j.count
		UNION ALL SELECT name || ' is rolling out' FROM rollout r JOIN job j ON j.id = r.job WHERE r.state IN ('running', 'reverting')
		UNION ALL SELECT name || ' has not finished' FROM job WHERE type = 'batch' AND finished_ms ISNULL
			AND name NOT IN ('sweep', 'MergeLists')
		UNION ALL SELECT 'a node is missing' WHERE (SELECT count(*) FROM node WHERE state = 'alive') <> 3" 2>&1 | grep . && return
	for name in "${machines[@]}"; do # The cluster notices it only when a poll is overdue.
		! on_machine "$name" pgrep -r T -f "${command_of[worker]}|${command_of[quotes]}" >/dev/null || echo "a worker of $name is frozen"
	done
	voters_are 3 a || echo "a voter is missing"
	for name in "${machines[@]}"; do
		has_orders "$1" "$(address_in "$name")" || { echo "orders fail through $name" && return; }
	done
	[ "$(timeout 20 clusterctl compose -p shop exec db psql -tAc "SELECT count(*) FROM pg_stat_replication
		WHERE sync_state = 'quorum' AND state = 'streaming'" 2>&1 </dev/null)" = 2 ] || echo "a standby is missing"
}
has_orders() { awk -v since="$1" -v address="$2" '$2 == address { ok = $1 > since && $3 == "ok" } END { exit !ok }' "$work/orders"; }

application_of() { if [[ $1 == quotes || $1 == Shipping ]]; then echo quotes; else echo shop; fi; } # SUBJECT
# A solved problem stays listed for some seconds, so an operator may well follow its remedy again.
revert_twice() { # job revert ID [VERSION]
	local version="SELECT version AS value FROM job WHERE id = $3" first
	attempt "$@" || return
	first=$(values "$version")
	! attempt "$@" || [ "$(values "$version")" = "$first" ] || fail "recovery: a second \`clusterctl $*\` goes to another version"
}
# Where a remedy says "correct the cause", the operator deploys the last good files.
follow_remedy() { # KIND SUBJECT CAUSE REMEDY
	local item application
	application=$(application_of "$2")
	case $1 in
	rollout_failed)
		if [[ $4 == *"job revert"* ]]; then
			any_may_serve "$application"
			run_printed revert_twice "job revert" "$4"
		elif [ "$2" = clusterd_ingress ]; then
			attempt ingress enable --local --all-nodes
		else
			deploy "$application" attempt
		fi
		;;
	project_blocked)
		may_serve "${release_of[shop]}" worker web
		write_compose_files
		run_printed attempt "compose up" "$4"
		;;
	job_failed | service_failed) deploy "$application" attempt ;;
	service_unhealthy | service_crashing) run_printed attempt "job restart" "$4" ;;
	job_unplaceable) [[ $3 != *"is missing on"* ]] || run_printed attempt "volume forget" "$3" ;;
	step_failing)
		[[ $3 == *"this release cannot price"* ]] || return 0
		[ -z "${in_doubt[$application]}" ] || deploy "$application" attempt || return 0
		run_printed attempt "workflow move" "$4"
		;;
	workflow_failing)
		for item in "${!decision_of[@]}"; do
			[[ $item != declined-* ]] || { decision_of["$item"]=retry && note moved "$item"; }
		done
		run_printed attempt "workflow retry" "$4"
		;;
	volume_in_doubt) [[ $3 == *"is missing"* ]] || run_printed attempt "volume delete" "$4" ;; # The other replicas are newer.
	replicas_together) run_printed attempt "job rebalance" "$4" ;;
	backup_failed) run_printed attempt "backup run" "$4" ;;
	backup_overdue) run_printed attempt "backup resume" "$4" ;;
	esac
}
follow_remedies() {
	local kind subject cause remedy list
	while IFS=$'\t' read -ru "$list" kind subject cause remedy; do
		if [ -z "${next_remedy[$kind $subject]:-}" ]; then
			say "  $kind $subject: ${cause:0:160}"
			next_remedy[$kind $subject]=$SECONDS
			[ "$kind" != service_unhealthy ] || next_remedy[$kind $subject]=$((SECONDS + self_repair))
		fi
		[ $SECONDS -ge "${next_remedy[$kind $subject]}" ] || continue
		limit_in_trouble=3m follow_remedy "$kind" "$subject" "$cause" "$remedy"
		next_remedy[$kind $subject]=$((SECONDS + self_repair))
		break # That may have solved the others.
	done {list}<"$work/present"
	exec {list}<&-
}

until_recovered() {
	local since=$EPOCHREALTIME deadline=$((SECONDS + patience * slowness)) defects
	next_remedy=()
	while true; do
		use_working_node
		defects=$(find_defects "$since")
		list_problems >"$work/present" || defects+=" problems does not answer"
		[ -n "$defects" ] || [ -s "$work/present" ] || return 0
		[ $SECONDS -lt $deadline ] || break
		follow_remedies
		sleep 2
	done
	[ -n "$defects" ] || fail "problems: all is well, but after $patience s it still lists $(cut -f 1-3 "$work/present")"
	check_problems
	fail "recovery: $patience s after the failures have ended, ${defects//$'\n'/, }; problems lists $(cut -f 1-3 "$work/present" | grep . || echo nothing)"
}

recover() {
	local mend application
	trouble
	for mend in "${mends[@]}"; do $mend; done
	mends=() impaired=() expected_problems=() planned_failure=()
	if [ -n "$drained" ]; then
		wait_until "recovery: the drain can be cancelled" attempt node drain "$drained" --cancel
		open_address "$drained"
		drained=''
	fi
	until_recovered
	# A deployment that has failed or was interrupted must now succeed.
	for application in quotes shop; do
		[ -z "${in_doubt[$application]}" ] || { deploy $application must && until_recovered; }
	done
	finish_decided_orders
	patience=60 wait_until "recovery: the page is that of the last image, ${setting[page]}" '[ "$(served_page)" = "${setting[page]}" ]'
	all_is_well
	check_history
}
