#!/bin/bash
# Upgrades three servers from the last release to this build, one at a time and under load. Old and new servers both lead in
# each mixed phase, their tables must stay equal, and nothing that was acknowledged may be lost.
#   upgrade.sh RELEASE NEW_BUILD OLD_BUILD [short]    "short" has fewer requests, no SDKs or images, and only the new client
# ROUNDS (20) is the number of rounds of the load under each leader.
# Servers compare table hashes only with servers of the same schema version, so this script also compares the rows itself.
release=$1 new=$2 old=$3 extent=${4:-all}
CLUSTERD=$new/src/daemon/clusterd CLUSTERCTL=$new/tools/clusterctl/clusterctl
. "$(dirname "$0")/../cluster/lib/node.sh"
. "$(dirname "$0")/../cluster/lib/nodes.sh"
. "$(dirname "$0")/../cluster/lib/job_words.sh"
. "$(dirname "$0")/compat_lib.sh"
with_sdks() { [ "$extent" != short ]; }
if [ "$extent" = short ]; then rounds=4 old_client=$new; else rounds=${ROUNDS:-20} old_client=$old; fi
! with_sdks || . "$(dirname "$0")/stored_0.3_lib.sh"
shown_as=$release.0
patience=120
all=$(nodes_from a)
open_gate
touch "$work"/{keys,workflows,jobs.acknowledged}

