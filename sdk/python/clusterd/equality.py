"""Compares a value with the copy that its receiver would get."""

import collections.abc
import contextlib
import decimal
from typing import Any

from . import records, scalars
from .converters import converter_for
from .records import ATOMS
from .values import TEXTS, Refusal
from .writing import Loss, secret_loss, to_json

_SEQUENCES = (list, tuple)
_SETS = (set, frozenset)
_SCALARS = ATOMS | {decimal.Decimal}


def is_same(one: Any, other: Any) -> bool:
    try:
        require_equal(one, other)
    except Loss:
        return False
    return True


def require_equal(sent: Any, got: Any) -> None:
    """Raises Loss. A container may become the kind that its annotation names, and a number an equal one."""
    kind = type(sent)
    if sent is got or (kind in ATOMS and type(got) in _SCALARS and sent == got):
        return
    if converter := converter_for(kind):
        if type(got) is not kind:
            raise _other_class(sent, got)
        if not is_same(converter.encode(sent), converter.encode(got)) or _is_unequal(sent, got):
            raise Loss(f" would change: the converter for {kind.__name__} does not restore it")
    elif kind in TEXTS and type(got) is kind and not _is_unequal(sent, got):
        return
    elif records.is_record(sent):
        if type(got) is not kind and records.generic_parts(kind)[0] is not records.generic_parts(type(got))[0]:
            raise _other_class(sent, got)
        _require_equal_records(sent, got)
    elif isinstance(sent, _SEQUENCES) and isinstance(got, _SEQUENCES):
        if hasattr(sent, "_fields") and type(got) is list:
            raise _other_class(sent, got)
        _require_equal_items(sent, got, range(len(sent)))
    elif isinstance(sent, collections.abc.Mapping) and isinstance(got, collections.abc.Mapping):
        _require_equal_items(list(sent), list(got), sent)
        _require_equal_items(list(sent.values()), list(got.values()), sent)
    elif isinstance(sent, (*_SEQUENCES, *_SETS)) and isinstance(got, (*_SEQUENCES, *_SETS)):
        if len(sent) != len(got) or (set(sent) != set(got) and to_json(set(sent)) != to_json(set(got))):
            raise Loss(" would arrive with other items")
    elif records.is_secret(kind):
        if not records.is_secret(type(got)) or sent.get_secret_value() != got.get_secret_value():
            raise secret_loss()
    elif type(got) is not kind and (builtin := scalars.to_builtin(sent)) is not sent:
        require_equal(builtin, got)
    elif not isinstance(sent, type(got)) and not isinstance(got, kind):
        raise _other_class(sent, got)
    elif _is_unequal(sent, got) and repr(sent) != repr(got):
        raise Loss(f" would arrive as {got!r:.80} instead of {sent!r:.80}")


def _other_class(sent: Any, got: Any) -> Loss:
    return Loss(f" would arrive as {type(got).__name__} instead of {type(sent).__name__}; name {type(sent).__name__} "
                "in the annotation, or send plain data")


def _is_unequal(sent: Any, got: Any) -> bool:
    """Some classes compare by identity, and arrays give no single answer."""
    try:
        return sent.__class__.__eq__ is not object.__eq__ and (sent == got) is False
    except Exception:
        return False


def _require_equal_items(sent: Any, got: Any, keys: Any) -> None:
    if len(sent) != len(got):
        raise Loss(f" would arrive with {len(got)} items instead of {len(sent)}")
    for key, one, other in zip(keys, sent, got):
        try:
            require_equal(one, other)
        except Refusal as refusal:
            raise refusal.within(f"[{key!r:.80}]")


def _require_equal_records(sent: Any, got: Any) -> None:
    """An attribute without a JSON form, such as a lock, is no part of the data."""
    fields, arrived = records.field_values(sent), records.field_values(got)
    for name in arrived.keys() - fields.keys():
        raise Loss(" would arrive as an extra field").within(f".{name}")
    if len(getattr(sent, "__dict__", ())) > len(fields) or getattr(type(sent), "__private_attributes__", None):
        others = records.other_attributes(sent, fields).items()
        fields.update({name: part for name, part in others if _has_json_form(part)})
        arrived.update(records.other_attributes(got, arrived))
    for name, part in fields.items():
        try:
            if name not in arrived:
                raise Loss(" is not a field, so it would be lost")
            require_equal(part, arrived[name])
        except Refusal as refusal:
            raise refusal.within(f".{name}")


def _has_json_form(value: Any) -> bool:
    with contextlib.suppress(TypeError, ValueError, RecursionError):
        to_json(value)
        return True
    return False
