"""Gives the receiver of a value the sender's data in the receiver's type, or a refusal that names the field.

The sender's types (writing.py) say what each part of the JSON was, and the receiver's annotation says what it must
become. docs/reference/sdks.md has the table of differences that are resolved. JSON without types is validated against
the annotation. Within a record that has types, a part without one was plain, so text is not taken for a date there.
"""

import collections
import datetime
import functools
import itertools
import json
import operator
import typing
import zoneinfo
from typing import Any, Callable, Iterable, Iterator, Mapping, Sequence

from . import converters, limits, records, unions, values
from .comparison import reproduces
from .reading_records import NO_NODE, Node, RecordReader, decode, find_subclass, name_matches, require_no_sibling, wrong
from .records import ATOMS
from .shapes import shape_of
from .values import AGAIN, ENCODINGS, NONE, OWN, Refusal
from .writing import Type, to_json

PLANS = 4096  # A program may create annotations without end.
CLASSES = ("record", "root", "model", "enum", "converted")
AGAIN_MARK = sentinel("AGAIN_MARK")  # It stands for a part of the type AGAIN until `fill_in` replaces it.
MISMATCHES = (LookupError, AttributeError, json.JSONDecodeError)  # Any client of the HTTP API may send types.

# Each plan holds its annotation, whose id is the key.
_plans: dict[int, tuple[Any, Callable[..., Any], Any, tuple[Any, ...]]] = {}
converters.on_register.append(_plans.clear)


def _plan(hint: Any) -> tuple[Any, Callable[..., Any], Any, tuple[Any, ...]]:
    kind, parts = typing.get_origin(hint) or hint, typing.get_args(hint)
    method: Callable[..., Any] = Reader._other
    if isinstance(hint, typing.TypeVar):
        method = Reader._variable
    elif (meant := values.unaliased(hint)) is not hint and not limits.is_alias_of_pydantic(hint):
        method, parts = Reader._annotated, (meant,)
    elif kind is typing.Annotated:
        method = Reader._annotated
    elif converters.converter_for(kind):
        method = Reader._converted
    elif kind is typing.Union:
        method, parts = Reader._union, tuple(each for each in parts if each is not NONE)
        flat = [(each, values.alternatives(each)[0]) for choice in parts for each in _choices_in(choice)]
        kind = len(parts) < len(typing.get_args(hint)), [(each, typing.get_origin(bare) or bare) for each, bare in flat]
    elif kind is typing.Literal:
        method = Reader._literal
    elif kind is None or (type(kind) is type and kind in ATOMS):
        method, kind = Reader._atom, kind or NONE
    elif values.is_record_class(kind):
        method = Reader._record
    elif hasattr(kind, "__required_keys__") or kind in values.MAPPINGS:
        method = Reader._mapping
    elif kind in values.SEQUENCES or kind in values.COLLECTIONS.values():
        method = Reader._sequence
    elif values.is_enum(kind):
        method = Reader._enum
    elif kind in values.TEXTS or kind is datetime.timedelta:
        method = Reader._encoded
    if len(_plans) >= PLANS:
        _plans.clear()
    _plans[id(hint)] = plan = hint, method, kind, parts
    return plan


def _is_foreign(hint: Any) -> bool:
    """Whether the SDK leaves an alternative of the annotation to pydantic."""
    return any(_plan(each)[1] is Reader._other for each in values.alternatives(hint))


def _confuses_bool(data: Any, meant: Any) -> bool:
    """Python takes True for 1. Like a limit, this refuses nothing that a function has already received."""
    return (type(data) is bool) != (type(meant) is bool) and limits.are_enforced()


