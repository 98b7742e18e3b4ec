# shellcheck shell=bash
# For the tests of `clusterctl dev`: a project directory with a shell script as its worker, and ways to start and stop dev.
# shellcheck source=../lib/node.sh
. "$(dirname "${BASH_SOURCE[0]}")/../lib/node.sh"
unset CLUSTERD_DATA_DIR CLUSTERD_ADDRESS CLUSTERD_URL CLUSTERD_PROGRAM
export CLUSTERD_LISTEN=127.0.0.1:0 STARTS=$work/starts
log=$work/dev.log
mkdir "$work/project"
cd "$work/project" || exit 1

# Writes a worker that runs CODE, records its pid in $STARTS, and waits.
write_worker() { # [CODE]
	# shellcheck disable=SC2016 # for the worker's shell
	printf '%s\n' "${1:-}" 'echo $$ >>"$STARTS"' 'while :; do sleep 1; done' >worker.sh
}
start_dev() { # ARGUMENT...
	: >"$STARTS"
	: >"$log"
	"${program:-$CLUSTERCTL}" dev "$@" >>"$log" 2>&1 &
	dev=$!
}
stop_dev() {
	kill -INT "$dev"
	wait "$dev" || fail "dev ended with code $?"
}
said() { grep -qF -e "$1" "$log"; }
starts() { wc -l <"$STARTS"; }
has_started() { [ "$(starts)" -ge "$1" ]; }
worker_pid() { tail -n 1 "$STARTS"; }
node_pid() { cat clusterd-data/lock; }
# An orphan may stay a zombie, if the first process of a container does not collect it.
are_gone() { # PID...
	local pid
	for pid in "$@"; do
		! grep -qs '^State:.[^Z]' "/proc/$pid/status" || return 1
	done
}
