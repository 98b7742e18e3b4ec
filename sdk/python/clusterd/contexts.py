"""Reads a context, which is a cluster's URLs and token that `clusterctl` has saved under a name."""

import json
import os
import re
import ssl
from pathlib import Path
from typing import Any

from .errors import Error


class Trust(ssl.SSLContext):
    """Trusts a context's certificates. Unlike its base class, it can be pickled."""

    certificates: str

    def __reduce__(self) -> tuple[Any, ...]:
        return trust, (self.certificates,)


def trust(certificates: str) -> Trust:
    context = Trust(ssl.PROTOCOL_TLS_CLIENT)
    context.certificates = certificates
    context.load_verify_locations(cadata=certificates)
    return context


def read_context(name: str) -> tuple[str, str, Trust | None, str, str]:
    """Returns the URLs, the token, the certificates to trust, the cluster's id and the namespace."""
    if not re.fullmatch(r"\w[\w.-]*", name, re.ASCII):
        raise Error(f"CLUSTERD_CONTEXT is not the name of a context: {name!r}")
    base = os.environ.get("XDG_CONFIG_HOME", "")
    path = Path(base if os.path.isabs(base) else os.path.expanduser("~/.config"), "clusterd/contexts", name + ".json")
    try:
        saved = dict(json.loads(path.read_bytes()))
        trusted = trust(saved["ca"]) if saved.get("ca") else None
    except (OSError, ValueError, TypeError) as error:
        raise Error(f"cannot read the context {name}: {error}; see `clusterctl context list`") from error
    if not (saved.get("url") and saved.get("token")):
        raise Error(f"the context {name} has no URL; use `clusterctl machine add --https` or `context set --url`")
    return saved["url"], saved["token"], trusted, saved.get("cluster_id", ""), saved.get("namespace", "")
