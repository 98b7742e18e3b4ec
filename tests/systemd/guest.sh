#!/bin/bash
# Runs inside the virtual machine of tools/checks/systemd.sh. It installs the package and checks that the service gives its tasks
# working cgroup limits and runs images, also after a restart and after a crash. It continues after a failed check, because booting
# takes long.
# shellcheck disable=SC2016 # commands for other shells
set -u
export HOME=/root
service=/sys/fs/cgroup/system.slice/clusterd.service
# shellcheck source=guest_lib.sh
. /root/guest_lib.sh

pid_of() { pgrep -u clusterd -of "^sh $1.sh"; }
cgroup_of() { echo "/sys/fs/cgroup$(cut -d: -f3 "/proc/$1/cgroup")"; }
limits_of() { (cd "$(cgroup_of "$(pid_of "$1")")" && cat memory.max pids.max cpu.weight | xargs); }
get() { busybox wget -qO- "http://127.0.0.1:8081/$1"; }
in_web() { ctl allocation exec "$web" -- sh -c "$1" </dev/null; }
daemon_cgroup() { cgroup_of "$(systemctl show -P MainPID clusterd)"; }
# Shell code for a task: N processes that keep 40 MiB each.
hogs() { echo "for i in \$(seq $1); do perl -e 'vec(\$x, 40 << 20, 8) = 1; sleep 1000' & done"; }
on_signal() { echo "trap : USR1; sleep 1000 & wait; $1; wait"; }

cd /tmp || exit 1
echo "Linux $(uname -r), $(systemctl --version | head -n 1)"
dpkg -i /root/clusterd.deb >/dev/null && systemctl start clusterd && ctl status --wait >/dev/null || exit 1
check "node status shows the method" "*cgroup*" ctl node status
check "the daemon is in a leaf" "$service/clusterd-daemon" daemon_cgroup
check "the controllers are enabled" "cpu memory pids" cat "$service/cgroup.subtree_control"

run reserves 'memory = "64MiB"' 'perl -e "syscall(9, 0, 1 << 30, 3, 0x4022, -1, 0) > 0 or die"'
check "memory that is only reserved does not count" "completed" outcome reserves
run together 'memory = "128MiB"' "$(hogs 4); wait"
check "the kernel kills processes that exceed the limit together" "failed out of memory" outcome together
run boxed 'sandbox = true' 'test ! -e /var/lib/clusterd/token'
check "the unit's hardening allows a sandbox" "completed" outcome boxed
run boxed_hogs 'sandbox = true memory = "128MiB"' "$(hogs 4); wait"
check "the memory limit applies inside a sandbox" "failed out of memory" outcome boxed_hogs

# --- Images: from an archive, and from a registry with a network, a volume and a secret in a template
mkdir -p files/bin files/www
cp /bin/busybox files/bin/
for program in sh cat httpd wget; do ln -s busybox files/bin/$program; done
echo hello >files/www/index.html
tar -cf layer.tar -C files bin www
umoci init --layout layout && umoci new --image layout:app && umoci raw add-layer --image layout:app layer.tar
tar -cf app.tar -C layout .
printf 'version: 0.1\nstorage: {filesystem: {rootdirectory: /tmp/registry}}\nhttp: {addr: "127.0.0.1:5000"}\n' >registry.yml
docker-registry serve registry.yml >/dev/null 2>&1 &
ip link add near type veth peer name far && ip address add 10.77.0.1/24 dev near && ip link set near up && ip link set far up
busybox httpd -p 10.77.0.1:8080 -h files/www
run imaged 'image = "oci-archive:app.tar"' 'test ! -e /usr && cat /www/index.html'
check "a task runs in an image" "completed" outcome imaged
check "an image is pushed to a registry" "" skopeo copy --quiet --dest-tls-verify=false oci:layout:app docker://127.0.0.1:5000/app:1
echo '{{ secret("word") }}' >word.in
printf first-value | ctl secret put word >/dev/null
echo 'job web { type = service image = "127.0.0.1:5000/app:1" exec = ["httpd", "-f", "-p", "80", "-h", "/www"] memory = "64MiB"
	ports = {http: {to: 80, port: 8081}} health = {tcp: "http", grace: 2m} volumes = {data: "/data"} stop_grace = 1s
	templates = {"/www/word": "word.in"} on_change = none }' >web.flow
