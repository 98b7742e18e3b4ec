"""Records that lack fields, which release 0.10 has sent with a list of those fields, and what only its replays ask."""

import contextlib
import contextvars
from typing import Any, Collection, Mapping

from ..errors import Error
from ..records import (
    DECORATORS, TAG, UNREADABLE, _annotations, _has_descriptor, _has_hooks, _is_decorated,
    given_fields, is_model, may_skip_validation, model_fields, names_in_json, validates,
)
from ..values import is_record_class


class _Incomplete(dict[str, Any]):
    """The `__dict__` of a record with unreadable fields. An ORM would give None for an attribute that is not in it."""

    lacking: Collection[str] = ()

    def __contains__(self, name: object) -> bool:
        if name in self.lacking and name not in self.keys():
            raise Error(f"the field {name} cannot be read, because its sender could not read it either")
        return name in self.keys()


def listed_fields(kind: Any, data: Mapping[str, Any]) -> list[str]:
    """Returns the fields of a record or named tuple that the JSON of a value lacks, and lists as unreadable."""
    listed = data.get(UNREADABLE)
    if type(listed) is not list:
        return []
    known = names_in_json(kind) if is_record_class(kind) else {}
    return [
        name for name, keys in known.items()
        if any(key in listed for key in keys) and not any(key in data for key in keys)
    ]


# In a replay, this names the fields whose defaults the journal has recorded. Release 0.9 gave a default to an
# unreadable field, and such a journal must still replay.
recorded_defaults: contextvars.ContextVar[Collection[str]] = contextvars.ContextVar("recorded_defaults", default=())


def require_readable(kind: Any, data: Mapping[str, Any], where: str) -> None:
    """Only a model can exist without a field. Any other class would give the field its default."""
    if names := [name for name in listed_fields(kind, data) if name not in recorded_defaults.get()]:
        raise TypeError(f"{where} lacks the field {names[0]} of {kind.__name__}, because its sender could not read it")


def without_lists(data: Any) -> Any:
    """Gives a tagged dictionary that lists unreadable fields the plain form, whose digest journals have recorded."""
    if type(data) is list:
        return [without_lists(item) for item in data]
    if type(data) is not dict:
        return data
    members = data["value"] if data.get(TAG) == "dict" and UNREADABLE in data else data.items()
    return {str(key): without_lists(item) for key, item in members}


def make_unreadable(record: Any, names: Collection[str]) -> None:
    """Removes fields, so that reading one raises an error instead of giving a default."""
    for name in names:
        if name in getattr(record, "__dict__", {}).keys():
            del vars(record)[name]
        else:
            with contextlib.suppress(Exception):  # It may be in a slot.
                object.__delattr__(record, name)
    if hasattr(record, "__dict__") and any(_has_descriptor(type(record), name) for name in names):
        attributes = _Incomplete(vars(record))
        attributes.lacking = names
        object.__setattr__(record, "__dict__", attributes)


def blank_model(kind: Any, fields: Mapping[str, Any]) -> Any:
    """Builds a model without its validators. Fields that the class has gained since get their defaults."""
    model = kind.model_construct()
    extra = model.model_extra
    known = model_fields(kind)
    defaults = {name: vars(model).pop(name) for name in known if name in vars(model).keys()}
    vars(model).update({name: fields.get(name, defaults.get(name)) for name in known if name in {**defaults, **fields}})
    (vars(model) if extra is None else extra).update({name: fields[name] for name in fields if name not in known})
    given_fields(model).update(fields)
    return model


def may_convert(kind: Any, name: str) -> bool:
    """Whether a record may accept a value for this field that does not have the declared type."""
    return is_model(kind) and (may_skip_validation(kind) or _is_decorated(kind, name, ("field_validators",)) or any(
        each.__name__ in ("PlainValidator", "WrapValidator") for each in _annotations(kind, name)
    ))


def validates_field(kind: Any, name: str) -> bool:
    """Whether a validator of the field or of its whole model may change it when it is read."""
    return _is_decorated(kind, name, DECORATORS) or any(map(validates, _annotations(kind, name))) or _has_hooks(kind)
