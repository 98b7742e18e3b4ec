# shellcheck shell=bash disable=SC2034,SC2154 # variables shared with tools/bench/compare
# The CPU time of a worker with this tree's SDK against that with the SDK of release 0.9. Both use this build's node.

python_sdk() { # sdk-0.9|ANOTHER_SYSTEM: prints the directory
	[ "${1:-}" = sdk-0.9 ] && echo "$results/0.9/sdk/python" || echo "$root/sdk/python"
}

node_programs() { # sdk-0.9|ANOTHER_SYSTEM: prints the directory in which the programs import that SDK
	[ "$1" = sdk-0.9 ] && echo "$results/0.9/programs" || echo "$programs"
}

has_released_sdks() {
	mkdir -p "$results/0.9"
	git -C "$root" archive a088b1380d170e7056304de1d5c08f271c84efcf sdk | tar -x -C "$results/0.9" ||
		{ echo "Skipping the SDKs of 0.9: the git history lacks that release" && return 1; }
}

sdk_ratios() { # LANGUAGE py|mjs
	ratios_with_values "SDK of 0.9, $1: worker's microseconds for a function" worker "http "{clusterd,sdk-0.9}" $2"
}

plan_sdk() { prepare_programs sdk python3 && has_released_sdks && sdk_ratios Python py; }

plan_sdk-typescript() {
	prepare_node sdk-typescript && has_released_sdks || return
	ln -sfn "$root/node_modules" "$results/0.9/node_modules"
	cp -r "$programs" "$results/0.9/programs"
	build_typescript_sdk "$results/0.9" "$results/0.9/programs"
	sdk_ratios TypeScript mjs
}
