"""Finds a field that a new build has renamed, so that a trial can keep the instance on its own build.

Decoding ignores a member that the class lacks, and gives a missing field its default. Each is safe alone. Both in one
record usually mean that a recorded value would be replaced by a default.
"""

from __future__ import annotations

from typing import Any, Collection, Mapping

from . import records
from .converters import converter_for
from .values import DICTIONARIES, TAG


def renamed_field(data: Any, value: Any, defaulted: Collection[str]) -> str:
    """Describes a record in `value`, which was decoded from `data`, that has lost a member and got a default.

    `defaulted` names the fields that had their defaults in the first delivery too. Returns "" if there is none.
    """
    if type(data) not in (list, dict) or converter_for(type(value)):
        return ""
    given = _untagged(data)
    fields = _names_in_json(value) if isinstance(given, dict) else None
    if fields is None:
        parts, items = records.parts_of(value), records.parts_of(given)
        pairs = [(item, parts[key]) for key, item in items.items() if key in parts]
    else:
        known = {name for names in fields.values() for name in names}
        known.update(getattr(type(value), "model_computed_fields", ()))
        filled = records.given_fields(value) if records.is_model(type(value)) else ()
        lost = [name for name in given if name not in known]
        new = [
            field for field, names in fields.items()
            if field not in filled and field not in defaulted and not any(name in given for name in names)
        ]
        if lost and new:
            return f"{type(value).__name__} would lose the recorded field {lost[0]}, and use a default for {new[0]}"
        pairs = [
            (given[name], getattr(value, field, None)) for field, names in fields.items() for name in names
            if name in given
        ]
    return next(filter(None, (renamed_field(item, part, defaulted) for item, part in pairs)), "")


def _names_in_json(value: Any) -> Mapping[str, list[str]] | None:
    """The names that each field of a record may have in JSON. Returns None for any other value."""
    if records.is_record(value):
        return {name: names or [name] for name, names in records.names_in_json(type(value)).items()}
    names = getattr(value, "_fields", None) if isinstance(value, tuple) else None
    return {name: [name] for name in names} if names else None


def _untagged(data: Any) -> Any:
    """The members or items of a value in the form of a `ctx.run`'s result. Other data is returned as it is."""
    if not isinstance(data, dict) or TAG not in data or "value" not in data:
        return data
    name, content = data[TAG], data["value"]
    if name == "attributes":
        return content[1]
    if name == "defaultdict" or name in DICTIONARIES:
        return [item for _, item in (content[1] if name == "defaultdict" else content)]
    return content
