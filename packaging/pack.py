"""Packs the self-contained programs as an archive, a wheel, npm packages or a container image. tools/release calls it.

    pack.py KIND VERSION PROCESSOR STAGE OUTPUT [BASE]

STAGE has bin/ and the licences. BASE has the other files of an image. The same input gives the same bytes.
"""

from __future__ import annotations

import base64
import gzip
import hashlib
import io
import json
import os
import sys
import tarfile
import time
import zipfile
from dataclasses import dataclass
from pathlib import Path

HERE = Path(__file__).parent
TIME = int(os.environ.get("SOURCE_DATE_EPOCH", 315532800))  # 1980, before which a zip file has no dates
SUMMARY = "The clusterd server and its command line, clusterctl"
PROGRAMS = ("clusterd", "clusterctl")
NPM_CPU = {"x86_64": "x64", "aarch64": "arm64"}
IMAGE_ARCHITECTURE = {"x86_64": "amd64", "aarch64": "arm64"}
IMAGE_USER = 9189
# BusyBox's shell has all of its commands built in; these links are for steps and tasks that start one directly.
IMAGE_COMMANDS = (
    "awk basename cat chmod cp cut date dirname echo env false find grep gzip head hostname id kill ln ls mkdir mktemp"
    " mv printf ps rm sed seq sh sha256sum sleep sort tail tee test timeout touch tr true uname uniq wc wget xargs"
).split()


@dataclass(frozen=True)
class Entry:
    """A file, a symbolic link to `link`, or a directory if it has neither."""

    data: bytes | None = None
    mode: int = 0o644
    link: str = ""
    owner: int = 0


Tree = dict[str, Entry]


@dataclass(frozen=True)
class Release:
    version: str
    processor: str
    files: Tree
    output: Path


def read_tree(root: Path) -> Tree:
    tree = {}
    for path in root.rglob("*"):
        name = str(path.relative_to(root))
        if path.is_symlink():
            tree[name] = Entry(mode=0o777, link=os.readlink(path))
        elif path.is_file():
            tree[name] = Entry(path.read_bytes(), 0o755 if path.stat().st_mode & 0o100 else 0o644)
    return tree


def as_json(value: object) -> bytes:
    return json.dumps(value, indent=2).encode() + b"\n"


def as_tar(tree: Tree, prefix: str = "") -> bytes:
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as archive:
        for name, entry in sorted(tree.items()):
            info = tarfile.TarInfo(prefix + name)
            info.mode, info.mtime, info.uid, info.gid = entry.mode, TIME, entry.owner, entry.owner
            if entry.data is None:
                info.type, info.linkname = tarfile.SYMTYPE if entry.link else tarfile.DIRTYPE, entry.link
            else:
                info.size = len(entry.data)
            archive.addfile(info, io.BytesIO(entry.data or b""))
    return out.getvalue()


def compress(data: bytes) -> bytes:
    return gzip.compress(data, compresslevel=6, mtime=0)


def pack_archive(release: Release) -> None:
    name = f"clusterd-{release.version}-linux-{release.processor}"
    (release.output / f"{name}.tar.gz").write_bytes(compress(as_tar(release.files, name + "/")))


def pack_wheel(release: Release) -> None:
    """The programs are the wheel's scripts, so pip puts them next to `python`. They need neither glibc nor musl."""
    name = f"clusterd_server-{release.version}"
    platforms = [f"{system}_{release.processor}" for system in ("manylinux2014", "manylinux_2_17", "musllinux_1_1")]
    tree = {f"{name}.data/scripts/{program}": release.files[f"bin/{program}"] for program in PROGRAMS}
    info = f"{name}.dist-info"
    for licence in ("LICENSE", "THIRD-PARTY"):
        tree[f"{info}/{licence}"] = release.files[licence]
    tree[f"{info}/METADATA"] = Entry(
        f"Metadata-Version: 2.1\nName: clusterd-server\nVersion: {release.version}\nSummary: {SUMMARY}\n"
        "License: Apache-2.0; see THIRD-PARTY for the libraries that it contains\n"
        f"Description-Content-Type: text/plain\n\n{SUMMARY}. The package clusterd has the Python SDK.\n".encode()
    )
    tags = "".join(f"Tag: py3-none-{platform}\n" for platform in platforms)
    tree[f"{info}/WHEEL"] = Entry(f"Wheel-Version: 1.0\nGenerator: clusterd\nRoot-Is-Purelib: false\n{tags}".encode())
    record = ""
    for path, entry in tree.items():
        data = entry.data or b""
        digest = base64.urlsafe_b64encode(hashlib.sha256(data).digest()).rstrip(b"=").decode()
        record += f"{path},sha256={digest},{len(data)}\n"
    tree[f"{info}/RECORD"] = Entry(f"{record}{info}/RECORD,,\n".encode())
    with zipfile.ZipFile(release.output / f"{name}-py3-none-{'.'.join(platforms)}.whl", "w") as wheel:
        for path, entry in tree.items():
            member = zipfile.ZipInfo(path, time.gmtime(TIME)[:6])
            member.external_attr = (0o100000 | entry.mode) << 16
            wheel.writestr(member, entry.data or b"", zipfile.ZIP_DEFLATED)


