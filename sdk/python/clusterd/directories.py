"""Converts between local directories and Directory values.

A node lists the same tree in the same order and with the same limits, so that the value does not depend on who has made
it, and results can be reused.
"""

import os
import stat
from pathlib import Path
from typing import TypedDict

from . import files
from .errors import NonRetryableError
from .files import File
from .transport import Transport

ENTRIES_MAX = 5000
PATH_BYTES = 700


class DirectoryEntry(TypedDict):
    path: str
    file: File


class Directory(TypedDict):
    """A value of the type Directory. `files` has a `path` and a `file` for each file at any depth.

    `empty` has the paths of the empty subdirectories.
    """

    name: str
    files: list[DirectoryEntry]
    empty: list[str]


def check_name(name: str) -> str:
    if name in ("", "..") or Path(name).name != name or "\0" in name:
        raise NonRetryableError(f"{name!r} cannot be the name of a file or directory")
    return name


def local_name(file: File) -> str:
    """A File can have any name. Only its last component is used, so that no name leads out of a directory."""
    name = Path(file["name"]).name
    if name in ("", "..") or "\0" in name:
        raise NonRetryableError(
            f"cannot save the File {file['name']!r}, because that does not end in a file's name; "
            'pass {**file, "name": "another"} instead'
        )
    return name


def name_of(path: Path) -> str:
    return check_name(Path(os.path.abspath(path)).name)


def list_tree(root: Path) -> tuple[list[str], list[str]]:
    """Returns the paths of the files and those of the empty subdirectories. Symbolic links are followed."""
    found: list[str] = []
    empty: list[str] = []
    count = 0

    def visit(prefix: str) -> None:
        nonlocal count
        names = sorted(os.listdir(root / prefix), key=os.fsencode)
        if (count := count + len(names)) > ENTRIES_MAX:
            raise NonRetryableError(f"{root} has more than {ENTRIES_MAX} entries; pass it as an archive")
        if prefix and not names:
            empty.append(prefix[:-1])
        for path in (prefix + name for name in names):
            try:
                size = len(path.encode())
            except UnicodeEncodeError:
                raise NonRetryableError(f"the path {path!r} in {root} is not UTF-8 text") from None
            if size > PATH_BYTES:
                raise NonRetryableError(f"the path {path} in {root} is longer than {PATH_BYTES} bytes")
            mode = (root / path).stat().st_mode
            if stat.S_ISDIR(mode):
                visit(path + "/")
            elif stat.S_ISREG(mode):
                found.append(path)
            else:
                raise NonRetryableError(f"{root / path} is neither a regular file nor a directory")

    visit("")
    return found, empty


def upload(transport: Transport, root: Path, name: str) -> Directory:
    paths, empty = list_tree(root)
    entries = [
        DirectoryEntry(path=path, file=files.upload(transport, root / path, Path(path).name, keep_mode=True))
        for path in paths
    ]
    return Directory(name=name, files=entries, empty=empty)


def _make_subdirectory(root: Path, parts: list[str]) -> None:
    for part in parts:
        root /= part
        if root.is_symlink():
            raise NonRetryableError(f"cannot download into {root}, because it is a symbolic link")
        root.mkdir(exist_ok=True)


def download(transport: Transport, directory: Directory, root: Path) -> Path:
    """The value may come from anyone, and the cluster has not checked it if it was passed as plain JSON."""
    paths, empty = [entry["path"] for entry in directory["files"]], directory.get("empty", [])
    if len(set(paths)) < len(paths):
        raise NonRetryableError(f"the directory {directory['name']} has two files with the same path")
    for path in [*paths, *empty]:
        try:
            for part in path.split("/"):
                check_name(part)
        except NonRetryableError:
            raise NonRetryableError(f"the path {path!r} does not stay inside its directory") from None
    root.mkdir(parents=True, exist_ok=True)
    for parts in [*(path.split("/")[:-1] for path in paths), *(path.split("/") for path in empty)]:
        _make_subdirectory(root, parts)
    for entry in directory["files"]:  # A download replaces a symbolic link instead of following it.
        files.download(transport, entry["file"], root / entry["path"], keep_mode=True)
    return root
