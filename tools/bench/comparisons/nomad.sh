# shellcheck shell=bash disable=SC2034,SC2154 # variables shared with tools/bench/compare
# One batch job of short tasks, against Nomad. The CPU time includes the tasks and the processes that supervise them.

# Nomad would change the host's cgroups. It gets an empty directory in their place, and another user id than root.
nomad_command() {
	env -i PATH="$PATH" HOME="$PWD" unshare --mount sh -c 'mount -t tmpfs none /sys/fs/cgroup && exec "$@"' sh \
		unshare --user --map-user=65534 --map-group=65534 nomad "$@"
}

nomad_get() { curl -sf "http://127.0.0.1:4646/v1/$1"; }
nomad_is_ready() { [[ $(nomad_get nodes) == *'"Status":"ready"'* ]]; }
nomad_completed() { [[ $(nomad_get job/many/summary) == *"\"Complete\":$tasks,"* ]] || { sleep 0.05 && false; }; }
clusterd_is_ready() { [ "$(ctl sql 'SELECT count(*) AS n FROM node WHERE cpu > 0' -o jsonl)" = '{"n":1}' ]; }

measure_tasks() { # nomad|build: the latency is that of the whole job
	local started cpu
	if [ "$1" = nomad ]; then
		nomad_command agent -config "$root/tools/bench/nomad/agent.hcl" -data-dir "$data" >>node.log 2>&1 &
		wait_for "Nomad is ready" nomad_is_ready
		nomad_command job run -output -var "count=$tasks" "$root/tools/bench/nomad/many.hcl" >job.json ||
			fail "Nomad cannot parse the job"
		cpu=$(servers_cpu_us) started=$(now_ms)
		curl -sSf -d @job.json http://127.0.0.1:4646/v1/jobs >/dev/null || fail "Nomad refuses the job"
		patience=300 wait_for "Nomad completes the tasks" nomad_completed
	else
		use_build build
		start_node
		wait_for "the node reports its resources" clusterd_is_ready
		echo "job many { type = batch  exec = [\"/bin/true\"]  count = $tasks }" >many.flow
		cpu=$(servers_cpu_us) started=$(now_ms)
		ctl job run many.flow --wait >/dev/null 2>>node.log || fail "the job fails"
	fi
	awk -v tasks="$tasks" -v ms=$(($(now_ms) - started)) -v cpu=$(($(servers_cpu_us) - cpu)) \
		'BEGIN { print tasks * 1000 / ms, ms, cpu / tasks }'
}

plan_nomad() {
	needs nomad "install it from HashiCorp or conda-forge" nomad curl || return
	ratio "Nomad: tasks/s, $tasks tasks" rate "tasks build" "tasks nomad"
}
