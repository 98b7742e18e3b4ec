#!/bin/bash
# A move keeps all that a file has, and no step of a move that has failed loses the volume.
# Usage: volumes_move.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=tests/cluster/lib/nodes.sh
. "$(dirname "$0")/../lib/nodes.sh"
# shellcheck source=tests/cluster/lib/job_words.sh
. "$(dirname "$0")/../lib/job_words.sh"

# While the file "broken" exists, a's tar meets a file that it cannot read. Permissions would not stop root.
mkdir "$work/bin"
cat >"$work/bin/tar" <<SCRIPT
#!/bin/sh
[ ! -e "$work/broken" ] || set -- "\$@" ./unreadable
exec $(command -v tar) "\$@"
SCRIPT
chmod +x "$work/bin/tar"
PATH=$work/bin:$PATH start a
start b --role agent --join "$(address_of a)"
until_true "the nodes are known" capacity_is_known a 2
until_true "the cluster supports it" is a 1 "SELECT value >= 4 AS n FROM meta WHERE key = 'machine_version'"
job_file db 'job db { nodes = ["a"] exec = ["touch", "d/rows"] volumes = {d: "d"} }'
of a job run "$work/jobs/db.flow" --wait >/dev/null || fail "the job fails"
old=$work/a-volumes/db/d.0 new=$work/b-volumes/db/d.0

python3 - "$old" <<'SCRIPT' || fail "cannot prepare the files"
import errno, os, struct, sys
os.chdir(sys.argv[1])
os.mkdir("directory")
with open("directory/older than its ACL", "wb") as file:
    file.write(bytes(3000000))
with open("sparse", "wb") as file:
    file.truncate(1 << 30)
os.link("rows", "link")
os.symlink("rows", "symlink")
os.mkfifo("fifo")
entries = [(1, 6, -1), (2, 4, 4321), (4, 4, -1), (16, 4, -1), (32, 0, -1)]
acl = struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries)
attributes = [("rows", "user.note", b"a\0b"), (".", "user.top", b"x"), ("rows", "system.posix_acl_access", acl),
              ("directory", "system.posix_acl_default", acl)]
if os.getuid() == 0:
    os.chown("sparse", 1234, 5678)
    attributes.append(("sparse", "security.capability", struct.pack("<5I", 0x2000001, 1 << 10, 0, 0, 0)))
for path, name, value in attributes:
    try:
        os.setxattr(path, name, value)
    except OSError as error:
        if error.errno not in (errno.ENOTSUP, errno.EPERM, errno.EINVAL):
            raise
        print(f"skipped: {name}, which cannot be set here")
SCRIPT
describe() {
	python3 - "$1" <<'SCRIPT'
import os, pathlib, sys
os.chdir(sys.argv[1])
for path in [".", *sorted(pathlib.Path().rglob("*"))]:
    s = os.lstat(path)
    names = sorted(set(os.listxattr(path, follow_symlinks=False)) - {"security.selinux"})
    print(path, s.st_mode, s.st_uid, s.st_gid, s.st_nlink, s.st_mtime_ns, s.st_blocks < 100000,
          [(name, os.getxattr(path, name, follow_symlinks=False)) for name in names])
SCRIPT
}

touch "$work/broken"
of a volume export db d 2>"$work/said" | of a volume import db d --node b 2>/dev/null && fail "a failed export is imported"
has "a failed export says why" "$(cat "$work/said")" unreadable
[ ! -e "$new" ] || fail "a failed move has left a copy"
rm "$work/broken"
has "the only copy is not an old one" "$(of a volume delete db d --node a 2>&1)" "is the volume itself"

of a volume export db d | of a volume import db d --node b 2>/dev/null || fail "the move fails"
same "a move keeps all attributes" "$(describe "$new")" "$(describe "$old")"
diff -r "$old/directory" "$new/directory" || fail "the move has changed a file"

of a volume export db d | head -c 1 >/dev/null
flock -n "$work/b-volumes/db/.d.0" true || fail "an export whose reader has gone still holds the volume"
has "a move back names the old copy" "$(of a volume import db d --node a 2>&1 </dev/null)" "volume delete db d --task 0 --node a\`"

mv "$new" "$work/unmounted"
has "the old copy stays while the new one is missing" "$(of a volume delete db d --node a 2>&1)" "b has no directory"
mv "$work/unmounted" "$new"
stop_member b
has "or its node is away" "$(timeout=2s of a volume delete db d --node a 2>&1)" "b cannot be reached"
[ -e "$old/rows" ] || fail "a refused deletion has removed files"
restart b --role agent --join "$(address_of a)"
until_true "a spare copy can be deleted" of a volume delete db d --node a 2>/dev/null
[ ! -e "$old" ] || fail "the old copy is still there"

mkdir "$work/odd"
tar -C "$work/odd" --format=posix --pax-option='SCHILY.xattr.unknown.name:=x' -cf "$work/odd.tar" .
has "an attribute that cannot be set fails the import" "$(of a volume import db e --node a <"$work/odd.tar" 2>&1)" "cannot keep an attribute"
finish