def pack_npm(release: Release) -> None:
    """clusterd-server has the launchers. Of its optional dependencies, npm installs the one for the processor."""

    def write(name: str, tree: Tree, **fields: object) -> None:
        manifest = {"name": name, "version": release.version, "description": SUMMARY, "os": ["linux"], **fields}
        if os.environ.get("CLUSTERD_REPOSITORY"):
            manifest["repository"] = {"type": "git", "url": f"git+{os.environ['CLUSTERD_REPOSITORY']}.git"}
        tree = {**tree, "package.json": Entry(as_json(manifest))}
        (release.output / f"{name}-{release.version}.tgz").write_bytes(compress(as_tar(tree, "package/")))

    cpu = NPM_CPU[release.processor]
    write(f"clusterd-server-linux-{cpu}", release.files, license="SEE LICENSE IN THIRD-PARTY", cpu=[cpu],
          preferUnplugged=True)
    launcher = Entry((HERE / "npm-launcher").read_bytes(), 0o755)
    write(
        "clusterd-server",
        {"LICENSE": release.files["LICENSE"], **{f"bin/{program}": launcher for program in PROGRAMS}},
        license="Apache-2.0",
        engines={"node": ">=26"},
        bin={program: f"bin/{program}" for program in PROGRAMS},
        optionalDependencies={f"clusterd-server-linux-{cpu}": release.version for cpu in NPM_CPU.values()},
    )


def image_files(release: Release, base: Path) -> Tree:
    unused = ("usr/share/man/", "usr/share/locale/", "usr/share/zoneinfo/right/", "usr/share/perl5/", "usr/sbin/")
    tree = {
        name: entry
        for name, entry in read_tree(base).items()
        if name.startswith(("bin", "lib", "usr/")) and not name.startswith(unused) and "/gconv/" not in name
        if not name.startswith("usr/share/doc/") or name.endswith("/copyright") or entry.link
    }
    for name, entry in release.files.items():
        tree[("usr/" if name.startswith("bin/") else "usr/share/doc/clusterd/") + name] = entry
    tree["usr/share/doc/clusterd/debian-packages"] = Entry((base / "packages").read_bytes())
    for licence in ("GPL-2", "GPL-3", "LGPL-2.1"):
        tree[f"usr/share/common-licenses/{licence}"] = Entry(Path("/usr/share/common-licenses", licence).read_bytes())
    for command in IMAGE_COMMANDS:
        tree[f"usr/bin/{command}"] = Entry(mode=0o777, link="busybox")
    account = f"clusterd:x:{IMAGE_USER}:"
    tree["etc/passwd"] = Entry(f"root:x:0:0::/:/bin/sh\n{account}{IMAGE_USER}::/var/lib/clusterd:/bin/sh\n".encode())
    tree["etc/group"] = Entry(f"root:x:0:\n{account}\n".encode())
    tree["tmp"] = Entry(mode=0o1777)
    tree["var/lib/clusterd"] = Entry(mode=0o700, owner=IMAGE_USER)
    for directory in {str(parent) for name in tree for parent in Path(name).parents} - {"."}:
        tree.setdefault(directory, Entry(mode=0o755))
    return tree


def pack_image(release: Release, base: str) -> None:
    """An OCI layout, with the manifest.json that older versions of `docker load` need."""
    tree: Tree = {"oci-layout": Entry(as_json({"imageLayoutVersion": "1.0.0"}))}

    def blob(kind: str, data: bytes) -> tuple[str, dict[str, object]]:
        digest = hashlib.sha256(data).hexdigest()
        tree[f"blobs/sha256/{digest}"] = Entry(data)
        descriptor = {"mediaType": f"application/vnd.oci.image.{kind}", "digest": f"sha256:{digest}", "size": len(data)}
        return f"blobs/sha256/{digest}", descriptor

    architecture = IMAGE_ARCHITECTURE[release.processor]
    files = as_tar(image_files(release, Path(base)))
    layer_path, layer = blob("layer.v1.tar+gzip", compress(files))
    config_path, config = blob("config.v1+json", as_json({
        "architecture": architecture,
        "os": "linux",
        "config": {
            "User": f"{IMAGE_USER}:{IMAGE_USER}",
            "Env": ["PATH=/usr/local/bin:/usr/bin", "CLUSTERD_DATA_DIR=/var/lib/clusterd/data"],
            "Entrypoint": ["clusterd"],
            "Volumes": {"/var/lib/clusterd": {}},
            "ExposedPorts": {"9189/tcp": {}, "9189/udp": {}},
        },
        "rootfs": {"type": "layers", "diff_ids": ["sha256:" + hashlib.sha256(files).hexdigest()]},
    }))
    _, manifest = blob("manifest.v1+json", as_json({
        "schemaVersion": 2,
        "mediaType": "application/vnd.oci.image.manifest.v1+json",
        "config": config,
        "layers": [layer],
    }))
    tag = f"clusterd:{release.version}"
    manifest["annotations"] = {"org.opencontainers.image.ref.name": tag}
    tree["index.json"] = Entry(as_json({"schemaVersion": 2, "manifests": [manifest]}))
    tree["manifest.json"] = Entry(as_json([{"Config": config_path, "RepoTags": [tag], "Layers": [layer_path]}]))
    (release.output / f"clusterd-{release.version}-image-{architecture}.tar").write_bytes(as_tar(tree))


def main(kind: str, version: str, processor: str, stage: str, output: str, base: str = "") -> None:
    release = Release(version, processor, read_tree(Path(stage)), Path(output))
    if kind == "image":
        pack_image(release, base)
    else:
        {"archive": pack_archive, "wheel": pack_wheel, "npm": pack_npm}[kind](release)


if __name__ == "__main__":
    main(*sys.argv[1:])
