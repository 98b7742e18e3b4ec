"""Identifies the code of this program, because a replay compares only what the same code has recorded."""

import functools
import hashlib
import os
import sys
import time
from pathlib import Path
from typing import Iterator

ENTRIES = 20_000  # A project with more files and directories gets no digest.
STARTED = time.time() - time.process_time()  # The program may have loaded an earlier version of a newer file.


def _sources() -> Iterator[bytes]:
    """Yields the versions of the installed packages, and the other Python files that the program can import."""
    packages = [module for name, module in list(sys.modules.items()) if "." not in name and name != __package__]
    places = [path for each in packages for path in getattr(each, "__dict__", {}).get("__path__", ())]
    roots: list[Path] = []
    entries = 0
    for root in [Path(each).resolve() for each in [*sys.path, *places]]:
        if not root.is_dir() or any(map(root.is_relative_to, roots)):
            continue
        if root.name in ("site-packages", "dist-packages"):
            yield repr(sorted(each.name for each in root.glob("*.*-info"))).encode()
        elif root.is_relative_to(Path(os.__file__).resolve().parent):
            continue
        else:
            for directory, inner, names in root.walk():
                is_skipped = "pyvenv.cfg" in names or directory.name == "node_modules"
                inner[:] = [] if is_skipped else sorted(each for each in inner if each.isidentifier())
                if (entries := entries + len(inner) + len(names)) > ENTRIES:
                    raise OSError("the project is too large")
                for path in sorted(directory / each for each in names if each.endswith(".py")):
                    yield b"%b\0%b\0" % (bytes(path.relative_to(root)), path.read_bytes())
                    if path.stat().st_mtime > STARTED:
                        raise OSError("a file has changed")
            roots.append(root)


@functools.cache
def code_identity() -> int:
    """In doubt, the identity is that of this process alone."""
    digest = hashlib.sha256(f"{sys.version} {os.environ.get('CLUSTERD_BUILD')}".encode())
    try:
        for part in () if os.environ.get("CLUSTERD_BUILD") else _sources():
            digest.update(part)
    except (OSError, TypeError):
        digest.update(os.urandom(16))
    return int.from_bytes(digest.digest()[:4])
