# For the scripts that run in a virtual machine of tools/checks/systemd.sh.
# shellcheck shell=bash
passed=0 failed=0

ctl() { clusterctl --data-dir /var/lib/clusterd --timeout 120s "$@"; }
value() { ctl sql "$1" 2>/dev/null | tail -n +2 | xargs; }
# check WHAT EXPECTED COMMAND...: waits until the command's output matches the pattern EXPECTED.
check() {
	local got deadline=$((SECONDS + ${patience:-180}))
	# shellcheck disable=SC2053 # a pattern
	until got=$("${@:3}" 2>&1) && [[ $got == $2 ]]; do
		if [ $SECONDS -ge $deadline ]; then
			echo "FAILED: $1: expected $2, got: $got"
			failed=$((failed + 1))
			return
		fi
		sleep 2
	done
	echo "ok - $1"
	passed=$((passed + 1))
}
run() { # NAME SETTINGS SCRIPT
	printf '%s\n' "$3" >"$1.sh"
	echo "job $1 { retries = 0 $2 files = [\"$1.sh\"] exec = [\"sh\", \"$1.sh\"] }" >"$1.flow"
	ctl job run "$1.flow" >/dev/null
}
outcome() { value "SELECT a.state, a.error FROM allocation a JOIN job j ON j.id = a.job WHERE j.name = '$1'"; }
