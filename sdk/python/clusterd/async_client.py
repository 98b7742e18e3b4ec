"""The client for async programs. It runs the requests of a Client in threads."""

import contextlib
import functools
import itertools
import ssl
from typing import (
    TYPE_CHECKING, Any, AsyncIterator, Awaitable, Callable, Concatenate, Coroutine, Iterator, Sequence, Unpack,
    overload,
)

from . import surroundings
from .client import Client
from .clients.base import StrPath
from .clients.starts import RunOptions, Starting
from .coding import Codec
from .definitions import Arguments, Task
from .following import follow_async
from .lease import Lease
from .lock import Lock
from .middleware import Middleware
from .streams import Chunk
from .suspending import Suspending, complete_async
from .targets import Instance, Key
from .threads import in_thread
lazy from .context import Context


def _counted() -> contextlib.AbstractAsyncContextManager[object]:
    """A simulation must know of all open calls, to tell whether a wait can still end."""
    return getattr(surroundings.current(), "async_call", contextlib.AsyncExitStack)()


def _awaited[**P, T](
    method: Callable[Concatenate[Client, P], T]
) -> Callable[Concatenate[AsyncClient, P], Coroutine[Any, Any, T]]:
    @functools.wraps(method)
    async def call(self: AsyncClient, /, *args: P.args, **options: P.kwargs) -> T:
        async with _counted():
            return await in_thread(lambda: method(self.blocking, *args, **options))

    return call


def _suspended[**P, T](
    method: Callable[Concatenate[Client, P], T], steps: Callable[..., Suspending[T]]
) -> Callable[Concatenate[AsyncClient, P], Coroutine[Any, Any, T]]:
    @functools.wraps(method)
    async def call(self: AsyncClient, /, *args: P.args, **options: P.kwargs) -> T:
        async with _counted():
            return await complete_async(steps(self.blocking, *args, **options))

    return call


def _iterated[**P, T](
    method: Callable[Concatenate[Client, P], Iterator[T]], at_once: int = 1000
) -> Callable[Concatenate[AsyncClient, P], AsyncIterator[T]]:
    @functools.wraps(method)
    async def iterate(self: AsyncClient, /, *args: P.args, **options: P.kwargs) -> AsyncIterator[T]:
        items = method(self.blocking, *args, **options)
        while batch := await in_thread(lambda: list(itertools.islice(items, at_once))):
            for item in batch:
                yield item

    return iterate


