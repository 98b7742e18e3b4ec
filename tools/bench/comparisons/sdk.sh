# shellcheck shell=bash disable=SC2034,SC2154 # variables shared with tools/bench/compare
# The CPU time of a worker with this tree's SDK against that with the SDK of release 0.11. Both use this build's node.
# The same with and without msgspec.

python_sdk() { # sdk-0.11|fast|ANOTHER_SYSTEM: prints the search path
	case ${1:-} in
	sdk-0.11) echo "$results/0.11/sdk/python" ;;
	fast) echo "$root/sdk/python" ;;
	*)
		mkdir -p "$results/plain" && echo 'raise ModuleNotFoundError' >"$results/plain/msgspec.py"
		echo "$root/sdk/python:$results/plain"
		;;
	esac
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

plan_fast() {
	local tuned="http fast py 50000"
	prepare_programs fast python3 || return
	python3 -c 'import msgspec' 2>/dev/null || { echo "Skipping fast: pip install msgspec" && return 1; }
	ratios_with_values "With msgspec and without: worker's microseconds" worker "http "{fast,clusterd}" py"
	has_python_restate || return
	http_ratios "Restate, Python with msgspec and threshold:" "$tuned" "$(with_settings "http restate py" tuned default)"
}
