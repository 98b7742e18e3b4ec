#!/bin/bash
# A task that the last release has started goes on writing its log after an upgrade, and this build reads all of it.
#   running_logs.sh RELEASE CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables shared with the sourced files
CLUSTERD=$2 CLUSTERCTL=$3
old=$(CLUSTERD_TEST_JOBS=1 "$(dirname "$0")/../../tools/released-build" "$1" clusterd) || exit 1
for library in node nodes; do
	# shellcheck source=/dev/null
	. "$(dirname "$0")/../cluster/lib/$library.sh"
done
prints() { [ "$(of a logs talker "${@:2}" | sed 's/.* | //' | xargs)" = "$1" ]; } # LINES OPTION...

cat >"$work/talker.flow" <<'END'
job talker { type = service  exec = ["sh", "-c", "echo before; until [ -e go ]; do sleep 0.1; done; echo after; exec sleep 600"] }
END
CLUSTERD=$old/src/daemon/clusterd start a
of a status --wait >/dev/null
of a job run "$work/talker.flow" >/dev/null
until_true "the task writes a line" prints before
stop_member a || fail "the old node did not stop cleanly"
restart a
until_true "this build reads that line" prints before
touch "$work/a/allocations/1/work/go"
until_true "and the line that the old supervisor writes next" prints "before after"
prints after --grep aft --since 1h || fail "a search by text and time does not find it"
of a job stop talker --wait >/dev/null
finish
