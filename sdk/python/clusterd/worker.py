"""The worker: Python functions that are workflows, their steps, or the processes of .flow files."""

import asyncio
import contextlib
import functools
import gc
import inspect
import os
from typing import Any, Awaitable, Callable, Literal, NamedTuple, Sequence, Unpack, overload

from . import logs, replaying, retirement, signals
from .attempt_context import share_decimals
from .checking import Warnings, check_instance
from .client import Client
from .context import optional_ms
from .definitions import Definition, Schedule, Task, attach, derive_name, guarded, loose_declaration
from .digests import digest
from .errors import APIError, Error, UnavailableError
from .json_text import encode
from .middleware import Middleware, checked
from .poller import Poller
from .pool import PoolServer
from .processes.program import Loader, loader_of
from .start_rules import StartRules, rule_members, trigger_members
from .step_loop import StepLoop, serve_beside
from .step_threads import separate_threads
from .threads import in_thread, notify
from .transport import Seconds
lazy import multiprocessing

MAYBE_RENAMED = "warning: %s %d: %s; if you have renamed that field, do not deploy yet; a strict check fails for this"


class Mismatch(NamedTuple):
    """An unfinished instance that this code could not continue."""

    instance: int
    workflow: str
    message: str


class Loaded(BaseException):
    """Ends a program that `python -m clusterd` is loading, at the point where it would begin to serve."""

    expected = False

    def __init__(self, worker: Worker) -> None:
        self.worker = worker


