"""The client's methods for an application in front of workflows: requests, streams and links."""

import time
from typing import Any, Awaitable, Callable, Iterator

from ..definitions import definition_of
from ..failures import request_error
from ..following import Feed, follow
from ..handles import SignalType, signal_name
from ..json_text import encode
from ..middleware import around_client
from ..sending import pack, unpack
from ..streams import Chunk
from ..suspending import Suspending, complete
from ..targets import Instance, Start, key_for_start, link_members
from ..transport import Seconds, duration, quote, time_limit, with_query
from ..waits import OPTIONAL, Wait
from ..writing import to_json
from .base import Base, body_of, once, pass_on_warning
from .starts import prepare_start


def _name_of(workflow: str | Callable[..., Awaitable[Any]]) -> str:
    return workflow if isinstance(workflow, str) else definition_of(workflow, "workflow").name


class Applications(Base):
    def request(
        self, instance: Instance, name: str, value: Any = None, *, timeout: float | None = None, key: Any = None,
        idempotency_key: str | None = None, start: Start | None = None, type: Any = Any,
    ) -> Any:
        """Asks an instance, and waits for its reply: `request(Key("cart-7"), "add", "lamp", start=Start(cart))`.

        Args:
            name: The name for which the function waits with `ctx.request`. `value` and `key` are as for `signal`.
            timeout: Seconds. Default: no limit.
            idempotency_key: Another request with the same one has no effect, and gets the same reply.
            start: What to start if no unfinished instance has the Key. If the instance ends without receiving the
                request, a new one gets it.
            type: The type to convert the reply to. Default: plain JSON.

        Raises:
            RequestError: The function refused the request, or ended without replying.
            TimeoutError: There is no reply after `timeout`. The request stays, and may still take effect.
            APIError: There is no such instance, or it has finished.
        """
        return complete(self._request(
            instance, name, value, timeout=timeout, key=key, idempotency_key=idempotency_key, start=start, type=type
        ))

    def _request(
        self, instance: Instance, name: str, value: Any = None, *, timeout: float | None = None, key: Any = None,
        idempotency_key: str | None = None, start: Start | None = None, type: Any = Any,
    ) -> Suspending[Any]:
        packed = pack(value, f"the request {name}")
        signal_key = None if key is None else encode(to_json(key))
        if start is None:
            body, form = body_of(packed, "value")
            path = self._path(instance, f"/requests/{quote(name)}")
            query: dict[str, Any] = {"key": signal_key, **form}
        else:
            target, query = prepare_start(start.workflow, start.args, key=key_for_start(instance), **start.options)
            path, query["signal_key"] = f"/v1/workflows/{quote(target.name)}/requests/{quote(name)}", signal_key
            body = {**target.arguments.members("args"), **packed.members()}
        with time_limit(timeout) as deadline, around_client(self._middleware, "request", name) as headers:
            wait, headers = Wait(self.transport, deadline), {**headers, **once(idempotency_key), **OPTIONAL}

            def send(seconds: float) -> Any:
                target = with_query(path, **query, wait=duration(seconds))
                sealed = self._coder.seal_request(target, encode(body))
                return pass_on_warning(self.transport.write("POST", target, sealed, headers, seconds))

            row = yield from wait.write(send)
            while row["state"] == "pending":
                if time.monotonic() >= deadline:
                    late = f"workflow {row['instance']} has not replied to request {row['id']} yet, and still may"
                    raise TimeoutError(late)
                row = yield from wait.next("requests", row, lambda later: bool(later["state"] == "pending"))
            self._coder.open(row, strict=row["state"] == "replied")
            if row["state"] != "replied":
                raise request_error(row["state"], row["error"], row["instance"])
            return unpack(row.get("value"), row.get("types"), type, "the reply")

    def stream(
        self, instance: Instance, name: str, *, after: int = 0, type: Any = Any, successful: bool = False
    ) -> Iterator[Chunk]:
        """Yields the chunks of a stream in order, each once and across node failures, until it or the instance ends.

        Args:
            after: The `position` of the last chunk that the caller already has.
            type: The type to convert the values to. Default: plain JSON.
            successful: Omit the chunks of failed attempts. Those of a step then come when it has succeeded.
        """
        yield from follow(self.transport, self._stream_feed(instance, name, after, type, successful))

    def _stream_feed(self, instance: Instance, name: str, after: int, hint: Any, successful: bool) -> Feed:
        return Feed(self._path(self._id(instance), f"/streams/{quote(name)}"), after, lambda item: Chunk(
            unpack(self._coder.unwrap(item["value"]), None, hint, "the chunk"),
            item["position"], item["ref"], item["attempt"]
        ), successful="true" if successful else None)

    def link(
        self, instance: Instance, *, ttl: Seconds | None = None, signal: str | SignalType[Any] | None = None,
        key: Any = None,
    ) -> str:
        """Returns a URL with which anybody can read an instance's state, published values and streams.

        Args:
            ttl: For how long it works, in seconds or as a timedelta. Default: 24 hours, or with a signal, until
                the instance ends.
            signal: Instead of reading, a POST to the URL sends the signal with this name and `key`.
        """
        body = encode(link_members(ttl, None if signal is None else signal_name(signal), key))
        return str(self.transport.request("POST", self._path(instance, "/links"), body)["url"])

    def start_link(
        self, workflow: str | Callable[..., Awaitable[Any]], *, ttl: Seconds | None = None, credentials: bool = False
    ) -> str:
        """Returns a URL for a webhook. A POST to it starts the workflow, with the body and headers as `request`.

        Args:
            ttl: For how long it works. Default: until it is revoked.
            credentials: Also pass on the headers Authorization and Cookie.
        """
        body = encode({**link_members(ttl), "credentials": credentials})
        return str(self.transport.request("POST", f"/v1/workflows/{quote(_name_of(workflow))}/links", body)["url"])

    def revoke_links(
        self, *, link: str | None = None, instance: Instance | None = None,
        workflow: str | Callable[..., Awaitable[Any]] | None = None, everything: bool = False,
    ) -> None:
        """Revokes one link, or those of an instance or a workflow, or all. This needs the role `admin`."""
        members = {
            "link": link, "instance": None if instance is None else self._id(instance),
            "workflow": None if workflow is None else _name_of(workflow), "all": everything or None,
        }
        given = {name: value for name, value in members.items() if value is not None}
        if len(given) != 1:
            raise TypeError("revoke_links needs exactly one of link, instance, workflow and everything")
        self.transport.write("POST", "/v1/links/revoke", encode(given))
