"""Lets a replay of the same code notice that an operation gets other arguments, as from a clock or a random value.

The *mark* of an operation is a pair: the identity of the code that has issued it, and for a run the digests of its
immutable values. The arguments of other operations are in the journal, and are compared as in a move.
"""

import datetime
import decimal
import functools
import os
import re
import types
import uuid
import zlib
from typing import Any, Mapping

from .closures import assigned_by
from .comparison import Comparison

type Entry = Mapping[str, Any]

GIVEN = ("args", "key", "value", "child", "instance", "instance_key")
VALUES = 16  # The most values of a run, and the most items of a tuple, that count.
CHARACTERS = 256  # Only so much of a long text counts, together with its length.
SECRET_CHARACTERS = 8  # A text counts as a value of the environment if it contains one of this length, or equals any.
PRINTED = frozenset([
    type(None), bool, float, decimal.Decimal, uuid.UUID, datetime.datetime, datetime.date, datetime.time,
    datetime.timedelta,
])


@functools.cache
def _environment() -> re.Pattern[str]:
    values = [each[:CHARACTERS // 2] for each in os.environ.values()]
    return re.compile("|".join(
        re.escape(each) if len(each) >= SECRET_CHARACTERS else rf"\A{re.escape(each)}\Z" for each in values
    ) or "(?!)")


def _text(value: Any, may_nest: bool = True) -> str | None:
    """Returns None for a value that may change, or that may come from the environment, as a rotated secret does."""
    kind = type(value)
    if kind is str or kind is bytes:
        head = value[:CHARACTERS] if kind is str else value[:CHARACTERS].decode(errors="replace")
        return None if _environment().search(head) else f"{len(value)} {head}"
    if kind is tuple and may_nest:
        parts = [_text(item, False) for item in value[:VALUES]]
        return None if None in parts else repr(parts)
    return str(hash(value)) if kind is int else str(value) if kind in PRINTED else None


@functools.lru_cache(maxsize=4096)
def _own_variables(code: types.CodeType, *owners: types.CodeType | None) -> list[tuple[int, str]]:
    """The position and the name of each variable that a closure only reads, and has from one of these functions."""
    around = [each for each in owners if each and code.co_qualname.startswith(f"{each.co_qualname}.<locals>.")]
    names = {name for each in around for name in each.co_cellvars} - assigned_by(code)
    return [(position, name) for position, name in enumerate(code.co_freevars) if name in names]


def digests_of(function: Any, arguments: tuple[Any, ...], caller: types.FrameType, workflow: Any) -> dict[str, str]:
    """Has the arguments of a run by their numbers, and the variables of its closure by their names."""
    if caller.f_globals.get("__package__") == __package__:  # An adapter passes on what its framework gives it.
        return {}
    if type(function) is functools.partial:
        function, arguments = function.func, (*function.args, *arguments, *function.keywords.values())
    values = dict(zip(map(str, range(1, VALUES + 1)), arguments))
    if type(function) is types.FunctionType and function.__closure__:
        for position, name in _own_variables(function.__code__, caller.f_code, getattr(workflow, "__code__", None)):
            try:
                values[name] = function.__closure__[position].cell_contents
            except ValueError:  # It has no value yet.
                continue
    return {
        name[:32]: f"{zlib.crc32(text.encode(errors='replace')) >> 8:06x}"
        for name, value in list(values.items())[:VALUES] if (text := _text(value)) is not None
    }


def difference(recorded: Entry, text: bytes, identity: str, digests: Mapping[str, str]) -> str:
    """Completes "the function …" for an operation that the same code has recorded. Returns "" if it is the same."""
    code, before = recorded.get("mark") or (None, {})
    if code != identity:
        return ""
    for name, digest in before.items():
        if digests.get(name, digest) != digest:
            return f"gives it another value in the {'argument' if name.isdigit() else 'variable'} {name}"
    # The cluster may have dropped a member, as it does for an operation that has finished.
    finished = {"type": "result", "ref": recorded["ref"]}
    return Comparison([finished], forced=False).difference(recorded, text, recorded.get("draws", 0))


def as_recorded(command: Entry, mark: Any) -> list[Entry]:
    """Returns the entry that the journal will have for a command, if that is an operation."""
    op = command["op"]
    if "ref" not in command or op in ("cancel", "unread"):
        return []
    name = "" if "names" in command else command.get("name", op)
    more = {"batch_max": command["batch_max"]} if "batch_max" in command else {}
    given = {each: command[each] for each in GIVEN if each in command}
    return [{"type": "operation", "ref": command["ref"], "op": op, "name": name, "mark": mark, "given": given, **more}]
