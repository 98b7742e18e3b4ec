#!/bin/bash
# `machine upgrade` stops a cluster of release 0.6 as a whole, and can be repeated after it has failed with the cluster down.
# See tools/checks/systemd.sh.
#   stop_all.sh ROOT_DIRECTORY OLD_PACKAGE NEW_PACKAGE
set -u
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=machines_lib.sh
. "$here/machines_lib.sh"

on_each() { for name in a b c; do on $name "$@"; done | xargs; }
versions() { on_each sh -c 'clusterd --version | cut -d " " -f 2'; }
daemons() { on_each systemctl show -P MainPID clusterd; }
tasks() { on_each pgrep -xf 'sleep 100000'; }
runs_everywhere() { [ "$(tasks | wc -w)" = 3 ]; }
upgrade() { production machine upgrade --package /new.deb "$@"; }
answer() { # y|n: at a terminal
	echo "$1" | script -qec "nsenter --all --root --wd --target ${init[laptop]} env -i HOME=/root PATH=/usr/bin \
		clusterctl --context production machine upgrade --package /new.deb" /dev/null
}

for name in laptop a b c; do create $name; done
cp "$2" "$work/laptop/root/old.deb" && cp "$3" "$work/laptop/root/new.deb"
new=$(dpkg-deb -f "$3" Version)
check "the laptop has the client" 0 "*" on laptop sh -c 'apt-get update && apt-get install -y --no-install-recommends /new.deb'
for name in a b c; do check "$name runs 0.6" 0 "*$name is ready*" production machine add root@$name --package /old.deb; done
await has_voters 3
cat >"$work/a/root/work.flow" <<'END'
job everywhere { type = system  exec = ["sleep", "100000"] }
workflow Waiting() -> Text { signal("go") as Text }
END
check "the old cluster gets work" 0 "*" on a CLUSTERD_DATA_DIR=/var/lib/clusterd sh -ec \
	'clusterctl job run work.flow; clusterctl workflow start Waiting --key waiting; clusterctl kv put color blue'
await runs_everywhere
before="$(daemons) $(tasks)"

check "a script needs --yes" 1 "*will be down*: a, b, c*--yes" upgrade
check "a person can decline" 1 "*will be down*Continue?*nothing was upgraded*" answer n
check "no member may be left out" 1 "*left out: c;*" upgrade --yes root@a root@b
check "nothing was stopped" 0 "$before" echo "$(daemons) $(tasks)"

on b touch /run/broken
# shellcheck disable=SC2016 # for the machine's shell
printf '#!/bin/sh\n[ ! -e /run/broken ] && exec /usr/bin/systemd-sysusers "$@"\n' | install /dev/stdin "$work/b/root/usr/sbin/systemd-sysusers"
check "a person can agree, and an installation fails" 1 "*taking a snapshot*c: stopping the node*a: installing*may be down*" answer y
check "all old nodes were stopped first" 0 "inactive" on c systemctl show -P ActiveState clusterd
on b rm /run/broken
check "the upgrade is repeated" 0 "*will be down*: b, c*done*" upgrade --yes
check "all have the new package" 0 "$new $new $new" versions
check "there is one snapshot, of the old cluster" 0 $'blue\n7' sqlite3 -readonly "$work"/?/root/var/backups/clusterd/before-*.db \
	"SELECT value FROM kv; SELECT value FROM meta WHERE key = 'machine_version'"
has_new_machine_version() { production status -o json | grep -q '"machine_version":12'; }
await has_new_machine_version
await runs_everywhere
check "each task has started again, and no old one is left" 0 '{"n":3}' production sql -o jsonl \
	"SELECT count(*) AS n FROM allocation WHERE state <> 'running'"
check "the data is there" 0 blue production kv get color
production workflow signal waiting go '"done"'
check "the workflow finishes" 0 '"done"' production workflow wait waiting
check "another repeat stops nothing" 0 "a: already runs*done*" upgrade
echo "$passed passed, 0 failed"
