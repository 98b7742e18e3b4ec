"""The crash test. It runs a workflow in a Simulation once for each possible fault, and compares it with a clean run."""

import collections
import copy
import inspect
import math
import uuid
from typing import Any, Awaitable, Callable

from ..errors import Error, NondeterminismError
from ..execution import Entry, Execution, replay
from ..worker import Worker
from .async_steps import run_async
from .instances import State, TestInstance
from .simulation import Simulation, _commands

POINTS_MAX = 10_000
# In the order in which they are tried, so that the simplest explanation of a difference comes first.
FAULTS = {
    "repeat": "the step {} ran again after its effect",
    "replay": "the worker crashed after {}, and the function was replayed",
    "crash": "the worker crashed after the effect of {}, which ran again in a replay",
    "cancel": "the workflow was cancelled at the wait after {}",
    "interrupt": "the workflow was cancelled after the effect of {}, before its result",
}


class CrashTestError(AssertionError):
    """A fault has changed what a workflow does. `step` is where it struck, and `only=fault` repeats it."""

    step = fault = ""


class _Trial(Simulation):
    """Has at most one fault, which is named KIND:STEP:OCCURRENCE. `faults` lists all that could have struck."""

    def __init__(self, worker: Worker | None, lineage: str, fault: str) -> None:
        super().__init__(worker, replay=False)
        self._lineage, self._fault = lineage, fault
        self.faults: list[str] = []
        self._counts: collections.Counter[tuple[str, str]] = collections.Counter()

    def _strikes(self, kind: str, step: str) -> bool:
        self._counts[kind, step] += 1
        self.faults.append(f"{kind}:{step}:{self._counts[kind, step]}")
        if len(self.faults) > POINTS_MAX:
            raise Error(f"a crash test can try at most {POINTS_MAX} faults; make the workflow end sooner")
        return self.faults[-1] == self._fault

    def _forget(self, instance: State, after: int) -> None:
        """Replaces the function in memory with a replay of the journal."""
        lost = instance.execution
        lost.drop()
        instance.execution = Execution(lost.definition, instance.id)
        if instance.journal:
            instance.execution, outcomes = replay(lost.definition, instance.id, list(instance.journal), after)
            instance.execution.log = instance.log
            _commands(instance.execution, outcomes)

    def _deliver(self, instance: State, outcome: Entry) -> None:
        if instance.cancel != "asked" and outcome["type"] != "cancel":
            execution, after = instance.execution, instance.execution.seq
            step = instance.operations[outcome["ref"]]["name"] if "ref" in outcome else execution.definition.name
            if self._strikes("replay", step):
                unrecorded = {**copy.deepcopy(outcome), "seq": next(self._numbers), "time_ms": self._now_ms}
                _commands(execution, [unrecorded])
                self._forget(instance, after)
            if self._strikes("cancel", step):
                self._later(0, lambda: self._cancel(self._instances[1]))
        super()._deliver(instance, outcome)

    def _loses_result(self, instance: State, step: str) -> bool:
        if self._strikes("interrupt", step):
            self._cancel(self._instances[1])
        if crashes := self._strikes("crash", step):
            self._forget(instance, instance.execution.seq)
        return self._strikes("repeat", step) or crashes


def _call(function: Callable[[], Any]) -> Any:
    output = function()
    return run_async(output) if inspect.isawaitable(output) else output


def crash_test(
    workflow: Callable[..., Awaitable[Any]], /, *args: Any, reset: Callable[[], object], observe: Callable[[], object],
    check: Callable[[], object] | None = None, cancel: bool = False, ends: str = "completed", only: str | None = None,
    scenario: Callable[[TestInstance[Any], Simulation], object] | None = None, worker: Worker | None = None,
) -> list[str]:
    """Repeats each step after its effect and crashes the worker at each point, with one fault in each run.

        crash_test(checkout, order, reset=shop.clear, observe=lambda: shop.charges)

    Args:
        reset: Puts your system into its initial state before each run. All runs have the same idempotency keys.
        observe: Returns the state of your system after a run. It must equal that after a clean run.
        check: A condition that must hold after every run. It returns a bool, or uses `assert`.
        cancel: Also cancel the workflow at each wait and during each step. Only `check` judges those runs.
        ends: The state in which a clean run ends: "completed", "failed", "cancelled", or "running" if it waits.
        only: Try only this fault, as named by a CrashTestError.
        scenario: Is called after each start, to send signals or replace steps.
        worker: As for Simulation.

    Returns:
        The faults that were tried.

    Raises:
        CrashTestError: For the first fault that changes the observation or the final state, or breaks the condition.
        Error: A run without a fault does not end as expected, or cannot be repeated.
    """
    if cancel and check is None:
        raise TypeError("cancel needs `check`, a condition that must hold after a cancellation")
    lineage = uuid.uuid4().hex

    def run(fault: str) -> tuple[list[str], Any]:
        """Returns the possible faults and the observation."""
        is_cancelled = fault.startswith(("cancel:", "interrupt:"))
        _call(reset)
        trial = _Trial(worker, lineage, fault)
        instance = trial.start(workflow, *args)
        try:
            if scenario:
                scenario(instance, trial)
        except Error as error:  # A cancelled instance does not reply to requests.
            if not is_cancelled or isinstance(error, NondeterminismError):
                raise
        trial._proceed(math.inf, lambda: all(each.end for each in trial._instances.values()))
        if instance.state != ends and not is_cancelled:
            reason = ""
            try:
                instance.result()
            except Error as error:
                reason = f" ({error})"
            raise Error(f'the workflow is {instance.state}, but `ends` is "{ends}"{reason}')
        if not fault:
            trial._check_replacements()
        if check and (holds := _call(check)) is not None and not holds:
            raise Error("the condition `check` is false")
        return trial.faults, clean if is_cancelled else copy.deepcopy(_call(observe))

    faults, clean = run("")
    if clean is None:
        raise TypeError("observe must return the state of your system, but has returned None")
    if (again := run("")[1]) != clean:
        raise Error(
            f"two runs without a fault differ: {clean!r:.1000} and {again!r:.1000}; "
            "make `reset` undo everything, and leave random values and times out of the observation"
        )
    kinds = list(FAULTS)[:None if cancel else 3]
    faults = [fault for kind in kinds for fault in faults if fault.startswith(f"{kind}:") and only in (None, fault)]
    if not faults:
        raise ValueError(f"this crash test has no fault {only!r}")
    for fault in faults:
        try:
            if (seen := run(fault)[1]) != clean:
                raise Error(f"the observation is {seen!r:.1000} instead of {clean!r:.1000}")
        except Exception as error:
            kind, step = fault.rpartition(":")[0].split(":", 1)
            problem = str(error) if isinstance(error, Error) else f"{type(error).__name__}: {error}"
            found = CrashTestError(f'{FAULTS[kind].format(step)}: {problem}; to repeat this, pass only="{fault}"')
            found.step, found.fault = step, fault
            raise found from (None if type(error) is Error else error)
    return faults
