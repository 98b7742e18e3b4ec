"""What a trial compares besides the names of operations: what each was given, and the random values before it.

Two calls of one step in another order match the journal by name, but each would get the result of the other.

In JSON without types, a model may ignore a member that it lacks, and give a missing field its default. Both in one
record may mean that a renamed field would lose its recorded value, so a move and `check` refuse that.
"""

import contextlib
import functools
import json
from typing import Any, Callable, Collection, Iterable, Iterator, Mapping, NamedTuple, Sequence

from . import records
from .converters import converter_for
from .records import ATOMS, TAG, UNREADABLE, Path
from .values import DICTIONARIES, is_record_class
from .writing import to_json

type Entry = Mapping[str, Any]


class Match(NamedTuple):
    """A record inside a decoded value, together with the JSON object that it came from."""

    path: Path
    record: Any
    given: dict[str, Any]
    fields: Mapping[str, list[str]]  # Each field may have several names in JSON.
    unknown: set[str]  # No field has the name of these members.
    is_decoded: bool  # If this is false, the record was rebuilt from its attributes.


class Comparison:
    def __init__(self, journal: Sequence[Entry], forced: bool) -> None:
        self._finished = {entry["ref"] for entry in journal if entry["type"] in ("result", "failure")}
        self._forced = forced  # The user wants this code, so only a renamed member counts.

    def difference(self, recorded: Entry, text: bytes, draws: int) -> str:
        """Completes "the function …" for an operation whose command is now `text`. Returns "" if it is the same."""
        if recorded.get("draws", draws) != draws:
            return "draws other random values before it"
        command = json.loads(text) if "given" in recorded else {}
        # The new build's step would run an open call with the old arguments.
        may_gain = self._forced or recorded["op"] != "call" or recorded["ref"] in self._finished
        for name, value in recorded.get("given", {}).items():
            if (path := self._find(value, command.get(name), may_gain)) is not None:
                return f"gives it another {name}{path}"
        return ""

    def _find(self, old: Any, new: Any, may_gain: bool) -> str | None:
        """Returns the path of a difference. A member that only `old` has may be a default of the cluster."""
        if isinstance(old, dict) and isinstance(new, dict):
            gained = [key for key in new if key not in old and key != UNREADABLE]
            if gained and (not may_gain or any(key not in new for key in old)):
                return f".{gained[0]}"
            pairs = [(f".{key}", old[key], new[key]) for key in old if key in new]
        elif isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
            pairs = [(f"[{index}]", *pair) for index, pair in enumerate(zip(old, new))]
        else:
            return None if self._forced or old == new else ""
        for step, before, after in pairs:
            if (path := self._find(before, after, may_gain)) is not None:
                return step + path
        return None


def renamed_field(matches: Iterable[Match], defaulted: Collection[str]) -> str:
    """Describes a record that has lost a member and got a default.

    `defaulted` names the fields that had their defaults in the first delivery too. Returns "" if there is none.
    """
    for _, record, lost, absent in unknown_members(matches):
        filled = records.given_fields(record) if records.is_model(type(record)) else ()
        readable = records.parts_of(record) if records.is_record(record) else absent
        if new := [field for field in absent if field in readable and field not in filled and field not in defaulted]:
            return f"{type(record).__name__} would lose the recorded field {lost[0]}, and use a default for {new[0]}"
    return ""


@functools.lru_cache(maxsize=1024)
def _ignored_names(kind: Any) -> dict[str, set[str]]:
    """For each field of a model with an alias, returns its other names, under which the model does not read it."""
    names = records.names_in_json(kind) if records.is_model(kind) else {}
    found = {name: {key for key in keys if not records.reads_member(kind, name, key)} for name, keys in names.items()}
    return {name: keys for name, keys in found.items() if keys}


def ignored_member(matches: list[Match], recorded: Callable[[Path, str], bool] = lambda path, name: False) -> str:
    """Describes a field that has its default although its JSON has a member for it, as after the field got an alias.

    `recorded` tells whether a field had its default in the first delivery too. Returns "" if there is no such field.
    """
    for path, record, given, fields, _, is_decoded in matches:
        for name, ignored in _ignored_names(kind := record.__class__).items() if is_decoded else ():
            sent = [key for key in fields[name] if key in given]
            if sent and ignored.issuperset(sent) and name not in records.given_fields(record):
                if not recorded(path, name) and not reproduces(given[sent[0]], vars(record).get(name)):
                    return f"{kind.__name__} would ignore the recorded member {sent[0]}, and use a default for {name}"
    return ""


def reproduces(data: Any, value: Any) -> bool:
    with contextlib.suppress(Exception):  # A converter may raise anything.
        again = to_json(value)
        return bool(again == data and type(again) is type(data))
    return False


def dropped_member(data: Any, value: Any) -> str:
    """Gives the path of a member of `data` that `value` has ignored, or else "". A model follows its own rule."""
    for path, record, lost, _ in unknown_members(records_with_data(data, value)):
        if not any(records.is_model(type(records.find(value, path[:end]))) for end in range(len(path) + 1)):
            for name in [each for each in lost if not hasattr(type(record), each)]:
                return "".join(f"[{step}]" if type(step) is int else f".{step}" for step in (*path, name))
    return ""


def records_with_data(data: Any, value: Any) -> list[Match]:
    """Returns each record in `value` that has an object in `data`."""
    found: list[Match] = []
    _match(data, value, (), found)
    return found


def _match(data: Any, value: Any, path: Path, found: list[Match]) -> None:
    if type(data) not in (list, dict) or converter_for(type(value)) or records.is_plain(value):
        return
    given = _untagged(data)
    fields = records.names_in_json(value.__class__) if is_record_class(type(value)) else None
    if fields and [] in fields.values():  # A root model has no object of its own.
        _match(given, getattr(value, *fields), (*path, *fields), found)
        return
    if fields is None or not isinstance(given, dict):
        parts = records.parts_of(value)
        for key, item in records.parts_of(given).items():
            if key in parts:
                _match(item, parts[key], (*path, key), found)
        return
    known = {name: field for field, names in fields.items() for name in names}
    is_decoded = data.get(TAG) != "attributes"
    found.append(Match(path, value, given, fields, given.keys() - known.keys(), is_decoded))
    for name, field in known.items():
        if type(given.get(name)) not in ATOMS:
            part, step = getattr(value, field, None), field if records.is_record(value) else list(fields).index(field)
            _match(given[name], part, (*path, step), found)


def unknown_members(matches: Iterable[Match]) -> Iterator[tuple[Path, Any, list[str], list[str]]]:
    """Yields each record whose data has other members than its fields: its path, itself, those, and absent fields."""
    for path, record, given, fields, unknown, _ in matches:
        harmless = [UNREADABLE, *getattr(type(record), "model_computed_fields", ())] if unknown else ()
        if unknown and (lost := [name for name in given if name in unknown and name not in harmless]):
            yield path, record, lost, [field for field, names in fields.items() if given.keys().isdisjoint(names)]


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
