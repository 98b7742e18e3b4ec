#!/bin/bash
# Installs, uses, upgrades and removes the Debian package. It changes the system, so tools/checks/packages.sh runs it inside a
# disposable minimal Debian.
#   minimal_system.sh PACKAGE
package=$1
[ -e /disposable ] || { echo "this is not a disposable system; run tools/check packages" >&2 && exit 2; }
. "$(dirname "$0")/../cluster/lib/node.sh"
export DEBIAN_FRONTEND=noninteractive
log=$work/node.log

same "the system has neither systemd nor procps" "$(type -P systemctl systemd-sysusers kill)" ""
{ apt-get update && apt-get install -y --no-install-recommends "$package"; } >"$log" 2>&1 || fail "the package does not install"
same "the installation misses no command" "$(grep 'not found' "$log")" ""
same "the secret belongs to the service" "$(stat -c '%U %a' /etc/clusterd/secret) $(id -gn clusterd)" "clusterd 600 clusterd"
as_service() { setpriv --reuid clusterd --regid clusterd --clear-groups env -u TMPDIR -u XDG_CONFIG_HOME "$@"; }
as_service bash "$here/../../install/readme_workflow.sh" /usr/bin || fail "the README's workflow does not run"
ok "the README's workflow runs"

# The commands of the unit, as systemd would run them.
unit() { sed -n "s/^$1=//p" /usr/lib/systemd/system/clusterd.service; }
install -d -o clusterd -g clusterd /var/lib/clusterd
as_service CLUSTERD_DATA_DIR=/var/lib/clusterd CLUSTERD_LISTEN=127.0.0.1:0 sh -c "$(unit ExecStart)" >"$log" 2>&1 &
CLUSTERCTL=clusterctl data=/var/lib/clusterd
ctl status --wait >/dev/null || fail "the node does not start with the installed configuration"
pid=$(ctl status -o json | sed 's/.*"pid":\([0-9]*\).*/\1/')
echo 'tag = ["reloaded=yes"]' >>/etc/clusterd/clusterd.conf
MAINPID=$pid sh -c "exec $(unit ExecReload)" || fail "ExecReload fails"
reloaded() { ctl sql "SELECT tags FROM node" | grep -q reloaded; }
until_true "ExecReload reloads the configuration" reloaded
kill "$pid"
wait

# systemd cannot run here. A stand-in records what the package scripts ask of it.
mkdir -p /run/systemd/system
printf '#!/bin/sh\necho "$*" >>%s\n! echo "$*" | grep -q is-active\n' "$work/requests" >/usr/bin/systemctl
chmod +x /usr/bin/systemctl
service_actions() { # POLICY_EXIT_CODE: the actions of an upgrade and a removal
	printf '#!/bin/sh\nexit %s\n' "$1" >/usr/sbin/policy-rc.d
	chmod +x /usr/sbin/policy-rc.d
	: >"$work/requests"
	{ dpkg -i "$package" && dpkg -r clusterd; } >"$log" 2>&1 || echo "dpkg failed"
	grep -owE -e 'try-restart|restart|start|stop|kill|--now' "$work/requests" | xargs
}
same "an upgrade restarts the service, and a removal stops it" "$(service_actions 0)" "try-restart stop kill"
same "policy-rc.d forbids all of that" "$(service_actions 101)" ""
dpkg -P clusterd >"$log" 2>&1 || fail "the package cannot be purged"
[ -e /etc/clusterd/secret ] || fail "a purge deletes the secret that the data needs"
[ -e $data/catalog.db ] || fail "a purge deletes the data"
ok "a purge keeps the data and its secret"
finish