class Worker:
    """Serves workflow functions, steps and processes.

    An async step runs on the event loop, and any other in a thread. An exception fails the attempt. Heartbeats are sent
    automatically. When a node has started the program as a `pool`, the worker uses standard input and output.

    `sys.exit` in a step counts as an exception. Its attribute `details` becomes `StepError.details`, and its causes
    become the `__cause__`. NonRetryableError prevents further attempts, even inside an exception group. Records that
    reach the root logger go to the step's log, from INFO up unless you have configured logging. Steps may use
    `subprocess` and `multiprocessing`; the children do not inherit the worker's signal handlers.

    An async step that blocks the event loop delays only the other async steps. A thread that has timed out keeps its
    slot until it returns. The log names both, and the worker adds a slot if all are stuck for 2 s. A stopping worker
    gives up its last results if no node responds for 5 s, and those calls are retried.

    Args:
        client: The connection to the cluster. Default: Client(), created when it is needed.
        concurrency: The number of steps that may run at a time. A workflow that waits does not count.
        cache: The number of waiting workflow functions to keep in memory. The others are replayed when they continue.
        middleware: Runs around every workflow function and every attempt of a step, and sees their failures.
        max_calls: After this many attempts of steps, it takes no more calls, and the process exits with the code 79.
        max_memory: The same, if its resident memory is above this many bytes at the end of an attempt.
        exit_when_stuck: The same, if a step still runs 2 s after its timeout. Default: true in a worker job, and with
            one of those limits.
        processes: Runs tasks and named steps in this many child processes, one at a time in each. A timeout, a
            cancellation, a crash or a limit then ends only that child. Each child imports the program again. Workflow
            functions and `ctx.run` stay in this process, and `concurrency` applies only to them.
        share_decimal_context: The attempts in a process use one `decimal` context instead of copies, so that a change
            lasts. It also reaches the attempts that are running; that of `setcontext` does when its attempt ends.
        gc_threshold: Raises the first threshold of this process's garbage collector to this number when the worker
            starts. Large values then cost less time, but reference cycles are freed later. None leaves it alone.
    """

    def __init__(
        self, client: Client | None = None, *, concurrency: int = 16, cache: int = 1000,
        middleware: Sequence[Middleware] = (), max_calls: int | None = None, max_memory: int | None = None,
        exit_when_stuck: bool | None = None, processes: int | None = None, share_decimal_context: bool = False,
        gc_threshold: int | None = 50_000,
    ) -> None:
        limits = dict(max_calls=max_calls, max_memory=max_memory, processes=processes, gc_threshold=gc_threshold)
        for name, limit in limits.items():
            if limit is not None and (type(limit) is not int or limit < 1):
                raise ValueError(f"{name} must be a whole number of at least 1, but is {limit!r:.100}")
        if concurrency < 1:
            raise ValueError("concurrency must be at least 1")
        if processes and os.name != "posix":
            raise ValueError("processes needs Linux or another Unix system")
        if cache < 0:
            raise ValueError("cache must not be negative")
        self.definitions: dict[str, Definition] = {}
        self._client = client
        self._concurrency = concurrency
        self._cache = cache
        self._processes = processes
        self._shares_decimals = share_decimal_context
        self._gc_threshold = gc_threshold
        self._loader: Loader | None = None  # A framework may have its own way to load the program in a child.
        self._middleware = checked(middleware)
        self._stop: Callable[[], object] | None = None
        self._limits = retirement.Limits(max_calls, max_memory, exit_when_stuck)
        self._has_retired = False
        self._stopped = False
        self._repeat: asyncio.Future[None] | None = None  # The last repeat of the declaration.
        self._is_idle = False  # It has served and stopped, so `stop` has nothing to do.

    def __getstate__(self) -> dict[str, Any]:
        return {**self.__dict__, "_stop": None}

    def _decorate(self, kind: str, target: Any, given: str | None, settings: dict[str, Any] | None = None) -> Any:
        if isinstance(target, str):
            if given is not None:
                raise TypeError(f"the {kind} has two names, {target!r} and {given!r}")
            given = target
        elif not isinstance(given, (str, type(None))):
            raise TypeError(f"the name of a {kind} must be a string, but is {given!r:.100}")

        def register(function: Any) -> Any:
            name = derive_name(function) if given is None else given
            if name in self.definitions:
                raise ValueError(f"{name} already has a function")
            self.definitions[name] = Definition(kind, name, function, settings, self._middleware)
            attach(self.definitions[name])
            return function if kind == "workflow" else guarded(function)

        return register(target) if callable(target) else register

    @overload
    def workflow[F: Callable[..., Awaitable[Any]]](self, function: F, /, *, name: str | None = ...) -> F: ...

    @overload
    def workflow[F: Callable[..., Awaitable[Any]]](
        self, target: str | None = None, /, *, name: str | None = ...,
        schedule: str | Schedule | None = ..., pinned: bool = ...,
        move: Literal["automatic", "never"] | None = ..., **rules: Unpack[StartRules],
    ) -> Callable[[F], F]: ...

    def workflow(
        self, target: Any = None, /, *, schedule: str | Schedule | None = None, pinned: bool = False,
        move: Literal["automatic", "never"] | None = None, name: str | None = None, **rules: Unpack[StartRules],
    ) -> Any:
        """A decorator that makes an async function a workflow. Its first parameter is the Context.

        Its other parameters and their annotations are the workflow's signature. Without a name, `place_order` becomes
        `PlaceOrder`.

        The verdict of validators on arguments and signals is recorded. In a replay, a dropped signal stays dropped,
        and an accepted value is rebuilt even if they now refuse it. The instance is blocked if that is impossible, as
        with a secret or changed fields, or if they refuse the result of a step. An integer with more digits than
        Python converts (4,300 by default) arrives as a Decimal, and does not fit `int`.

        Args:
            schedule: A cron expression or a Schedule, which becomes the periodic job `NAME.schedule`. The parameters
                then need defaults, except `scheduled: str`, which receives the time.
            pinned: In a worker job, not even a retry or `workflow move` takes an instance off its build.
            move: Whether the instances of older builds move to this one if it can replay them. It overrides the job's
                setting. With "automatic", this code must understand the results that the older code recorded.
            limit_by: A parameter, or a member such as "value.tenant". The next five options apply to each value.
            concurrency: The most instances that may run at a time. Those with a higher priority begin first.
            rate: The most instances that may begin in a period, such as "10/m".
            debounce: Begin when no start has come for this long, with the arguments of the last one.
            debounce_max: But at most this long after the first one. Default: ten times `debounce`.
            when_busy: While an instance has not finished, "skip" a start, or let it "replace" that instance.
            on_failure: A workflow or task that each failure starts. It gets those of the arguments `instance`,
                `workflow`, `key`, `args` and `error` for which it has parameters.
            on: The names or EventTypes of events that start it. It gets `event`, `key` and `value` in the same way.

        Raises:
            TypeError: The function is not async, or has parameters without names.
            ValueError: The name is invalid or in use, or `move` is invalid.
        """
        if move not in (None, "automatic", "never") or (pinned and move == "automatic"):
            raise ValueError(f'move must be "never", or "automatic" for a workflow that is not pinned, not {move!r}')
        settings = {**_scheduled(schedule), **rule_members(rules), "pinned": pinned or None, "move": move}
        return self._decorate("workflow", target, name, settings)

    @overload
    def step[F: Callable[..., Any]](self, function: F, /, *, name: str | None = ...) -> F: ...

    @overload
    def step[F: Callable[..., Any]](
        self, target: str | None = None, /, *, name: str | None = ...,
        retries: int | None = ..., timeout: Seconds | None = ...,
        start_timeout: Seconds | None = ..., heartbeat: Seconds | None = ..., backoff: Seconds | None = ...,
        backoff_max: Seconds | None = ..., concurrency: int | None = ..., rate: str | None = ...,
        limit_by: str | None = ..., jitter: bool = ...,
    ) -> Callable[[F], F]: ...

    def step(
        self, target: Any = None, /, *, retries: int | None = None, timeout: Seconds | None = None,
        start_timeout: Seconds | None = None, heartbeat: Seconds | None = None, backoff: Seconds | None = None,
        backoff_max: Seconds | None = None, concurrency: int | None = None, rate: str | None = None,
        limit_by: str | None = None, jitter: bool = False, name: str | None = None,
    ) -> Any:
        """A decorator that declares a function as a process, for `ctx.call`. It is named like a workflow.

        Args:
            retries: The number of attempts after the first. Default: 2.
            timeout: The longest time for one attempt, in seconds or as a timedelta. Default: one hour.
            start_timeout: The longest time that a call may wait for a worker.
            heartbeat: The time after which a silent worker loses the call.
            backoff: The delay before the first retry, which doubles up to `backoff_max`. Default: 1 s and 1 min.
            jitter: Wait a random time between 0 and that delay.
            concurrency: The most attempts that may run at a time in the whole cluster.
            rate: The most attempts that may start in a period in the whole cluster, such as "10/s".
            limit_by: A parameter, or a member such as "value.tenant". `concurrency` and `rate` apply to each value.

        Raises:
            TypeError: The function has parameters without names.
            ValueError: The name is invalid or in use.
        """
        return self._decorate("step", target, name, _step_settings(
            retries=retries, timeout=timeout, start_timeout=start_timeout, heartbeat=heartbeat, backoff=backoff,
            backoff_max=backoff_max, concurrency=concurrency, rate=rate, limit_by=limit_by, jitter=jitter,
        ))

    @overload
    def task[**P, R](self, function: Callable[P, R], /) -> Task[P, R]: ...

    @overload
    def task[**P, R](
        self, target: str | None = None, /, *, name: str | None = ...,
        schedule: str | Schedule | None = ..., **settings: Any
    ) -> Callable[[Callable[P, R]], Task[P, R]]: ...

    def task(
        self, target: Any = None, /, *, schedule: str | Schedule | None = None, name: str | None = None, **settings: Any
    ) -> Any:
        """A decorator for a step that can also be started like a workflow: `client.start(send_mail, user)`.

        It takes the settings of `step`, and `schedule`, `on_failure` and `on` as `workflow` does.
        """
        triggers = trigger_members(settings.pop("on_failure", None), settings.pop("on", None))
        known = inspect.signature(_step_settings).parameters
        if unknown := [each for each in settings if each not in known]:
            names = ", ".join(["name", "schedule", *known, "on_failure", "on"])
            raise TypeError(f"a task has no setting {unknown[0]!r}; it takes {names}")
        return self._decorate("task", target, name, {**_step_settings(**settings), **_scheduled(schedule), **triggers})

    @overload
    def process[F: Callable[..., Any]](
        self, target: str | None = None, /, *, name: str | None = ...
    ) -> Callable[[F], F]: ...

    @overload
    def process[F: Callable[..., Any]](self, function: F, /, *, name: str | None = ...) -> F: ...

    def process(self, target: Any = None, /, *, name: str | None = None) -> Any:
        """A decorator for a function that serves a process of a .flow file, with plain JSON as keyword arguments.

        Without a name, `resize_photo` serves `ResizePhoto`. Raises ValueError if the name is in use.
        """
        return self._decorate("process", target, name)

    def _connect(self) -> Client:
        self._client = self._client or Client()
        return self._client

    def register(self) -> list[dict[str, Any]]:
        """Declares the workflows and steps, as `run` does. This needs the role `write`.

        Returns:
            The definitions, each with `name`, `version`, `kind`, `signature` and `is_new`.

        Raises:
            TypeError: An annotation or a default has no JSON form.
            APIError: The cluster refused them, for example because a name belongs to a .flow file.
        """
        return list(self._send_declaration()["processes"])

    declare = register

    def _send_declaration(self, is_repeat: bool = False) -> Any:
        body: dict[str, Any] = {
            f"{kind}s": [
                loose_declaration(each.declaration()) for each in self.definitions.values() if each.kind == kind
            ]
            for kind in ("step", "workflow", "task")
        }
        if retirement.is_deployed():  # Its task becomes healthy only when it has declared its functions.
            body["pinned"] = [each.name for each in self.definitions.values() if each.settings.get("pinned")]
            body["move"] = {name: how for name, each in self.definitions.items() if (how := each.settings.get("move"))}
            declared = [each for each in self.definitions.values() if each.kind != "process"]
            body["results"] = {each.name: digest(each.result) for each in declared}
        elif program := os.environ.get("CLUSTERD_DECLARE_AS"):
            body["program"] = program
        elif not any(body.values()):
            return {"processes": []}
        if os.environ.get("CLUSTERD_DECLARE_NEWEST") == "1" and not is_repeat:
            body["newest"] = True
        client = self._connect()
        for each in [*body["workflows"], *body["tasks"]] if client._codec else ():
            if "schedule" in each:
                each["schedule"] = client._coder.seal({**each["schedule"], "args": {}})
        response = client.transport.request("POST", "/v1/declarations", encode(body))
        for found in [] if is_repeat else response.get("diagnostics", []):
            logs.log.warning("%s", logs.Public(found["message"]))
        return response

    def check(self, *, strict: bool = True) -> list[Mismatch]:
        """Replays every unfinished instance of this worker's workflows, without effects. This needs the role `read`.

        For an unfinished task, or an instance that has not begun, it decodes the arguments. If a record in a value that
        no worker has decoded yet would lose a member and get a default, it returns that instance too. The cause may be
        a renamed field, or a sender that has passed an unknown member.

        Args:
            strict: With False, it only logs a warning for those instances.

        Returns:
            The instances that this code could not continue, or would continue with a default in place of a recorded
            value. Deploy it only if there are none.
        """
        client = self._connect()
        found = []
        for definition in [each for each in self.definitions.values() if each.kind in ("workflow", "task")]:
            for state in "running", "paused":
                for row in client.instances(workflow=definition.name, state=state):
                    doubts, notes = warnings = Warnings([], [])
                    message = check_instance(client, definition, row, warnings)
                    for note in dict.fromkeys(notes):
                        logs.log.warning("warning: %s %d: %s", definition.name, row["id"], note)
                    if message or (strict and doubts):
                        found.append(Mismatch(row["id"], definition.name, message or doubts[0]))
                    elif doubts:
                        logs.log.warning(MAYBE_RENAMED, definition.name, row["id"], doubts[0])
        return sorted(found)

    def replay(self, source: int | str | os.PathLike[str]) -> Any:
        """Runs a workflow function against an instance's journal. It runs no step, and has no time limit.

        Args:
            source: The id of an instance, which needs the role `read`, or a file from `clusterctl workflow journal`.

        Returns:
            What the function returns. If the function raises an exception, so does this method.

        Raises:
            ReplayError: The function waits for more than the journal has, or does something else than it records.
        """
        journal = replaying.load_journal(self._connect(), source)
        return replaying.play(replaying.find_workflow(self.definitions, journal), journal)

    def run(self) -> None:
        """Declares the workflows and steps, and serves until `stop` or, on the main thread, SIGTERM or SIGINT.

        It outlasts any unavailability of the cluster. It returns at once in a child process that multiprocessing has
        spawned and that is only importing the main module.

        Raises:
            APIError: The token is invalid or may not work, or a declaration was refused.
            TypeError: An annotation or a default has no JSON form.
            Error: With `processes`, a child cannot load the program.
            SystemExit: It has reached a limit or has a stuck step. The process ends within 5 s in any case.
        """
        if _is_importing_in_child():
            return
        self._is_idle = False
        if _in_pool():
            return asyncio.run(self.serve())
        with signals.stopping(self.stop) as stopped:
            try:
                asyncio.run(self._run(stopped))
            except SystemExit:
                if not self._has_retired:
                    logs.log.exception("the worker ends, because code on its event loop has called sys.exit")
                raise

    async def _run(self, stopped: Callable[[], object]) -> None:
        # A handler runs in the failed task's context, so its error reaches the step's log.
        asyncio.get_running_loop().set_exception_handler(logs.log_stray_error)
        separate_threads(asyncio.get_running_loop(), is_new=True)
        await self._serve(stopped)

    async def serve(self) -> None:
        """Like `run`, but with async steps on the caller's event loop, and without signal handlers."""
        await self._serve(lambda: None)

    async def _serve(self, stopped: Callable[[], object]) -> None:
        if Loaded.expected:
            raise Loaded(self)
        if self._processes and _is_importing_in_child():
            return
        if not self.definitions:
            raise Error("the worker has no functions; add one with @worker.workflow, @worker.step or @worker.process")
        if _in_pool() and any(each.kind == "workflow" for each in self.definitions.values()):
            raise Error("a pool program cannot run workflow functions; start it as a worker of its own")
        self._is_idle = False
        try:
            await serve_beside(self._take_calls, stopped)
        finally:
            self._is_idle, self._stopped = True, False
        if self._has_retired:
            raise SystemExit(retirement.EXIT_CODE)

    async def _take_calls(self, steps: StepLoop) -> None:
        if self._shares_decimals:
            share_decimals()
        if self._gc_threshold and 0 < gc.get_threshold()[0] < self._gc_threshold:  # 0 means that it never collects.
            gc.set_threshold(min(self._gc_threshold, 2 ** 31 - 1))
        if _in_pool():
            if any(self._limits):
                logs.log.warning("max_calls, max_memory and exit_when_stuck have no effect in a pool program")
            if self._processes:
                logs.log.warning("processes has no effect in a pool program")
            return await PoolServer(self.definitions, self._concurrency, steps).serve()
        async with contextlib.AsyncExitStack() as stack:
            await self._poll(await self._create_pollers(steps, stack))

    async def _create_pollers(self, steps: StepLoop, stack: contextlib.AsyncExitStack) -> list[Poller]:
        """The cluster knows one number of slots for each worker, so the children poll as a worker of their own."""
        here = {name: each for name, each in self.definitions.items() if each.kind == "workflow" or not self._processes}
        apart = {name: each for name, each in self.definitions.items() if name not in here}
        pollers = [Poller(here, self._concurrency, self._cache, self._connect(), steps, self._limits)] if here else []
        if self._processes and apart:
            from .processes.runner import ProcessRunner  # It needs modules that only Unix has.

            limits = retirement.Limits(exit_when_stuck=True)  # A retry then waits until the killed child has ended.
            pollers.append(Poller(apart, self._processes, 0, self._connect(), steps, limits, ProcessRunner))
            runner, load = pollers[-1]._runner, self._loader or loader_of(self, apart)
            assert isinstance(runner, ProcessRunner)
            await stack.enter_async_context(runner.children(load, self._limits, lambda: self._stopped))
        elif self._processes:
            logs.log.warning("processes has no effect, because this worker has no task or named step")
        for each in pollers:
            each.group = pollers
        return pollers

    async def _poll(self, pollers: Sequence[Poller]) -> None:
        def stop() -> None:
            for each in pollers:
                each.stop()

        claims = await self._declare()
        for each in pollers:
            each.claim(claims, self._declare_again)
        if self._connect()._coder.codec:
            logs.keep_private(self.definitions)
        self._stop = functools.partial(notify, asyncio.get_running_loop(), stop)
        try:
            if not self._stopped:
                with logs.collecting():
                    await _serve_all(pollers)
            if pollers[0].is_retiring:
                self._has_retired = True
                retirement.exit_soon()
        finally:
            self._stop = self._repeat = None

    async def _declare(self) -> dict[str, str]:
        """Waits for a node, and returns the claims on the start rules."""
        while not self._stopped:
            declaring = in_thread(self._send_declaration)
            while not declaring.done() and not self._stopped:
                await asyncio.wait([declaring], timeout=0.2)
            try:
                return {} if declaring.cancel() else dict(declaring.result().get("claims", {}))
            except UnavailableError as error:
                logs.log.warning("cannot declare the worker's functions, retrying: %s", error)
            except APIError as error:
                if error.status == 403 and not retirement.is_deployed():
                    break  # The cluster warns about any function that nobody else has declared.
                raise
        return {}

    def _declare_again(self) -> None:
        """The node asks for this for as long as the worker's start rules wait, so a failure needs no retry."""
        def send() -> None:
            try:
                self._send_declaration(is_repeat=True)
            except Error as error:
                logs.log.warning("cannot repeat the declaration of the worker's functions: %s", error)

        if self._repeat is None or self._repeat.done():
            self._repeat = in_thread(send)

    def stop(self) -> None:
        """Stops accepting calls and lets the running ones finish. A second call abandons them. Safe from any thread.

        A worker that has not served yet will stop at once. One that has stopped can be served again.
        """
        self._stopped = not self._is_idle
        stop = self._stop
        if stop is not None:
            stop()


