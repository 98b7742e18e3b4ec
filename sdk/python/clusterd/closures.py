"""Gives the function of a `ctx.run` the variables that it had at the call, although it begins later.

The function is copied with variables of its own, and so are the local functions that it calls. The objects in those
variables stay shared, since a step may have to change them. `Snapshot` notices when the workflow function changes one.
"""

from __future__ import annotations

import collections
import collections.abc
import contextlib
import dis
import functools
import io
import itertools
import operator
import threading
import types
from typing import Any, Callable, Mapping, Sequence

from .records import ATOMS, is_record

WATCHED_OBJECTS = 16
WATCHED_ITEMS = 64
WATCHED_FUNCTIONS = 32
CACHED = type(functools.cache(int))
CONTAINERS = (list, dict, set, bytearray)


@functools.lru_cache(maxsize=4096)
def _assigned(code: types.CodeType, kind: str = "DEREF") -> frozenset[str]:
    """The variables that this code assigns with `nonlocal`, or with `global` if `kind` is "GLOBAL"."""
    names = {each.argval for each in dis.get_instructions(code) if each.opname in (f"STORE_{kind}", f"DELETE_{kind}")}
    for inner in code.co_consts:
        if isinstance(inner, types.CodeType):
            names |= _assigned(inner, kind)
    return frozenset(names if kind == "GLOBAL" else names.intersection(code.co_freevars))


def _is_function(value: Any) -> bool:
    return issubclass(type(value), types.FunctionType)


def _is_local(value: Any) -> bool:
    return _is_function(value) and "<locals>" in value.__qualname__


def _copy_containers(value: Any, copies: dict[int, Any]) -> Any:
    kind = type(value)
    if kind is tuple:
        return tuple(_copy_containers(item, copies) for item in value)
    if kind in CONTAINERS and id(value) not in copies:
        copies[id(value)] = copy = value.copy()
        for key, item in value.items() if kind is dict else enumerate(value) if kind is list else ():
            if type(item) not in ATOMS:
                copy[key] = _copy_containers(item, copies)
    return copies.get(id(value), value)


class Capture:
    """`assigned` names the variables that the function must share, because it assigns them."""

    def __init__(self, function: Callable[..., Any], arguments: Sequence[Any]) -> None:
        self.assigned: list[str] = []
        self.objects: list[tuple[str, Any]] = []
        self.attributes: set[str] = set()  # Those that the code mentions.
        self._functions: dict[Any, Any] = {}
        self._cells: dict[int, Any] = {}
        if arguments:
            function = functools.partial(function, *_copy_containers(tuple(arguments), {}))
        self._visit("the function", function, is_step=True)
        self._function: Callable[[], Any] = self._copy(function)
        self._arguments = len(arguments)
        self._functions, self._cells = {}, {}

    @property
    def function(self) -> Callable[[], Any]:
        """The function for one attempt, with a copy of the arguments that no earlier attempt has changed."""
        if not self._arguments or not isinstance(self._function, functools.partial):
            return self._function
        bound, given = self._function.args[:-self._arguments], self._function.args[-self._arguments:]
        return functools.partial(self._function.func, *bound, *_copy_containers(given, {}), **self._function.keywords)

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
        assigned = _assigned(code, "GLOBAL") if code else ()
        helpers: set[Any] = set()
        found, waiting = set(), [(scope, sorted(self.attributes))]
        for names, mentioned in waiting:
            for name in mentioned:
                value: Any = names.get(name)
                if (names is scope and name in assigned) or (issubclass(type(value), threading.local) and vars(value)):
                    found.add(name)
                elif _is_function(value) and value not in helpers and len(helpers) < WATCHED_FUNCTIONS:
                    helpers.add(value)
                    waiting.append((value.__globals__, list(value.__code__.co_names)))
        return sorted(found)

    def _visit(self, name: str, value: Any, is_step: bool = False) -> None:
        kind = type(value)  # Unlike isinstance, this does not evaluate a lazy proxy.
        if kind in ATOMS:
            return
        if kind is functools.partial:
            self._visit(name, value.func, is_step)
            for label, argument in [*enumerate(value.args, 1), *value.keywords.items()]:
                self._visit(f"argument {label}", argument)
        elif issubclass(kind, types.MethodType):
            self.attributes.update(getattr(getattr(value, "__code__", None), "co_names", ()))
            self.objects.append(("self", value.__self__))
            self._watch_functions(value.__self__)
        elif not issubclass(kind, types.FunctionType):
            self.attributes.update(getattr(getattr(vars(kind).get("__call__"), "__code__", None), "co_names", ()))
            self.objects.append((name, value))
            self._watch_functions(value)
        elif (is_step or _is_local(value)) and value not in self._functions:
            self._visit_function(value)

    def _watch_functions(self, value: Any) -> None:
        """The methods of a local class and a cached function cannot be copied, so their variables stay shared."""
        kind = value if issubclass(type(value), type) else type(value)
        members = vars(value) if type(value) is CACHED else vars(kind) if "<locals>" in kind.__qualname__ else {}
        for member in members.values():
            function = member.__func__ if type(member) in (staticmethod, classmethod) else member
            if _is_local(function) and function.__closure__:
                self.objects.append((f"a variable of {function.__name__}", function))

    def _visit_function(self, function: types.FunctionType) -> None:
        code = function.__code__
        self._functions[function] = None
        self.attributes.update(code.co_names)
        for name, default in zip(reversed(code.co_varnames[:code.co_argcount]), reversed(function.__defaults__ or ())):
            self._visit(name, default)
        if not function.__closure__ or not _is_local(function):
            return
        assigned = _assigned(code)
        for name, cell in zip(code.co_freevars, function.__closure__):
            if name in assigned:
                self.assigned.append(name)
                self._cells[id(cell)] = cell
            try:
                self._visit(name, cell.cell_contents)
            except ValueError:  # It has no value yet.
                self._cells[id(cell)] = cell

    def _copy(self, value: Any) -> Any:
        if type(value) is functools.partial:
            named = {name: self._copy(each) for name, each in value.keywords.items()}
            return functools.partial(self._copy(value.func), *map(self._copy, value.args), **named)
        if not _is_local(value) or not value.__closure__ or value not in self._functions:
            return value
        if self._functions[value] is None:
            new = [cell for cell in value.__closure__ if id(cell) not in self._cells]
            self._cells.update({id(cell): types.CellType() for cell in new})
            cells = tuple(self._cells[id(cell)] for cell in value.__closure__)
            copy = types.FunctionType(value.__code__, value.__globals__, value.__name__, value.__defaults__, cells)
            copy.__kwdefaults__, copy.__dict__ = value.__kwdefaults__, value.__dict__
            copy.__qualname__, copy.__annotations__ = value.__qualname__, value.__annotations__
            self._functions[value] = copy
            for cell in new:
                self._cells[id(cell)].cell_contents = self._copy(cell.cell_contents)
        return self._functions[value]


