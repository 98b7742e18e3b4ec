# shellcheck shell=bash disable=SC2034,SC2154 # variables shared with tools/bench/compare
# The CPU time of a worker with this tree's SDK against that with the SDK of release 0.9. Both use this build's node.
# The same with and without the extension of the Python SDK.

python_sdk() { # sdk-0.9|speedups|ANOTHER_SYSTEM: prints the search path
	case ${1:-} in
	sdk-0.9) echo "$results/0.9/sdk/python" ;;
	speedups) echo "$root/sdk/python:$results/speedups" ;;
	*) echo "$root/sdk/python" ;;
	esac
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

plan_speedups() {
	local tuned="http speedups py 50000"
	prepare_programs speedups python3 || return
	cp -r "$root/sdk/python-speedups" "$results/source"
	/usr/bin/python3 -m pip install --quiet --root-user-action ignore --no-index --no-build-isolation \
		--target "$results/speedups" "$results/source" ||
		{ echo "Skipping speedups: run tools/bootstrap --python" && return 1; }
	ratios_with_values "With the extension and without: worker's microseconds" worker "http "{speedups,clusterd}" py"
	has_python_restate || return
	http_ratios "Restate, Python with extension and threshold:" "$tuned" "$(with_settings "http restate py" tuned default)"
}
