"""The worker: Python functions that serve the processes of workflows."""

from __future__ import annotations

import asyncio
import os
import signal
import threading
from typing import Any, Callable, TypeVar, overload

from .client import Client
from .errors import Error
from .poller import Poller
from .pool import PoolServer

Function = TypeVar("Function", bound=Callable[..., Any])


class Worker:
    """Serves up to `concurrency` calls at a time.

    An async function runs on the event loop, and any other function in a thread. Both get the process's parameters as
    keyword arguments. An exception fails the attempt. Heartbeats are sent automatically.

    When a node has started the program as a `pool`, the worker uses standard input and output instead of `client`.
    """

    def __init__(self, client: Client | None = None, *, concurrency: int = 16) -> None:
        if concurrency < 1:
            raise ValueError("concurrency must be at least 1")
        self._client = client
        self._concurrency = concurrency
        self._functions: dict[str, Callable[..., Any]] = {}
        self._stop: Callable[[], object] | None = None
        self._stopped = False

    @overload
    def process(self, name: str, /) -> Callable[[Function], Function]:
        ...

    @overload
    def process(self, function: Function, /) -> Function:
        ...

    def process(self, target: str | Function, /) -> Function | Callable[[Function], Function]:
        """A decorator that registers a function. Without a name, `resize_photo` serves the process `ResizePhoto`."""
        if not isinstance(target, str):
            return self.process("".join(word[:1].upper() + word[1:] for word in target.__name__.split("_")))(target)
        name = target

        def register(function: Function) -> Function:
            if name in self._functions:
                raise ValueError(f"{name} already has a function")
            self._functions[name] = function
            return function

        return register

    def run(self) -> None:
        """Serves calls until `stop` is called or, on the main thread, until SIGTERM or SIGINT."""

        async def main() -> None:
            if threading.current_thread() is threading.main_thread() and not _in_pool():
                for number in signal.SIGTERM, signal.SIGINT:
                    signal.signal(number, lambda *_: self.stop())
            await self.serve()

        handlers = {number: signal.getsignal(number) for number in (signal.SIGTERM, signal.SIGINT)}
        try:
            asyncio.run(main())
        finally:
            for number, handler in handlers.items():
                if signal.getsignal(number) is not handler:
                    signal.signal(number, handler)

    async def serve(self) -> None:
        """Like `run`, but on the caller's event loop and without signal handlers."""
        if not self._functions:
            raise Error("the worker has no functions; register one with @worker.process")
        if _in_pool():
            await PoolServer(self._functions, self._concurrency).serve()
            return
        poller = Poller(self._functions, self._concurrency, self._client or Client())
        loop = asyncio.get_running_loop()
        self._stop = lambda: loop.call_soon_threadsafe(poller.stop)
        try:
            if not self._stopped:
                await poller.serve()
        finally:
            self._stop = None

    def stop(self) -> None:
        """Stops accepting calls and lets the running ones finish. A second call abandons them. Safe from any thread."""
        self._stopped = True
        stop = self._stop
        if stop is not None:
            stop()


def _in_pool() -> bool:
    return os.environ.get("CLUSTERD_POOL") == "1"
