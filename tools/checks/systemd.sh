#!/bin/bash
# The Debian package under systemd: `machine add`, `upgrade` and `recover` in namespaces, and cgroup v2 in a virtual machine (needs root).
#
# All parts use a minimal Debian, kept in build/systemd; remove that directory to get a new one. None has a network. Each is a
# script in tests/systemd. In the parts `guest`, `steps` and `apparmor`, QEMU emulates the CPU, so no virtualization support is needed; the
# guest installs the package, runs the script and powers off. `apparmor` uses Debian 13, and the others this machine's release.
#   CLUSTERD_SYSTEMD_PARTS   the parts to run (default: all)
#   CLUSTERD_PACKAGE         a package to test instead of building one; tests/systemd/make_package.sh makes one from any build
#                            `clouds` and `apparmor` also need the self-contained package beside it
#   CLUSTERD_BUILD_0_11      a build of release 0.11, and likewise for 0.5 and 0.6; see tools/released-build
. "$(dirname "$0")/../build_lib.sh"

work=build/systemd
parts=${CLUSTERD_SYSTEMD_PARTS:-machines stop_all clouds recovery guest steps apparmor}

in_root() { chroot "$root" env DEBIAN_FRONTEND=noninteractive LC_ALL=C "$@"; }

prepare_debian() { # [SUITE]
	# shellcheck source=/dev/null
	[ -d "$root" ] || debootstrap --variant=minbase "${1:-$(. /etc/os-release && echo "$VERSION_CODENAME")}" "$root" || return
	sed -n 's|/debian \([a-z]*\) main|/debian-security \1-security main|p' "$root/etc/apt/sources.list" >"$root/etc/apt/sources.list.d/security.list"
	printf '#!/bin/sh\nexit 101\n' | install /dev/stdin "$root/usr/sbin/policy-rc.d" # start no service on this machine
	in_root apt-get update
}

# The machines have only systemd, sshd and sudo. They get all other packages from a repository on their own disk.
prepare_machine() {
	rm -rf "$root"
	prepare_debian || return
	in_root apt-get install -y --no-install-recommends systemd openssh-server sudo || return
	in_root apt-get clean
	in_root apt-get install -y --no-install-recommends --download-only libevent-2.1-7 libevent-core-2.1-7 libevent-extra-2.1-7 \
		libevent-openssl-2.1-7 libprotobuf-c1 libsqlite3-0 bubblewrap skopeo curl runc slirp4netns passt iproute2 nftables \
		conntrack iptables wireguard-tools wireguard-go restic caddy openssl tzdata ca-certificates ufw || return
	mkdir "$root/srv/packages" && mv "$root"/var/cache/apt/archives/*.deb "$root/srv/packages" || return
	(cd "$root/srv/packages" && dpkg-scanpackages . >Packages) || return
	rm -r "$root"/usr/sbin/policy-rc.d "$root"/etc/apt/sources.list.d/* "$root"/var/lib/apt/lists/* "$root"/etc/ssh/ssh_host_*
	echo 'deb [trusted=yes] file:/srv/packages ./' >"$root/etc/apt/sources.list"
	touch "$root.prepared"
}

# On Debian 12, images need the bubblewrap of the security updates.
prepare_root() {
	prepare_debian || return
	in_root apt-get install -y --no-install-recommends systemd procps bubblewrap libevent-2.1-7 libevent-core-2.1-7 libevent-extra-2.1-7 \
		libevent-openssl-2.1-7 libssl3 libprotobuf-c1 libsqlite3-0 libxxhash0 skopeo umoci passt udev kmod iproute2 docker-registry \
		runc slirp4netns busybox-static nftables wireguard-tools conntrack iptables || return
	prepare_kernel
}

prepare_apparmor() {
	prepare_debian trixie || return
	in_root apt-get install -y --no-install-recommends systemd procps kmod bubblewrap apparmor apparmor-profiles skopeo umoci runc \
		busybox-static || return
	in_root systemctl mask apparmor || return # it would compile over a hundred profiles, and the test loads the one that it needs
	prepare_kernel
}

# The kernel is only unpacked: Debian's cloud kernel has NVMe and ext4 built in, so the guest needs no initramfs.
prepare_kernel() {
	local kernel
	rm "$root/usr/sbin/policy-rc.d"
	kernel=$(in_root apt-cache depends linux-image-cloud-amd64 | sed -n 's/^ *Depends: //p')
	in_root sh -c "cd /tmp && apt-get download $kernel && apt-get clean" || return
	dpkg-deb --fsys-tarfile "$root"/tmp/linux-image-*.deb | tar -xO --wildcards './boot/vmlinuz-*' >"$root.kernel.new" || return
	dpkg-deb --fsys-tarfile "$root"/tmp/linux-image-*.deb | tar -x --keep-directory-symlink -C "$root" --wildcards '*/lib/modules' || return
	in_root depmod "${kernel#linux-image-}" || return
	rm "$root"/tmp/linux-image-*.deb
	mv "$root.kernel.new" "$root.kernel"
}

