#!/bin/bash
# A worker that is deployed during an upgrade from release 0.2 waits, whichever server leads, and works afterwards.
# tools/checks/upgrade.sh runs this.
#   older_leader.sh BUILD RELEASED_BUILD
# shellcheck disable=SC2034,SC2154 # variables shared with the sourced files
CLUSTERD=$1/src/daemon/clusterd CLUSTERCTL=$1/tools/clusterctl/clusterctl
released=$2/src/daemon/clusterd
sdk=$(cd "$(dirname "$0")/../../sdk/python" && pwd)
for library in node nodes; do
	# shellcheck source=/dev/null
	. "$(dirname "$0")/../cluster/lib/$library.sh"
done

CLUSTERD=$released start old --http off
of old status --wait >/dev/null
start new --http 127.0.0.1:0 --join "$(address_of old)"
of new status --wait >/dev/null
start third --http off --join "$(address_of old)"
until_true "all servers vote" voters_are 3 new

leads() { of new leader transfer "$1" >/dev/null 2>&1; [ "$(status_field new leader)" = "$1" ]; }
until_true "old leads" leads old
has "a request that the leader lacks names it" "$(of new node holdings new 2>&1)" "the leader old runs an older version"
for leader in old new; do
	until_true "$leader leads" leads "$leader"
	CLUSTERD_DATA_DIR=$work/new PYTHONPATH=$sdk python3 -B -c "import clusterd
worker = clusterd.Worker()
@worker.workflow
async def under_$leader(ctx): return 7
worker.run()" >"$work/$leader.out" 2>&1 &
	until_true "a worker says that it waits" grep -q "until all servers are upgraded" "$work/$leader.out"
done

stop_member old
restart old --http off
returns() { [ "$(of new workflow start "$1" --wait 2>/dev/null)" = 7 ]; }
for leader in old new; do
	patience=60 until_true "the worker that came while $leader led runs its function" returns "Under${leader^}"
done
finish
