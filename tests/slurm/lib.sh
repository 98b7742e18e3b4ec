# shellcheck shell=bash disable=SC2034,SC2154 # variables of the sourced files
# The scripts beside this file source it with the arguments CLUSTERD CLUSTERCTL. It gives them the users alice and bob in
# a mount namespace, and Slurm's commands in $work/bin.
if [ -z "${SLURM_TEST_NAMESPACE:-}" ]; then
	{ [ "$(id -u)" = 0 ] && unshare --mount true 2>/dev/null; } || { echo "skipped: only root can make the users" && exit 77; }
	SLURM_TEST_NAMESPACE=1 exec unshare --mount "$BASH" "$0" "$@"
fi
CLUSTERD=$1 CLUSTERCTL=$2
slurm_tests=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
# shellcheck source=/dev/null
. "$slurm_tests/../cluster/lib/node.sh"
# shellcheck source=/dev/null
. "$here/nodes.sh"
# shellcheck source=/dev/null
. "$slurm_tests/users.sh"
umask 022
{ chmod 755 "$work" && mkdir "$work/bin" && cp "$CLUSTERCTL" "$work/bin" && make_users "$work"; } || fail "cannot make the users"
"$work/bin/clusterctl" slurm install "$work/bin" >/dev/null || fail "the commands are not installed"

# start_cluster NAME…: starts the nodes with the options in $offers, and makes the users' tokens.
start_cluster() {
	local name
	start "$1" --http off "${offers[@]}"
	of "$1" status --wait >/dev/null || fail "the first node does not get ready"
	for name in "${@:2}"; do start "$name" --http off --join "$(address_of "$1")" "${offers[@]}"; done
	until_true "all nodes vote" voters_are $# "$1"
	until_true "all nodes take tasks" nodes_are $# "$1"
	TOKEN_ALICE=$(of "$1" token create alice --role submit --user alice)
	TOKEN_BOB=$(of "$1" token create bob --role submit --user bob)
	CLUSTERD_ADDRESS=$(for name; do address_of "$name"; done | paste -sd ,)
	export TOKEN_ALICE TOKEN_BOB CLUSTERD_ADDRESS
}
nodes_are() { [ "$(of "$2" sql "SELECT count(*) FROM node WHERE cpu > 0" | tail -n 1 | xargs)" = "$1" ]; }

become() { # USER TOKEN COMMAND…
	cd "$work/home/$1" && exec setpriv --reuid "$1" --regid "$1" --init-groups env -i HOME="$PWD" USER="$1" LANG=C.UTF-8 \
		PATH="$work/bin:${more_path:-}/usr/bin:/bin" CLUSTERD_ADDRESS="$CLUSTERD_ADDRESS" CLUSTERD_TOKEN="$2" "${@:3}"
}
become_alice() { become alice "$TOKEN_ALICE" "$@"; }
bob() { (become bob "$TOKEN_BOB" "$@"); }
alice() { (become_alice "$@"); }
succeeds() { # WHAT COMMAND…
	"${@:2}" >"$work/said" 2>&1 || fail "$1: $(cat "$work/said")"
	ok "$1"
}
