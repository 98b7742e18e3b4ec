#!/bin/bash
# Kills the client after each request of the commands that change several things. The cluster must then come to rest in
# the state from before the command, or in the state that the whole command gives.
#   killed_client.sh CLUSTERD CLUSTERCTL SUBJECT...
# shellcheck disable=SC2034,SC2154,SC2317 # variables of the sourced files; functions that are called by name
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/../compose/compose_lib.sh"
# shellcheck source=/dev/null
. "$compose_here/../ingress/ingress_lib.sh"
command -v restic >/dev/null || skip "restic is not installed"
begin_cluster a

must() { of a "$@" >"$work/said" 2>&1 || fail "$*: $(cat "$work/said")"; }
rests() {
	is a 0 "SELECT (SELECT count(*) FROM rollout WHERE state IN ('running', 'reverting')) +
		(SELECT count(*) FROM project_service WHERE state = 'waiting') +
		(SELECT count(*) FROM job WHERE finished_ms IS NULL AND (state = 'stopping' OR name GLOB '*_setup')) AS n"
}
# The active jobs, the keys, the tokens and the secrets, without the numbers that each run of a command raises.
# The function that `details` names prints what else matters for the command.
state() {
	until_true "the cluster rests" rests >/dev/null
	value_of a "SELECT name AS n FROM job WHERE finished_ms IS NULL AND parent IS NULL
		UNION ALL SELECT key || '=' || ltrim(CAST(value AS TEXT), '0123456789') FROM kv WHERE key NOT GLOB '*/anonymous/*'
		UNION ALL SELECT 'token ' || name FROM token
		UNION ALL SELECT 'secret ' || name FROM secret ORDER BY 1"
	$details
}
run_until() { # NUMBER ARGUMENT...
	env -u CLUSTERD_DATA_DIR python3 "$compose_here/../lib/kill_client.py" "$work/a/clusterd.sock" "$1" "$CLUSTERCTL" "${@:2}" 2>"$work/said"
}
# interrupt RESET ARGUMENT...: the function RESET makes the old state. With `undone`, the command fails and changes nothing.
interrupt() {
	local old new now number=0 outcome=killed
	$1
	old=$(state)
	run_until 0 "${@:2}" >/dev/null
	new=$(state) now=$new
	if [ -n "${undone:-}" ]; then
		has "the command fails" "$(cat "$work/said")" "$undone"
		same "and changes nothing" "$new" "$old"
	else
		[ "$new" != "$old" ] || fail "$2 $3 has changed nothing: $(cat "$work/said")"
	fi
	while [ "$outcome" = killed ]; do
		[ "$now" = "$old" ] || $1
		number=$((number + 1))
		outcome=$(run_until $number "${@:2}")
		now=$(state)
		[ "$now" = "$old" ] || [ "$now" = "$new" ] ||
			fail "$2 $3 is half done after request $number: $(diff <(echo "$old") <(echo "$now"); diff <(echo "$new") <(echo "$now"))"
	done
	same "$2 $3 survives the end of its client after each of $((number - 1)) requests" "$outcome $((number > 3)) $now" "ended 1 $new"
}
source_has() { value_of a "SELECT instr(source, '$2') > 0 AS n FROM job JOIN process USING (name, version)
	WHERE name = '$1' AND finished_ms IS NULL AND parent IS NULL"; }

renewal() { value_of a "SELECT version FROM kv WHERE key GLOB '*/anonymous/*'"; }
project_details() {
	source_has shop_db "data-$(renewal)"
	[ "$(renewal)" = "$first_renewal" ] || echo renewed
}
up_plain() { must compose up --json plain.json --wait && first_renewal=$(renewal); }
check_compose() {
	local details=project_details services='"services": {"db": {"image": "box", "command": ["sleep", "1000"],
		"volumes": [{"type": "volume", "target": "/data"}], "deploy": {"update_config": {"monitor": "100ms"}}}}'
	make_busybox_layer
	make_image box.tar '{"StopSignal": "KILL"}' base
	push box.tar library/box:latest
	echo "{\"name\": \"shop\", $services}" >plain.json
	up_plain
	must compose up --json plain.json --wait -V
	same "the new volume has the name that a later up gives it" "$(source_has shop_db "data-$(renewal)")" 1
	interrupt up_plain compose up --json plain.json --wait -V
	interrupt up_plain compose down --project-name shop
}

worker=(--name mail --env "PYTHONPATH=$compose_here/../../../sdk/python" --workflows Mail --token-env STEPS -- python3 -B w.py)
has_old_token() {
	value_of a "SELECT count(*) > 0 AS n FROM allocation AS a JOIN job AS j ON j.id = a.job, secret AS s
		WHERE j.name = 'mail' AND s.name GLOB 'mail.*' AND a.finished_ms IS NULL AND a.placed_ms < s.updated_ms"
}
revoke() { must token revoke "$(value_of a "SELECT name FROM token")"; }
undeploy() {
	is a 0 "SELECT count(*) AS n FROM token" && return
	must secret delete "$(value_of a "SELECT name FROM token")"
	revoke
	must job stop mail
	until_true "the worker has stopped" rests >/dev/null
}
check_deploy() {
	local details=has_old_token
	printf 'import clusterd\nw = clusterd.Worker()\n@w.workflow\nasync def mail(ctx) -> None: pass\nw.run()\n' >w.py
	local writer
	writer=$(of a token create ci --role write 2>/dev/null)
	has "a token still needs the role admin" "$(CLUSTERD_TOKEN=$writer "$CLUSTERCTL" --address "$(address_of a)" deploy "${worker[@]}" 2>&1)" "needs admin"
	same "and the job is refused with it" "$(value_of a "SELECT count(*) AS n FROM process WHERE name = 'mail'")" 0
	revoke
	interrupt undeploy deploy "${worker[@]}"
	interrupt revoke deploy "${worker[@]}"
	undeploy
}

ingress_details() {
	source_has clusterd_ingress 8080
	value_of a "SELECT length(envelope) AS n FROM secret WHERE name GLOB '*:settings'"
}
enable_acme() { must ingress enable "${acme[@]}"; }
check_ingress() {
	local details=ingress_details
	start_pebble 3600
	interrupt enable_acme ingress enable --local --http-port 8080
	undone=reverted interrupt true ingress enable --local --caddy /bin/false
	must ingress disable
}

backup_details() {
	source_has cluster_backup 5h
	value_of a "SELECT instr(source, '5h') > 0 AS n FROM process WHERE name = 'cluster_backup_tool' ORDER BY version DESC LIMIT 1"
}
repository=(--repository "$work/repository" --password-secret pw)
configure() { must backup configure --later "${repository[@]}"; }
check_backup() {
	local details=backup_details
	must secret put pw <<<password
	interrupt configure backup configure --later "${repository[@]}" --time-limit 5h
}

for subject in "${@:3}"; do
	mkdir "$work/$subject" && cd "$work/$subject" && "check_$subject" || exit 1
done
finish
