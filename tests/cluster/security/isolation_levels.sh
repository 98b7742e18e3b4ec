#!/bin/bash
# A node without bubblewrap gets no sandboxed work while another member can run it, and its tags stay as configured.
# Usage: isolation_levels.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=tests/cluster/lib/nodes.sh
. "$(dirname "$0")/../lib/nodes.sh"
# shellcheck source=tests/cluster/lib/job_words.sh
. "$(dirname "$0")/../lib/job_words.sh"

can_sandbox || exit 77
chmod 755 "$work"
mkdir "$work/few"
ln -s "$(command -v true)" "$work/few/"
launch() {
	local path=$PATH
	[ "$1" != a ] || path=$work/few
	shift
	PATH=$path exec "$@"
}

cat >"$work/boxed.flow" <<'END'
process Step() -> Text { exec = ["/bin/sh", "-c", "echo $CLUSTERD_NODE"] stdout = text sandbox = true retries = 0 }
process Here = Step { on = "plain" }
job task { exec = ["/bin/sh", "-c", "echo $CLUSTERD_NODE"] sandbox = true retries = 0 }
job here { exec = ["/bin/true"] sandbox = true retries = 0 on = "plain" }
process Task() -> Text { job = task stdout = text }
workflow Steps() -> [Text] { [Step(), Step(), Step(), Step()] }
workflow Tasks() -> [Text] { [Task(), Task(), Task(), Task()] }
workflow Pinned() -> Text { Here() }
END

start a --tag plain=yes
until_true "the cluster supports it" is a 1 "SELECT value >= 4 AS n FROM meta WHERE key = 'machine_version'"
of a process register "$work/boxed.flow" >/dev/null || fail "cannot register"
has "the log says what is missing" "$(cat "$work/a.log")" "cannot run sandboxes: bwrap is not on the daemon's PATH"
has "a step that no member can run fails" "$(of a workflow start Steps --wait 2>&1)" "install the package bubblewrap"
has "and so does a task" "$(of a workflow start Tasks --wait 2>&1)" "install the package bubblewrap"

start b --role agent --join "$(address_of a)"
until_true "the nodes are known" capacity_is_known a 2
has "the member list has only the configured tags" "$(of a member list -o json)" '"tags":{"plain":"yes"}'
same "and so has the catalog" "$(of a sql -o jsonl "SELECT tags FROM node WHERE name = 'a'")" '{"tags":{"plain":"yes"}}'
same "steps go to the node that can run them" "$(of a workflow start Steps --wait)" '["b","b","b","b"]'
same "and so do tasks" "$(of a workflow start Tasks --wait)" '["b","b","b","b"]'

of a workflow start Pinned --wait >"$work/pinned" 2>&1 &
pinned=$!
of a job dispatch here >/dev/null || fail "cannot dispatch"
until_true "a step for the other node waits, and says why" grep -q "no matching node can run sandboxes" "$work/pinned"
job_says() { of a job status here | grep -q "cannot run sandboxes"; }
until_true "and so does a task" job_says

ln -s "$(command -v bwrap)" "$work/few/"
kill -HUP "${pid_of[a]}"
wait $pinned || fail "the step does not run once bwrap is installed: $(cat "$work/pinned")"
of a job wait here >/dev/null || fail "the task does not run once bwrap is installed"
finish
