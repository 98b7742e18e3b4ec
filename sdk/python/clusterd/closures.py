"""Gives the function of a `ctx.run` the variables that it had at the call, although it begins later.

The function is copied with variables of its own, and so are the local functions in those variables, in its defaults
and in its arguments. Containers among its arguments are copied too. Other objects stay shared, since a step may have to
change them.
"""

import collections
import contextlib
import dis
import functools
import sys
import types
from copy import copy as shallow_copy
from typing import Any, Callable, Iterator

from .annotations import signature_of
from .logs import warn
from .middleware import Middleware
from .records import ATOMS

CONTAINERS = (list, dict, set, bytearray)
WATCHED = frozenset([list, dict, set, collections.Counter, collections.OrderedDict, collections.defaultdict])
FUNCTIONS = (types.FunctionType, types.MethodType)


@functools.lru_cache(maxsize=4096)
def assigned_by(code: types.CodeType) -> frozenset[str]:
    """The variables that this code assigns with `nonlocal`."""
    names = {each.argval for each in dis.get_instructions(code) if each.opname in ("STORE_DEREF", "DELETE_DEREF")}
    for inner in code.co_consts:
        if isinstance(inner, types.CodeType):
            names |= assigned_by(inner)
    return frozenset(names.intersection(code.co_freevars))


def is_local(value: Any) -> bool:
    """Whether it is a function that is not defined at the top level of a module. A wrapper may have such a name."""
    if not issubclass(type(value), types.FunctionType):  # Unlike isinstance, this does not evaluate a lazy proxy.
        return False
    if "<locals>" in value.__qualname__:
        return True
    if not value.__closure__:
        return False
    named: Any = sys.modules.get(value.__module__)
    for name in value.__qualname__.split("."):
        named = getattr(named, name, None)
    return named is not value


def _copy_containers(value: Any, copies: dict[int, Any], other: Callable[[Any], Any] = lambda same: same) -> Any:
    """`other` gets each object that is not a container, and returns its replacement."""
    kind = type(value)
    if kind is functools.partial:
        args, named = _copy_containers((value.args, value.keywords), copies, other)
        inner = _copy_containers(value.func, copies, other) if type(value.func) is kind else other(value.func)
        return functools.partial(inner, *args, **named)
    if kind is tuple or (issubclass(kind, tuple) and hasattr(kind, "_make") and not getattr(value, "__dict__", None)):
        return tuple.__new__(kind, [_copy_containers(item, copies, other) for item in tuple.__iter__(value)])
    if not issubclass(kind, CONTAINERS):
        return other(value)
    if id(value) not in copies:
        try:
            copies[id(value)] = new = shallow_copy(value)
        except Exception as error:
            warn(f"cannot copy the {kind.__name__} among the arguments of a run, so it is shared: {error!r}")
            return value
        base: Any = dict if issubclass(kind, dict) else list  # The methods of a subclass may have effects.
        if new is not value and issubclass(type(new), base):
            for key, item in dict.items(new) if base is dict else enumerate(list.copy(new)):
                if type(item) not in ATOMS:
                    base.__setitem__(new, key, _copy_containers(item, copies, other))
    return copies[id(value)]


def _plain_ids(values: Any, found: set[int]) -> set[int]:
    """The plain containers that can be reached through plain containers alone."""
    for value in values:
        if (type(value) is tuple or type(value) in CONTAINERS) and id(value) not in found:
            found.add(id(value))
            _plain_ids(value.values() if type(value) is dict else value if type(value) in (list, tuple) else (), found)
    return found


def contents_of(container: Any) -> list[Any]:
    """What a container holds. Other objects than numbers and text stand for themselves, and compare by identity."""
    base: Any = next(each for each in CONTAINERS if issubclass(type(container), each))
    items = [*base.__iter__(container), *(dict.values(container) if base is dict else ())]
    items += getattr(container, "__dict__", {}).values()
    return [item if type(item) in ATOMS else (id(item), item) for item in items]


