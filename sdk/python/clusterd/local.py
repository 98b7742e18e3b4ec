"""Finds a node on this machine through its data directory."""

import contextlib
import os
import socket
from pathlib import Path

from .errors import Error

SERVICE_DIRECTORY = Path("/var/lib/clusterd")
SOCKET_PATH_BYTES = 100


def _project_directory() -> Path | None:
    """Returns ./clusterd-data, or else the nearest one above it that belongs to this user."""
    here = Path.cwd()
    for parent in (here, *here.parents):
        directory = parent / "clusterd-data"
        with contextlib.suppress(OSError):
            if directory.is_dir() and (parent == here or directory.stat().st_uid == os.geteuid()):
                return directory
    return None


def default_directory() -> Path:
    """Returns the project's data directory, or else that of the service."""
    has_service = os.path.exists(SERVICE_DIRECTORY / "http-endpoint")
    return _project_directory() or (SERVICE_DIRECTORY if has_service else Path("clusterd-data").absolute())


def _is_own_host(host: str) -> bool:
    with contextlib.suppress(OSError), socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET) as probe:
        probe.bind((host.strip("[]"), 0))
        return True
    return False


def has_address(directory: Path, address: str) -> bool:
    """Whether this address for clusterctl leads to the node in the directory."""
    if "/" in address:
        return os.path.realpath(address) == os.path.realpath(directory / "clusterd.sock")
    with contextlib.suppress(Error):
        own_host, _, own_port = read_line(directory / "endpoint").rpartition(":")
        host, _, port = address.replace("localhost:", "127.0.0.1:").rpartition(":")
        return port == own_port and (host == own_host or (own_host in ("0.0.0.0", "[::]") and _is_own_host(host)))
    return False


def read_line(path: Path) -> str:
    try:
        return path.read_text().partition("\n")[0]
    except OSError as error:
        advice = "start a node there, or set CLUSTERD_URL and CLUSTERD_TOKEN"
        if isinstance(error, PermissionError) and path.name == "token":
            advice = "set CLUSTERD_TOKEN to a token from `clusterctl token create`"
        raise Error(f"cannot read {path}: {error.strerror}; {advice}") from error


def _is_running(directory: Path) -> bool:
    path = str(directory / "clusterd.sock")
    try:
        with contextlib.ExitStack() as stack:
            if len(os.fsencode(path)) > SOCKET_PATH_BYTES:
                descriptor = os.open(directory, os.O_PATH)
                stack.callback(os.close, descriptor)
                path = f"/proc/self/fd/{descriptor}/clusterd.sock"
            probe = stack.enter_context(socket.socket(socket.AF_UNIX))
            probe.setblocking(False)
            probe.connect(path)
    except OSError as error:
        # The node is busy, or this user has a token but may not use the socket.
        return isinstance(error, (BlockingIOError, PermissionError))
    return True


def current_url(directory: Path) -> str:
    """Raises ConnectionError unless a node is running there, because another node may have taken over its port."""
    endpoint = directory / "http-endpoint"
    with contextlib.suppress(OSError, Error):
        # A node that is starting creates its socket first, and then replaces the previous URL.
        if _is_running(directory) and endpoint.stat().st_mtime >= (directory / "clusterd.sock").stat().st_mtime:
            if url := read_line(endpoint):
                return url
    raise ConnectionError(f"no node is running in {directory}; start one there, or set CLUSTERD_URL and CLUSTERD_TOKEN")