class Reader(RecordReader):
    def read(self, data: Any, found: Type, hint: Any, strict: bool) -> Any:
        """With `strict`, a part without a type was plain. Raises Refusal."""
        if found is None and type(data) is hint:
            return data
        if hint is Any or hint is object:
            return data if found is None else self.natural(data, found, self.is_exact)
        if type(found) is str and found not in ENCODINGS:
            if found == AGAIN:
                return self.natural(data, found, True)
            if found == OWN and self.in_model:
                return self.for_validation(data)
            if found == OWN and not values.is_json_type(hint) and not _is_foreign(hint):
                raise Refusal(f" must be {values.hint_name(hint)}, but a model has written it in its own way")
            found, strict = None, False  # Another language has written it.
        _, method, kind, parts = _plans.get(id(hint)) or _plan(hint)
        return method(self, data, found, hint, kind, parts, strict)

    def _wrong(self, data: Any, found: Type, hint: Any) -> Refusal:
        node = self.node(found)
        sent = values.short_name(node.get("class") or "") or node.get("is") or found
        return wrong(data, hint, str(sent or "").partition(":")[0])

    # Without an annotation

    def natural(self, data: Any, found: Type, with_classes: bool) -> Any:
        """Returns what was sent. Without `with_classes`, an instance of the program's classes stays JSON."""
        if found is None:
            return data
        if isinstance(found, str):
            if found in ENCODINGS:
                return decode(data, found)
            self.is_whole &= found != AGAIN
            return AGAIN_MARK if found == AGAIN else data
        if with_classes and found in self._members_named:
            return self._members_named[found]
        node = self.nodes[found]
        if with_classes and found in self._unchanged:
            return self._restore(data, node, self._unchanged[found])
        name = node["is"]
        if name in CLASSES:
            return self._instance(data, found, node) if with_classes else data
        if name == "dict":
            return self._natural_mapping(data, node, with_classes)
        if name == "key":
            return self.natural(json.loads(data), node["of"], with_classes)
        if name == "list" or name in values.COLLECTIONS:
            items = self._items(data, node, self.natural, itertools.repeat(with_classes))
            has_objects = "set" in name and not with_classes and any(type(item) in (list, dict) for item in items)
            return items if name == "list" or has_objects else values.COLLECTIONS[name](items)
        if name not in ENCODINGS:
            return data
        value = decode(self.natural(data, node.get("of"), False), name)
        return value.replace(tzinfo=zoneinfo.ZoneInfo(node["zone"]), fold=node["fold"]) if "zone" in node else value

    def _instance(self, data: Any, found: Type, node: Node) -> Any:
        if node["is"] == "converted":
            try:
                converter = converters.converter_named(node["class"])
            except TypeError as error:
                raise Refusal(f": {error}") from None
            return self._decode_with(converter, data, node)
        kind = self.find_class(node)
        if node["is"] == "enum":
            member = self._enum(data, found, kind, kind, (), True)
            return self._members_named.setdefault(found, member) if "names" in node else member
        if node["class"] == (shape := shape_of(kind)).name and self._is_unchanged(node, shape):
            return self._restore(data, node, self._unchanged.setdefault(found, shape))
        return self._record(data, found, kind, kind, (), True)

    def _natural_mapping(self, data: Any, node: Node, with_classes: bool) -> Any:
        members = self._members(
            data, node, lambda key, found: self.natural(key, found, with_classes),
            lambda key, item, found: self.natural(item, found, with_classes),
        )
        if "factory" in node:
            return collections.defaultdict(values.FACTORIES[node["factory"]], members)
        return (frozendict if "frozen" in node else values.DICTIONARIES[node.get("class", "dict")])(members)

    def _items(self, data: Any, node: Node, read: Callable[[Any, Type, Any], Any], ways: Iterable[Any]) -> list[Any]:
        """`read` gets each item, its type, and the next of `ways`."""
        if len(node.get("items", data)) != len(data):
            raise Refusal(" has other items than its sender wrote")
        items: list[Any] = []
        try:
            for item, found, way in zip(data, node.get("items") or itertools.repeat(node.get("each")), ways):
                items.append(read(item, found, way))
        except Refusal as refusal:
            raise refusal.within(f"[{len(items)}]")
        return items

    def _members(
        self, data: Any, node: Node, read_key: Callable[[str, Type], Any], read: Callable[[str, Any, Type], Any]
    ) -> dict[Any, Any]:
        members, types, each = {}, node.get("members", NO_NODE), node.get("each")
        for (key, item), found in zip(data.items(), itertools.cycle(node.get("keys", [None]))):
            try:
                members[read_key(key, found)] = read(key, item, types.get(key, each))
            except Refusal as refusal:
                raise refusal.within(f"[{key!r:.80}]")
        if len(members) < len(data):
            raise Refusal(" has two keys that would become the same")
        return members

    # One method for each kind of annotation

    def _variable(self, data: Any, found: Type, hint: Any, kind: Any, parts: Any, strict: bool) -> Any:
        return self.natural(data, found, True)

    def _annotated(self, data: Any, found: Type, hint: Any, kind: Any, parts: Any, strict: bool) -> Any:
        if len(parts) == 1 or self.in_model:
            return self.read(data, found, parts[0], strict)
        choice = parts[0]
        if (discriminator := limits.discriminator_in(parts[1:])) and self.node(found).get("is") not in CLASSES:
            self.has_converted = True
            choice = limits.chosen(discriminator, self.natural(data, found, False), parts[0])
        try:
            value = self.read(data, found, choice, strict)
        except Refusal:
            if found is None and records.has_discriminator(hint) and (known := limits.adapter(hint)):
                limits.validated(known, data, True)  # Its refusal names the tag, or a field of the tag's class.
            raise
        limits.check(value, hint, parts[1:])
        return value

    def _decode_with(self, converter: converters.Converter, data: Any, node: Node) -> Any:
        given = self.natural(data, node.get("of"), True)
        try:
            return converter.decode(given)
        except Exception as error:
            name = values.short_name(converter.name)
            raise Refusal(f" cannot be read: the converter for {name} raised {error!r}") from error

    def _converted(self, data: Any, found: Type, hint: Any, kind: Any, parts: Any, strict: bool) -> Any:
        """Its data may come from a sender without the converter, or with a class that had none."""
        node, converter = self.node(found), converters.converter_for(kind)
        assert converter
        if node.get("is") != "converted":
            return self._decode_with(converter, data, NO_NODE)
        own = converters.converter_for(find_subclass(kind, node["class"]) or kind)
        if not own or values.short_name(own.name) != values.short_name(node["class"]):
            raise self._wrong(data, found, hint)
        return self._decode_with(own, data, node)

    def _atom(self, data: Any, found: Type, hint: Any, kind: Any, parts: Any, strict: bool) -> Any:
        if found is not None:
            node = self.node(found)
            if found == "text" or node.get("is") == "root":
                return self.read(self.natural(data, "text", False), None, hint, True) if found == "text" else \
                    self.read(data, node["of"], hint, True)
            if not node.get("is_builtin"):
                raise self._wrong(data, found, hint)
        if type(data) is kind:
            return data
        try:
            if kind in (int, float) and type(data) in (int, float) and kind(data) == data:
                return kind(data)
        except OverflowError:
            pass
        raise wrong(data, hint)

    def _literal(self, data: Any, found: Type, hint: Any, kind: Any, parts: Any, strict: bool) -> Any:
        node = self.node(found)
        if found is None and parts.count(data) > 1 and any(choice is data for choice in parts):
            self.has_converted = True  # Literal[1, True] has two choices that are equal.
            return data
        for choice in parts:
            if values.is_enum(type(choice)) and "names" in node:
                if [choice.name] == node["names"]:
                    return choice
            elif (meant := to_json(choice)) != data or _confuses_bool(data, meant):
                continue
            elif found is None or node.get("is_builtin") or type(choice) not in ATOMS:
                self.has_converted |= found is None and type(choice) not in ATOMS
                return choice
        raise self._wrong(data, found, hint)

    def _enum(self, data: Any, found: Type, hint: Any, kind: Any, parts: Any, strict: bool) -> Any:
        node = self.node(found)
        if found is not None and node.get("is") != "enum":
            raise self._wrong(data, found, hint)
        if "names" in node:
            if not node["class"].endswith(f":{kind.__qualname__}"):
                require_no_sibling(kind, node["class"])
            elif len(node["names"]) == 1 and (member := kind.__members__.get(node["names"][0])) is not None:
                return member
            kind = kind if kind.__members__ else find_subclass(kind, node["class"]) or kind
            for name in [each for each in node["names"] if each not in kind.__members__]:
                raise Refusal(f" was {name}, which is not a member of {kind.__name__}; keep that name too")
            members = [kind.__members__[name] for name in node["names"]]
            return functools.reduce(operator.or_, members) if members else kind(0)
        self.has_converted = True
        try:
            member = kind(tuple(data) if isinstance(data, list) else data)
        except (ValueError, TypeError) as error:
            raise Refusal(f"{wrong(data, hint).text}: {error}") from None
        if member.value == data and _confuses_bool(data, member.value):
            raise wrong(data, hint)
        return member

    def _encoded(self, data: Any, found: Type, hint: Any, kind: Any, parts: Any, strict: bool) -> Any:
        name = found if type(found) is str else self.node(found).get("is")
        if found is None and not strict:
            if self.in_model:  # The model has its own ways to write a duration or bytes.
                return self.for_validation(data)
            self.has_converted = True
            if kind is datetime.timedelta or type(data) is str:
                return decode(data, values.ENCODINGS_OF[kind][0])
        if name not in ENCODINGS or ENCODINGS[name][0] is not kind:
            raise self._wrong(data, found, hint)
        return self.natural(data, found, False)

    def _other(self, data: Any, found: Type, hint: Any, kind: Any, parts: Any, strict: bool) -> Any:
        """Only pydantic knows what fits such an annotation, unless the value is an instance of it."""
        node = self.node(found)
        if isinstance(kind, type) and "class" in node and (subclass := find_subclass(kind, node["class"])):
            return self.read(data, found, subclass, strict)
        value = self.natural(data, found, self.is_exact)
        if self.in_model:
            return self.for_validation(value)
        if found is not None and isinstance(kind, type) and isinstance(value, kind):
            return value
        if not (known := limits.adapter(hint)):
            raise self._wrong(data, found, hint)
        self.has_converted = True
        if self.trusts and found is not None and getattr(kind, "__name__", "") in records.CLOCK_TYPES:
            return value
        return limits.validated(known, value, records.is_plain(value))

    def _sequence(self, data: Any, found: Type, hint: Any, kind: Any, parts: Any, strict: bool) -> Any:
        node = self.node(found)
        if node.get("is") == "root":
            return self.read(data, node["of"], hint, True)
        if node.get("is") == "record" and type(data) is list:  # A named tuple.
            node = {"items": list(node["members"].values())}
        elif found is not None and "each" not in node and "items" not in node:
            raise self._wrong(data, found, hint)
        fixed = kind is tuple and bool(parts) and parts[-1] is not Ellipsis
        if type(data) is not list or (fixed and len(data) != len(parts)):
            raise wrong(data, hint)
        first = parts[0] if parts else Any
        if found is None and not fixed and (first is Any or (type(first) is type and set(map(type, data)) <= {first})):
            items = list(data)
        else:
            hints = parts if fixed else itertools.repeat(first)
            items = self._items(data, node, lambda item, each, hint: self.read(item, each, hint, strict), hints)
        if kind in values.SEQUENCES:
            return values.COLLECTIONS[node["is"]](items) if kind is not list and node.get("is") == "tuple" else items
        try:
            value = kind(items)
        except TypeError as error:
            raise Refusal(f"{wrong(data, hint).text}: {error}") from None
        if len(value) < len(items) and (strict or found is not None):
            raise Refusal(f" has equal items, which a {kind.__name__} would lose")
        return value

    def _mapping(self, data: Any, found: Type, hint: Any, kind: Any, parts: Any, strict: bool) -> Any:
        node, known = self.node(found), values.fields(kind)
        name = node.get("is", "dict")
        if name == "root":
            return self.read(data, node["of"], hint, True)
        if type(data) is not dict or type(found) is str or name not in ("dict", "record", "model", "converted"):
            raise self._wrong(data, found, hint)
        key_hint, item_hint = parts if len(parts) == 2 and known is None else (Any, Any)
        item_hint = item_hint if known is None else values.extra_items(hint)
        variables = dict(zip(getattr(kind, "__parameters__", ()), parts))
        hints = {key: values.substitute(each, variables) for key, (each, _) in (known or {}).items()}
        for key in [key for key, (_, is_required) in (known or {}).items() if is_required and key not in data]:
            raise Refusal(f" lacks the field {key} of {kind.__name__}")
        for key in [key for key in data if key not in hints] if item_hint is typing.Never else ():
            raise Refusal(f"[{key!r:.80}] is not a field of {kind.__name__}, which is closed")
        build = frozendict if kind is frozendict else dict
        self.has_converted |= build is frozendict
        if known is None and item_hint is Any and key_hint in (Any, str) and (found is None or name != "dict"):
            return build(data)  # A record becomes the JSON that SQL shows.
        return build(self._members(
            data, node if name in ("dict", "record") else NO_NODE,
            lambda key, each: self._key(key, each, key_hint, strict),
            lambda key, item, each: self.read(item, each, hints.get(key, item_hint), strict or name == "record"),
        ))

    def _key(self, key: str, found: Type, hint: Any, strict: bool) -> Any:
        if (node := self.node(found)).get("is") == "key" and hint is not Any:
            return self.read(json.loads(key), node["of"], hint, True)
        try:
            return self.read(key, found, hint, strict)
        except Refusal as refusal:
            if found is not None or strict:
                raise
            self.has_converted = True
            try:
                return self.read(json.loads(key), None, hint, False)
            except (Refusal, ValueError):
                raise refusal from None

    def _union(self, data: Any, found: Type, hint: Any, kind: Any, choices: Any, strict: bool) -> Any:
        is_optional, flat = kind
        if data is None and found is None and is_optional:
            return None
        if len(choices) == 1:
            return self.read(data, found, choices[0], strict)
        if found is None and type(data) in ATOMS and type(data) in choices:
            self.has_converted |= not strict and not values.is_json_type(hint)  # Release 0.10 took the first that fits.
            return data
        if self.in_model and found is None and not strict:
            return self.for_validation(data)
        node = self.node(found)
        if node.get("is") in CLASSES:
            return self._named_choice(data, found, hint, flat)
        fitting = []
        for choice in choices:
            try:
                fitting.append(value := self.read(data, found, choice, strict))
            except Refusal:
                continue
            is_same_kind = type(value).__name__ == node.get("is", type(data).__name__)  # A list is no tuple.
            if reproduces(data, value) if found is None and not strict else is_same_kind:
                fitting = [value]
                break
        if not fitting:
            raise self._wrong(data, found, hint)
        unions.require_clear(data, fitting[0], hint, lambda given, choice: self.read(given, found, choice, strict))
        return fitting[0]

    def _named_choice(self, data: Any, found: Type, hint: Any, flat: Sequence[tuple[Any, Any]]) -> Any:
        """`flat` has each alternative and its class. One of another name needs a Literal field to show its meaning."""
        name = self.node(found)["class"]
        classes = [(each, kind) for each, kind in flat if isinstance(kind, type) and kind is not object]
        tests: list[Callable[[Any], Any]] = [
            lambda kind: values.class_name(kind) == name, lambda kind: name_matches(kind, name, self.scope),
            lambda kind: find_subclass(kind, name) and kind not in ATOMS,
        ]
        for matches in tests:
            if named := [each for each, kind in classes if matches(kind)]:
                break
        fitting, refusals = [], []
        for choice in named or [each for each, kind in flat if not unions.is_class(kind) or unions.has_literal(kind)]:
            try:
                fitting.append(self.read(data, found, choice, True))
            except Refusal as refusal:
                refusals.append(refusal)
        best = [each for each in fitting if unions.is_class(type(each))] or fitting[:1]
        if len(set(map(type, best))) == 1:
            return best[0]
        if best:
            raise Refusal(f" fits {' and '.join(type(each).__name__ for each in best)} equally")
        raise refusals[0] if named else self._wrong(data, found, hint)


