"""The client. Its methods are in the package `clients`, by subject."""

import functools
import os
import ssl
from pathlib import Path
from typing import Sequence

from .clients.applications import Applications
from .clients.base import StrPath
from .clients.coordination import Coordination
from .clients.extensions import Extensions
from .clients.groups import Groups
from .clients.instances import Instances
from .clients.jobs import Jobs
from .clients.starts import Started, Starts
from .clients.storage import Entry
from .coding import Codec
from .contexts import read_context
from .errors import Error
from .files import PART_BYTES, File
from .local import default_directory, has_address, read_line
from .logs import log
from .middleware import Middleware, checked
from .namespaces import choose_namespace
from .targets import Instance, Key, Signal
from .transport import Transport

__all__ = ["PART_BYTES", "Client", "Entry", "File", "Instance", "Key", "Signal", "Started", "StrPath"]


def _find_cluster(
    urls: str | Sequence[str] | None, token: str | None, data_dir: Path | None, retry_for: float,
    ssl_context: ssl.SSLContext | None, namespace: str | None,
) -> Transport:
    environment = {} if data_dir else dict(os.environ)
    cluster = saved_namespace = ""
    if not urls and (name := environment.get("CLUSTERD_CONTEXT")):
        urls, saved_token, trusted, cluster, saved_namespace = read_context(name)
        token, ssl_context = token or saved_token, ssl_context or trusted
        for variable in filter(environment.get, ("CLUSTERD_URL", "CLUSTERD_TOKEN")):
            log.warning("ignoring %s, because the context %s applies", variable, name)
    urls = urls or environment.get("CLUSTERD_URL")
    token = token or environment.get("CLUSTERD_TOKEN")
    local = None
    if not (urls and token):
        directory = Path(data_dir or environment.get("CLUSTERD_DATA_DIR") or default_directory()).absolute()
        local = None if urls else directory
        if local and (given := environment.get("CLUSTERD_ADDRESS")):
            # A task has the socket of its node too, which clusterctl prefers.
            named = [*given.split(","), environment.get("CLUSTERD_SOCKET", "")]
            if not any(has_address(local, each.strip()) for each in named):
                raise Error(
                    f"CLUSTERD_ADDRESS is {given}, which is only for clusterctl, and is not the node in {local}; "
                    "set CLUSTERD_URL to the HTTP address of that cluster, or unset CLUSTERD_ADDRESS"
                )
        urls = urls or read_line(directory / "http-endpoint")
        token = token or read_line(directory / "token")
    addresses = [url.strip() for url in (urls.split(",") if isinstance(urls, str) else urls) if url.strip()]
    chosen = choose_namespace(namespace)
    namespace = saved_namespace if chosen is None else chosen
    return Transport(addresses, token.strip(), retry_for, ssl_context, local, cluster, namespace)


class Client(Starts, Instances, Applications, Groups, Jobs, Coordination, Extensions):
    """A client of one cluster. Threads may share it, and it can be used after a fork and be pickled.

    Every method that sends a request raises APIError if the cluster refuses it, for example with the code "not_found",
    and UnavailableError if no node is available. A write that is repeated after a failure takes effect once.
    A `timeout` bounds the whole call, with one more second for the last response. Only requests need a cluster.

    A forked or unpickled copy opens its own connections, and neither holds nor releases the original's locks. A client
    with an `ssl_context` cannot be pickled.

    Without `urls` or `data_dir`, it uses the Simulation or Node of a test while there is one, whenever it was created.
    It keeps its token there only if that Node has issued it.

    Args:
        urls: The addresses of some nodes. Default: those of the context that CLUSTERD_CONTEXT names, CLUSTERD_URL
            (comma-separated), or that of the local node.
        token: Default: that of the context, CLUSTERD_TOKEN, or that of the local node.
        data_dir: The local node's data directory. Default: CLUSTERD_DATA_DIR, ./clusterd-data or /var/lib/clusterd.
        retry_for: For how many seconds a request is retried while no node is available.
        ssl_context: For HTTPS with your own certificate authority.
        middleware: Runs around every call that starts a workflow, or sends a signal or a request.
        codec: Encrypts all values, also those of a Worker with this client: `clusterd.encryption.Encryption(key)`.
        namespace: Holds all names of this client, and of a Worker with it. Default: that of a confined token,
            CLUSTERD_NAMESPACE, the nearest file .clusterd-namespace, or the context's.
    """

    def __init__(
        self, urls: str | Sequence[str] | None = None, token: str | None = None, *, data_dir: StrPath | None = None,
        retry_for: float = 30.0, ssl_context: ssl.SSLContext | None = None, middleware: Sequence[Middleware] = (),
        codec: Codec | None = None, namespace: str | None = None,
    ) -> None:
        self._middleware, self._codec = checked(middleware), codec
        directory = Path(data_dir).absolute() if data_dir else None
        find = functools.partial(_find_cluster, urls, token, directory, retry_for, ssl_context, namespace)
        self._has_address = bool(urls or data_dir)
        self._token = (token or os.environ.get("CLUSTERD_TOKEN") or "").strip()
        try:
            self._own_transport = find()
        except Error:  # A module that has a client must be importable without a cluster.
            self._find = find

    def close(self) -> None:
        """Closes idle connections. The client remains usable."""
        if "_own_transport" in vars(self):
            self._own_transport.close()

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
