"""Refuses JSON without types if it does not tell which class of a union its sender meant."""

import contextlib
import typing
from typing import Any, Callable

from . import records, values
from .comparison import records_with_data, reproduces, unknown_members
from .values import Refusal

type Read = Callable[[Any, Any], Any]  # It gets JSON and an annotation.


def is_class(kind: Any) -> bool:
    """Whether the class of a value has a meaning that its JSON does not show."""
    return values.is_record_class(kind) or values.is_enum(kind)


def declared(kind: Any) -> dict[str, Any]:
    return {name: hints[0] for name, hints in values.field_hints(kind).items()} if isinstance(kind, type) else {}


def has_literal(kind: Any) -> bool:
    return any(typing.get_origin(hint) is typing.Literal for hint in declared(kind).values())


def _dropped(data: Any, value: Any) -> list[str]:
    return [name for _, _, lost, _ in unknown_members(records_with_data(data, value)) for name in lost]


def require_clear(data: Any, value: Any, hint: Any, read: Read) -> None:
    """Raises Refusal if another class of the union fits equally, or declares a member that `value` has dropped."""
    kind, choices = value.__class__, values.alternatives(hint)
    others = [each for each in choices if is_class(origin := typing.get_origin(each) or each) and origin is not kind]
    if not others or not is_class(kind) or len(choices) < 2 or records.has_discriminator(hint):
        return
    dropped, rivals = _dropped(data, value), []
    for choice in others:
        rival = typing.get_origin(choice) or choice
        with contextlib.suppress(Exception):  # A validator may raise anything.
            other = read(data, choice)
            if reproduces(data, other) == reproduces(data, value) and len(_dropped(data, other)) == len(dropped):
                rivals.append(rival.__name__)
        if rival.__name__ not in rivals and not has_literal(rival) and not isinstance(value, rival):
            for name in [each for each in dropped if each in declared(rival) and each in data]:
                raise Refusal(f" would be read as {kind.__name__}, without {name}, which {rival.__name__} declares")
    if rivals:
        raise Refusal(f" fits {kind.__name__} and {' and '.join(rivals)} equally; give each class a Literal field that "
                      "tells them apart, or send an instance of the class")


def require_clear_inside(data: Any, value: Any, hint: Any, read: Read) -> None:
    """The same for the unions in a model, among whose alternatives pydantic has chosen."""
    if records.is_plain(value) or records.has_discriminator(hint):
        return
    require_clear(data, value, hint, read)
    choices, hints = values.alternatives(hint), declared(value.__class__)
    for key, (part, name) in records.parts_with_data(value, data)[1].items() if type(data) in (list, dict) else ():
        if name and records.has_discriminator(records.field_of(value.__class__, name)):
            continue
        try:
            for each in [hints.get(name, Any)] if name else [_item_hint(each, value, key) for each in choices]:
                require_clear_inside(data[key], part, each, read)
        except Refusal as refusal:
            raise refusal.within(f".{name}" if name else f"[{key!r}]")


def _item_hint(hint: Any, container: Any, key: Any) -> Any:
    known = {} if typing.get_args(hint) else declared(hint)
    if fields := list(known.values()):  # It is a TypedDict, a NamedTuple or a root model.
        return known.get(key, Any) if type(key) is not int else fields[min(key, len(fields) - 1)]
    parts = [part for part in typing.get_args(hint) if part is not Ellipsis] or [Any]
    return parts[min(key, len(parts) - 1) if type(container) is tuple else -1]
