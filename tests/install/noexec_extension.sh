#!/bin/bash
# An extension on a file system that is mounted with noexec is refused, and the error names the option.
#   noexec_extension.sh CLUSTERD CLUSTERCTL EXTENSION
unshare --mount true 2>/dev/null || { echo "skipped: cannot create a mount namespace" && exit 77; }
CLUSTERCTL=$2
. "$(dirname "$0")/../cluster/lib/node.sh"

mkdir "$work/lib"
# shellcheck disable=SC2016 # for the inner shell
unshare --mount sh -c 'mount -t tmpfs -o noexec tmpfs "$1" && cp "$2" "$1/own.so" && shift 2 && exec "$@"' sh "$work/lib" "$3" \
	"$1" --data-dir "$data" --listen 127.0.0.1:0 --extension-dir "$work/lib" 2>"$work/node.log" &
ctl status --wait >/dev/null || fail "the node does not start"
has "the error names the cause" "$(ctl extension load own 2>&1)" "mounted with noexec"
finish
