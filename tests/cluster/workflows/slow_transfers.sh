#!/bin/bash
# What users see of slow transfers: `workflow show` names them, and `status --wait` outlasts its default timeout.
if [ "${3:-}" != inside ]; then
	unshare --net true 2>/dev/null || { echo "skipped: no network namespaces" && exit 77; }
	exec unshare --net bash "$0" "$1" "$2" inside
fi
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=tests/cluster/lib/nodes.sh
. "$here/nodes.sh"

ip link set lo mtu 1500 up
slow_down() { tc qdisc add dev lo root tbf rate "$1" burst 64k latency 50ms || fail "cannot slow down loopback"; }
speed_up() { tc qdisc del dev lo root; }
shows() { [ "$(of a workflow show "$1" | grep -c "waiting for the transfer of its $2")" = 2 ]; }

start a
start w --role agent --tag far=yes --exec-slots 2 --join "$(address_of a)"
of w status --wait >/dev/null
cat >"$work/far.flow" <<'END'
import File
process Read(f: File) -> Text { on = "far"  stdout = text  exec = ["echo", f] }
process ReadInJob(f: File) -> Text { on = "far"  memory = 64MiB  stdout = text  exec = ["echo", f] }
process Make() -> File { on = "far"  stdout = text  exec = ["sh", "-c", "head -c 14M /dev/zero >o; echo o"] }
process MakeInJob() -> File { on = "far"  memory = 64MiB  stdout = text  exec = ["sh", "-c", "head -c 14M /dev/zero >o; echo o"] }
workflow In(f: File) -> [Text] { [Read(f), ReadInJob(f)] }
workflow Out() -> [File] { [Make(), MakeInJob()] }
END
of a process register "$work/far.flow" >/dev/null || fail "cannot register"
head -c 14M /dev/urandom >"$work/input"

slow_down 4mbit
of a workflow start In "$work/input" >/dev/null
until_true "steps wait for their inputs" shows 1 "input files to w"
speed_up
of a workflow wait 1 >/dev/null || fail "the steps have not got their inputs"
slow_down 4mbit
of a workflow start Out >/dev/null
until_true "steps wait for the copies of their results" shows 2 "result files from w"
has "a list finds them" "$(of a workflow list --waiting transfer)" Out
speed_up
of a workflow wait 2 >/dev/null || fail "the results have not arrived"

slow_down 18mbit # 28 MiB need at least 13 s
start b --join "$(address_of a)"
until_true "a new server votes" voters_are 2 a
# The wait of `machine add` and `machine upgrade`, whose other parts need systemd.
data=$work/b patience=${slowness}s PATH=$(dirname "$CLUSTERCTL"):$PATH \
	sh -c "$(sed -n '/^ctl()/p; /^status_of()/p; /^await_node()/,/^}/p' "$here/../../../tools/clusterctl/machines/common.sh")
	await_node && ls \$data/programs" >"$work/awaited" 2>"$work/machine.log" &
machine=$!
said=$("$CLUSTERCTL" --data-dir "$work/b" status --wait 2>&1 >/dev/null) || fail "progress has not restarted the timeout: $said"
has "status --wait shows the progress" "$said" "fetching stored files: 2 left"
same "and ends when the files are there" "$(ls "$work/b/programs")" "$(ls "$work/a/programs")"
wait $machine
same "machine commands wait beyond their timeout too" "$(cat "$work/awaited")" "$(ls "$work/a/programs")"
finish
