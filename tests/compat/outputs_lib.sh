# shellcheck shell=bash
# Shared by generate_outputs.sh and stored_outputs.sh.
# shellcheck disable=SC2034,SC2154 # variables shared with the sourced files
# shellcheck source=/dev/null
. "$(dirname "$0")/cluster_lib.sh"
# shellcheck source=/dev/null
. "$compat/functions_lib.sh"
patience=60
! since 0.11 || export COMPAT_WHOLE_ROWS=1 # The SDKs now refuse to send a field that cannot be read.

start_carriers() { # released|current NODE
	install_sdks "$1"
	cp "$compat"/carried.{py,js} "workers/$1"
	CLUSTERD_DATA_DIR=$work/$2 "$python" -B "workers/$1/carried.py" 2>>python.log &
	workers+=($!)
	CLUSTERD_DATA_DIR=$work/$2 node "workers/$1/carried.js" 2>>javascript.log &
	workers+=($!)
}
