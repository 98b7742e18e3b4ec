#!/bin/bash
# clusterctl waits for a node that syncs a large upload for longer than the default timeout of 10 s.
#   slow_upload.sh CLUSTERD CLUSTERCTL SLOW_SYNC_LIBRARY
CLUSTERD=$1 CLUSTERCTL=$2 library=$3
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
cd "$work" || exit 1

size=2000003
head -c $size /dev/urandom >large
head -c $size /dev/urandom >other
echo 12000 >delay
SLOW_SYNC_FILE=$work/delay SLOW_SYNC_SIZE=$size LD_PRELOAD=$library ASAN_OPTIONS=${ASAN_OPTIONS:-}:verify_asan_link_order=0 \
	"$CLUSTERD" --data-dir "$data" --listen 127.0.0.1:0 --name test >node.log 2>&1 &
ctl status --wait >/dev/null || fail "the node does not get ready"

began=$SECONDS
has "the upload is confirmed" "$("$CLUSTERCTL" --data-dir "$data" file put large 2>&1)" "\"size\":$size"
[ $((SECONDS - began)) -gt 10 ] || fail "the sync was not slow"
"$CLUSTERCTL" --data-dir "$data" --timeout 500ms file put other 2>/dev/null
same "--timeout still limits the wait" $? 4
finish
