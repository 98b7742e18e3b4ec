"""The decorator `task`, which makes a plain task with the options and methods that Celery's users call most.

As in Celery, annotations have no effect. So a task is declared without parameters, and each argument carries its type,
as the result of `ctx.run` does. So does the task's result.
"""

import contextlib
import contextvars
import copy
import datetime
import fractions
import functools
import inspect
import math
import re
import types
import uuid
from typing import Any, Callable, ContextManager, Mapping, NamedTuple, NoReturn, Sequence

from asgiref.sync import async_to_sync

from ..annotations import signature_of
from ..calls import current_call
from ..clients.starts import prepare_start
from ..converters import register_converter
from ..definitions import Arguments, Definition, guarded
from ..errors import NonRetryableError, RetryableError, message_of
from ..logs import log, warn
from ..sending import Packed, always, pack_exact, unpack_exact
from ..targets import Key
from ..testing import Simulation
from ..transport import Seconds
from ..worker import _scheduled, _step_settings
from .project import DEFAULT_QUEUE, after_commit, arguments_of, declare, get_client, modules, name_of, setting

POSITIONAL, ID = "*", "#id"  # Among the arguments. No parameter can have these names.
UNLIMITED = 1_000_000
SHORTEST_INTERVAL_MS = 100  # Faster rates start several tasks together, so that rounding and timers cost little.
CELERY_HOOKS = ("before_start", "on_success", "on_failure", "on_retry", "after_return")
RETRY_OPTIONS = (
    "autoretry_for", "max_retries", "default_retry_delay", "retry_backoff", "retry_backoff_max", "retry_jitter",
    "retry_kwargs",
)
RETRY_KWARGS = {"max_retries", "countdown"}
DECORATOR_OPTIONS = ("name", "queue", "time_limit", "expires", "rate_limit", "ignore_result", "concurrency", "schedule")
# The other attributes to which Celery gives a meaning on a task's class.
CELERY_ATTRIBUTES = (
    "acks_late", "acks_on_failure", "acks_on_failure_or_timeout", "acks_on_timeout", "backend", "compression",
    "delivery_mode", "exchange", "on_bound", "on_replace", "priority", "reject_on_worker_lost", "retry_on_worker_lost",
    "routing_key", "send_events", "serializer", "shadow_name", "soft_time_limit", "store_eager_result",
    "store_errors_even_if_ignored", "throws", "track_started", "trail", "typing", "Request", "Strategy",
)


class Retry(RetryableError):
    """What `Task.retry` raises."""


class MaxRetriesExceededError(NonRetryableError):
    """What `Task.retry` raises if no retry is left, and it has no `exc`."""


class Result(NamedTuple):
    """A task that was started, or will be on commit. The client's methods take `key` as the instance."""

    id: str
    key: Key
    simulation: ContextManager[Any] = contextlib.nullcontext()

    def get(self, timeout: float | None = None) -> Any:
        """Waits like Client.wait, and returns the result. Before the commit, it raises APIError."""
        with self.simulation:
            return unpack_exact(get_client().wait(self.key, timeout), {})


class _TaggedResult:
    """The result type that `ctx.call` and `Client.run` see, so that they restore the types too."""


register_converter(_TaggedResult, repr, functools.partial(unpack_exact, scope={}))


