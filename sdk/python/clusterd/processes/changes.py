"""Finds out whether a child runs the same program as its parent.

A child imports the files as they are when it starts, which may be long after the worker has declared its functions.
"""

from __future__ import annotations

import contextlib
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


def _stamp(path: str) -> tuple[int, int] | None:
    try:
        status = os.stat(path)
    except NotADirectoryError:  # It is in a zip file.
        return _stamp(os.path.dirname(path))
    except OSError:
        return None
    return status.st_mtime_ns, status.st_size


class Original:
    """The program as the parent has it. All supervisor threads use it."""

    def __init__(self, steps: Mapping[str, Definition]) -> None:
        self._steps = {name: declared(each) for name, each in steps.items()}
        self._stamps = {path: _stamp(path) for path in imported_files()}
        self._has_changed = False
        self._lock = threading.Lock()

    def compare_files(self, paths: Iterable[str]) -> None:
        """Logs each change once. A file that only children import is compared with what the first of them found."""
        with self._lock:
            stamps = {path: _stamp(path) for path in paths}
            changed = sorted(path for path, stamp in stamps.items() if self._stamps.get(path, stamp) != stamp)
            self._stamps.update(stamps)
            self._has_changed = self._has_changed or bool(changed)
        if changed:
            more = f" and {len(changed) - FILES_NAMED} more" if len(changed) > FILES_NAMED else ""
            log.warning(
                "a child process has imported source that has changed since this worker started (%s); restart the "
                "worker, so that all its processes run the same code", Public(", ".join(changed[:FILES_NAMED]) + more),
            )

    def has_changed(self) -> bool:
        """Whether a file has changed or gone. It checks all, since a child does not report a failed import's file."""
        with self._lock:
            return self._has_changed or any(_stamp(path) != stamp for path, stamp in self._stamps.items())

    def differing_step(self, theirs: Mapping[str, Declared]) -> str | None:
        """Unchanged source may compute a default or a setting again on each import, as with `date.today()`."""
        for name, ours in self._steps.items():
            if theirs[name].signature != ours.signature or (self._has_changed and theirs[name] != ours):
                return name
        return None
