# Three machines a, b and c, whose plugs can be pulled. Source it first, with CLUSTERD and CLUSTERCTL set; it includes
# compose_lib.sh. A machine has its own network, processes, mounts, /run and boot id, and all of them end when it is
# switched off. Its files stay, including writes that were not synced, unless a script replaces the three
# functions for disks, as disks_lib.sh does.
#
#	form_cluster        boots them as a cluster
#	load_debian IMAGES  gives podman the image that build_debian.sh has put into IMAGES
#	begin_machines IMAGES  both
#	power_off NAME...   nothing more leaves them, not even a reset
#	power_on NAME...
#	kill_daemon NAME, start_daemon NAME
#	lose_disk NAME      of a machine that is off
#	use NAME            makes that node the one that `clusterctl` and `values` talk to
#
# `isolate NAME` and `heal` of namespaces_lib.sh cut a machine off from the others, but not from the script.
# shellcheck shell=bash disable=SC2034,SC2154 # variables that are shared with the other files
machines_here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
# shellcheck source=/dev/null
. "$machines_here/../cluster/compose/compose_lib.sh"
need_tunnels
machines=(a b c)
declare -A init_of=()
ip link set bridge address 02:00:00:00:00:01 # Otherwise it changes with the bridge's ports.

use() { export CLUSTERD_DATA_DIR=$work/$1; }
values() { value_of "${CLUSTERD_DATA_DIR##*/}" "$1"; } # SQL
launch() { exec nsenter --target "${init_of[$1]}" --net --mount --pid --uts --wd="$PWD" "${@:2}"; }
place_of() { echo $((${address_of_host[$1]##*.} - 1)); }

foreign_disks() { :; } # NAME: prints the mounts that the machine must not keep in use
cut_disks() { :; }     # NAME: before its processes end
replay_disks() { :; }  # NAME: after that

# Gives a machine a new network with its former address.
reconnect() {
	local all=("${host_names[@]}")
	host_names=("${all[@]:0:$(place_of "$1") - 1}")
	umount "$networks/$1"
	hosts "$1"
	host_names=("${all[@]}")
}

boot() {
	local parent
	rm -f "$work/$1.booted"
	cat /proc/sys/kernel/random/uuid >"$work/$1.boot_id"
	# shellcheck disable=SC2016 # expanded by the machine's shell
	nsenter --net="$networks/$1" unshare --pid --fork --kill-child --mount-proc --uts bash -ec '
		hostname "${1##*/}"
		mount --bind "$1.boot_id" /proc/sys/kernel/random/boot_id
		mount -t tmpfs -o mode=755 run /run
		[ -e "$2" ] || install -Dm 644 /dev/stdin "$2" <<<"nameserver 10.77.0.1"
		xargs -r umount <<<"$3"
		: >"$1.booted"
		sleep infinity & wait' - "$work/$1" "$resolv_conf" "$(foreign_disks "$1")" 2>>"$work/$1.boot" &
	parent=$!
	disown $parent
	until_true "$1 boots" test -e "$work/$1.booted" >/dev/null
	init_of[$1]=$(pgrep -P $parent)
	start_daemon "$1"
}

start_daemon() {
	local name joins=()
	for name in $(others_of "$1"); do joins+=(--join "$(listen_of "$name")"); done
	rm -f "$work/$1/endpoint"
	start "$1" --name "${node_name:-$1}" --expect 3 "${joins[@]}"
	disown "${pid_of[$1]}"
}
kill_daemon() { kill -9 "$(pgrep -P "${pid_of[$1]}")"; }

power_on() {
	local name
	for name in "$@"; do
		reconnect "$name"
		boot "$name"
	done
}

power_off() {
	local name
	for name in "$@"; do ip link delete "to-$(place_of "$name")"; done
	for name in "$@"; do cut_disks "$name"; done
	for name in "$@"; do kill -9 "${init_of[$name]}"; done
	for name in "$@"; do
		until_true "$name is off" test ! -e "/proc/${init_of[$name]}" >/dev/null
		unset "pid_of[$name]" "init_of[$name]"
		replay_disks "$name"
	done
}

lose_disk() { rm -rf "${work:?}/$1" "$work/$1-volumes"; }

release_machines() {
	release_podman
	cleanup_namespaces
}

end_test() { # EXIT_CODE
	if [ "$1" = 1 ]; then explain_failure >&2; fi
	power_off "${!init_of[@]}"
	release_machines
}

form_cluster() {
	local name
	hosts "${machines[@]}"
	for name in "${machines[@]}"; do boot "$name"; done
	patience=60 until_true "the nodes are ready" capacity_is_known a 3
	trap 'end_test $?' EXIT
	confine_podman
}
load_debian() {
	local name
	for name in debian:13-slim python:3.15-slim; do
		skopeo --tmpdir "$work" copy --quiet "oci-archive:$1/debian.tar" "containers-storage:docker.io/library/$name" ||
			fail "cannot load debian.tar"
	done
}
begin_machines() { form_cluster && load_debian "$1"; }