class Snapshot:
    """The contents of the objects that a run shares with its workflow function, up to a fixed size."""

    def __init__(self, capture: Capture) -> None:
        self._attributes = capture.attributes
        self._seen: list[tuple[str, Any, int, list[Any]]] = []
        waiting = list(capture.objects)
        for name, value in itertools.islice(waiting, WATCHED_OBJECTS):
            size, items = self._contents(value)
            self._seen.append((name, value, size, items))
            if len(waiting) < WATCHED_OBJECTS and not ATOMS.issuperset(map(type, items)):
                waiting += [(name, item) for item in items if type(item) not in ATOMS]

    def _contents(self, value: Any) -> tuple[int, list[Any]]:
        try:
            return self._read(value)
        except Exception:  # A step is changing it at this moment, or it is a proxy that cannot be used here.
            return 0, []

    def _read(self, value: Any) -> tuple[int, list[Any]]:
        if issubclass(type(value), dict):
            return len(value), list(itertools.chain(*itertools.islice(dict.items(value), WATCHED_ITEMS)))
        if issubclass(type(value), (*CONTAINERS, tuple, collections.deque)):
            return len(value), list(itertools.islice(value, WATCHED_ITEMS))
        if type(value) in (io.StringIO, io.BytesIO):
            return value.tell(), []
        if _is_local(value):  # It is inside an object, so it was not copied.
            return 0, [cell.cell_contents for cell in value.__closure__ or ()]
        found = getattr(value, "__dict__", None) if type(value).__dictoffset__ else None
        members = dict(found) if type(found) is dict else {}
        for base in type(value).__mro__:
            for name, slot in vars(base).items() if "__slots__" in vars(base) else ():
                if issubclass(type(slot), types.MemberDescriptorType):
                    with contextlib.suppress(AttributeError):  # It has no value yet.
                        members[name] = slot.__get__(value)
        whole = is_record(value)
        return 0, [item for name, item in members.items() if whole or name in self._attributes]

    def changed(self) -> str | None:
        """Names a variable whose object has changed."""
        for name, value, size, items in self._seen:
            size_now, items_now = self._contents(value)
            if size_now != size or not all(map(operator.is_, items, items_now)):
                return name
        return None
