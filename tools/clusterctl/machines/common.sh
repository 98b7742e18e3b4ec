# shellcheck shell=sh disable=SC2154 # clusterctl puts the settings above this
# Runs as root on the machine. It finishes its work if the connection is lost, and can be run again after any interruption.
set -eu
trap '' HUP PIPE
umask 022
export LC_ALL=C DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 PATH=/usr/sbin:/usr/bin:/sbin:/bin

say() { printf '%s: %s\n' "$(uname -n)" "$*" >&2 || :; }
failure=77 # tells clusterctl that nothing was changed; a script sets it to 1 before its first change
fail() { say "$@" && exit $failure; }
ctl() { clusterctl --data-dir "$data" "$@"; }
status_of() { ctl status -o json 2>/dev/null | sed -n "s/.*\"$1\":\"\([^\"]*\)\".*/\1/p"; }
# Prints the version of the package, if it is completely installed.
installed() { dpkg-query -W -f '${db:Status-Status} ${Version}' clusterd 2>/dev/null | sed -n 's/^installed //p'; }

# Shows a command's output only if it fails.
quietly() {
	"$@" >/run/clusterd-machine.log 2>&1 && return
	tail -n 20 /run/clusterd-machine.log >&2 || :
	fail "failed: $*"
}

apt_install() {
	[ -z "$(dpkg --audit; ls /var/lib/dpkg/updates)" ] || dpkg --force-confold --configure -a >/dev/null 2>&1 || :
	[ -n "${updated:-}" ] || (quietly apt-get update) || say "continuing with the package lists that apt has"
	updated=yes
	quietly apt-get install -y --no-install-recommends --no-remove -o DPkg::Lock::Timeout=600 \
		-o Dpkg::Options::=--force-confold "$@"
}

package_version() {
	[ "$(dpkg-deb -f clusterd.deb Package 2>/dev/null)" = clusterd ] || fail "--package is not a Debian package of clusterd"
	dpkg-deb -f clusterd.deb Version
}

await_node() {
	ctl --timeout "$patience" status --wait >/dev/null && return
	journalctl -u clusterd --no-pager -n 10 -o cat >&2 || :
	fail "the node did not become ready; see journalctl -u clusterd there"
}

# Prints the line that clusterctl reads.
report() { # [MORE MEMBERS]
	status=$(ctl --timeout "$patience" status --wait -o json) || fail "the node is down or not ready"
	members=$(ctl member list -o json)
	printf 'clusterd-report {"status":%s,"members":%s%s}' "$status" "$members" "${1:-}" | tr -d '\n'
	echo
}

[ "$(id -u)" = 0 ] || fail "this must run as root"
{ [ -d /run/systemd/system ] && command -v apt-get >/dev/null; } || fail "this needs Debian or Ubuntu with systemd"
exec 9>/run/clusterd-machine.lock
flock -n 9 || { say "waiting for an earlier command to finish" && flock 9; }
data=$(systemctl show -p Environment --value clusterd | tr ' ' '\n' | sed -n 's/^CLUSTERD_DATA_DIR=//p')
data=${data:-/var/lib/clusterd}
