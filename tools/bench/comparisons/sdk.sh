# shellcheck shell=bash disable=SC2034,SC2154 # variables shared with tools/bench/compare
# The CPU time of a worker with this tree's SDK against that with the SDK of release 0.11. Both use this build's node.

python_sdk() { # [sdk-0.11|ANOTHER_SYSTEM]: prints the search path
	[ "${1:-}" = sdk-0.11 ] && echo "$results/0.11/sdk/python" || echo "$root/sdk/python"
}

node_programs() { # sdk-0.11|ANOTHER_SYSTEM: prints the directory in which the programs import that SDK
	[ "$1" = sdk-0.11 ] && echo "$results/0.11/programs" || echo "$programs"
}

has_released_sdks() {
	mkdir -p "$results/0.11"
	git -C "$root" archive f55b750c14893bb9c4b504ef973bd8c3964cd0e9 sdk | tar -x -C "$results/0.11" ||
		{ echo "Skipping the SDKs of 0.11: the git history lacks that release" && return 1; }
}

sdk_ratios() { # LANGUAGE py|mjs
	ratios_with_values "SDK of 0.11, $1: worker's microseconds for a function" worker "http "{clusterd,sdk-0.11}" $2"
}

plan_sdk() { prepare_programs sdk python3 && has_released_sdks && sdk_ratios Python py; }

plan_sdk-typescript() {
	prepare_node sdk-typescript && has_released_sdks || return
	ln -sfn "$root/node_modules" "$results/0.11/node_modules"
	cp -r "$programs" "$results/0.11/programs"
	build_typescript_sdk "$results/0.11" "$results/0.11/programs"
	sdk_ratios TypeScript mjs
}
