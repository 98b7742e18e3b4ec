#!/bin/bash
# Builds images of nginx, PostgreSQL, Redis and MariaDB from Debian's packages. As in the official ones, a server's
# entry point starts as root, changes owners and switches users, logs are links to /dev/stdout, and the data directories
# belong to the server's user. It needs root and apt, and installs nothing. It does nothing if the images were built
# from the same scripts in the last day.
#   build_images.sh DIRECTORY
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
mkdir -p "$1"
out=$(realpath "$1")
inputs=$(cat "$0" "$here"/entry-points/* "$here/../cluster/images/make_image.py" | sha256sum)
[ "$(find "$out/images.inputs" -mtime 0 -exec cat {} + 2>/dev/null)" != "$inputs" ] || exit 0
rm -f "$out/images.inputs"
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
cd "$scratch"
umask 022
postgres=$(apt-cache depends postgresql | sed -n 's/.*Depends: postgresql-\([0-9]*\)$/\1/p')

# unpack LAYER PACKAGE...: the packages, and those of their libraries that the layer `base` lacks.
unpack() {
	local libraries package
	mapfile -t libraries < <(apt-get -o Dir::State::status=/dev/null --simulate --no-install-recommends install "${@:2}" |
		awk '/^Inst (lib|zlib)/ && $2 !~ /llvm|z3|perl/ { print $2 }' | grep -vxFf base.packages)
	mkdir -p "$1.debs" "$1"
	(cd "$1.debs" && apt-get -qq -o APT::Sandbox::User=root download "${@:2}" "${libraries[@]}")
	for package in "$1.debs"/*.deb; do
		dpkg-deb --extract "$package" "$1"
	done
	rm -rf "$1"/usr/share/{doc,man,locale}
	[ "$1" != base ] || printf '%s\n' "${libraries[@]}" >base.packages
}

# pack LAYER CONFIG
pack() {
	install "$here/entry-points/$1" "$1/entry-point"
	python3 "$here/../cluster/images/make_image.py" "$out/$1.tar" "{\"Entrypoint\": [\"/entry-point\"], $2}" base "owned:$1"
}

: >base.packages
unpack base busybox-static util-linux
mkdir -p base/{bin,etc,run,tmp,var}
[ -e base/bin/busybox ] || ln -s ../usr/bin/busybox base/bin/
for directory in lib lib64; do
	[ -e base/$directory ] || ln -s usr/$directory base/
done
base/bin/busybox --list | grep -vx 'busybox\|setpriv' | xargs -I '{}' ln -sf busybox 'base/bin/{}'
ln -s /run base/var/run
chmod 1777 base/tmp
for account in root:0 nginx:101 postgres:999 redis:998 mysql:997; do
	echo "${account%:*}:x:${account#*:}:${account#*:}::/:/bin/sh" >>base/etc/passwd
	echo "${account%:*}:x:${account#*:}:" >>base/etc/group
done

unpack nginx nginx
mkdir -p nginx/{etc/nginx,var/log/nginx,var/lib/nginx,usr/share/nginx/html}
ln -s /dev/stdout nginx/var/log/nginx/access.log
ln -s /dev/stderr nginx/var/log/nginx/error.log
echo welcome >nginx/usr/share/nginx/html/index.html
echo 'user nginx; pid /var/run/nginx.pid; error_log /var/log/nginx/error.log notice; events {}
http { access_log /var/log/nginx/access.log; server { listen 80; root /usr/share/nginx/html; } }' >nginx/etc/nginx/nginx.conf
pack nginx '"Cmd": ["nginx", "-g", "daemon off;"], "StopSignal": "SIGQUIT"'

unpack postgres "postgresql-$postgres" "postgresql-client-$postgres" tzdata
rm -rf postgres/usr/lib/postgresql/*/lib/{bitcode,llvmjit*}
install -d -o 999 -g 999 -m 1777 postgres/var/lib/postgresql
install -d -o 999 -g 999 -m 3777 postgres/run/postgresql
pack postgres '"Cmd": ["postgres"], "StopSignal": "SIGINT",
	"Env": ["PATH=/usr/lib/postgresql/'"$postgres"'/bin:/usr/bin:/bin", "PGDATA=/var/lib/postgresql/'"$postgres"'/docker"]'

unpack redis redis-server redis-tools
install -d -o 998 -g 998 redis/data
pack redis '"Cmd": ["redis-server"], "WorkingDir": "/data",
	"Healthcheck": {"Test": ["CMD-SHELL", "redis-cli ping | grep PONG"], "Interval": 1000000000, "StartPeriod": 300000000000}'

unpack mariadb mariadb-server-core mariadb-client-core
install -d -o 997 -g 997 mariadb/var/lib/mysql
install -d -o 997 -g 997 -m 1777 mariadb/run/mysqld
pack mariadb '"Cmd": ["mariadbd"]'
echo "$inputs" >"$out/images.inputs"