need_machine() {
	root=$work/machine
	if [ tools/checks/systemd.sh -nt "$root.prepared" ]; then
		echo "Preparing the machines"
		quietly "$work/prepare-machine.log" prepare_machine
	fi
}

check_recovery() {
	need_machine
	need_compose
	PATH=$PWD/build/rclone/bin:$PWD/build/docker-registry/usr/bin:$PATH
	hash rclone socat 2>/dev/null || quietly "$work/rclone.log" micromamba create -y -p "$PWD/build/rclone" -c conda-forge rclone socat
	quietly "$work/servers.log" tests/servers/build_images.sh build/servers
	tests/systemd/make_package.sh "$(tools/released-build 0.5)" "$work/0.5.deb"
	timeout 3600 tests/systemd/recovery.sh "$root" "$work/0.5.deb" "$package" build/servers
}

check_machines() {
	need_machine
	tests/systemd/make_package.sh "$(tools/released-build 0.11)" "$work/old.deb"
	timeout 3600 tests/systemd/machines.sh "$root" "$work/old.deb" "$package"
}

check_stop_all() {
	need_machine
	tests/systemd/make_package.sh "$(tools/released-build 0.6)" "$work/0.6.deb"
	timeout 3600 tests/systemd/stop_all.sh "$root" "$work/0.6.deb" "$package"
}

check_clouds() {
	need_machine
	timeout 1800 tests/systemd/clouds.sh "$root" "$package"
}

check_apparmor() {
	root=$work/apparmor
	if [ tools/checks/systemd.sh -nt "$root.kernel" ] || [ ! -d "$root" ]; then
		echo "Preparing the guest"
		quietly "$work/prepare.log" prepare_apparmor
	fi
	cp "${package%.deb}.self-contained.deb" "$root/root/clusterd.deb"
	cp tests/systemd/apparmor.sh "$root/root/guest.sh"
	boot_guest
}

need_guest() {
	root=$work/root
	if [ tools/checks/systemd.sh -nt "$root.kernel" ] || [ ! -d "$root" ]; then
		echo "Preparing the guest"
		quietly "$work/prepare.log" prepare_root
	fi
	cp "$package" "$root/root/clusterd.deb"
}

check_steps() {
	need_guest
	cp tests/systemd/steps.sh "$root/root/guest.sh"
	boot_guest
}

check_guest() {
	need_guest
	[ build/servers/mariadb.tar -nt tests/servers/build_images.sh ] || quietly "$work/servers.log" tests/servers/build_images.sh build/servers
	cp tests/systemd/{guest,networks_lib}.sh tests/servers/servers_lib.sh build/servers/*.tar "$root/root/"
	boot_guest
}

boot_guest() {
	cp tests/systemd/guest_lib.sh "$root/root/"
	cp tests/systemd/guest.service "$root/etc/systemd/system/"
	trap 'rm -f "$work/disk"' EXIT
	quietly "$work/disk.log" mke2fs -F -t ext4 -d "$root" "$work/disk" 4G

	echo "Booting the guest (console: $work/console.log)"
	timeout 3600 qemu-system-x86_64 -accel tcg -m 1536 -nodefaults -nic none -display none -no-reboot \
		-serial "file:$work/console.log" -serial "file:$work/test.log" -kernel "$root.kernel" \
		-drive "file=$work/disk,format=raw,if=none,id=disk,cache=unsafe" -device nvme,drive=disk,serial=root \
		-append "root=/dev/nvme0n1 rootwait rw console=ttyS0 panic=-1 init=/lib/systemd/systemd systemd.unit=guest.service" </dev/null
	tr -d '\r' <"$work/test.log"
	grep -q '^[0-9]* passed, 0 failed' "$work/test.log"
}

if [ "$(id -u)" -ne 0 ] || [ "$(dpkg --print-architecture)" != amd64 ]; then
	skip_step "this step needs root (for debootstrap) on an amd64 machine"
fi
mkdir -p "$work"
package=${CLUSTERD_PACKAGE:-}
if [ -z "$package" ]; then
	quietly "$work/release.log" tools/release deb
	package=$(grep '^dist/.*_amd64\.deb$' "$work/release.log")
fi
for part in $parts; do
	"check_$part"
done