class _Definition(Definition):
    def __init__(self, task: Task, function: Callable[..., Any], settings: Arguments) -> None:
        super().__init__("task", task.cluster_name, task._attempt, settings)
        self.hints, self.result = {"return": Any}, _TaggedResult
        self._signature = signature_of(function, follow_wrapped=False)  # A decorator may add arguments.

    def bind(self, positional: Sequence[Any], named: Arguments, refuses: Callable[[], bool] = always) -> Packed:
        try:
            self._signature.bind(*positional, **named)
        except TypeError as error:
            raise TypeError(f"cannot call {self.name}: {error}") from None
        parameters = list(self._signature.parameters.values())[:len(positional)]
        given = {each.name: value for each, value in zip(parameters, positional)}
        if any(each.kind is not each.POSITIONAL_OR_KEYWORD for each in parameters):
            given = {POSITIONAL: list(positional)}
        given.update(named)
        return Packed({name: pack_exact(value, {}, f"the argument {name}") for name, value in given.items()})

    def decode(self, arguments: Arguments, types: Any = None) -> dict[str, Any]:
        named = {name: unpack_exact(data, {}) for name, data in arguments.items() if name != ID}
        bound = self._signature.bind(*named.pop(POSITIONAL, ()), **named)
        return {"args": bound.args, "kwargs": bound.kwargs, "id": arguments.get(ID)}


def final(error: BaseException, details: Any = None) -> NonRetryableError:
    """Returns an error that ends a task, which the cluster shows under the name of this one."""
    kind = type(type(error).__name__, (NonRetryableError,), {})
    found: NonRetryableError = kind(message_of(error), details=details or getattr(error, "details", None))
    return found


def _spaced(rate_limit: str | float | None) -> str | None:
    """Celery spaces the starts of a period evenly, whereas the cluster's `rate` allows them all at once."""
    found = re.fullmatch(r"(\d*\.?\d+)(?:/([smh]))?", str(rate_limit or 0))
    if not found:
        return str(rate_limit)
    if not (count := fractions.Fraction(found[1])):
        return None
    interval_ms = {"s": 1000, "m": 60_000, "h": 3_600_000}[found[2] or "s"] / count
    together = math.ceil(SHORTEST_INTERVAL_MS / interval_ms)
    return f"{together}/{math.ceil(together * interval_ms)}ms"


