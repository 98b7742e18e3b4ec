# shellcheck shell=bash
# The stored state that release 0.2 added. generate_stored.sh creates it with that release, and stored_data.sh checks that this
# build takes it up. Source it after compat_lib.sh.
: "${work:?}" "${compat:?}" "${data:?}"

rollout_is() { sql_is "$1" "SELECT r.state || ' ' || r.version FROM rollout r JOIN job ON job.id = r.job WHERE name = 'canary'"; }

create_state_of_0_2() { # DIRECTORY: for what the test needs to know
	local workflow
	printf swordfish | ctl secret put db
	ctl token create reader --role read >"$1/reader"
	ctl token create revoked --role admin >"$1/revoked"
	ctl token revoke revoked
	ctl extension load store
	ctl store put sensors door open window closed
	ctl store delete sensors window

	(cd "$compat" && ctl process register fixture_0.2.flow)
	for workflow in PendingUndos Undoing Racing Checkpointed Secretive; do
		ctl workflow start --key $workflow $workflow
	done
	ctl workflow start --key Paused Racing
	ctl workflow pause Paused
	until_true "the workflows wait" sql_is 5 "SELECT count(*) FROM pi_call WHERE kind = 'signal' AND process = 'go'"
	until_true "an undo is in progress" sql_is running "SELECT state FROM pi_call WHERE process = 'SlowUndo'"
	until_true "there is a checkpoint" sql_is Checkpointed "SELECT key FROM pi_checkpoint JOIN pi_instance ON id = instance
		WHERE key = 'Checkpointed'"

	run_job_of 0.2 canary
	until_true "the service runs" rollout_is "completed 1"
	run_job_of 0.2 canary 's/"1"/"2"/'
	until_true "its rollout is paused" rollout_is "paused 2"
	run_job_of 0.2 ticker
	until_true "the schedule has fired" sql_is 1 "SELECT count(*) > 0 FROM pi_instance WHERE process = 'Tick'"
}

with_token() { ctl --address "$(head -n 1 "$data/endpoint")" --token-file "$work/$1" "${@:2}" 2>&1; }
undos_of() { grep "^$1-" "$work/recorded" | uniq | xargs; }

check_state_of_0_2() { # IS_BACKUP
	local key ticks="SELECT count(*) FROM pi_instance WHERE process = 'Tick' AND state = 'completed'"
	same "a token still reads" "$(with_token reader kv get text)" 'grüße "quoted"'
	has "and keeps its role" "$(with_token reader kv put text other)" "role"
	with_token revoked kv get text >/dev/null && fail "a revoked token is accepted"

	for key in PendingUndos Checkpointed Secretive; do
		ctl workflow signal $key go >/dev/null
	done
	same "a scope fails" "$(ctl workflow wait PendingUndos)" '"undone"'
	same "and runs the undos that were pending" "$(undos_of pending)" "pending-2 pending-1"
	same "a scope that was being undone finishes" "$(ctl workflow wait Undoing)" '"undone"'
	same "with its undos in order" "$(undos_of undoing)" "undoing-2 undoing-1"
	rm "$work/recorded"
	same "a checkpoint keeps its file" "$(ctl workflow wait Checkpointed)" '"stored text"'
	same "a secret reaches a step" "$(ctl workflow wait Secretive)" 1
	same "a paused workflow stays paused" "$(sql "SELECT state FROM pi_instance WHERE key = 'Paused'")" paused
	ctl workflow resume Paused >/dev/null
	for key in Racing Paused; do
		ctl workflow signal $key go '"won"' >/dev/null
		same "the race '$key' ends" "$(ctl workflow wait $key)" '"won"'
	done

	until_true "the schedule goes on" sql_is 1 "SELECT ($ticks) > $(sql "$ticks")"
	same "no scheduled time ran twice" "$(sql "SELECT count(*) - count(DISTINCT args) FROM pi_instance WHERE process = 'Tick'")" 0
	until_true "the rollout is still paused" rollout_is "paused 2"
	ctl job promote canary >/dev/null || fail "cannot promote the canary"
	until_true "and completes when it is promoted" rollout_is "completed 2"
	for key in ticker canary; do
		ctl job stop $key >/dev/null
	done
	until_true "both jobs stop" sql_is 2 "SELECT count(*) FROM job WHERE name IN ('ticker', 'canary') AND parent IS NULL
		AND state = 'stopped'"

	# A backup does not contain the store.
	$1 || same "the store has its value, and not the deleted one" "$(ctl store get sensors door window -o jsonl)" \
		'{"key":"door","value":"open"}'
}
