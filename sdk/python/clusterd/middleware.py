"""Middleware: code of the application that runs around every workflow function, step and client call."""

import contextlib
import contextvars
import dataclasses
import functools
import inspect
import sys
from typing import Any, Awaitable, Callable, ContextManager, Iterable, Iterator, Sequence

from .django_connections import releasing
lazy from .calls import Call
lazy from .context import Context


@dataclasses.dataclass
class ClientCall:
    """A call of a client, before it is sent.

    Attributes:
        operation: "start", "signal", "request" or "emit".
        name: The name of the workflow, signal or request.
        headers: HTTP headers to send with it, which middleware may add to.
    """

    operation: str
    name: str
    headers: dict[str, str] = dataclasses.field(default_factory=dict)


@dataclasses.dataclass(frozen=True)
class Failure:
    """What `Middleware.failed` gets.

    Attributes:
        cause: "error", "timeout", "crash" if the attempt was lost with its worker or child process, or "blocked" if a
            workflow function cannot continue with this code.
        error: The exception, or one that describes the failure if nothing was raised.
        name: The name of the step or workflow.
        attempt: The number of the step's attempt, or None for a workflow function.
        will_retry: Whether another attempt follows, provided that nobody cancels the call. None in a pool
            program, which is not told.
    """

    cause: str
    error: BaseException
    name: str
    instance: int
    attempt: int | None
    will_retry: bool | None


class Middleware:
    """Override any of these methods, and pass an object to `Worker(middleware=[...])` or `Client(middleware=[...])`.

    The first in the list is the outermost. `step` and `client` are context managers, so that one method serves plain
    and async code:

        class Timing(clusterd.Middleware):
            @contextlib.contextmanager
            def step(self, call):
                with histogram.labels(call.process).time():
                    yield
    """

    async def workflow(self, ctx: Context, proceed: Callable[[], Awaitable[Any]]) -> Any:
        """Runs a workflow function by awaiting `proceed()`, and returns its result.

        This is part of the function: it runs again in every replay, and must be deterministic. Have no effect outside
        the workflow while `ctx.replaying` is true.
        """
        return await proceed()

    def step(self, call: Call) -> ContextManager[object]:
        """Surrounds each attempt of a `ctx.run`, step or process. An exception from it fails the attempt.

        It sees the error of the step, and may raise another, but cannot suppress it.
        """
        return contextlib.nullcontext()

    def failed(self, failure: Failure) -> None:
        """Is called in a thread of its own for each failed attempt, and for a failed or blocked workflow function."""

    def client(self, call: ClientCall) -> ContextManager[object]:
        """Surrounds each call of a client that starts a workflow, or sends a signal or a request."""
        return contextlib.nullcontext()


def checked(middleware: Iterable[Middleware]) -> tuple[Middleware, ...]:
    found = tuple(middleware)
    for each in found:
        if not isinstance(each, Middleware):
            raise TypeError(f"middleware must be an object of a subclass of clusterd.Middleware, not {each!r:.100}")
        if inspect.iscoroutinefunction(each.failed):
            raise TypeError(f"{type(each).__name__}.failed must not be async; it runs in a thread of its own")
    return found


def with_failure_hook(middleware: Sequence[Middleware]) -> list[Middleware]:
    return [each for each in middleware if type(each).failed is not Middleware.failed and callable(each.failed)]


def around_workflow(
    middleware: Sequence[Middleware], ctx: Context, function: Callable[[], Awaitable[Any]]
) -> Awaitable[Any]:
    for each in reversed(middleware):
        function = functools.partial(each.workflow, ctx, function)
    return _noting_error(ctx, function) if middleware and with_failure_hook(middleware) else function()


async def _noting_error(ctx: Context, function: Callable[[], Awaitable[Any]]) -> Any:
    try:
        return await function()
    except Exception as error:
        ctx._execution.log.raised = error
        raise


def _exit(manager: ContextManager[object], *error: Any) -> None:
    """Middleware cannot suppress an error, because the step or the call would then have no result."""
    manager.__exit__(*error)


def _enter(middleware: Sequence[Middleware], method: str, call: object) -> contextlib.ExitStack:
    with contextlib.ExitStack() as stack:
        for each in middleware:
            manager = getattr(each, method)(call)
            if not hasattr(manager, "__enter__"):
                name = f"{type(each).__name__}.{method}"
                raise TypeError(f"{name} must return a context manager; decorate it with @contextlib.contextmanager")
            manager.__enter__()
            stack.push(functools.partial(_exit, manager))
        entered = stack.pop_all()
    return entered


def around_client(middleware: Sequence[Middleware], operation: str, name: str) -> ContextManager[dict[str, str]]:
    """Gives the headers."""
    if not middleware:
        return contextlib.nullcontext({})
    return _around_client(middleware, operation, name)


@contextlib.contextmanager
def _around_client(middleware: Sequence[Middleware], operation: str, name: str) -> Iterator[dict[str, str]]:
    call = ClientCall(operation, name)
    with _enter(middleware, "client", call):
        yield call.headers


def around_step(middleware: Sequence[Middleware], call: Call, function: Callable[[], Any]) -> Callable[[], Any]:
    """Returns a function of the same kind."""
    return releasing(_within(middleware, call, function) if middleware else function)


def _within(middleware: Sequence[Middleware], call: Call, function: Callable[[], Any]) -> Callable[[], Any]:
    async def run_async() -> Any:
        with _enter(middleware, "step", call):
            return await function()

    def run() -> Any:
        # A lambda may return an awaitable, which continues in another thread. A context variable can be reset only in
        # the context in which it was set, so the middleware gets one that both threads can use.
        context = contextvars.copy_context()
        return context.run(begin, context)

    def begin(context: contextvars.Context) -> Any:
        with _enter(middleware, "step", call) as stack:
            output = function()
            return finish(output, stack.pop_all(), context) if inspect.isawaitable(output) else output

    async def finish(output: Awaitable[Any], stack: contextlib.ExitStack, context: contextvars.Context) -> Any:
        for variable, value in context.items():
            variable.set(value)
        try:
            result = await output
        except BaseException:
            context.run(stack.__exit__, *sys.exc_info())
            raise
        context.run(stack.close)
        return result

    return run_async if inspect.iscoroutinefunction(function) else run