fail() {
	echo "FAILED: $*" >&2
	tail -n 10 "$work"/*.log >&2
	exit 1
}

# Sends requests until stop_load, and records each acknowledged one with its expected outcome.
load() { # BUILD PREFIX
	local n=0 id key language client=("$1/tools/clusterctl/clusterctl" --address "$all" --timeout 20s)
	workflow() { # OUTCOME WORKFLOW [ARGUMENT...]
		id=$("${client[@]}" workflow start "${@:2}") && echo "$id|$1" >>"$work/workflows"
	}
	until [ -e "$work/stop" ]; do
		n=$((n + 1)) key=$2/$n
		"${client[@]}" kv put "$key" "$n" && echo "$key|$n" >>"$work/keys"
		"${client[@]}" kv put "$key" other --if-version 1 && echo "$key" >>"$work/wrongly_accepted"
		id=$("${client[@]}" lease grant --ttl 1s) && "${client[@]}" kv put "expiring/$key" 1 --lease "$id"
		workflow "completed|$((n * 4))" Completed "$n"
		workflow 'failed|' Failed
		case $((n % 4)) in
		0) workflow 'completed|[2,4,6]' Each '[1, 2, 3]' && workflow 'completed|"done"' Recursive 2 ;;
		1) workflow "completed|$((n * 6))" JobBacked "$n" && workflow "completed|$((n * 2))" Sleeping "$n" 300 ;;
		2) id=$("${client[@]}" job dispatch finished) && echo "$id|completed" >>"$work/jobs.acknowledged" ;;
		3) id=$("${client[@]}" job dispatch failing) && echo "$id|failed" >>"$work/jobs.acknowledged" ;;
		esac
		workflow 'completed|"undone"' Undoing
		[ $((n % 8)) != 0 ] || workflow 'completed|"text"' Stored
		case $((n % 3)) in
		0) id=$("${client[@]}" job dispatch array load) && echo "$id|failed" >>"$work/jobs.acknowledged" ;;
		1) workflow "completed|$((n * 2))" Pipeline "$n" --resume ;;
		2) workflow "completed|$((n * 2))" Pipeline "$n" --release-files ;;
		esac
		if [ $((n % 3)) = 0 ]; then
			workflow "completed|$((n + 1))" Summed "$n" && "${client[@]}" workflow keep "$id"
		fi
		if with_sdks; then
			language=${languages[n % 2]}
			case $((n % 6)) in
			0 | 1) workflow "completed|${result_of[Parent]}" "${language}Parent" --key "$key" --signal go ;;
			*) workflow "completed|$((n + 1))" "${language}Child" --args - --queue "$2" --key "$key" --signal add \
				--signal-value 1 <<<"{\"n\": $n}" ;;
			esac
		fi
		sleep 0.05
	done
}
start_load() { # PHASE
	rm -f "$work/stop"
	load "$old_client" "old-client/$1" >/dev/null 2>&1 &
	loaders=($!)
	load "$new" "new-client/$1" >/dev/null 2>&1 &
	loaders+=($!)
}
stop_load() {
	touch "$work/stop"
	wait "${loaders[@]}"
}
has_lines() { [ "$(wc -l <"$1")" -ge "$2" ]; }

# Lets one server lead for a number of acknowledged writes, then leaves refused requests in the session table.
lead_under_load() { # NAME
	until_true "$1 becomes the leader" transfer_to "$1"
	until_true "requests succeed while $1 leads" has_lines "$work/keys" $(($(wc -l <"$work/keys") + rounds))
	run_pipeline "$1"
	"$new/tests/compat/compat_refusals" "$all" || fail "an invalid request was accepted"
}
# The load may finish under a later leader. This work begins and ends under the present one, and uses the old agent.
run_pipeline() { # NAME
	local n=$((1000 + passed)) array
	array=$(of "$1" job dispatch array led)
	same "a step on an outbound-only agent gets its GPU and its file" \
		"$(timeout=$((patience * slowness))s of "$1" workflow start Training $n --release-files --wait)" "\"$n outbound 7 64\""
	until_true "an array goes on after a failure" is "$1" failed2 "SELECT state || completed AS s FROM job WHERE id = $array"
}
transfer_to() { of "$1" leader transfer "$1" >/dev/null 2>&1; agree a b c && [ "$leader" = "$1" ]; }

hashes_agree_after() { # INDEX COUNT: on at least COUNT servers
	local name count=0
	for name in a b c; do
		[ "$(status_field $name compared_index)" -gt "$1" ] && count=$((count + 1))
	done 2>/dev/null
	[ $count -ge "$2" ]
}
compare_servers() { # COUNT: the number of servers that are certain to have the same schema
	local name
	until_true "table hashes agree" hashes_agree_after "$(status_field a applied_index)" "$1"
	for name in a b c; do
		lives "${pid_of[$name]}" || fail "server $name has stopped"
	done
	until_true "all servers have applied the same entry" dump_at_same_index a b c
	grep -qa "^'session',.*999999999" "$work/a.now" || fail "no refusal is stored, so none would be compared"
	same_rows "a and b have the same rows" "$work/a.now" "$work/b.now"
	same_rows "a and c have the same rows" "$work/a.now" "$work/c.now"
}
load_has_finished() { is a 0 "SELECT count(*) AS n FROM pi_instance WHERE state = 'running' AND key LIKE '%-client/%'"; }
version_is() { [ "$(status_field a machine_version)$(status_field b machine_version)$(status_field c machine_version)" = "$1$1$1" ]; }
upgrade() { # NAME
	local http=()
	! with_sdks || http=(--http "$(sed -n '1s|^http://||p' "$work/$1/http-endpoint")") # where the workers expect it
	stop_member "$1" || fail "server $1 did not stop cleanly"
	CLUSTERD=$new/src/daemon/clusterd restart "$1" "${http[@]}"
	timeout=60s of "$1" status --wait >/dev/null || fail "server $1 does not become ready after the upgrade"
}

CLUSTERD=$old/src/daemon/clusterd three_nodes
until_true "the released cluster uses state machine version $old_version" version_is "$old_version"
of a setting set compare_every 1s >/dev/null || fail "cannot set compare_every"
of a process register "$compat/fixture.flow" >/dev/null || fail "cannot register the definitions"
echo 'workflow Stored() -> Text { Read(Make("text")) }' | cat "$compat/fixture_0.2.flow" - >"$work/later.flow"
of a process register "$work/later.flow" >/dev/null || fail "cannot register the definitions of $release"
of a process register "$compat/fixture_0.8.flow" >/dev/null || fail "cannot register the pipelines"
cat "$compat/fixture_0.9.flow" - >"$work/outputs.flow" <<-'END'
	process Total(parts: [File]) -> Number { exec = ["awk", "{ sum += $1 } END { print sum }", ...parts] }
	workflow Summed(n: Number) -> Number { Total(Split(n).parts) }
END
of a process register "$work/outputs.flow" >/dev/null || fail "cannot register the steps with outputs"
job_file service "$(grep '^job service ' "$compat/fixture.flow")"
service=$(run_job a service)
until_true "a service runs" running_are a "$service" 1
signalled=$(of a workflow start Signalled)
of a workflow signal "$signalled" first '"before"' >/dev/null
if with_sdks; then
	can_run_images || fail "this machine cannot run images"
	data=$work/a
	CLUSTERD_URL=$(head -qn 1 "$work"/[abc]/http-endpoint | paste -sd ,) CLUSTERD_TOKEN=$(cat "$work/a/token")
	export CLUSTERD_URL CLUSTERD_TOKEN
	install_sdks released
	install_sdks current
	run_jobs_with_volumes
	begin_functions released
	start_workers released first
fi
CLUSTERD=$old/src/daemon/clusterd start outbound --role agent --outbound-only --resource gpu=7 --join "$(address_of a)"
of outbound status --wait >/dev/null || fail "an outbound-only agent cannot join"

for name in a b; do
	echo "# upgrading $name"
	start_load $name
	lead_under_load $name
	upgrade $name
	lead_under_load c
	if with_sdks && [ $name = b ]; then
		kill_workers
		start_workers current first
		# Since 0.6, a call that was in two crashes gets a worker to itself. Each language has two that block.
		! since 0.6 || for _ in 1 2; do start_workers current first; done
	fi
	lead_under_load $name
	stop_load
	! with_sdks || until_true "the functions of the load finish" load_has_finished
	compare_servers 2
	version_is "$old_version" || fail "the state machine version rose while an old server was left"
	has "$name shows the old server's version" "$(of $name member list -o jsonl | grep '"name":"c"')" "\"version\":\"$shown_as\""
done
has "the status counts the versions" "$(of a status -o json)" "\"$shown_as\":$((${#pid_of[@]} - 2))"
has "a new client finds a job on an old server" "$(of c job status service -o json)" '"state":"running"'
has "and lists its nodes" "$(of c node status c -o json)" '"tasks":'
has "and its definitions" "$(of c process list)" Signalled
over_tcp() { # BUILD NAME COMMAND...
	"$1/tools/clusterctl/clusterctl" --address "$(address_of "$2")" --token-file "$work/a/token" "${@:3}" 2>&1
}
same "a new client reaches an old server" "$(over_tcp "$new" c kv get old-client/a/1)" 1

echo "# upgrading c"
start_load c
lead_under_load c
upgrade c
until_true "the cluster moves to state machine version $newest_version" version_is "$newest_version"
lead_under_load c
stop_load

CLUSTERD=$old/src/daemon/clusterd start late --role agent --join "$(address_of a)"
of late status --wait >/dev/null || fail "an old agent cannot join"
same "an old agent still serves requests" "$(of late kv get old-client/a/1)" 1
stop_member late || fail "the old agent did not stop cleanly"
[ "$extent" = short ] || same "an old client still works" "$(over_tcp "$old" a kv get old-client/a/1)" 1

if with_sdks; then
	until_true "the functions of the load finish" load_has_finished
	kill_workers
	start_workers current second
	finish_functions
	check_clients released
	kill_workers
	same "the tasks with a volume and an image were never restarted" "$(sql "SELECT group_concat(a.state) FROM allocation a
		JOIN job ON job.id = a.job WHERE name IN ('keeper', 'boxed')")" running,running
	same "a command runs in the image" "$(ctl allocation exec "$(sql "SELECT a.id FROM allocation a JOIN job ON job.id = a.job
		WHERE name = 'boxed'")" -- /usr/bin/busybox cat /data/starts </dev/null)" image
	for job in keeper boxed; do ctl job restart $job >/dev/null; done
	check_volumes
fi

of a workflow signal "$signalled" second '"after"' >/dev/null
echo "$signalled|completed|[\"before\",\"after\"]" >>"$work/workflows"
until_true "all workflows finish" is a 0 "SELECT count(*) AS n FROM pi_instance WHERE state = 'running'"
until_true "all batch jobs finish" is a 0 "SELECT count(*) AS n FROM job WHERE type = 'batch' AND finished_ms IS NULL"
until_true "all leases expire" is a 0 "SELECT count(*) AS n FROM kv WHERE key LIKE 'expiring/%'"
# The sessions with the earlier refusals may have expired during these waits.
"$new/tests/compat/compat_refusals" "$all" || fail "an invalid request was accepted"
compare_servers 3
none_lost keys keys "SELECT key, value FROM kv"
none_lost workflows workflows "SELECT id, state, result FROM pi_instance"
none_lost jobs jobs.acknowledged "SELECT id, state FROM job"
[ ! -e "$work/wrongly_accepted" ] || fail "a write with a wrong version was accepted"
is a 1 "SELECT count(keep_id) > 0 AS n FROM pi_instance" || fail "no instance is kept"
same "the service was never restarted" "$(value_of a "SELECT group_concat(state) AS s FROM allocation WHERE job = $service")" running
of a job stop "$service" >/dev/null
until_true "the service stops" state_is a "$service" stopped
for name in a b c; do
	stop_member $name || fail "server $name did not stop cleanly"
done
finish
