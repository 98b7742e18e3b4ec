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

# A new machine often updates itself. apt's own option to wait covers only one of its locks.
apt_get() {
	deadline=$(($(date +%s) + 600)) holder=
	until printed=$(apt-get "$@" 2>&1); do
		held=$(echo "$printed" | sed -n 's/^E: Could not get lock /waiting for the lock /p')
		{ [ -n "$held" ] && [ "$(date +%s)" -lt $deadline ]; } || { echo "$printed" | tail -n 20 >&2 || : && return 1; }
		[ "$held" = "$holder" ] || say "$held"
		holder=$held
		sleep 2
	done
}

apt_update() {
	[ -n "${updated:-}" ] || apt_get update || say "continuing with the package lists that apt has"
	updated=yes
}

apt_install() {
	[ -z "$(dpkg --audit; ls /var/lib/dpkg/updates)" ] || dpkg --force-confold --configure -a >/dev/null 2>&1 || :
	apt_update
	apt_get install -y --no-install-recommends --no-remove -o Dpkg::Options::=--force-confold "$@" ||
		fail "failed: apt-get install $*"
}

# Prints the version of a package that apt would install, if there is one.
candidate() { apt-cache policy "$1" | sed -n 's/^ *Candidate: \([0-9]\)/\1/p'; }

# Replaces ./clusterd.deb by ./self-contained.deb if it needs later libraries than the system has.
choose_package() {
	apt_update
	too_old=$(dpkg-deb -f clusterd.deb Depends | tr , '\n' | sed -n 's/^ *\([^ ]*\) (>= \([^)]*\))$/\1 \2/p' |
		while read -r library least; do
			! dpkg --compare-versions "$(candidate "$library")" lt-nl "$least" || printf ', %s %s' "$library" "$least"
		done)
	[ -n "$too_old" ] || return 0
	too_old="the package needs${too_old#,}, but this system's are older"
	[ -s self-contained.deb ] || fail "$too_old; put the file NAME.self-contained.deb of the same release beside NAME.deb"
	[ "$(dpkg-deb -f self-contained.deb Package Version)" = "$(dpkg-deb -f clusterd.deb Package Version)" ] ||
		fail "$too_old, and the self-contained package beside it is of another release"
	[ -z "$(installed)" ] || ! dpkg-query -W -f '${Depends}' clusterd | grep -qw libc6 ||
		fail "$too_old; if the node needs no extension but the store, name the self-contained package with --package"
	say "$too_old; using the self-contained programs, which load no extension but the store"
	cp self-contained.deb clusterd.deb
}

package_version() {
	[ "$(dpkg-deb -f clusterd.deb Package 2>/dev/null)" = clusterd ] || fail "--package is not a Debian package of clusterd"
	dpkg-deb -f clusterd.deb Version
}

# Without --timeout, the command waits for as long as data keeps arriving.
await_node() {
	ctl --timeout "$patience" status --wait >/dev/null && return
	case $(ctl status -o json 2>/dev/null) in
	*'"waiting_for":"file'* | *'"waiting_for":"store'* | *'"catalog_missing_'*) ctl status --wait >/dev/null && return ;;
	esac
	journalctl -u clusterd --no-pager -n 10 -o cat >&2 || :
	fail "the node did not become ready; see journalctl -u clusterd there"
}

# Prints the line that clusterctl reads.
report() { # [MORE MEMBERS]
	status=$(ctl --timeout "$patience" status --wait -o json) || status=$(ctl status -o json) ||
		fail "the node is down or not ready"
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
