#!/bin/bash
# Runs inside the virtual machine of tools/checks/systemd.sh. Twenty steps that each use 40 % of the node's memory must run two at a
# time under real cgroups, beside a service that must survive them.
set -u
export HOME=/root
# shellcheck source=guest_lib.sh
. /root/guest_lib.sh

cd /tmp || exit 1
dpkg -i /root/clusterd.deb >/dev/null && systemctl start clusterd && ctl status --wait >/dev/null || exit 1
check "the kernel enforces limits" "*cgroup*" ctl node status
run resident 'type = service  memory = 64M' 'exec sleep 100000'
check "the service runs" running outcome resident

share=$(($(value "SELECT memory >> 20 FROM node") * 2 / 5))
cat >steps.flow <<F
process Fill(n: Number, mib: Number) -> () {
  memory = ${share}M  retries = 0
  exec = ["dd", "if=/dev/zero", "of=/dev/null", f"bs={mib}M", "count=1", "iflag=fullblock"]
}
workflow Twenty() -> [()] { each n in range(20) { Fill(n, $((share - 16))) } }
workflow Greedy() -> () { Fill(0, $((share + 64))) with { memory = [${share}M, $((share + 128))M]  retries = 1 } }
F
ctl process register steps.flow >/dev/null && id=$(ctl workflow start Twenty) || exit 1
patience=1200 check "twenty steps complete" completed value "SELECT state FROM pi_instance WHERE id = $id"
check "two at a time" 2 value "WITH step AS (SELECT a.* FROM allocation AS a JOIN job AS j ON j.id = a.job WHERE j.instance = $id)
	SELECT max((SELECT count(*) FROM step WHERE placed_ms <= one.placed_ms AND finished_ms > one.placed_ms)) FROM step AS one"
id=$(ctl workflow start Greedy)
check "a step that exceeds its memory gets more in its retry" completed value "SELECT state FROM pi_instance WHERE id = $id"
check "after the kernel has killed it" "*out of memory*" value "SELECT detail FROM pi_history WHERE instance = $id"
check "the service has lived through it" running outcome resident

[ "$failed" -eq 0 ] || { journalctl -u clusterd --no-pager -n 60; value "SELECT error FROM allocation"; }
echo "$passed passed, $failed failed"