def _choices_in(hint: Any) -> Iterator[Any]:
    inner = values.alternatives(meant := values.unaliased(hint))
    return iter(inner if len(inner) > 1 or not typing.get_origin(hint) else [meant])


def fill_in(value: Any, fresh: Any) -> None:
    """Gives `value` the parts that were not recorded. `fresh` has been decoded from the original JSON."""
    if type(value) is dict or records.is_record(value):
        parts, others = (each if isinstance(each, dict) else records.parts_of(each) for each in (value, fresh))
    else:
        parts, others = records.parts_of(value), records.parts_of(fresh)
    for key, part in parts.items():
        if part is AGAIN_MARK:
            if key not in others:
                raise Refusal(f".{key} was not recorded, and cannot be decoded again")
            value.__setitem__(key, others[key]) if type(value) is dict else records.assign(value, key, others[key])
        elif type(part) not in ATOMS:
            fill_in(part, others.get(key))


def read_members(reader: Reader, data: Mapping[str, Any], hints: Mapping[str, Any]) -> dict[str, Any]:
    """Reads the arguments of a function. A refusal's path begins with the name of the argument."""
    found = {}
    for name, part in data.items():
        try:
            found[name] = read_whole(reader, part, hints.get(name, Any), name, name in hints)
        except Refusal as refusal:
            raise refusal.within(name)
    return found


def read_whole(reader: Reader, data: Any, hint: Any, argument: str | None = None, is_annotated: bool = False) -> Any:
    """Reads a value, or one argument. A receiver without an annotation gets the JSON that SQL shows.

    A parameter of the type Any gets the built-in types at its first delivery, which is then recorded. Without such a
    record, the function has received the JSON, so a replay does too.
    """
    try:
        node = NO_NODE if argument is None else reader.node(reader.root)
        found = reader.root if argument is None else node.get("members", NO_NODE).get(argument, node.get("each"))
        if not reader.is_exact and (hint is Any or hint is object or isinstance(hint, typing.TypeVar)):
            if found is None or not (is_annotated and limits.are_enforced()):
                return data
            reader.has_converted |= not records.is_plain(value := reader.natural(data, found, False))
            return value
        return reader.read(data, found, hint, reader.is_exact)
    except MISMATCHES as error:
        raise Refusal(f" does not match the types that came with it ({error!r})") from error
