# Removes everything that the operator has made, and compares the machines and the catalog with what they were at first.
# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # code for wait_until; variables that are shared with the other files

# These tables are meant to outlast what they describe.
lasting_tables=(
	process unit file private_file build released_version reverted_version job_setting definition_reference # definitions, for a revert
	task_request # a part of each definition that has run
	project project_revision project_service expired_job image
	audit workflow_activity kv_change idempotency_key session # each has a retention of its own
	network_tunnel node_restart meta setting
	node secret kv network_address # count_rows names their rows, or a part of them
	stored_file                    # see list_file_records
)
# The node's own state, whose size has bounds of its own.
lasting_files='^(log/|catalog\.db|backups/|task-.*-port$|servers$|step-logs/removed$|usage/|allocations/(token-key|network/(key|key-seed|resolv.conf|.*-lock))$)'
# These are removed after a time that only a restart of the daemon can shorten.
kept_files='(images|programs|allocations/(ended|cache)|step-logs)/'
memory_allowance=$((48 << 10)) # KiB; SQLite alone may cache 32 MiB
: >"$work/needed"              # the stored files that the catalog refers to

# `ingress disable` keeps the certificates, and the address of a service is freed when the range is full.
# The inputs of a service's last image outlast `compose down`, as a builder's cache does. So does a project's own key.
count_rows() {
	local tables
	tables=$(values "SELECT group_concat('SELECT ''rows of ' || name || ': '' || count(*) AS value FROM ' || name || ' HAVING count(*)',
		' UNION ALL ') AS value FROM sqlite_master WHERE type = 'table' AND name NOT GLOB 'guard_*' AND name NOT GLOB 'sqlite_*'
		AND instr(' ${lasting_tables[*]} ', ' ' || name || ' ') = 0")
	values "$tables UNION ALL SELECT 'node ' || name FROM node WHERE state <> 'left'
		UNION ALL SELECT 'secret ' || name FROM secret WHERE name NOT GLOB 'ingress:*'
		UNION ALL SELECT 'key ' || key FROM kv WHERE key NOT GLOB 'clusterd/builds/*' AND key NOT GLOB 'clusterd/compose-mode/*'
		UNION ALL SELECT 'address of allocation ' || owner FROM network_address WHERE kind = 'task'"
}
# A record lasts as long as its file is needed, and then until the time that it names.
list_file_records() {
	values "SELECT 'record of programs/' || hash_prefix AS value FROM stored_file
		WHERE coalesce(kept_until_ms, 0) < ${EPOCHSECONDS}000" | grep -vFf <(grep -oE '^programs/.{32}' "$work/needed")
}
describe_machine() { # NAME
	# A daemon keeps the one process that starts its supervisors.
	on_machine "$1" ps -eo comm= | sed '/^ps$/d; 0,/^clusterd-start$/{//d}; s/^/process /'
	cut -d ' ' -f 5 "/proc/${init_of[$1]}/mountinfo" | grep -vE "^$networks/|^$work/podman" | sed 's/^/mount /'
	inside "$1" sh -c 'ip -o link | cut -d " " -f 2 | cut -d @ -f 1; ip route; ip rule; nft -s list ruleset; iptables -S' 2>/dev/null |
		sed 's/^/network /'
	find "$work/$1" -maxdepth 3 \( ! -type d -o -path "$work/$1/*/*/*" \) -printf '%P\n' | grep -vE "$lasting_files" |
		grep -vxFf "$work/needed" | sed 's/^/file /'
	find "$work/$1-volumes" -mindepth 2 -maxdepth 2 -printf 'volume %P\n'
}
take_inventory() { # NAME
	local name
	{
		count_rows
		list_file_records
		for name in "${machines[@]}"; do describe_machine "$name" | sed "s/^/$name: /"; done
	} 2>&1 | sort >"$work/inventory.$1"
	[ "$1" != before ] || memory_before=$(memory_of a)
}
memory_of() { awk '$1 == "RssAnon:" { print $2 }' "/proc/$(daemon_of "$1")/status"; }

for_each() { # SQL ARGUMENT...: runs the command with the words of each row
	local row
	while read -r row; do
		# shellcheck disable=SC2086 # the words of the row
		must "${@:2}" $row
	done < <(values "$1")
}
clean_up() {
	local volumes
	kill "$watcher"
	# The client's last orders may be unfinished.
	wait_until "recovery: all orders finish" is a 0 "\"SELECT count(*) AS n FROM pi_instance WHERE state <> 'completed' AND state <> 'cancelled'\""
	must compose down --volumes
	must job stop quotes --wait
	must job stop cluster_backup
	must ingress disable
	# What an interrupted restore has kept.
	volumes=$(clusterctl volume list -o jsonl | python3 -c 'import json, sys
for line in sys.stdin: print("{job} {name} --task {task} --node {node}".format(**json.loads(line)))')
	# shellcheck disable=SC2086 # the words of the line
	[ -z "$volumes" ] || while read -r line; do must volume delete $line; done <<<"$volumes"
	for_each "SELECT id FROM node WHERE state = 'failed'" member remove # those that were replaced
	for_each "SELECT name FROM secret WHERE name NOT GLOB 'ingress:*'" secret delete
	for_each "SELECT name FROM token" token revoke
	must kv delete --prefix cluster_backup/
	must setting set retention 1s
}

is_as_before() { # PATTERN of what to ignore
	take_inventory after
	diff <(grep -vE "$1" "$work/inventory.before") <(grep -vE "$1" "$work/inventory.after") | sed -n 's/^>/  left:/p; s/^</  gone:/p' >"$work/difference"
	[ ! -s "$work/difference" ]
}
until_as_before() { # PATTERN
	local deadline=$((SECONDS + 120 * slowness))
	until is_as_before "$1"; do
		[ $SECONDS -lt $deadline ] || fail "leftovers: after cleaning up, $(wc -l <"$work/difference") things differ:"$'\n'"$(head -n 40 "$work/difference")"
		sleep 3
	done
}
check_leftovers() {
	local name
	until_as_before "^(.: file|record of) $kept_files"
	for name in "${machines[@]}"; do
		say "  the daemon of $name has $(memory_of "$name") KiB, and began with $memory_before"
		[ "$(memory_of "$name")" -le $((memory_before + memory_allowance)) ] ||
			fail "leftovers: the daemon of $name has grown from $memory_before to $(memory_of "$name") KiB"
	done
	must snapshot save "$work/last.db" --with-files
	find "$work/last.db.files" -type f -printf 'programs/%f\n' >"$work/needed"
	export CLUSTERD_IMAGE_KEPT=1s CLUSTERD_PROGRAM_KEPT=1s CLUSTERD_LOG_KEPT=1s
	for name in "${machines[@]}"; do restart_daemon "$name"; done
	until_as_before '^$'
}
