# Machines for the scripts beside it. Each is a systemd in namespaces of its own, on a writable copy of $image, and has one address on a
# bridge in the test's network namespace. It cannot change the settings or devices of the real machine.
# Sourcing this file runs the test again in namespaces of its own. Its first argument is the image.
# shellcheck shell=bash
if [ $$ != 1 ]; then # When process 1 of these namespaces ends, the kernel removes all their processes, mounts and links.
	work=$(mktemp -d)
	cgroup=$(findmnt -nft cgroup2 -o TARGET)/clusterd-machines.$$
	trap 'find "$cgroup" -depth -type d -delete; rm -rf "$work"' EXIT
	work=$work cgroup=$cgroup unshare --mount --net --pid --fork --kill-child --mount-proc bash "$0" "$@"
	exit
fi
image=$(realpath "$1")
passed=0
ip link set lo up && ip link add bridge up type bridge

fail() { echo "FAILED: $*" && exit 1; }
ok() { echo "ok - $1" && passed=$((passed + 1)); }
await() {
	local deadline=$((SECONDS + 300 * ${CLUSTERD_TEST_SLOWNESS:-1}))
	until "$@"; do
		[ $SECONDS -lt $deadline ] || fail "timed out: $* $(cat "$work"/*/boot.log)"
		sleep 0.5
	done
}
# check WHAT EXIT_CODE PATTERN COMMAND...: leaves the command's output in $said.
check() {
	said=$("${@:4}" 2>&1)
	local code=$?
	# shellcheck disable=SC2053 # a pattern
	[[ $code == "$2" && $said == $3 ]] || fail "$1: expected exit code $2 and $3, got $code and: $said"
	ok "$1"
}
production() { on laptop CLUSTERD_CONTEXT=production clusterctl "$@"; }
members() { production --timeout 60s member list -o jsonl | grep -c "$1"; }
has_voters() { [ "$(members '"state":"alive","seat":"voter"')" = "$1" ]; }

declare -A init
declare -A address=([laptop]=10.65.0.10 [a]=10.65.0.11 [b]=10.65.0.12 [c]=10.65.0.13 [d]=10.65.0.14)

on() { nsenter --all --root --wd --target "${init[$1]}" env -i HOME=/root PATH=/usr/sbin:/usr/bin "${@:2}" </dev/null; }

become_systemd() { # NAME
	local device
	cd "$work/$1/root" || exit
	mount --bind . . && cd "$PWD" || exit
	mount -t proc proc proc && mount --bind proc/sys proc/sys && mount --bind proc/sys/net proc/sys/net || exit
	mount -o remount,bind,ro proc/sys && mount -t sysfs -o ro sysfs sys && mount -t cgroup2 cgroup2 sys/fs/cgroup || exit
	mount -t tmpfs -o mode=755 tmpfs dev && mkdir dev/net || exit
	for device in null zero full random urandom tty net/tun; do
		[ ! -e /dev/$device ] || cp -a /dev/$device dev/$device
	done
	pivot_root . . && umount --lazy . && cd / || exit
	exec env -i container=test setpriv --bounding-set=-sys_module,-sys_time,-sys_boot,-sys_rawio,-syslog,-audit_read,-audit_control \
		/lib/systemd/systemd
}

has_booted() { # NAME PID_OF_UNSHARE
	init[$1]=$(pgrep -x -P "$2" systemd) && on "$1" systemctl --quiet is-active ssh 2>/dev/null
}

boot() { # NAME
	mkdir -p "$cgroup/$1"
	(
		echo $BASHPID >"$cgroup/$1/cgroup.procs"
		work=$work exec unshare --mount --net --pid --uts --ipc --cgroup --fork --kill-child \
			bash -c "$(declare -f become_systemd); become_systemd $1"
	) >"$work/$1/boot.log" 2>&1 </dev/null &
	disown
	await has_booted "$1" $!
	ip link add "to-$1" type veth peer name eth0 address "02:00:00:00:00:0${address[$1]: -1}" netns "${init[$1]}"
	ip link set "to-$1" master bridge up
	nsenter --net --target "${init[$1]}" sh -c "ip address add ${address[$1]}/24 dev eth0 && ip link set eth0 up"
}

cut_power() { # NAME
	ip link delete "to-$1"
	kill -KILL "${init[$1]}"
	await test ! -e "/proc/${init[$1]}"
	find "$cgroup/$1" -depth -type d -delete
}

# The laptop knows the machine's host key, and can log in as root and as admin, who has sudo.
create() { # NAME
	local root=$work/$1/root
	mkdir -p "$work/$1"/{root,changes,scratch}
	mount -t overlay -o "lowerdir=$image,upperdir=$work/$1/changes,workdir=$work/$1/scratch,volatile" overlay "$root" || exit
	echo "$1" >"$root/etc/hostname"
	: >"$root/etc/machine-id"
	: >"$root/etc/resolv.conf"
	for name in "${!address[@]}"; do echo "${address[$name]} $name"; done >"$root/etc/hosts"
	ln -s /dev/null "$root/etc/systemd/system/console-getty.service"
	ln -s /dev/null "$root/etc/systemd/system/timers.target"
	chroot "$root" ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key
	[ "$1" != laptop ] || chroot "$root" sh -c 'mkdir -p /root/.ssh && ssh-keygen -q -t ed25519 -N "" -f /root/.ssh/id_ed25519'
	echo "$1 $(cat "$root/etc/ssh/ssh_host_ed25519_key.pub")" >>"$work/laptop/root/root/.ssh/known_hosts"
	install -m 644 "$work/laptop/root/root/.ssh/id_ed25519.pub" "$root/etc/ssh/laptop.pub"
	echo 'AuthorizedKeysFile /etc/ssh/laptop.pub' >"$root/etc/ssh/sshd_config.d/test.conf"
	chroot "$root" useradd --create-home admin
	echo 'admin ALL=(ALL) NOPASSWD: ALL' >"$root/etc/sudoers.d/admin"
	boot "$1"
}