async def _serve_all(pollers: Sequence[Poller]) -> None:
    """If one of them fails, the others end too."""
    tasks = [asyncio.ensure_future(each.serve()) for each in pollers]
    try:
        await asyncio.wait(tasks, return_when=asyncio.FIRST_EXCEPTION)
    finally:
        ended = [task for task in tasks if not task.cancel()]
        await asyncio.gather(*tasks, return_exceptions=True)
    for task in ended:
        task.result()


def _scheduled(schedule: str | Schedule | None) -> dict[str, Any]:
    times = Schedule(schedule) if isinstance(schedule, str) else schedule
    return {"schedule": None if times is None else times._members()}


def _step_settings(
    *, retries: int | None = None, timeout: Seconds | None = None, start_timeout: Seconds | None = None,
    heartbeat: Seconds | None = None, backoff: Seconds | None = None, backoff_max: Seconds | None = None,
    concurrency: int | None = None, rate: str | None = None, limit_by: str | None = None, jitter: bool = False,
) -> dict[str, Any]:
    return {
        "retries": retries, "concurrency": concurrency, "rate": rate, "timeout_ms": optional_ms(timeout),
        "start_timeout_ms": optional_ms(start_timeout), "heartbeat_ms": optional_ms(heartbeat),
        "backoff_ms": optional_ms(backoff), "backoff_max_ms": optional_ms(backoff_max), "limit_by": limit_by,
        "jitter": bool(jitter) or None,
    }


def _is_importing_in_child() -> bool:
    return getattr(multiprocessing.current_process(), "_inheriting", False)


def _in_pool() -> bool:
    return os.environ.get("CLUSTERD_POOL") == "1"
