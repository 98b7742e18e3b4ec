#!/bin/bash
# ssh follows the site's configuration in the isolated work of an unprivileged node, although root's files are nobody's there.
# It opens no connection: a ProxyCommand takes the place of the server.
#   ssh_in_steps.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables of the sourced file
skip() { echo "skipped: $1" && exit 77; }
[ "$(id -u)" = 0 ] || skip "only root can make files of root"
command -v ssh >/dev/null || skip "ssh is not installed"
[ -n "${OWN_MOUNTS:-}" ] || OWN_MOUNTS=1 exec unshare --mount bash "$0" "$@"
CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/node.sh"

umask 022
cd "$work" && chmod 755 . && cp "$1" clusterd && mkdir -p config site && chown -R daemon: . || exit 1
mount -t tmpfs -o mode=755 tmpfs /etc/ssh || fail "cannot replace /etc/ssh"
mkdir /etc/ssh/parts
echo 'include = parts/*.conf # /etc/ssh/later' >/etc/ssh/ssh_config
printf 'ServerAliveInterval 61\nInclude "%s/site/nested"\n' "$work" >site/linked
echo "ProxyCommand sh -c 'echo the proxy of the site >&2'" >site/nested
ln -s "$work/site/linked" /etc/ssh/parts/site.conf
setpriv --reuid daemon --regid daemon --clear-groups ./clusterd --data-dir "$data" --listen 127.0.0.1:0 --name test \
	>>node.log 2>&1 &
node=$!
ctl status --wait >/dev/null || fail "the node does not get ready"

step() { # CODE [SETTINGS]
	printf 'process S(code: Text) -> Text { exec = ["sh", "-c", code] stdout = text retries = 0 %s }
		workflow Main(code: Text) -> Text { S(code) }\n' "${2:-}" >step.flow
	ctl run step.flow "exec 2>&1; $1; true" 2>&1
}
has "ssh reads an included file through a link" "$(step 'ssh -TG 127.0.0.1')" "serveraliveinterval 61"
has "git reaches the proxy of a nested file, also in a task" \
	"$(step 'git ls-remote ssh://127.0.0.1/repository' 'cpu = 0.1')" "the proxy of the site"
has "a step cannot change its copy" "$(step "chmod u+w $work/site/nested")" "Read-only file system"
chown bin site/nested
has "a file of another user is still refused" "$(step 'ssh -TG 127.0.0.1')" "Bad owner or permissions"
finish