ctl job run web.flow >/dev/null
check "a service from the registry answers on its forwarded port" hello get index.html
check "it is healthy" 1 value "SELECT count(*) FROM endpoint WHERE job = 'web'"
web=$(value "SELECT allocation FROM endpoint WHERE job = 'web'")
check "it has its template" first-value get word
check "it reaches another address through pasta" hello in_web 'wget -qO- http://10.77.0.1:8080/'
check "it writes to its volume" kept in_web 'echo kept >/data/file; cat /data/file'
check "its cgroup has its limit" 67108864 cat "$(cgroup_of "$(pgrep -u clusterd -x httpd)")/memory.max"

settings='memory = "128MiB" processes = 50 cpu = 0.2'
run grows "$settings" "$(on_signal "$(hogs 4)")"
run adds "$settings" "$(hogs 2); until [ -e /tmp/more ]; do sleep 1; done; $(hogs 2); wait"
check "a task's cgroup has its limits" "134217728 100 20" limits_of grows
check "the other task holds 80 MiB" "[89]???????" sh -c "sleep 1; cat $(cgroup_of "$(pid_of adds)")/memory.current"
task=$(pid_of grows)

systemctl restart clusterd
check "the service restarts while tasks run" active systemctl is-active clusterd
check "the limits hold after a restart" "134217728 100 20" limits_of grows
systemctl kill --kill-whom=main --signal=KILL clusterd
check "systemd restarts the service after a crash" 1 systemctl show -P NRestarts clusterd
check "the new daemon is in the leaf" "$service/clusterd-daemon" daemon_cgroup
check "the limits hold after a crash" "134217728 100 20" limits_of grows
systemctl daemon-reload
check "the limits hold after systemd reloads its units" "134217728 100 20" limits_of grows
check "the task has survived" "$task" pid_of grows
check "the cluster knows that" running outcome grows
kill -USR1 "$task"
check "an adopted task is killed at its limit" "failed out of memory*" outcome grows
touch /tmp/more
check "memory from before the restart counts" "failed out of memory*" outcome adds
check "the task in an image has survived, too" "$web" value "SELECT allocation FROM endpoint WHERE job = 'web'"
printf second-value | ctl secret put word >/dev/null
check "and its template follows the secret" second-value get word
ctl job restart web --wait >/dev/null 2>&1
web=$(value "SELECT allocation FROM endpoint WHERE job = 'web'")
check "its successor has the volume" kept in_web 'cat /data/file'
ctl job stop web >/dev/null
check "no process of an image is left" "" sh -c '! ps -u clusterd -o comm= | grep -E "pasta|passt|bwrap|httpd|clusterd-net"'
check "no cgroup of a task is left" "" find "$service" -name 'clusterd-a*'

mkdir /etc/systemd/system/clusterd.service.d
printf '[Service]\nDelegate=no\nCPUQuota=50%%\n' >/etc/systemd/system/clusterd.service.d/test.conf
systemctl stop clusterd && systemctl daemon-reload && systemctl start clusterd
check "without delegation, node status shows the fallback" "*polling*" ctl node status
check "the node's capacity is its CPU quota" 500 value "SELECT cpu FROM node"
check "so is the number of exec slots" '*"exec_slots":1,*' ctl status -o json
run polled 'memory = "128MiB"' "$(hogs 4); wait"
check "the fallback enforces the limit" "failed out of memory: it used*" outcome polled

# --- The switch to a root daemon, by the commands in its own comment
rm /etc/systemd/system/clusterd.service.d/test.conf
sed -n 's/^#   //p' /usr/share/clusterd/root.conf | sh -e
check "the switch makes the daemon root" root sh -c 'ps -o user= -p "$(systemctl show -P MainPID clusterd)"'
check "personal jobs can run setuid programs" no systemctl show -P NoNewPrivileges clusterd
check "it keeps its data" completed outcome imaged
check "the group can still use it" "*leader*" setpriv --reuid nobody --regid clusterd --clear-groups clusterctl --data-dir /var/lib/clusterd status
check "it still uses cgroups" "*cgroup*" ctl node status
run contained 'image = "oci-archive:app.tar" init = false memory = "32MiB"' 'test $$ = 1 && x=x && while :; do x=$x$x; done'
check "runc runs a process 1, and the kernel limits its memory" "failed out of memory" outcome contained
# shellcheck source=../servers/servers_lib.sh
. /root/servers_lib.sh
restart_daemon() { systemctl restart clusterd; }
patience=900 check_servers /root # an emulated processor takes minutes to initialize the databases
check "no cgroup of a server is left" "" find "$service" -name 'clusterd-a*'
# shellcheck source=networks_lib.sh
. /root/networks_lib.sh
check_networks /etc/clusterd/secret wireguard

[ "$failed" -eq 0 ] || { journalctl -u clusterd --no-pager -n 60; value "SELECT error FROM allocation"; }
echo "$passed passed, $failed failed"
