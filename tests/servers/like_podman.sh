#!/bin/bash
# A probe image reports the same under `podman run` and in a task, apart from the differences that the manual lists.
# Run it in network and mount namespaces of its own.
#   like_podman.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016,SC2034,SC2154 # commands for eval; variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2 servers=$(cd "$(dirname "$0")" && pwd) patience=60
# shellcheck source=/dev/null
. "$servers/../cluster/images/images_lib.sh"
podman=(podman --root "$work/podman" --runroot "$work/podman-run" --tmpdir "$work/podman-tmp" --events-backend none
	--cgroup-manager cgroupfs)
trap '"${podman[@]}" rm --all --force --time 0 >/dev/null; umount -l "$work/podman/overlay" 2>/dev/null; cleanup' EXIT

# Each fact that differs on purpose, and the row of the manual's table that explains it.
declare -A intended=(
	[CapBnd]=Privileges [CapEff]=Privileges [CapPrm]=Privileges [NoNewPrivs]=Privileges
	['mount /etc/hostname']='`/etc/hosts`' ['mount /etc/hosts']='`/etc/hosts`' ['mount /etc/resolv.conf']='`/etc/hosts`'
	['mount /.clusterd-init']='Other mounts' ['mount WORK']='Other mounts' ['masks in /proc']='Other mounts' ['mount /']='Other mounts'
	['mount /dev/shm']='`/dev/shm`' ['size of /dev/shm']='`/dev/shm`' ['entries in /sys/fs/cgroup']='`/sys/fs/cgroup`'
	[Groups]=Podman ['ping as a user']=Podman ['mode of the root']=Podman ['mount /dev']=Podman ['mount /run/.containerenv']=Podman
)

mkdir -p probe/{data,sbin,root,home/app}
chown 1234:55 probe/data
chmod 750 probe/data
install "$servers/probe" probe/
# The ping of busybox needs a raw socket, so this is that of iputils.
install "$(command -v ping)" probe/sbin/ || fail "install the package iputils-ping"
ldd probe/sbin/ping | grep -o '/[^ ]*' | xargs -I '{}' install -D '{}' 'probe{}'
make_image probe.tar '{"Entrypoint": ["/probe"]}' base owned:probe

# Sends a megabyte, closes its sending side, and prints the answer.
half_close() {
	python3 - "$1" <<'END' 2>/dev/null
import socket, sys
with socket.create_connection(("127.0.0.1", int(sys.argv[1])), 20) as peer:
    peer.sendall(b"x" * 1000000)
    peer.shutdown(socket.SHUT_WR)
    print("half-closed connection:", int(peer.makefile().read()))
END
}

# By default podman raises two limits, which a container or virtual machine may not allow.
"${podman[@]}" run --name probe --network slirp4netns:port_handler=slirp4netns --publish 127.0.0.1:8091:80 --volume /data \
	--ulimit nofile=1000:1000 --ulimit nproc=2000:2000 oci-archive:probe.tar >theirs 2>podman.log </dev/null &
until_true "podman runs the probe" grep -qs '^refused connection' theirs
until_true "and it answers" eval 'half_close 8091 >answer'
wait $!
cat answer >>theirs

start_node
echo 'job probe { image = "oci-archive:probe.tar" retries = 0 ports = {p: {to: 80, port: 8092}} volumes = {data: "/data"}
	ulimits = {nofile: 1000, nproc: 2000} }' >probe.flow
ctl job run probe.flow >/dev/null || fail "cannot run the probe"
until_true "the probe answers in a task" eval 'half_close 8092 >answer'
ctl job wait probe >/dev/null 2>&1 || fail "the probe has failed"
ctl job logs probe | cat - answer >ours
stop_node

diff <(sort theirs) <(sort ours) | grep '^[<>]' | sort -k 2 | sed 's/^</podman/; s/^>/task  /' | tee differences
same "only the intended facts differ" "$(cut -c 8- differences | cut -d : -f 1 | sort -u)" "$(printf '%s\n' "${!intended[@]}" | sort)"
for row in "${intended[@]}"; do
	sed -n '/^## Differences from Docker/,/^## Users/p' "$servers/../../docs/reference/images.md" | grep -qF "| $row" ||
		fail "the manual has no row for $row"
done
echo "$(comm -12 <(sort theirs) <(sort ours) | wc -l) facts are the same"
finish