class Copies(Middleware):
    """Makes the function for one attempt, and warns if that attempt changes a copy that its author may not expect.

    A plain list, dictionary or set that is given to `ctx.run` has always been copied, so it gets no warning.
    """

    def __init__(self, capture: Capture, is_new_warning: Callable[[str], bool]) -> None:
        """Takes a capture that has containers."""
        call: Any = capture.call
        copies: dict[int, Any] = {}
        made: list[int | str] = []
        for label, value in [*enumerate(call.args), *call.keywords.items()]:
            _copy_containers(value, copies)
            made += [label] * (len(copies) - len(made))
        call = _copy_containers(call, copies)
        self.function: Callable[[], Any] = call
        plain = _plain_ids(call.args[len(call.args) - capture.arguments:], set())
        self.watched = [  # The argument, a copy within it, and its contents.
            (label, copy, contents_of(copy)) for label, (original, copy) in zip(made, copies.items())
            if id(copy) != original and id(copy) not in plain
        ]
        self._is_new_warning = is_new_warning

    @contextlib.contextmanager
    def step(self, call: Any) -> Iterator[None]:
        try:
            yield
        finally:
            for label, copy, before in self.watched:
                if contents_of(copy) != before and self._is_new_warning(text := (
                    f"the run {call.process} changed a copy of the {type(copy).__name__} in its argument "
                    f"{self._name_of(label)}, so neither the function nor another attempt sees the change; return "
                    "the new value, or use the object in a closure"
                )):
                    call.log.warn(text)

    def _name_of(self, label: int | str) -> int | str:
        with contextlib.suppress(TypeError, ValueError, IndexError):
            function: Any = self.function
            return label if isinstance(label, str) else list(signature_of(function.func).parameters)[label]
        return int(label) + 1


class Capture:
    """`assigned` has the variables that the function must share with the workflow, because it assigns them."""

    def __init__(self, function: Callable[..., Any], arguments: tuple[Any, ...]) -> None:
        self.assigned: dict[int, tuple[str, Any]] = {}  # The name and the cell, by the id of the cell.
        self.containers: dict[str, Any] = {}  # Those that it shares with the function, by the name of the variable.
        self.has_containers = False  # Its arguments have some, which each attempt copies again.
        self.arguments = len(arguments)
        call: Any = functools.partial(function, *arguments) if arguments else function
        self.call: Callable[[], Any] = call
        if type(function) in FUNCTIONS and ATOMS.issuperset(map(type, arguments)) and not is_local(function):
            return  # There is nothing to copy.
        if type(function) is types.BuiltinMethodType and type(function.__self__) in WATCHED:
            self.containers[f"the object of {function.__qualname__}"] = function.__self__
        self._copy_all(call)
        if self.assigned:  # Another function may have copied such a variable before that was known.
            self._copy_all(call)

    def copied_arguments(self) -> tuple[Any, ...]:
        """The arguments that were given to `ctx.run`, for one attempt."""
        given = self.call.args[-self.arguments:] if self.arguments else ()  # type: ignore[attr-defined]
        return tuple(_copy_containers(given, {}))

    def _copy_all(self, call: Any) -> None:
        """A list of pending cells instead of recursion allows a chain of functions of any length."""
        self._copies = {key: cell for key, (_, cell) in self.assigned.items()} if self.assigned else {}
        self._pending: list[Any] = []
        if type(call) is functools.partial:
            containers: dict[int, Any] = {}
            self.call, self.has_containers = _copy_containers(call, containers, self._copy), bool(containers)
        else:
            self.call = self._copy(call)
        for cell in self._pending:
            cell.cell_contents = self._copy(cell.cell_contents)
        del self._copies, self._pending

    def _copy(self, value: Any) -> Any:
        if type(value) is functools.partial:
            named = {name: self._copy(each) for name, each in value.keywords.items()}
            return functools.partial(self._copy(value.func), *map(self._copy, value.args), **named)
        if id(value) in self._copies or not is_local(value):
            return self._copies.get(id(value), value)
        code, originals = value.__code__, value.__closure__ or ()
        for name in assigned_by(code):
            cell = originals[code.co_freevars.index(name)]
            self.assigned[id(cell)] = name, cell
        cells = tuple(map(self._copy_cell, originals, code.co_freevars))
        self._copies[id(value)] = copy = types.FunctionType(code, value.__globals__, value.__name__, None, cells)
        copy.__defaults__ = value.__defaults__ and tuple(map(self._copy, value.__defaults__))
        if value.__kwdefaults__:
            copy.__kwdefaults__ = {name: self._copy(each) for name, each in value.__kwdefaults__.items()}
        copy.__qualname__, copy.__dict__ = value.__qualname__, vars(value)
        copy.__annotate__ = value.__annotate__  # Reading `__annotations__` would evaluate them.
        return copy

    def _copy_cell(self, cell: Any, name: str) -> Any:
        if id(cell) not in self._copies:
            try:
                contents = cell.cell_contents
            except ValueError:  # It has no value yet.
                return cell
            self._copies[id(cell)] = copy = types.CellType(contents)
            if type(contents) in (types.FunctionType, functools.partial):
                self._pending.append(copy)
            elif type(contents) in WATCHED:
                self.containers[name] = contents
        return self._copies[id(cell)]
