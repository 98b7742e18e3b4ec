#!/bin/bash
# Templates in a sandbox: absolute paths, atomic replacement and secrets. Usage: templates_sandbox.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016 # commands for eval
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"

can_sandbox || exit 77
start_node
prints() { ctl job logs app 2>/dev/null | grep -qxF -- "$1"; }
inside() { ctl allocation exec "$(sql "SELECT max(id) FROM allocation")" -- "$@" </dev/null; }
reads() { [ "$(inside cat "$1" 2>/dev/null)" = "$2" ]; }

echo '{{ key("mode") }}' >"$work/mode.in"
echo 'password={{ secret("db") }}' >"$work/secret.in"
cat >"$work/app.sh" <<'EOF'
show() { echo "$1" $(cat /etc/app.conf /etc/new/deep/app.conf /etc/issue /srv/app.conf /tmp/app.conf here/secret); }
trap 'show reloaded' HUP
show started
while :; do sleep 0.1; done
EOF
cat >"$work/app.flow" <<'EOF'
job app {
  type = service  exec = ["sh", "app.sh"]  files = ["app.sh"]  on_change = "HUP"  update = {min_healthy: 100ms}
  templates = {"/etc/app.conf": "mode.in", "/etc/new/deep/app.conf": "mode.in", "/etc/issue": "mode.in",
               "/srv/app.conf": "mode.in", "/tmp/app.conf": "mode.in", "here/secret": "secret.in"}
}
EOF
ctl kv put mode a >/dev/null
ctl job run "$work/app.flow" >/dev/null
has "a missing secret is awaited" "$(ctl job status app)" 'secret "db" does not exist'
printf first-value | ctl secret put db >/dev/null
until_true "the files are there, and the secret is masked" prints "started a a a a a password=***"
reads here/secret password=first-value || fail "the task does not get the secret"
same "the rest of /etc is still there" "$(inside head -c 5 /etc/passwd)" "root:"
same "the secret is in no variable" "$(inside sh -c 'cat /proc/[0-9]*/environ 2>/dev/null | grep -ac first-value')" 0
same "it is not on disk" "$(grep -rlsa first-value "$data")" ""
same "it is in memory" "$(inside stat -f -L -c %T here/secret)" tmpfs
same "which the host has not mounted" "$(grep -c "$data" /proc/mounts)" 0
inside sh -c ': >here/secret' 2>/dev/null && fail "the task can write its template"

kill_node
start_node
ctl kv put mode b >/dev/null
until_true "a change is visible in the sandbox" prints "reloaded b b b b b password=***"

printf second-value | ctl secret put db >/dev/null
ctl kv put mode c >/dev/null
until_true "a new secret reaches the task" reads here/secret password=second-value
until_true "which gets the signal" prints "reloaded c c c c c password=***"
kill_node
start_node
printf third-value | ctl secret put db >/dev/null
until_true "also after a restart of the daemon" reads here/secret password=third-value
inside sh -c 'echo first-value second-value third-value >/proc/2/fd/1'
until_true "old and new values are masked" prints "*** *** ***"
same "none is on disk" "$(grep -rlsaE '(first|second|third)-value' "$data")" ""
same "and the task was not restarted" "$(sql 'SELECT count(*) FROM allocation')" 1

sed -i 's/on_change/secrets = {PASSWORD: "db"} &/' "$work/app.flow"
ctl job run "$work/app.flow" >/dev/null
ctl job rollout app --wait >/dev/null 2>&1 || fail "the update does not complete"
printf fourth-value | ctl secret put db >/dev/null
until_true "a secret that is also a variable restarts the task" eval '[ "$(inside printenv PASSWORD 2>&1)" = fourth-value ]'
has "deleting a secret that is in use warns" "$(ctl secret delete db 2>&1)" "still used by job app"
ctl job stop app
finish
