"""Guesses whether a step may see something else than what the workflow function had when it called `ctx.run`.

It looks at a bounded part of the objects that the two share, so it can miss a mistake or suspect correct code. It
therefore only warns, and only under `clusterctl dev` and in tests.
"""

from __future__ import annotations

import collections
import collections.abc
import contextlib
import functools
import io
import itertools
import operator
import threading
import types
from typing import Any, Mapping

from .closures import CONTAINERS, assigned_by, is_local
from .records import ATOMS, is_record

WATCHED_OBJECTS = 16
WATCHED_ITEMS = 64
WATCHED_FUNCTIONS = 32
CACHED = type(functools.cache(int))


class Shared:
    """The objects that a step's function can reach, with the names of their variables, and their present contents."""

    def __init__(self, function: Any) -> None:
        self.objects: list[tuple[str, Any]] = []
        self._attributes: set[str] = set()  # Those that the code mentions.
        self._seen: list[tuple[str, Any, int, list[Any]]] = []
        functions: set[Any] = set()
        waiting, step = [("the function", function)], getattr(function, "func", function)
        for name, value in waiting:
            if type(value) is functools.partial:
                labelled = [*enumerate(value.args, 1), *value.keywords.items()]
                waiting += [(name, value.func), *[(f"argument {label}", each) for label, each in labelled]]
            elif issubclass(type(value), types.MethodType):
                self._add("self", value.__self__, value)
            elif not _is_function(value):
                self._add(name, value, vars(type(value)).get("__call__"))
            elif (value is step or is_local(value)) and value not in functions:
                functions.add(value)
                self._attributes.update(value.__code__.co_names)
                waiting += _variables(value)

    def _add(self, name: str, value: Any, method: Any) -> None:
        """The methods of a local class and a cached function cannot be copied, so their variables stay shared."""
        if type(value) not in ATOMS:
            self._attributes.update(getattr(getattr(method, "__code__", None), "co_names", ()))
            self.objects.append((name, value))
            kind = value if issubclass(type(value), type) else type(value)
            members = vars(value) if type(value) is CACHED else vars(kind) if "<locals>" in kind.__qualname__ else {}
            for member in members.values():
                function = member.__func__ if type(member) in (staticmethod, classmethod) else member
                if is_local(function) and function.__closure__:
                    self.objects.append((f"a variable of {function.__name__}", function))

    def iterators(self) -> list[str]:
        """Names what an attempt would use up. An open file is usually there to be written, or can be rewound."""
        return [
            name for name, value in self.objects
            if issubclass(type(value), (collections.abc.Iterator, collections.abc.AsyncIterator))
            and not issubclass(type(value), (io.IOBase, itertools.count))
        ]

    def uncaptured(self, workflow: Any, scope: Mapping[str, Any]) -> list[str]:
        """Names the global and thread-local variables that the workflow sets, and this function or a helper names."""
        code = getattr(workflow, "__code__", None)
        assigned = assigned_by(code, "GLOBAL") if code else ()
        helpers: set[Any] = set()
        found, waiting = set(), [(scope, sorted(self._attributes))]
        for names, mentioned in waiting:
            for name in mentioned:
                value: Any = names.get(name)
                if (names is scope and name in assigned) or (issubclass(type(value), threading.local) and vars(value)):
                    found.add(name)
                elif _is_function(value) and value not in helpers and len(helpers) < WATCHED_FUNCTIONS:
                    helpers.add(value)
                    waiting.append((value.__globals__, list(value.__code__.co_names)))
        return sorted(found)

    def take_snapshot(self) -> None:
        self._seen, waiting = [], list(self.objects)
        for name, value in itertools.islice(waiting, WATCHED_OBJECTS):
            size, items = self._contents(value)
            self._seen.append((name, value, size, items))
            if len(waiting) < WATCHED_OBJECTS:
                waiting += [(name, item) for item in items if type(item) not in ATOMS]

    def changed(self) -> str | None:
        """Names a variable whose object has changed since the snapshot."""
        for name, value, size, items in self._seen:
            size_now, items_now = self._contents(value)
            if size_now != size or not all(map(operator.is_, items, items_now)):
                return name
        return None

    def _contents(self, value: Any) -> tuple[int, list[Any]]:
        try:
            if issubclass(type(value), dict):
                return len(value), list(itertools.chain(*itertools.islice(dict.items(value), WATCHED_ITEMS)))
            if issubclass(type(value), (*CONTAINERS, tuple, collections.deque)):
                return len(value), list(itertools.islice(value, WATCHED_ITEMS))
            if type(value) in (io.StringIO, io.BytesIO):
                return value.tell(), []
            if is_local(value):  # It is inside an object, so it was not copied.
                return 0, [each for _, each in _variables(value)]
            return 0, [item for name, item in _members(value).items() if name in self._attributes or is_record(value)]
        except Exception:  # A step is changing it at this moment, or it is a proxy that cannot be used here.
            return 0, []


def _is_function(value: Any) -> bool:
    return issubclass(type(value), types.FunctionType)


def _variables(function: Any) -> list[tuple[str, Any]]:
    code = function.__code__
    found = list(zip(reversed(code.co_varnames[:code.co_argcount]), reversed(function.__defaults__ or ())))
    for name, cell in zip(code.co_freevars, function.__closure__ or ()) if is_local(function) else ():
        with contextlib.suppress(ValueError):  # It has no value yet.
            found.append((name, cell.cell_contents))
    return found


def _members(value: Any) -> dict[str, Any]:
    found = getattr(value, "__dict__", None) if type(value).__dictoffset__ else None
    members = dict(found) if type(found) is dict else {}
    for base in type(value).__mro__:
        for name, slot in vars(base).items() if "__slots__" in vars(base) else ():
            if issubclass(type(slot), types.MemberDescriptorType):
                with contextlib.suppress(AttributeError):  # It has no value yet.
                    members[name] = slot.__get__(value)
    return members
