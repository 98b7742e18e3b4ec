#!/bin/bash
# A version of a job that release 0.11 has stored keeps all of the role `write`, and the next version does not.
#   task_tokens.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034 # variables shared with the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
released=$("$(dirname "$0")/../../tools/released-build" 0.11 clusterd) || exit
for library in node nodes; do
	# shellcheck source=/dev/null
	. "$(dirname "$0")/../cluster/lib/$library.sh"
done
cd "${work:?}" || exit 1

define() { # The argument is the path by which its task registers a file.
	echo "job ci { retries = 0  files = [\"inner.flow\"]
		exec = [\"$CLUSTERCTL\", \"process\", \"register\", \"$1\"] }" >ci.flow
}
register() { of a process register ci.flow >/dev/null || fail "cannot register the job"; }
start_again() { stop_member a && restart a && of a status --wait >/dev/null; }
is_upgraded() { of a sql "SELECT 'yes' AS upgraded FROM meta WHERE key = 'machine_version' AND value + 0 >= 13" | grep -q yes; }
attempt() {
	local id
	id=$(of a job dispatch ci)
	if of a job wait "$id" >/dev/null 2>&1; then echo allowed; else of a job logs "$id" --stderr; fi
}

echo 'workflow Inner() -> Number { 1 }' >inner.flow
define inner.flow
CLUSTERD=$released/src/daemon/clusterd start a
of a status --wait >/dev/null
register
start_again
until_true "the cluster is upgraded" is_upgraded
register
start_again
same "the stored version can register, also after a restart" "$(attempt)" allowed

define ./inner.flow
has "the plan names the job" "$(of a job plan ci.flow 2>&1)" "tasks of job ci will no longer be able to register"
register
start_again
has "the next version cannot register" "$(attempt)" "access = write"
finish
