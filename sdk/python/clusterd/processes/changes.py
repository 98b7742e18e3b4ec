"""Finds out whether a child runs the same program as its parent.

A child imports the files as they are when it starts, which may be long after the worker has declared its functions.
"""

import contextlib
import hashlib
import os
import sys
import threading
from typing import Any, Iterable, Mapping, NamedTuple

from ..definitions import Definition
from ..digests import digest
from ..logs import Public, log

FILES_NAMED = 5


class Declared(NamedTuple):
    signature: tuple[Any, ...]
    whole: str | None  # With defaults and settings.


def declared(step: Definition) -> Declared:
    hint = step.hints.get
    parameters = {each.name: (each.default is each.empty, digest(hint(each.name))) for each in step.parameters}
    whole = None
    with contextlib.suppress(TypeError):  # The parent reports that when it registers. A process needs no declaration.
        whole = repr(step.declaration())
    return Declared((step.kind, step.is_open, parameters, digest(step.result)), whole)


def imported_files() -> set[str]:
    """It bypasses the attribute hooks of modules, which would load the lazy ones."""
    modules = [each for each in sys.modules.copy().values() if issubclass(type(each), type(sys))]
    files = [object.__getattribute__(each, "__dict__").get("__file__") for each in modules]
    return {each for each in files if isinstance(each, str)}


def _listed(paths: Iterable[str]) -> str:
    names = sorted(paths)
    return ", ".join(names[:FILES_NAMED]) + (f" and {len(names) - FILES_NAMED} more" if names[FILES_NAMED:] else "")


def _working_directory() -> str | None:
    try:
        return os.getcwd()
    except FileNotFoundError:
        return None


def _hash_file(path: str) -> bytes:
    hashed = hashlib.sha256()
    with open(path, "rb") as file:
        while block := file.read(1 << 16):
            hashed.update(block)
    return hashed.digest()


class Original:
    """The program as the parent has it. All supervisor threads use it."""

    def __init__(self, steps: Mapping[str, Definition]) -> None:
        self._steps = {name: declared(each) for name, each in steps.items()}
        self._cache: dict[tuple[str, int, int], bytes] = {}
        self._hashes = {path: self._hash(path) for path in imported_files()}
        self._changed: set[str] = set()
        self._directory = _working_directory()
        self._lock = threading.Lock()

    def _hash(self, path: str) -> bytes | None:
        """Reads a file again only if its time or size has changed."""
        try:
            status = os.stat(path)
            if (key := (path, status.st_mtime_ns, status.st_size)) not in self._cache:
                self._cache[key] = _hash_file(path)
            return self._cache[key]
        except NotADirectoryError:  # It is in a zip file.
            return self._hash(os.path.dirname(path))
        except OSError:
            return None

    def compare_files(self, paths: Iterable[str]) -> None:
        """Logs each change once. A file that only children import is compared with what the first of them found."""
        with self._lock:
            hashes = {path: self._hash(path) for path in paths}
            changed = {path for path, new in hashes.items() if self._hashes.get(path, new) != new}
            self._hashes.update(hashes)
            self._changed |= changed
        if changed:
            log.warning(
                "a child process has imported source that has changed since this worker started (%s); restart the "
                "worker, so that all its processes run the same code", Public(_listed(changed)),
            )

    def lost_directory(self) -> str | None:
        """Says so if the working directory is gone, without which multiprocessing starts no child."""
        if _working_directory():
            return None
        name = f" ({self._directory})" if self._directory else ""
        return f"the worker's working directory has been deleted or replaced{name}"

    def change(self) -> str | None:
        """Says what has changed. It checks all files, since a child does not report a failed import's file."""
        with self._lock:
            changed = self._changed | {path for path, old in self._hashes.items() if self._hash(path) != old}
        return f"the worker's source has changed or gone ({_listed(changed)})" if changed else self.lost_directory()

    def differing_step(self, theirs: Mapping[str, Declared]) -> str | None:
        """Unchanged source may compute a default or a setting again on each import, as with `date.today()`."""
        for name, ours in self._steps.items():
            if theirs[name].signature != ours.signature or (self._changed and theirs[name] != ours):
                return name
        return None
