# shellcheck shell=bash
# The stored state that release 0.6 added: the stamps of volumes, the cluster's id in contexts, samples of usage, and the
# tasks of Django. generate_stored.sh creates it with that release, and stored_data.sh checks that this build takes it up.
# Source it after stored_0.3_lib.sh.
: "${work:?}" "${compat:?}" "${data:?}" "${python:?}"
"$python" -c 'import django' 2>/dev/null || skip "run tools/bootstrap --python"

exec_django() { # released|current ROLE
	CLUSTERD_DATA_DIR=$data exec "$python" -B "$work/workers/$1/django_tasks.py" "$2" 2>>"$work/django.log"
}
with_django_worker() { # released|current ROLE
	cp "$compat/django_tasks.py" "$work/workers/$1"
	exec_django "$1" worker &
	local worker=$!
	until_true "Django's tasks are declared" sql_is 2 "SELECT count(DISTINCT name) FROM process WHERE name GLOB 'Shop_Tasks_*'"
	(exec_django "$@") || fail "Django's tasks do not $2"
	kill "$worker"
	wait "$worker" || fail "Django's worker has failed"
}

cluster_id() { sql "SELECT value FROM meta WHERE key = 'cluster_id'"; }
list_ids() { cluster_id && sql "SELECT id FROM node WHERE name = 'test'"; }
is_sampled() { ctl top measured >/dev/null 2>&1; }
peaks() { # PERIOD
	ctl top measured --since "$1" -o json |
		"$python" -c 'import json, sys; print(*map(json.load(sys.stdin)["jobs"][0].get, ["cpu", "memory", "disk", "version"]))'
}

create_state_of_0_6() { # DIRECTORY
	echo 'job measured { type = service exec = ["compat-gate", "--serve"] }' >"$work/measured.flow"
	(cd "$work" && ctl job run measured.flow)
	with_django_worker released complete
	(exec_django released begin)
	until_true "a job has a sample" is_sampled
	ctl job stop measured
	until_true "and gets no more" eval '! is_sampled'
	peaks 1h >"$1/peaks"
	list_ids >"$1/ids"
	"$CLUSTERCTL" context set identified --address 127.0.0.1:1 --token-file "$data/token" --cluster "$(cluster_id)"
	cp "$XDG_CONFIG_HOME/clusterd/contexts/identified.json" "$1"
}

# Samples are kept for a week, so this moves their times to the last few minutes.
renew_samples() {
	local last
	last=$(tail -n 1 "$data/usage/hour" | cut -d ' ' -f 1)
	BY=$(((EPOCHSECONDS * 1000 - last) / 300000 * 300000)) perl -pi -e 's/^\d+/$& + $ENV{BY}/e' "$data"/usage/*
}

# The task of `keeper` must have run again, and have stopped.
check_stamps() {
	local id counter
	IFS=' :' read -r _ id counter _ < <(tr -d '\0\1' <"$work/volumes/keeper/.data.0.stamp")
	until_true "a volume keeps the id in its stamp, and counts on" sql_is 1 "SELECT stamp GLOB '* $id:*'
		AND CAST(substr(stamp, instr(stamp, ':') + 1) AS INTEGER) > $counter FROM volume WHERE job = 'keeper'"
	rm -r "$data-volumes/keeper" && cp -a "$work/volumes/keeper" "$data-volumes"
	has "so the release's copy is now outdated" "$(ctl volume export keeper data 2>&1 >/dev/null)" "is an earlier state"
}

check_state_of_0_6() { # IS_BACKUP
	local period
	with_django_worker current finish
	same "Django's tasks finish, with no new instance or version" \
		"$(sql "SELECT count(*), (SELECT max(version) FROM process WHERE name GLOB 'Shop_Tasks_*') FROM pi_instance
			WHERE process GLOB 'Shop_Tasks_*'")" '3|1'
	check_stamps
	sed "s|127.0.0.1:1\"|$(head -n 1 "$data/endpoint")\"|" "$work/identified.json" >"$XDG_CONFIG_HOME/clusterd/contexts/identified.json"
	same "a context with the cluster's id accepts it" "$("$CLUSTERCTL" --context identified --timeout 60s kv get text)" 'grüße "quoted"'
	[ "$1" = false ] || return 0 # A restore makes new ids, and a backup has no samples.
	same "the cluster and its node keep their ids" "$(list_ids)" "$(cat "$work/ids")"
	for period in 1h 7d; do same "the peaks of $period are those of the release" "$(peaks $period)" "$(cat "$work/peaks")"; done
}
