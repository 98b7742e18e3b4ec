"""Finds the namespace that a program has chosen."""

import os
import re
from pathlib import Path

from .errors import Error

FILE_NAME = ".clusterd-namespace"


def _checked(name: str, source: str) -> str:
    if not re.fullmatch(r"[a-z0-9]([a-z0-9-]{0,30}[a-z0-9])?", name):
        raise Error(f"{source}: {name!r} is not a valid namespace; use 1 to 32 lower-case letters, digits and hyphens")
    return name


def choose_namespace(given: str | None) -> str | None:
    """Returns `given`, CLUSTERD_NAMESPACE, or the line of the file in the nearest directory that has one."""
    if given is not None:
        return given and _checked(given, "namespace")
    if name := os.environ.get("CLUSTERD_NAMESPACE"):
        return _checked(name, "CLUSTERD_NAMESPACE")
    try:
        here = Path.cwd()
    except FileNotFoundError:
        return None
    for path in (directory / FILE_NAME for directory in (here, *here.parents)):
        if os.path.isfile(path):
            if hasattr(os, "geteuid") and path.stat().st_uid != os.geteuid():
                raise Error(f"{path} belongs to another user; set CLUSTERD_NAMESPACE to choose a namespace")
            return _checked(path.read_text(errors="replace").rstrip(), str(path))
    return None
