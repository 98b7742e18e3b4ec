"""The client's methods for the RPC services of extensions, and for the store, which is one of them."""

import time
from typing import Iterable, Iterator, Mapping

from ..errors import APIError, UnavailableError, UnavailableInTime
from ..transport import FAILURES, GRACE_SECONDS, Node, duration, quote, time_limit, with_query
from .base import Base

TIMEOUT_SECONDS = 10.0
TIMEOUT_MAX_SECONDS = 600.0


def _bytes(data: str | bytes) -> bytes:
    try:
        return data.encode() if isinstance(data, str) else bytes(memoryview(data))
    except TypeError:
        raise TypeError(f"each key, value or request must be str or bytes, not {type(data).__name__}") from None


def _join_netstrings(items: Iterable[str | bytes]) -> bytes:
    return b"".join(b"%d:%b," % (len(item), item) for item in map(_bytes, items))


def _split_netstrings(data: bytes) -> Iterator[bytes]:
    at = 0
    while at < len(data):
        colon = data.index(b":", at)
        end = colon + 1 + int(data[at:colon])
        yield data[colon + 1:end]
        at = end + 1


class Extensions(Base):
    def rpc(
        self, service: str, method: str, data: str | bytes = b"", *, node: str | None = None,
        timeout: float = TIMEOUT_SECONDS,
    ) -> bytes:
        """Calls a service of an extension at most once, and returns its reply. The client's codec does not apply.

        Args:
            service: The name of the service.
            method: The name of the method.
            data: The request, of up to 1 MiB. Text is sent as UTF-8.
            node: The name or id of the member to call. Default: the one that the client reaches.
            timeout: In seconds, up to 600.

        Raises:
            APIError: The service or a node has responded with an error.
            UnavailableError: There was no reply, so the call may or may not have been handled. After the `timeout`,
                it is also a TimeoutError.
        """
        if not 0 < timeout <= TIMEOUT_MAX_SECONDS:
            raise ValueError(f"the timeout must be above 0 and at most {TIMEOUT_MAX_SECONDS:g} seconds")
        transport, body = self.transport, _bytes(data)

        def probe(candidate: Node) -> Node:
            share = (deadline - time.monotonic()) / min(len(transport.nodes), 2)  # Leaves time for another node.
            transport.identify(candidate, max(min(share, transport.connect_seconds), 0.001))
            return candidate

        # The call cannot fail over, so a request that can first finds a node that responds.
        with time_limit(timeout) as deadline:
            target = transport.retry(probe)
        left = max(deadline - time.monotonic(), 0.001)
        path = with_query(f"/v1/rpc/{quote(service)}/{quote(method)}", node=node, timeout=duration(left))
        end = deadline + GRACE_SECONDS
        try:
            with transport.open(target, "POST", path, body, timeout=left + GRACE_SECONDS, end=end) as response:
                reply = response.read()
                if response.getheader("Clusterd-Length") != str(len(reply)):
                    raise ConnectionError("the response is cut short or is not from a node")
                return reply
        except FAILURES as error:
            is_late = error.code == "timeout" if isinstance(error, APIError) else time.monotonic() >= deadline
            if isinstance(error, APIError) and not is_late and error.status not in (502, 504):  # Those are a proxy's.
                raise
            kind = UnavailableInTime if is_late else UnavailableError
            raise kind(f"the call of {service} may or may not have been handled: {error}") from error

    def store_put(
        self, keyspace: str, values: Mapping[str, str | bytes], *, level: str = "none", node: str | None = None,
        timeout: float = TIMEOUT_SECONDS,
    ) -> None:
        """Writes 1 to 1,000 keys to the extension `store`, and waits for the replicas of `level`, such as "quorum".

        A write that misses its level raises, but is not undone. The rest is as for `rpc`.
        """
        items = (item for pair in values.items() for item in pair)
        self.rpc("store", "put", _join_netstrings([level, keyspace, *items]), node=node, timeout=timeout)

    def store_get(
        self, keyspace: str, *keys: str, level: str = "none", node: str | None = None, timeout: float = TIMEOUT_SECONDS
    ) -> dict[str, bytes]:
        """Returns the values of those keys that exist in the extension `store`. See `store_put`."""
        reply = self.rpc("store", "get", _join_netstrings([level, keyspace, *keys]), node=node, timeout=timeout)
        items = _split_netstrings(reply)
        return {key.decode(): value for key, value in zip(items, items)}

    def store_delete(
        self, keyspace: str, *keys: str, level: str = "none", node: str | None = None, timeout: float = TIMEOUT_SECONDS
    ) -> None:
        """Deletes keys from the extension `store`, whether or not they exist. See `store_put`."""
        self.rpc("store", "delete", _join_netstrings([level, keyspace, *keys]), node=node, timeout=timeout)
