#!/bin/bash
# A cleanup starts only when the cancelled step has ended, wherever the two run. cleanup_order.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
cd "$work" || exit 1

# Each step stops only when the file "go" exists. The pool program learns of the cancellation from its second line.
cat >use.sh <<F
#!/bin/sh
stop() { echo stopping >>$work/notes; until [ -e $work/go ]; do sleep 0.02; done; echo stopped >>$work/notes; exit; }
trap stop TERM
if [ "\$1" = pool ]; then read -r _; echo started >>$work/notes; read -r _; stop; fi
echo started >>$work/notes
while :; do sleep 0.05; done
F
chmod +x use.sh
cat >test.flow <<F
job use { exec = ["$work/use.sh"]  cpu = 0.1 }
job release { exec = ["sh", "-c", "echo released >>$work/notes"]  cpu = 0.1 }
process Exec() -> () { exec = ["$work/use.sh"] }
process Pool() -> () { pool = ["$work/use.sh", "pool"] }
process Job() -> () { job = use }
process Remote() -> ()
process Release() -> () { exec = ["sh", "-c", "echo released >>$work/notes"] }
process ReleaseJob() -> () { job = release }
workflow AfterExec() -> () { Exec() finally ReleaseJob() }
workflow AfterPool() -> () { Pool() finally Release() }
workflow AfterJob() -> () { Job() finally Release() }
workflow AfterWorker() -> () { Remote() finally Release() }
F
start_node
ctl process register test.flow >/dev/null 2>err || fail "not registered: $(cat err)"
"$CLUSTERCTL" --data-dir "$data" worker run -p Remote -- ./use.sh pool 2>worker.log &
worker=$!

noted() { grep -qsx "$1" notes; }
waits() { ctl workflow show "$1" | grep -q 'waiting for cancelled steps to stop'; }
for workflow in AfterExec AfterPool AfterJob AfterWorker; do
	rm -f notes go
	id=$(ctl workflow start $workflow)
	until_true "$workflow begins" noted started
	ctl workflow cancel "$id" 2>/dev/null
	until_true "its step is told to stop" noted stopping
	until_true "its cleanup says why it waits" waits "$id"
	touch go
	until_true "its cleanup runs" noted released
	same "the order in $workflow" "$(xargs <notes)" "started stopping stopped released"
done
kill $worker
wait $worker
finish
