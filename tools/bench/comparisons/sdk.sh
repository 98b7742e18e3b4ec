# shellcheck shell=bash disable=SC2034,SC2154 # variables shared with tools/bench/compare
# The CPU time of a Python worker with this tree's SDK against that with the SDK of release 0.5. Both use this build's node.

python_sdk() { # sdk-0.5|ANOTHER_SYSTEM: prints the directory
	[ "${1:-}" = sdk-0.5 ] && echo "$results/sdk/python" || echo "$root/sdk/python"
}

plan_sdk() {
	prepare_programs sdk python3 || return
	git -C "$root" archive 2bb845ac6e018dc3bb505ad940a03cd8576782cc sdk/python | tar -x -C "$results" ||
		{ echo "Skipping sdk: the git history lacks release 0.5" && return 1; }
	ratio "SDK of 0.5, Python: worker's microseconds for a function" worker "http "{clusterd,sdk-0.5}" py"
	ratio "SDK of 0.5, Python: worker's microseconds for a task" worker "plain_tasks py "{clusterd,sdk-0.5}" 16"
}
