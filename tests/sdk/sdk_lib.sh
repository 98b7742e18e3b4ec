# shellcheck shell=bash
# The parts that the tests of both SDKs share. The arguments of the sourcing script are CLUSTERD and CLUSTERCTL.
# shellcheck disable=SC2034,SC2154 # variables shared with node.sh, nodes.sh and the sourcing script
CLUSTERD=$1 CLUSTERCTL=$2
tests=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
root=$(cd "$tests/../.." && pwd)
# shellcheck source=/dev/null
. "$root/tests/cluster/lib/node.sh"
# shellcheck source=/dev/null
. "$root/tests/cluster/lib/nodes.sh"

skip() {
	[ -z "${CI:-}" ] || fail "$1"
	echo "skipped: $1"
	exit 77
}

quietly() { "$@" >"$work/output" 2>&1 || { cat "$work/output" && fail "$*"; }; }

# Points the SDKs at the cluster, with the leader first.
start_cluster() {
	local name
	start a --expect 3
	for name in b c; do start "$name" --expect 3 --join "$(address_of a)"; done
	until_true "a leader is elected" agree a b c
	until_true "all three vote" voters_are 3 a
	export_urls
}

# Appends a node's URL, or with CLUSTERD_TEST_NGINX that of a proxy in front of it.
add_url() {
	local url proxy
	url=$(head -n 1 "$work/$1/http-endpoint")
	if [ -n "${CLUSTERD_TEST_NGINX:-}" ]; then
		proxy=$work/nginx-${url##*:}
		[ -d "$proxy" ] || { python3 -B "$root/tests/http/nginx.py" "${url##*:}" "$proxy" & }
		until_true "nginx is in front of $1" test -s "$proxy/pid"
		url=$(cat "$proxy/url")
	fi
	CLUSTERD_URL+=${CLUSTERD_URL:+,}$url
}

export_urls() {
	local name
	CLUSTERD_URL=
	for name in "$leader" $(others_of "$leader"); do add_url "$name"; done
	CLUSTERD_TOKEN=$(cat "$work/a/token")
	export CLUSTERD_URL CLUSTERD_TOKEN
}

find_fourth() {
	fourth=$(of a sql "SELECT id FROM pi_instance WHERE process = 'TotalWords' ORDER BY id LIMIT 1 OFFSET 3" -o jsonl | tr -dc 0-9)
	[ -n "$fourth" ]
}

# run_example INTERPRETER EXTENSION: runs examples/sdk, copied to the current directory, while the leader is killed.
run_example() {
	local worker client survivor fourth
	cp "$root"/examples/sdk/* .
	until_true "the nodes agree on the leader" agree a b c
	export_urls
	# The fourth workflow waits for a signal, so the client cannot finish before the leader is killed.
	sed -i 's/^  \(Sum(.*\)/  total = \1\n  if total == 6 { signal("total") as Number } else { total }/' words.flow
	quietly of a process register words.flow
	"$1" "worker.$2" 2>"$work/worker.log" &
	worker=$!
	"$1" "client.$2" 25 >"$work/results" &
	client=$!
	until_true "the example starts its fourth workflow" find_fourth
	kill -0 $client || fail "the example finished before the leader was killed"
	kill_member "$leader"
	survivor=$(others_of "$leader" | cut -d ' ' -f 1)
	quietly of "$survivor" workflow signal "$fourth" total 6
	wait $client || fail "the client failed"
	same "every result is right" "$(cat "$work/results")" "$(seq 3 27)"
	same "each workflow was started once" \
		"$(of "$survivor" sql "SELECT count(*) AS n FROM pi_instance WHERE process = 'TotalWords'" -o jsonl)" '{"n":25}'
	kill -TERM $worker
	wait $worker || fail "the worker did not stop cleanly: $(cat "$work/worker.log")"
	ok "the worker stops on SIGTERM"
}

# run_pytest ARGUMENT...: runs pytest with the Python SDK of the source tree, and the daemon in CLUSTERD_PROGRAM.
run_pytest() {
	local python=${CLUSTERD_PYTHON:-python3}
	"$python" -c 'from importlib.util import find_spec; assert find_spec("pytest")' 2>/dev/null || skip "run tools/bootstrap --python"
	CLUSTERD_PROGRAM=$CLUSTERD PYTHONPATH=$root/sdk/python PYTHONDONTWRITEBYTECODE=1 \
		PYTEST_DISABLE_PLUGIN_AUTOLOAD=1 "$python" -m pytest -q -p no:cacheprovider "$@" || fail "pytest"
}

# run_scenarios COMMAND: runs the shared scenarios, which start three nodes of their own, with COMMAND as the worker.
run_scenarios() {
	SCENARIO_WORKER=$1 run_pytest "$tests/test_scenarios.py" "$tests/test_applications.py"
	ok "the scenarios give the same results while workers and the leader are killed"
}

# run_generated COMMAND: the same for test_generated.py and test_accepted.py.
run_generated() {
	SCENARIO_WORKER=$1 run_pytest "$tests/test_generated.py" "$tests/test_accepted.py"
	ok "generated functions do what the model says, and generated values arrive equal or are refused"
}
