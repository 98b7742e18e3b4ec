# shellcheck shell=bash
# The stored state that release 0.3 added: workflow functions, queues, paused and backfilled schedules, volumes and images.
# generate_stored.sh creates it with that release, and stored_data.sh checks that this build takes it up. upgrade.sh uses its
# jobs. Source it after compat_lib.sh.
: "${work:?}" "${compat:?}" "${data:?}"
# shellcheck source=functions_lib.sh
. "$compat/functions_lib.sh"

can_run_images() {
	hash skopeo umoci 2>/dev/null && [ -x /usr/bin/busybox ] && ! ldd /usr/bin/busybox >/dev/null 2>&1 &&
		can_sandbox --overlay
}

starts_are() { [ "$(ctl volume export "$1" data --live 2>/dev/null | tar -xO ./starts 2>/dev/null | xargs)" = "$2" ]; } # JOB WORDS

run_jobs_with_volumes() { # The image also gets what is in $work/layer.
	mkdir -p "$work/layer"
	# shellcheck disable=SC2016 # the image's shell expands it
	echo 'echo "$WORD" >>/data/starts; exec /usr/bin/busybox sleep 100000' >"$work/layer/main.sh"
	python3 "$compat/../cluster/images/make_image.py" "$work/image.tar" '{"platforms": ["amd64", "arm64"],
		"Entrypoint": ["/usr/bin/busybox", "sh"], "Cmd": ["/main.sh"], "Env": ["WORD=image"]}' "$work/layer"
	run_job_of 0.3 keeper
	run_job_of 0.3 boxed
	until_true "a task writes to its volume" starts_are keeper started
	until_true "a task runs in an image" starts_are boxed image
}

# Expects a second start of each task, and stops both jobs.
check_volumes() {
	local job
	until_true "a new task finds the data in its volume" starts_are keeper "started started"
	! can_run_images || until_true "so does a new task in the image" starts_are boxed "image image"
	for job in keeper boxed; do ctl job stop $job >/dev/null; done
	until_true "the tasks stop" sql_is 0 "SELECT count(*) FROM job WHERE name IN ('keeper', 'boxed') AND state <> 'stopped'"
}

create_state_of_0_3() { # after run_jobs_with_volumes
	local key
	begin_functions released

	start_as head Racing --queue stored
	for key in 1 2 3; do start_as "queued-$key" Completed $key --queue stored --priority $key; done
	ctl workflow cancel queued-2
	start_as delayed Completed 1 --delay 36500d --queue stored

	run_job_of 0.3 resting
	ctl job pause resting
	run_job_of 0.3 backfilled
	ctl job backfill backfilled --from 2019-06-01 --to 2022-06-01
	until_true "a backfill is in progress" sql_is 1 "SELECT count(*) FROM pi_call WHERE process = 'next'"
}

# The workers begin early, because the node takes some seconds to notice that the earlier ones are gone.
resume_state_of_0_3() { start_workers current second; }

check_state_of_0_3() {
	local count beats="SELECT count(*) FROM pi_instance WHERE process = 'Beat'"
	finish_functions
	same "the same code declares no new version" "$(sql "SELECT name FROM process WHERE name GLOB '[PJ][ys][A-Z]*' AND version > 1")" ""
	kill_workers

	same "a queue still holds its instances" \
		"$(sql "SELECT key || ' ' || phase FROM pi_instance WHERE queue = 'stored' AND phase NOTNULL ORDER BY id" | xargs)" \
		"queued-1 queued queued-3 queued delayed delayed"
	signal head go '"won"'
	same "its last instance finishes" "$(ctl workflow wait queued-3)" 12
	same "after the others, one at a time" "$(sql "SELECT key || ' ' || kind FROM pi_history JOIN pi_instance ON id = instance
		WHERE queue = 'stored' AND kind IN ('begin', 'result') AND key <> 'head' ORDER BY seq" | xargs)" \
		"queued-1 begin queued-1 result queued-3 begin queued-3 result"

	same "a paused schedule stays paused" "$(sql "SELECT paused FROM schedule JOIN job ON id = job WHERE name = 'resting'")" 1
	count=$(sql "$beats")
	ctl job resume resting >/dev/null
	until_true "and goes on when it is resumed" sql_is 1 "SELECT ($beats) > $count"
	signal "$(sql "SELECT min(id) FROM pi_instance WHERE process = 'Backfilled'")" next '"2020"'
	until_true "a backfill goes on with its remaining times" sql_is 2020,2021,2022 "SELECT group_concat(substr(result, 2, 4))
		FROM (SELECT result FROM pi_instance WHERE process = 'Backfilled' AND args ->> 'scheduled' < '2023' ORDER BY id)"

	ctl job stop resting >/dev/null
	check_volumes
}
