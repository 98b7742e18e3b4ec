#!/bin/bash
# Steps take turns on a small disk, refusals name it, and no task is killed in vain.
# shellcheck disable=SC2034,SC2154 # variables of the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/node.sh"

mkdir "$data"
if ! mount -t tmpfs -o size=290m none "$data" 2>/dev/null; then
	echo "skipped: no right to mount a small disk"
	exit 77
fi
trap 'umount -l "$work/data"; cleanup' EXIT
leave_free() { # MIB
	rm -f "$data/filler"
	fallocate -l $(($(df -m --output=avail "$data" | tail -n 1) - $1))M "$data/filler"
}
cd "$work" || exit 1
cat >turns.flow <<END
import File
process Size(f: File, n: Number) -> Number { exec = ["sh", "-c", "sleep 0.3; wc -c <\$0", f]  retries = 0 }
workflow Four(f: File) -> Number { Size(f, 1) + Size(f, 2) + Size(f, 3) + Size(f, 4) }
END
start_node --exec-slots 4
ctl process register turns.flow >/dev/null || fail "the workflow is refused"
head -c 30000000 /dev/zero >input
value=$(ctl file put input)
leave_free 170 # 128 MiB stay free, so one copy fits
same "steps take turns" "$(ctl workflow start --wait Four "$value" 2>&1)" 120000000
has "and the node says so" "$(cat node.log)" "waiting for other steps to end"
are_removed() { [ -z "$(find "$data/work" -size +1M 2>/dev/null)" ]; }
until_true "their directories are removed" are_removed
leave_free 100
has "an input that can never fit fails its step" "$(ctl workflow start --wait Four "$value" 2>&1)" "not enough disk space"

rm "$data/filler"
echo "job cache { type = service  exec = [\"sh\", \"-c\", \"head -c 3000000 /dev/zero >data; echo \$\$ \$PWD >$work/task; exec sleep 100\"] }" >cache.flow
echo 'workflow Hold(scheduled: Text) -> Text { scheduled after (signal("go") as ()) }
job daily { type = periodic  schedule = "0 2 * * *"  workflow = Hold }
job spare { type = service  count = 2  exec = ["sleep", "100"] }' >>cache.flow
ctl job run cache.flow >/dev/null
ctl job backfill daily --from 2025-03-01 --to 2025-03-05 >/dev/null
until_true "a service has written its files" test -s task
read -r pid directory <task
leave_free 30
is_refusing() { ctl status | grep -q "nearly full"; }
until_true "the node notices the full disk" is_refusing
for command in "lock nightly --wait 2s -- true" "election campaign chief --wait 2s -- true" "--timeout 2s lease grant --ttl 5s"; do
	# shellcheck disable=SC2086 # words
	has "$command names the disk" "$(ctl $command 2>&1)" "disk is nearly full"
done
for command in "job pause daily" "job backfill daily --cancel" "job scale spare 0" "queue limit mail 1"; do
	# shellcheck disable=SC2086 # words
	ctl --timeout 5s $command >/dev/null || fail "$command is refused, although it reduces work"
done
for command in "job resume daily" "job scale spare 1"; do
	# shellcheck disable=SC2086 # words
	has "$command is refused" "$(ctl --timeout 500ms $command 2>&1)" "disk is nearly full"
done
ctl job stop daily >/dev/null || fail "a job cannot be stopped"

stop_node
cat /dev/zero >>"$data/filler" 2>/dev/null
: >node.log
"$CLUSTERD" --data-dir "$data" --listen 127.0.0.1:0 --name test >>node.log 2>&1 &
node=$!
until_true "a node that starts on a full disk waits" grep -q "will restart when disk space is available" node.log
kill -0 "$pid" || fail "a small task has been killed"
[ -s "$directory/data" ] || fail "its files have been deleted"
rm "$data/filler"
ctl status --wait >/dev/null || fail "the node does not start when there is space"
kill -0 "$pid" || fail "the task has ended"

# An agent needs space for the copy in its store, too, and deletes those of earlier steps.
ctl job stop cache >/dev/null
stop_node
small=$data
data=$work/server
start_node
"$CLUSTERD" --data-dir "$small/agent" --listen 127.0.0.1:0 --name agent --role agent --tag small=1 --exec-slots 4 \
	--join "$(head -n 1 "$data/endpoint")" >>agent.log 2>&1 &
"$CLUSTERCTL" --data-dir "$small/agent" --timeout $((60 * slowness))s status --wait >/dev/null || fail "the agent is not ready"
cat >agent.flow <<'END'
import File
process Count(f: File) -> Number { exec = ["sh", "-c", "wc -c <$0", f]  retries = 0  on = "small" }
workflow Three(a: File, b: File, c: File) -> Number { Count(a) + Count(b) + Count(c) }
END
ctl process register agent.flow >/dev/null || fail "the workflow is refused"
for name in a b c; do yes "content of $name" | head -c 10000000 >"$name"; done
data=$small leave_free 152
same "steps take turns on an agent" "$(ctl workflow start --wait Three a b c 2>&1)" 30000000
finish
