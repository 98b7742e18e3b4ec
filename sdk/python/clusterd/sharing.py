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
import threading
import types
from typing import Any, Iterator, Mapping

from .closures import CONTAINERS, assigned_by, is_local
from .records import ATOMS, is_record

WATCHED_OBJECTS = 32
WATCHED_ITEMS = 64


class Shared:
    """The objects that a step's function can reach, with the names of their variables, and their present contents."""

    def __init__(self, function: Any) -> None:
        self._objects = [("the function", function)]
        self._mentioned = {"__wrapped__"}  # The attributes and global variables that the code names.
        self._contents: list[dict[Any, Any]] = []
        for name, value in itertools.islice(self._objects, WATCHED_OBJECTS):
            is_code = issubclass(type(value), (types.FunctionType, types.MethodType, functools.partial))
            code = getattr(value if is_code else vars(type(value)).get("__call__"), "__code__", None)
            self._mentioned.update(code.co_names if code else ())
            self._contents.append(parts := self._parts(value))
            self._objects += [(key if is_code else name, one) for key, one in parts.items() if type(one) not in ATOMS]

    def _parts(self, value: Any) -> dict[Any, Any]:
        kind = type(value)
        parts: dict[Any, Any] = {}
        with contextlib.suppress(Exception):  # A step may be changing it, or it is a proxy that cannot be used here.
            if kind is functools.partial:
                named = [*enumerate(value.args, 1), *value.keywords.items()]
                return {"the function": value.func, **{f"argument {key}": item for key, item in named}}
            if issubclass(kind, types.MethodType):
                return {"self": value.__self__, "a variable of the method": value.__func__}
            if issubclass(kind, (*CONTAINERS, tuple, collections.deque)):
                items = itertools.chain.from_iterable(dict.items(value)) if issubclass(kind, dict) else value
                return {"size": len(value), **dict(enumerate(itertools.islice(items, WATCHED_ITEMS)))}
            if kind in (io.StringIO, io.BytesIO):
                return {"size": value.tell()}
            if is_local(value):
                parts.update(zip(value.__code__.co_varnames[:value.__code__.co_argcount][::-1],
                                 (value.__defaults__ or ())[::-1]))
                for name, cell in zip(value.__code__.co_freevars, value.__closure__ or ()):
                    parts[name] = cell.cell_contents
            elif not issubclass(kind, types.ModuleType):
                for owner in [value] if issubclass(kind, type) else [*kind.__mro__[-2::-1], value]:
                    for name, item in vars(owner).items() if type(owner).__dictoffset__ else ():
                        if name in self._mentioned or (owner is value and is_record(value)):
                            is_slot = issubclass(type(item), types.MemberDescriptorType)
                            parts[name] = getattr(value, name, None) if is_slot else item
        return parts

    def changed(self) -> str | None:
        """Names a variable whose object has changed."""
        for (name, value), then in zip(self._objects, self._contents):
            now = self._parts(value)
            if any(now.get(key) != item if key == "size" and type(item) is int else now.get(key) is not item
                   for key, item in then.items()):
                return name
        return None

    def iterators(self) -> list[str]:
        """Names what an attempt would use up. An open file is usually there to be written, or can be rewound."""
        return [
            name for name, value in self._objects
            if issubclass(type(value), (collections.abc.Iterator, collections.abc.AsyncIterator))
            and not issubclass(type(value), (io.IOBase, itertools.count))
        ]

    def uncaptured(self, workflow: Any, scope: Mapping[str, Any]) -> Iterator[str]:
        """Names the global and thread-local variables that the workflow sets, and this function or a helper names."""
        assigned = assigned_by(workflow.__code__, "GLOBAL") if hasattr(workflow, "__code__") else ()
        waiting = [(scope, sorted(self._mentioned))]
        for names, mentioned in itertools.islice(waiting, WATCHED_OBJECTS):
            for name in mentioned:
                value: Any = names.get(name)
                if (names is scope and name in assigned) or (issubclass(type(value), threading.local) and vars(value)):
                    yield name
                elif issubclass(type(value), types.FunctionType):
                    waiting.append((value.__globals__, list(value.__code__.co_names)))
