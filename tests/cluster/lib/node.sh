# For the scripts beside it: a node of their own in a temporary directory, and words to check with. Source it with CLUSTERD and
# CLUSTERCTL set.
set -u
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
place=${TMPDIR:-/tmp}
work=$(mktemp -d "$place/clusterd-test.XXXXXX")
export TMPDIR=$work # what is killed leaves its files there
export XDG_CONFIG_HOME=$work/config # a secret of its own: nothing is left in anybody's home
# Tests share the processors, and a node that waits for one must not be taken for dead. Tests of elections set the default, 250ms.
export CLUSTERD_ELECTION_TIMEOUT=${CLUSTERD_ELECTION_TIMEOUT:-2s}
slowness=${CLUSTERD_TEST_SLOWNESS:-1} # multiplies each deadline whose expiry is a failure
data=$work/data
node=
passed=0

cleanup() {
	for pid in $(jobs -p); do
		kill -9 $(cat "/proc/$pid/task/$pid/children" 2>/dev/null) 2>/dev/null
		kill -9 "$pid" 2>/dev/null
	done
	wait 2>/dev/null
	# Tasks outlive their node, but not their supervisor.
	for pid in $(grep -lszxF -e --supervise-1 /proc/[0-9]*/cmdline | xargs -r grep -lsaF "$work/" | cut -d / -f 3); do
		kill -9 "$pid" 2>/dev/null
	done
	rm -rf "$work"
}
trap cleanup EXIT

fail() {
	echo "FAILED: $*" >&2
	tail -v -n 20 "$work"/*.log 2>/dev/null | cut -c 1-300 >&2
	exit 1
}

start_node() {
	"$CLUSTERD" --data-dir "$data" --listen 127.0.0.1:0 --name test "$@" >>"$work/node.log" 2>&1 &
	node=$!
	ctl status --wait >/dev/null || fail "the node does not get ready"
}
stop_node() {
	kill -TERM "$node"
	wait "$node" || fail "the node did not stop as it should"
	node=
}
kill_node() {
	kill -9 "$node"
	wait "$node" 2>/dev/null
	node=
}
ctl() { "$CLUSTERCTL" --data-dir "$data" --timeout $((60 * slowness))s "$@"; }
# The file may be a little behind what was answered; a question to the node, when there is one, brings it up to that.
sql() {
	[ -z "$node" ] || "$CLUSTERCTL" --data-dir "$data" --timeout $((5 * slowness))s sql "SELECT 1" >/dev/null 2>&1
	sqlite3 -readonly "$data/catalog.db" "$1"
}

ok() {
	passed=$((passed + 1))
	echo "ok - $1"
}
# same WHAT GOT EXPECTED
same() {
	[ "$2" = "$3" ] || fail "$1: got
$2
instead of
$3"
	ok "$1"
}
# has WHAT TEXT PART
has() {
	case $2 in
	*"$3"*) ok "$1" ;;
	*) fail "$1: $2 does not have: $3" ;;
	esac
}
# Runs a command until it succeeds, for up to 20 s, or as many as $patience says.
until_true() {
	local what=$1 deadline=$((SECONDS + ${patience:-20} * slowness)) until_pause=0
	shift
	until "$@"; do
		[ $SECONDS -lt $deadline ] || fail "$what: not within $((${patience:-20} * slowness)) s"
		# Each try starts programs, so quick polling would take the CPU from what it waits for.
		[ $until_pause -ge 30 ] || until_pause=$((until_pause + 3))
		sleep ${until_pause}e-2
	done
	ok "$what"
}
# Whether an optional program is installed. If not, reports the checks that need it as skipped.
installed() { command -v "$1" >/dev/null || { echo "skipped: $1 is not installed" && false; }; }
can_sandbox() { "$here/../../can_sandbox" "$@"; }
finish() { echo "$passed passed, 0 failed"; }
