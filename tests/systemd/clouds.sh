#!/bin/bash
# `clusterctl machine add` on a machine that is like a cloud's image of an older Ubuntu: its libraries are too old for the package,
# it lacks ca-certificates, apt has no caddy and is busy, and ufw is active. See tools/checks/systemd.sh.
#   clouds.sh ROOT_DIRECTORY PACKAGE    the self-contained package is beside it
# shellcheck disable=SC2016 # commands for other shells
set -u
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=machines_lib.sh
. "$here/machines_lib.sh"

repack() { # FROM TO SED_SCRIPT: with another control file
	rm -rf "$work/tree"
	dpkg-deb --raw-extract "$1" "$work/tree" && sed -i "$3" "$work/tree/DEBIAN/control" &&
		dpkg-deb -Znone --build "$work/tree" "$laptop/$2" >/dev/null || exit 1
}
is_static() { ! on "$1" ldd /usr/bin/clusterd | grep -q libc; }
# Holds a lock of apt until the output of `machine add` says that it waits for it.
hold() { # NAME FILE
	/usr/bin/python3 -c 'import fcntl, sys, time
with open(sys.argv[1] + sys.argv[2], "w") as lock:
    fcntl.lockf(lock, fcntl.LOCK_EX)
    print(flush=True)
    while "waiting for the lock " + sys.argv[2] not in open(sys.argv[3]).read():
        time.sleep(0.2)' "$work/$1/root" "$2" "$work/add.log" >"$work/held" &
	await test -s "$work/held"
	rm "$work/held"
}

for name in laptop a b; do create $name; done
laptop=$work/laptop/root
self_contained=${2%.deb}.self-contained.deb
later='s/libc6 (>= [^)]*)/libc6 (>= 9.0)/'
next='s/^Version: .*/&.1/'
cp "$2" "$laptop/fits.deb" && cp "$self_contained" "$laptop/fits.self-contained.deb"
repack "$2" alone.deb "$later"
cp "$laptop/alone.deb" "$laptop/new.deb" && cp "$self_contained" "$laptop/new.self-contained.deb"
repack "$2" next.deb "$later; $next" && repack "$self_contained" next.self-contained.deb "$next"
cp "$laptop/alone.deb" "$laptop/mixed.deb" && cp "$laptop/next.self-contained.deb" "$laptop/mixed.self-contained.deb"
check "the self-contained package needs no library" 0 "*" on laptop dpkg -i /new.self-contained.deb

check "ufw is enabled" 0 "*is active*" on a sh -c 'apt-get update && apt-get install -y --no-install-recommends ufw &&
	sed -i s/IPV6=yes/IPV6=no/ /etc/default/ufw && ufw logging off && ufw allow 22 && ufw --force enable'
sed -i '/^Package: caddy$/,/^$/d' "$work/a/root/srv/packages/Packages"
check "without the self-contained package, the libraries are named" 1 "*needs libc6 9.0*NAME.self-contained.deb*" \
	production machine add root@a --package /alone.deb
check "one of another release is refused" 1 "*of another release*" production machine add root@a --package /mixed.deb

: >"$work/add.log"
for lock in /var/lib/apt/lists/lock /var/lib/dpkg/lock-frontend /var/cache/apt/archives/lock; do hold a $lock; done
production machine add root@a --root --package /new.deb >"$work/add.log" 2>&1 || fail "$(cat "$work/add.log")"
check "add waits for each lock of apt" 0 3 grep -c 'waiting for the lock' "$work/add.log"
check "it says that it uses the self-contained programs" 0 "*libc6 9.0*self-contained programs*a is ready*" cat "$work/add.log"
check "and does" 0 "" is_static a
check "it installs the certificates" 0 "" on a test -s /etc/ssl/certs/ca-certificates.crt
check "it names a package that apt lacks" 0 "*apt has no package caddy*" cat "$work/add.log"
check "and installs the others" 0 "*" on a restic version
check "it says that ufw breaks networks" 0 "*not available: networks: *cannot connect to its node*" cat "$work/add.log"
echo 'job call { network = "shop" retries = 0 exec = ["timeout", "5", "bash", "-c", ": </dev/tcp/10.65.0.11/9189"] }' >"$work/a/root/call.flow"
check "a task does fail to call its node" 1 "*124*" on a clusterctl --data-dir /var/lib/clusterd job run /call.flow --wait
check "the context cannot reach the node either" 3 "*" production --timeout 3s status
check "the rules that it names are valid" 0 "*" on a sh -ec "$(sed -n 's/^a:   \(ufw .*\)/\1/p' "$work/add.log")"
check "and suffice" 0 '*"name":"networks","works":true*' production doctor -o json
check "also for that task" 0 "*" on a clusterctl --data-dir /var/lib/clusterd job run /call.flow --wait

check "a machine whose libraries fit joins" 0 "*b is ready*" production machine add admin@b --package /fits.deb
check "without ufw, no rule is named" 1 "" grep ufw <<<"$said"
check "it has the ordinary programs" 1 "" is_static b
check "an upgrade does not take its extensions away" 1 "*name the self-contained package with --package*" \
	production machine upgrade admin@b --package /next.deb
check "but keeps a self-contained node so" 0 "*self-contained programs*upgrading*" production machine upgrade root@a --package /next.deb
echo "$passed passed, 0 failed"
