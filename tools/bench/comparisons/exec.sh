# shellcheck shell=bash disable=SC2034,SC2154 # variables shared with tools/bench/compare
# What a step adds to the cost of its program: one workflow of many `exec` steps, against xargs with the same program.

exec_steps=2000

measure_exec() { # xargs|build|release: the latency is that of all steps
	local started cpu=''
	if [ "$1" = xargs ]; then
		started=$(now_ms)
		# A step has no locale to load either.
		seq "$exec_steps" | LC_ALL=C xargs -P"$(nproc)" -n 1 /bin/echo >/dev/null || fail "xargs fails"
	else
		use_build "$1"
		start_node_of_user
		cat >steps.flow <<-END
			process Echo(n: Number) -> Number { exec = ["/bin/echo", n] retries = 0 }
			workflow Main() -> [Number] { each n in range($exec_steps) { Echo(n) } }
		END
		cpu=$(servers_cpu_us) started=$(now_ms)
		ctl run steps.flow >/dev/null 2>>node.log || fail "the workflow fails"
	fi
	local ms=$(($(now_ms) - started))
	echo "$((exec_steps * 1000 / ms)) $ms ${cpu:+$((($(servers_cpu_us) - cpu) / exec_steps))}"
}

plan_exec() {
	ratio "xargs -P$(nproc): ms for $exec_steps exec steps" latency "exec build" "exec xargs"
}
