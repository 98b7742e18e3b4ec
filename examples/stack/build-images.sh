#!/bin/bash
# Builds postgres.tar and web.tar beside this script from Debian's packages. It needs apt and umoci, and installs nothing.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
cd "$scratch"
umask 022
version=$(apt-cache depends postgresql | sed -n 's/.*Depends: postgresql-\([0-9]*\)$/\1/p')
bin=/usr/lib/postgresql/$version/bin

# unpack DIRECTORY PACKAGE: the package, the libraries that it needs, and busybox.
unpack() {
	local packages deb
	mapfile -t packages < <(apt-get -o Dir::State::status=/dev/null --simulate --no-install-recommends install "$2" |
		awk '/^Inst (lib|zlib|tzdata|postgresql-(client-)?[0-9])/ && $2 !~ /llvm|z3|perl/ { print $2 }')
	mkdir -p "$1.debs" "$1"/{bin,etc,tmp}
	(cd "$1.debs" && apt-get -qq -o APT::Sandbox::User="$(id -un)" download busybox-static "${packages[@]}")
	for deb in "$1.debs"/*.deb; do
		dpkg-deb --extract "$deb" "$1"
	done
	[ -e "$1/bin/busybox" ] || ln -s ../usr/bin/busybox "$1/bin/"
	for deb in lib lib64; do
		[ -e "$1/$deb" ] || ln -s "usr/$deb" "$1/$deb"
	done
	"$1/bin/busybox" --list | grep -vx busybox | xargs -I '{}' ln -s busybox "$1/bin/{}"
	rm -rf "$1"/usr/share/{doc,man,locale} "$1/usr/lib/postgresql/$version/lib/"{bitcode,llvmjit*}
	chmod 1777 "$1/tmp"
	printf 'root:x:0:0::/:/bin/sh\npostgres:x:999:999::/:/bin/sh\n' >"$1/etc/passwd"
	printf 'root:x:0:\npostgres:x:999:\n' >"$1/etc/group"
	cp -R "$here/$1/." "$1"
}

# pack DIRECTORY OPTION...: with these options of `umoci config`.
pack() {
	tar --create --file "$1.layer" --owner 0 --group 0 --directory "$1" .
	umoci init --layout "$1.oci"
	umoci new --image "$1.oci:latest"
	umoci raw add-layer --image "$1.oci:latest" "$1.layer"
	umoci config --image "$1.oci:latest" --config.env "PATH=$bin:/bin" "${@:2}"
	umoci gc --layout "$1.oci"
	tar --create --file "$here/$1.tar" --directory "$1.oci" .
}

unpack postgres "postgresql-$version"
pack postgres --config.entrypoint /entry-point --config.cmd postgres --config.stopsignal SIGINT \
	--config.env PGDATA=/var/lib/postgresql/data
unpack web "postgresql-client-$version"
pack web --config.cmd httpd --config.cmd -f --config.cmd -h --config.cmd /app/www \
	--config.env PGSERVICEFILE=/etc/web.conf --config.env PGSERVICE=shop
