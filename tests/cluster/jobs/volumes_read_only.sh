#!/bin/bash
# A daemon without root imports read-only files and directories that have extended attributes.
#   volumes_read_only.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
cd "$work" || exit 1
trap 'chmod -R u+w "$work"; cleanup' EXIT

python3 - <<'END' || exit
import errno, io, os, struct, tarfile
entries = [(1, 4, -1), (2, 4, os.getuid()), (4, 4, -1), (16, 4, -1), (32, 0, -1)]
acl = struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries)
inner = io.BytesIO()  # Headers within a file must not change.
with tarfile.open(fileobj=inner, mode="w") as archive:
    member = tarfile.TarInfo("inner")
    member.mode, member.pax_headers = 0o444, {"SCHILY.xattr.user.note": "x"}
    archive.addfile(member)
os.makedirs("source/closed")
os.chdir("source")
names = ["acl", "sparse", "open", *(f"closed/{'long' * 30}{i}" for i in range(200))]
for name in names:
    with open(name, "wb") as file:
        file.write(inner.getvalue())
os.truncate("sparse", 1 << 22)
os.link("acl", "link")
try:
    for name in [*names, "closed"]:
        os.setxattr(name, "user.note", b"a\0b")
        os.chmod(name, {"open": 0o644, "closed": 0o555}.get(name, 0o444))
    os.setxattr("acl", "system.posix_acl_access", acl)
except OSError as error:
    if error.errno != errno.ENOTSUP:
        raise
    print("skipped: the file system has no extended attributes")
    raise SystemExit(77)
END
describe() {
	python3 - "$1" <<'END'
import os, pathlib, sys
os.chdir(sys.argv[1])
for path in sorted(pathlib.Path().rglob("*")):
    names = sorted(set(os.listxattr(path)) - {"security.selinux"})
    print(path, path.stat().st_mode, path.stat().st_mtime_ns, [(name, os.getxattr(path, name)) for name in names])
END
}

if [ "$(id -u)" = 0 ]; then
	cp "$CLUSTERD" clusterd
	printf '#!/bin/sh\nexec setpriv --reuid daemon --regid daemon --clear-groups %s "$@"\n' "$work/clusterd" >unprivileged
	chmod 755 unprivileged
	chown daemon: "$work"
	CLUSTERD=$work/unprivileged
fi
start_node
tar -cf source.tar --format=posix --sparse --xattrs --xattrs-include='*' -C source .
has "a truncated archive is refused" "$(head -c 1500 source.tar | ctl volume import db d --node test 2>&1)" incomplete
ctl volume import db d --node test <source.tar || fail "the import fails"
same "modes, times and attributes are kept" "$(diff <(describe source) <(describe "$data-volumes/db/d.0"))" ""
same "and so is the content" "$(diff -r source "$data-volumes/db/d.0")" ""
stop_node
finish