class Task:
    """What `task` returns. Calling it runs the function here. A worker calls it too, so a `base` can wrap that."""

    Retry, MaxRetriesExceededError = Retry, MaxRetriesExceededError
    dont_autoretry_for: Sequence[type[BaseException]] = ()

    def __init__(
        self, function: Callable[..., Any], *, name: str | None = None, bind: bool = False, queue: str | None = None,
        autoretry_for: Sequence[type[BaseException]] = (), max_retries: int | None = 3,
        default_retry_delay: Seconds = 180, retry_backoff: float = False, retry_backoff_max: Seconds = 600,
        retry_jitter: bool = True, retry_kwargs: Arguments | None = None, time_limit: Seconds | None = None,
        expires: Seconds | None = None, rate_limit: str | float | None = None, concurrency: int | None = None,
        ignore_result: bool = False, schedule: Any = None, acks_late: bool = True, **unknown: Any,
    ) -> None:
        functools.update_wrapper(self, function)
        self.name = name or f"{function.__module__}.{function.__name__}"
        self.cluster_name, self.queue = name_of(function, name), queue or DEFAULT_QUEUE
        self.retry_backoff, self.retry_kwargs = retry_backoff, dict(retry_kwargs or {})
        refused = [*unknown, *self.retry_kwargs.keys() - RETRY_KWARGS]
        for each in refused + [hook for hook in CELERY_HOOKS if hasattr(self, hook)] + ["acks_late"] * (not acks_late):
            raise TypeError(f"{each} is not supported, in the task {self.name}; the Django guide has alternatives")
        self.max_retries: int | None = self.retry_kwargs.get("max_retries", max_retries)
        self.default_retry_delay = default_retry_delay
        function, self.run = [types.MethodType(each, self) if bind else each for each in (function, guarded(function))]
        self._bind, self._autoretry_for, self._ignore_result = bind, tuple(autoretry_for), ignore_result
        self._request: contextvars.ContextVar[Any] = contextvars.ContextVar(self.name, default=None)
        self._retries = UNLIMITED if self.max_retries is None else self.max_retries
        delay = self.retry_kwargs.get("countdown", default_retry_delay) if autoretry_for else None
        self.__clusterd__ = _Definition(self, function, {**_scheduled(schedule), **_step_settings(
            retries=self._retries, timeout=time_limit, start_timeout=expires, rate=_spaced(rate_limit),
            concurrency=concurrency,
            backoff=float(retry_backoff) or delay, backoff_max=retry_backoff_max if retry_backoff else delay,
            jitter=bool(retry_backoff and retry_jitter),
        )})
        if schedule:
            self.__clusterd__.bind((), {})
        declare(self.__clusterd__, self.queue)
        modules[self.__module__] = None

    def __setattr__(self, name: str, value: Any) -> None:
        is_option = name in (*RETRY_OPTIONS, *DECORATOR_OPTIONS, *CELERY_ATTRIBUTES, *CELERY_HOOKS)
        # `retry` reads default_retry_delay each time.
        if is_option and "__clusterd__" in vars(self) and name != "default_retry_delay":
            warn(f"assigning {name} has no effect on the task {self.name}; its decorator sets its options")
        super().__setattr__(name, value)

    def __call__(self, /, *args: Any, **kwargs: Any) -> Any:
        return self.run(*args, **kwargs)

    @property
    def request(self) -> Any:
        """Has the number of `retries` so far, `called_directly`, and with `bind` the `id` that its start returned."""
        return self._request.get() or types.SimpleNamespace(id=None, retries=0, called_directly=True)

    def _attempt(self, args: Sequence[Any], kwargs: Arguments, id: str | None, **_: Any) -> Any:
        async def call_async() -> Any:
            return await self(*args, **kwargs)

        call = current_call()
        left = call._assignment.get("retries_left")  # An attempt that was lost may not have used one.
        retries = call.attempt - 1 if left is None else max(self._retries - left, 0)
        # Each attempt has its own context.
        self._request.set(types.SimpleNamespace(id=id or call.idempotency_key, retries=retries, called_directly=False))
        try:
            result = async_to_sync(call_async)() if inspect.iscoroutinefunction(self.run) else self(*args, **kwargs)
        except (Exception, SystemExit) as error:
            if not isinstance(error, (RetryableError, NonRetryableError)):
                self._raise_caught_retry(error)
            is_listed = isinstance(error, self._autoretry_for) and not isinstance(error, tuple(self.dont_autoretry_for))
            is_retried = is_listed and not hasattr(self.request, "is_exhausted")
            if is_retried or isinstance(error, (RetryableError, NonRetryableError)):
                raise
            log.error("%s failed in workflow %d", self.name, call.instance, exc_info=error)
            raise final(error) from error
        self._raise_caught_retry()
        try:
            return None if self._ignore_result else pack_exact(result, {}, "the result")
        except TypeError as error:
            raise final(error) from error

    def _raise_caught_retry(self, error: BaseException | None = None) -> None:
        """In Celery, `retry` has sent the next attempt before it raises, so catching its exception changes nothing."""
        if retry := vars(self.request).pop("_retry", None):
            if error:
                log.error("%s failed after it had asked for a retry", self.name, exc_info=error)
            raise retry

    def retry(
        self, *, exc: BaseException | None = None, countdown: Seconds | None = None,
        eta: datetime.datetime | None = None, max_retries: int | None = None,
    ) -> NoReturn:
        """Raises Retry. If no retry is left, or the task was called directly, it raises `exc` instead."""
        if max_retries is not None and max_retries > self._retries:
            warn(f"{self.name} is retried at most {self._retries} times; raise max_retries in its decorator")
        request = self.request
        if request.called_directly:
            raise exc or Retry(f"{self.name} was called directly, so it is not retried")
        if request.retries >= min(self._retries, UNLIMITED if max_retries is None else max_retries):
            request.is_exhausted = True
            raise exc or MaxRetriesExceededError(f"{self.name} has been retried {request.retries} times")
        if eta and countdown is not None:
            warn(f"the countdown of a retry of {self.name} has no effect, because it also has an eta")
        after = eta - datetime.datetime.now(eta.tzinfo) if eta else countdown
        reason = f"{type(exc).__name__}: {message_of(exc)}" if exc else "retry"  # Its repr may show credentials.
        request._retry = Retry(reason, after=self.default_retry_delay if after is None else after)
        raise request._retry from exc

    def delay(self, /, *args: Any, **kwargs: Any) -> Result:
        """Starts the task with these arguments. In a transaction, that happens when it commits."""
        return self.apply_async(args, kwargs)

    def apply_async(
        self, args: Sequence[Any] | None = None, kwargs: Mapping[str, Any] | None = None, *,
        countdown: Seconds | None = None, eta: datetime.datetime | None = None, queue: str | None = None,
        task_id: str | None = None, priority: int | None = None, labels: Mapping[str, str] | None = None,
        on_commit: bool | None = None, using: str | None = None,
    ) -> Result:
        """Like `delay`, with options. `using` names the database whose transaction it waits for."""
        if countdown is not None and eta is not None:
            raise ValueError("give either countdown or eta")
        if queue not in (None, self.queue):
            warn(f"{self.name} runs in its own queue {self.queue!r}; the queue {queue!r} of a start has no effect")
        options: dict[str, Any] = {"priority": priority, "labels": labels}
        times: dict[str, Any] = {"delay": countdown or None, "at": eta}
        result = self.AsyncResult(str(task_id or uuid.uuid4()))
        self.__clusterd__.middleware = arguments_of("WORKER")["middleware"]  # For a simulation.
        if is_eager := setting("EAGER"):
            result, on_commit = result._replace(simulation=Simulation(eager=True, replay=False)), False
        with result.simulation:
            # This copies the arguments, and finds mistakes while the transaction can still be rolled back.
            target = prepare_start(self, args or (), named=kwargs, **options, **times)[0]
            arguments = {**copy.deepcopy(target.arguments.data), **({ID: result.id} if self._bind else {})}
            options.update({} if is_eager else times, key=result.key.key)
            after_commit(lambda: get_client().start(self.cluster_name, arguments, **options), on_commit, using)
        return result

    def AsyncResult(self, task_id: str) -> Result:
        """Returns the Result with this id. A token with a scope needs keys that begin with the task's name."""
        return Result(task_id, Key(f"{self.cluster_name}-{task_id}"))


