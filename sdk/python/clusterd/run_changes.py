"""Finds a run that changes a list, dictionary or set of its workflow function, which a replay would not repeat.

The finding is recorded together with the run's result. The run is therefore not repeated, and the instance fails on
whichever worker gets that result.
"""

import asyncio
import collections
import gc
import sys
import types
from typing import Any, Mapping

from .closures import WATCHED, contents_of
from .errors import NondeterminismError
from .records import ATOMS
lazy from .definitions import Definition
lazy from .execution import Execution
lazy from .operations import Operation

CHANGED = "clusterd:changed"  # This member of a recorded result names the variable.
ITEMS = 1000  # The most items that are compared for one variable. Beyond them, only lengths are.
RUNNING = (types.FrameType, types.CoroutineType, types.GeneratorType, types.AsyncGeneratorType, asyncio.Future)


def is_foreign(module: object) -> bool:
    """Whether this is the name of a module of the standard library or of this package."""
    return type(module) is str and ((top := module.partition(".")[0]) in sys.stdlib_module_names or top == __package__)


def outlives(value: object, definition: Definition) -> bool:
    """Whether the program can reach an object without a running function, as through a module's variable."""
    seen: set[int] = set()
    # The first search is short if it succeeds. The second finds what the function has imported itself.
    nearest = [definition.function, definition.scope, definition.middleware]
    return _reaches(nearest, value, seen) or _reaches(list(sys.modules.values()), value, seen)


def _reaches(pending: list[Any], value: object, seen: set[int]) -> bool:
    for each in pending:
        if each is value:
            return True
        kind = type(each)
        if kind in ATOMS or id(each) in seen or issubclass(kind, RUNNING):
            continue
        seen.add(id(each))
        if kind is dict and is_foreign(each.get("__name__")):
            if id(value) in map(id, list(each.values())):
                return True
        elif str(kind.__module__).partition(".")[0] != __package__:
            pending += gc.get_referents(each)
    return False


def _state(container: Any, room: int) -> object:
    if type(container) is collections.defaultdict:  # Even a read may add a key.
        return None
    return contents_of(container) if len(container) <= room else len(container)


class Snapshot:
    """The containers in the variables of a run before one attempt. The function must be idle when it is taken."""

    def __init__(self, execution: Execution, variables: Mapping[str, Any]) -> None:
        self._execution, self._stretch = execution, execution.stretch
        self._states: list[tuple[str, Any, int, object]] = []
        for name, value in variables.items():
            pending, room = [value], ITEMS
            for each in pending:
                self._states.append((name, each, room, _state(each, room)))
                if len(each) <= room:
                    room -= len(each)
                    items = list(each.values() if isinstance(each, dict) else each)
                    pending += [item for item in items if type(item) in WATCHED]

    def changed(self) -> str | None:
        """Names a changed variable, unless the function has run meanwhile, and so may have changed it itself."""
        execution = self._execution
        found = [(name, each) for name, each, room, before in self._states if _state(each, room) != before]
        if execution.stretch is not self._stretch or not execution.watches_runs:
            return None
        return next((name for name, each in found if not outlives(each, execution.definition)), None)


def error_for(run: Operation[Any], variable: str) -> NondeterminismError | None:
    """Corrected code, whose run no longer has that variable, may go on with the result."""
    if variable not in run.capture.containers:
        return None
    return NondeterminismError(
        f"the run {run.name} changed {variable}, which belongs to the workflow function; a replay skips the run and "
        "would lose that change, so return the value instead"
    )
