"""What the parts of the client share: the connection, the names of instances, and paging."""

import base64
import functools
import os
import warnings
from pathlib import Path
from typing import Any, Callable, Iterator, Mapping, Sequence, cast

from .. import surroundings
from ..coding import ENVELOPE, Codec, Coder
from ..errors import DefinitionWarning
from ..json_text import encode
from ..logs import log
from ..middleware import Middleware, around_client
from ..sending import Packed, as_json
from ..targets import Instance, Key
from ..transport import Transport, quote, with_query
from ..waits import OPTIONAL

type StrPath = str | os.PathLike[str]


def warn_about(response: Any) -> Any:
    for found in response.get("diagnostics", []):
        place = f"{found['path']}:{found['line']}:{found['column']}"
        warnings.warn(f"{place}: {found['message']}", DefinitionWarning, stacklevel=3)
    return response


def pass_on_warning(response: Any) -> Any:
    """The cluster warns about a request that has less effect than its sender may expect."""
    if isinstance(response, dict) and response.get("warning"):
        log.warning("%s", response["warning"])
    return response


def as_text(name: str, value: Any) -> Any:
    """Takes a Key, a number, an object with a `__str__` such as a UUID, or a tuple of those, and refuses the rest."""
    if value is None or type(value) is str:
        return value
    value = value.key if isinstance(value, Key) else value
    if isinstance(value, tuple):
        for item in value:
            as_text(f"each item of {name}", item)
        return str(value)
    if not isinstance(value, (int, float, type(None))) and cast(Any, type(value)).__str__ is object.__str__:
        raise TypeError(f"{name} must be text, but is {value!r:.100}")
    return value


def body_of(packed: Packed, name: str) -> tuple[Any, dict[str, str]]:
    """Returns the body of a start or a signal, and the query parameters that go with it."""
    return (packed.data, {}) if packed.types is None else (packed.members(name), {ENVELOPE: "true"})


def once(idempotency_key: str | None) -> dict[str, str]:
    return {} if idempotency_key is None else {"Idempotency-Key": as_text("idempotency_key", idempotency_key)}


class Base:
    _find: Callable[[], Transport]
    _middleware: Sequence[Middleware]
    _codec: Codec | None = None
    _has_address = False
    _token: str | None = None

    @functools.cached_property
    def _own_transport(self) -> Transport:
        return self._find()

    @property
    def transport(self) -> Transport:
        test = None if self._has_address else surroundings.current()
        return surroundings.with_token(test, self._token) if test else self._own_transport

    @transport.setter
    def transport(self, transport: Transport) -> None:
        self._own_transport, self._has_address = transport, True

    @property
    def _coder(self) -> Coder:
        transport = self.transport
        return Coder(None) if transport.is_simulated else Coder(self._codec, transport)

    def _shown(self, row: dict[str, Any]) -> dict[str, Any]:
        """A row keeps the values that are in files, or that this client cannot decrypt, in their encoded form."""
        return dict(as_json(Coder(self._codec).open(row, strict=False)))

    def _post(
        self, operation: str, name: str, path: str, body: bytes, idempotency_key: str | None, wait: float = 0.0
    ) -> Any:
        """Sends a start or a signal through the middleware."""
        with around_client(self._middleware, operation, name) as headers:
            body = self._coder.seal_request(path, body)
            headers = {**headers, **once(idempotency_key), **(OPTIONAL if wait else {})}
            return pass_on_warning(self.transport.write("POST", path, body, headers, wait))

    def _submit(self, route: str, source: str, path: str, files: Mapping[str, StrPath] | None) -> Any:
        """Sends the text of a .flow file with its attachments."""
        attachments = [
            {"path": name, "base64": base64.b64encode(Path(local).read_bytes()).decode()}
            for name, local in (files or {}).items()
        ]
        body = {"files": [{"path": path, "text": source}], "attachments": attachments}
        return self.transport.write("POST", route, encode(body))

    def _pages(self, path: str, limit: int | None = None, **filters: Any) -> Iterator[dict[str, Any]]:
        after = None
        left = float("inf") if limit is None else limit
        while left > 0:
            page = self.transport.request("GET", with_query(path, **filters, after=after, limit=min(left, 1000)))
            yield from map(self._shown, page["items"])
            left -= len(page["items"])
            after = page["next"]
            if after is None:
                return

    @staticmethod
    def _path(instance: Instance, rest: str = "") -> str:
        if isinstance(instance, Key):
            return f"/v1/instances/{quote('key:' + str(as_text('key', instance)))}{rest}"
        if not str(instance).isdigit():
            raise TypeError(f"{instance!r} is not the id of an instance; for a key, pass clusterd.Key({instance!r})")
        return f"/v1/instances/{instance}{rest}"

    def _id(self, instance: Instance) -> int:
        """A reader must stay with one instance, although a later one may take over its key."""
        return int(self._row(instance)["id"]) if isinstance(instance, Key) else instance

    def _row(self, instance: Instance) -> dict[str, Any]:
        return dict(self.transport.request("GET", self._path(instance)))