def _options_of(base: Any, given: Arguments) -> dict[str, Any]:
    """Returns the retry options of a base class that the decorator has not `given`, and warns about its others."""
    options = {}
    for name in (*RETRY_OPTIONS, *DECORATOR_OPTIONS, *CELERY_ATTRIBUTES):
        if name in given or not hasattr(base, name) or (name == "acks_late" and base.acks_late):
            continue
        if name in RETRY_OPTIONS and not hasattr(getattr(base, name), "__get__"):
            options[name] = getattr(base, name)
        else:
            advice = "the Django guide has alternatives" if name in CELERY_ATTRIBUTES else "give it to the decorator"
            warn(f"{name} has no effect on the base class {base.__name__}; {advice}")
    if arguments := options.get("retry_kwargs"):
        for name in sorted(arguments.keys() - RETRY_KWARGS):
            warn(f"{name} has no effect in the retry_kwargs of the base class {base.__name__}")
        options["retry_kwargs"] = {name: arguments[name] for name in arguments.keys() & RETRY_KWARGS}
    return options


def task(function: Any = None, /, **options: Any) -> Any:
    """A decorator that makes a function a Task. It takes the options of that class, and a subclass of it as `base`."""
    if function is None:
        return functools.partial(task, **options)
    defaults = setting("TASK")
    options = {**defaults, **_options_of(options.get("base", defaults.get("base", Task)), options), **options}
    return options.pop("base", Task)(function, **options)
