#!/bin/bash
# The files of tools/release on bare Debian 12 and 13, with only BusyBox, and as a container. Needs root and the network.
# CLUSTERD_DIST names a directory of such files to test instead of building them. See also tests/install/roots_lib.sh.
. "$(dirname "$0")/../build_lib.sh"
. tests/install/roots_lib.sh

[ "$(id -u)" -eq 0 ] || skip_step "this step needs root, for debootstrap and chroot"
architecture=$(dpkg --print-architecture)
dist=${CLUSTERD_DIST:-dist}
[ -n "${CLUSTERD_DIST:-}" ] || quietly build/packages.log tools/release "$architecture"
(cd "$dist" && sha256sum --check --quiet SHA256SUMS)
work=$(mktemp -d /var/tmp/clusterd-packages.XXXXXX)
trap 'rm -rf --one-file-system "$work"' EXIT
system=$work/system
tools/bootstrap --python
quietly build/packages.log python3 -m pip download --dest "$work/index" msgspec

# Adds the manual, the tests, dist/ and index/, but no source.
furnish() {
	mkdir -p "$system"/{disposable,home/user}
	cp -r --parents README.md docs/operations/install.md tests/{install,docs,cluster/lib/node.sh,unpacked_servers.sh} "$system/disposable"
	cp -r "$dist/." "$system/home/user/dist"
	cp -r "$work/index" "$system/home/user"
	chown -R 1000:1000 "$system/home/user"
}

new_system() { # SUITE [LANGUAGE]
	quietly build/packages.log prepare_root "$@"
	rm -rf --one-file-system "$system"
	copy_root "$1${2:+-$2}" "$system"
	furnish
}

# As an ordinary user, without a network.
first_example() { # ROUTE
	tests/own_network unshare --mount --pid --fork --kill-child --root "$system" --mount-proc --wd /home/user \
		--setuid 1000 --setgid 1000 env -i HOME=/home/user PATH=/usr/local/bin:/usr/bin:/bin sh /disposable/tests/install/first_example.sh "$1"
}

for suite in bookworm trixie; do
	echo "-- $suite: the Debian package, with nothing else installed"
	new_system $suite
	in_root "$system" bash /disposable/tests/install/minimal_system.sh "/home/user/$(cd "$system/home/user" && echo dist/*_"$architecture".deb)"

	for route in wheel archive deb npm; do
		echo "-- $suite: $route"
		if [ $route = npm ]; then new_system $suite node; else new_system $suite python; fi
		if [ $route = deb ]; then
			line=$(sed -n 's/^sudo \(apt-get install .*\.deb\)$/\1/p' docs/operations/install.md)
			echo 'APT::Get::Assume-Yes "true"; APT::Install-Recommends "false";' >"$system/etc/apt/apt.conf.d/unattended"
			quietly build/packages.log in_root "$system" sh -c "cd /home/user && $line"
		fi
		first_example $route
	done
done

echo "-- only BusyBox: archive"
rm -rf --one-file-system "$system"
mkdir -p "$system"/{bin,dev,proc,tmp}
chmod 1777 "$system/tmp"
cp -a /dev/null "$system/dev"
cp /bin/busybox "$system/bin"
chroot "$system" /bin/busybox --install -s /bin
furnish
first_example flow

echo "-- the container image"
tests/own_network bash tests/install/image.sh "$dist"/clusterd-*-image-"$architecture".tar