class AsyncClient(Starting[Coroutine[Any, Any, int]]):
    """Has the arguments and methods of Client, as coroutines and async iterators.

    It belongs to no event loop, so it can be created when a module is imported. Each request in progress uses a thread,
    except those of `stream` and `events`. Cancelling a call ends the wait, but undoes no write and stops no workflow.
    Any number of waits for results share a bounded number of threads. `blocking` is the Client that it uses.
    """

    def __init__(
        self, urls: str | Sequence[str] | None = None, token: str | None = None, *, data_dir: StrPath | None = None,
        retry_for: float = 30.0, ssl_context: ssl.SSLContext | None = None, middleware: Sequence[Middleware] = (),
        codec: Codec | None = None, namespace: str | None = None,
    ) -> None:
        self.blocking = Client(
            urls, token, data_dir=data_dir, retry_for=retry_for, ssl_context=ssl_context, middleware=middleware,
            codec=codec, namespace=namespace,
        )

    async def __aenter__(self) -> AsyncClient:
        return self

    async def __aexit__(self, *_: object) -> None:
        self.blocking.close()

    close = _awaited(Client.close)
    register = _awaited(Client.register)
    wait = _suspended(Client.wait, Client._wait)
    request = _suspended(Client.request, Client._request)
    instance = _awaited(Client.instance)
    waiting = _awaited(Client.waiting)
    published = _awaited(Client.published)
    signal = _awaited(Client.signal)
    emit = _awaited(Client.emit)
    emit_again = _awaited(Client.emit_again)
    start_many = _awaited(Client.start_many)
    signal_with_start = _awaited(Client.signal_with_start)
    cancel = _awaited(Client.cancel)
    terminate = _awaited(Client.terminate)
    pause = _awaited(Client.pause)
    resume = _awaited(Client.resume)
    retry = _awaited(Client.retry)
    delete_instance = _awaited(Client.delete_instance)
    fork = _awaited(Client.fork)
    move = _awaited(Client.move)
    count = _awaited(Client.count)
    bulk = _awaited(Client.bulk)
    set_queue = _awaited(Client.set_queue)
    queues = _awaited(Client.queues)
    schedule = _awaited(Client.schedule)
    unschedule = _awaited(Client.unschedule)
    link = _awaited(Client.link)
    start_link = _awaited(Client.start_link)
    revoke_links = _awaited(Client.revoke_links)
    workers = _awaited(Client.workers)
    run_jobs = _awaited(Client.run_jobs)
    dispatch_job = _awaited(Client.dispatch_job)
    job = _awaited(Client.job)
    wait_job = _suspended(Client.wait_job, Client._wait_job)
    scale_job = _awaited(Client.scale_job)
    stop_job = _awaited(Client.stop_job)
    task_logs = _awaited(Client.task_logs)
    upload = _awaited(Client.upload)
    download = _awaited(Client.download)
    upload_directory = _awaited(Client.upload_directory)
    download_directory = _awaited(Client.download_directory)
    sql = _awaited(Client.sql)
    get = _awaited(Client.get)
    put = _awaited(Client.put)
    delete = _awaited(Client.delete)
    leader = _awaited(Client.leader)
    topic = _awaited(Client.topic)
    rpc = _awaited(Client.rpc)
    store_put = _awaited(Client.store_put)
    store_get = _awaited(Client.store_get)
    store_delete = _awaited(Client.store_delete)
    instances = _iterated(Client.instances)
    emitted = _iterated(Client.emitted)
    history = _iterated(Client.history)
    calls = _iterated(Client.calls)
    logs = _iterated(Client.logs)
    jobs = _iterated(Client.jobs)
    allocations = _iterated(Client.allocations)
    entries = _iterated(Client.entries)
    watch = _iterated(Client.watch, at_once=1)
    observe = _iterated(Client.observe, at_once=1)
    watch_members = _iterated(Client.watch_members, at_once=1)
    if not TYPE_CHECKING:
        start = _awaited(Client.start)

    @overload
    async def run[T](self, workflow: Callable[[Context], Awaitable[T]], /, **options: Unpack[RunOptions]) -> T: ...

    @overload
    async def run[A, T](
        self, workflow: Callable[[Context, A], Awaitable[T]], a: A, /, **options: Unpack[RunOptions]
    ) -> T: ...

    @overload
    async def run[A, B, T](
        self, workflow: Callable[[Context, A, B], Awaitable[T]], a: A, b: B, /, **options: Unpack[RunOptions]
    ) -> T: ...

    @overload
    async def run[A, B, C, T](
        self, workflow: Callable[[Context, A, B, C], Awaitable[T]], a: A, b: B, c: C, /, **options: Unpack[RunOptions]
    ) -> T: ...

    @overload
    async def run[T](
        self, workflow: Callable[..., Awaitable[T]], /, *, named: Arguments, **options: Unpack[RunOptions]
    ) -> T: ...

    @overload
    async def run(self, workflow: str, args: Arguments | None = None, **options: Unpack[RunOptions]) -> Any: ...

    @overload
    async def run[T](
        self, workflow: Task[..., Coroutine[Any, Any, T]], args: Any = ..., *more: Any, **options: Any
    ) -> T: ...

    @overload
    async def run[T](self, workflow: Task[..., T], args: Any = ..., *more: Any, **options: Any) -> T: ...

    async def run(
        self, workflow: Any, args: Any = ..., *more: Any, timeout: float | None = None, **options: Any
    ) -> Any:
        """See Client.run. Cancelling this ends the wait, but not the workflow."""
        async with _counted():
            return await complete_async(self.blocking._run(workflow, (args, *more), timeout, options))

    def stream(
        self, instance: Instance, name: str, *, after: int = 0, type: Any = Any, successful: bool = False
    ) -> AsyncIterator[Chunk]:
        """See Client.stream. A reader needs a connection, but no thread."""
        prepare = functools.partial(self.blocking._stream_feed, instance, name, after, type, successful)
        return follow_async(self.blocking.transport, prepare, blocks=isinstance(instance, Key))

    def events(
        self, instance: Instance | None = None, *, after: int | None = None, types: Sequence[str] | None = None
    ) -> AsyncIterator[dict[str, Any]]:
        """See Client.events. A reader needs a connection, but no thread."""
        prepare = functools.partial(self.blocking._event_feed, instance, after, types)
        return follow_async(self.blocking.transport, prepare, blocks=True)

    def lease(self, *, ttl: float = 10.0, timeout: float | None = None) -> Lease:
        """See Client.lease. Use it with `async with`."""
        return self.blocking.lease(ttl=ttl, timeout=timeout)

    def campaign(self, name: str, value: str, *, ttl: float = 10.0, timeout: float | None = None) -> Lock:
        """See Client.campaign. Use it with `async with`."""
        return self.blocking.campaign(name, value, ttl=ttl, timeout=timeout)

    def lock(self, name: str, *, ttl: float = 10.0, timeout: float | None = None) -> Lock:
        """See Client.lock. Use it with `async with`."""
        return self.blocking.lock(name, ttl=ttl, timeout=timeout)
