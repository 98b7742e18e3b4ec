#!/bin/bash
# Older releases of bubblewrap lack options. A wrapper removes them from the installed one.
# Usage: old_bubblewrap.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
can_sandbox || exit 77

cd "$work" || exit 1
mkdir bin
without() { # PATTERN
	cat >bin/bwrap <<END
#!/bin/bash
[ "\$1" != --help ] || { $(command -v bwrap) --help | grep -vE -e '$1'; exit; }
for word; do [[ ! \$word =~ ^($1)\$ ]] || { echo "bwrap: Unknown option \$word" >&2; exit 1; }; done
exec $(command -v bwrap) "\$@"
END
	chmod 755 bin/bwrap
	PATH=$work/bin:$PATH start_node
}
echo 'job boxed { exec = ["echo", "ran"] sandbox = true memory = 64MiB retries = 0 }' >boxed.flow

without '--size|--overlay-src' # as in Ubuntu 22.04
ctl job run boxed.flow --wait >/dev/null || fail "a sandbox with a memory limit does not run"
same "a sandbox with a memory limit runs" "$(ctl job logs boxed)" ran
has "the log says what is not limited" "$(cat node.log)" "does not limit the size of /tmp"
stop_node
PATH=$work/bin:$PATH start_node --image-runtime off
has "and that images need a newer one, without runc" "$(cat node.log)" "bubblewrap is too old for images"
stop_node

without '--bind-fd|--ro-bind-fd' # without the security updates of 2024
has "the log says that it is too old" "$(cat node.log)" "cannot run sandboxes: bubblewrap is too old"
has "and so does a task" "$(ctl job run boxed.flow --wait 2>&1)" "bubblewrap is too old"
finish
