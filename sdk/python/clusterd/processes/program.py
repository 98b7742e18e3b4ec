"""Tells a child process how to get the functions of its worker.

multiprocessing imports the main module again in the child. If that or the module of a step creates the worker, the
child uses its own instance, so nothing has to be picklable. A worker that was created in a function is pickled.
"""

import functools
import importlib
import pickle
import sys
from typing import Callable, Mapping

from ..client import Client
from ..definitions import Definition
from ..errors import Error
lazy from ..worker import Worker

type Program = tuple[Mapping[str, Definition], Client]
type Loader = Callable[[], Program]  # It is pickled, and called in the child.


def loader_of(worker: Worker, steps: Mapping[str, Definition]) -> Loader:
    names = dict.fromkeys(["__main__", *(each.scope.get("__name__", "") for each in steps.values())])
    modules = [name for name in names if name in sys.modules]
    places = [
        (name, variable) for name, module in sys.modules.copy().items() if type(module) is type(sys)
        for variable, value in vars(module).copy().items() if value is worker
    ]
    pickled: bytes | str
    try:
        pickled = pickle.dumps((steps, worker._connect()))
    except Exception as error:
        pickled = str(error)
    return functools.partial(_load, modules, places, set(steps), pickled)


def _load(modules: list[str], places: list[tuple[str, str]], names: set[str], pickled: bytes | str) -> Program:
    """`pickled` is the reason if the steps could not be pickled."""
    for module in modules:
        importlib.import_module(module)
    for module, variable in places:
        worker = getattr(importlib.import_module(module), variable, None)
        if worker is not None and names <= worker.definitions.keys():
            return worker.definitions, worker._connect()
    try:
        if isinstance(pickled, str):
            raise pickle.PicklingError(pickled)
        program: Program = pickle.loads(pickled)
        return program
    except Exception as error:
        raise Error(
            f"importing the program does not create the worker with all its steps, and pickling them failed ({error}); "
            "define both at the top level of a module, outside `if __name__ == '__main__'`"
        ) from None
