"""The part of reading.py that builds dataclasses, named tuples and models, whose fields may have changed."""

import functools
import json
import sys
from typing import Any, Iterable, Mapping

from . import limits, records, rows, unions, values
from .comparison import records_with_data
from .equality import is_same
from .records import UNREADABLE
from .shapes import DIGEST, MISSING, Shape, shape_of
from .values import ENCODINGS, OWN, Refusal
from .writing import Type

type Node = Mapping[str, Any]
NO_NODE: Node = {}


def wrong(data: Any, hint: Any, sent: str = "") -> Refusal:
    text = json.dumps(data, default=str)[:80]
    return Refusal(f" must be {values.hint_name(hint)}, but is {f'the {sent} ' if sent else ''}{text}")


def decode(data: Any, encoding: str) -> Any:
    kind, read = ENCODINGS[encoding]
    try:
        return read(data)
    except (ValueError, TypeError, ArithmeticError, AttributeError) as error:
        raise Refusal(f"{wrong(data, kind).text}: {error}") from None


def name_matches(kind: Any, name: str, scope: Mapping[str, Any]) -> bool:
    """A class that was renamed matches as long as its old name refers to it."""
    origin = records.generic_parts(kind)[0]
    return origin.__name__ == values.short_name(name) or origin in values.classes_named(name, scope)


def require_no_sibling(kind: Any, name: str) -> None:
    """Another name may be that of a renamed class, but not if the module has both, as with Deposit and Withdraw."""
    sent: Any = vars(sys.modules.get(kind.__module__, sys)).get(values.short_name(name))
    if unions.is_class(sent) and sent not in kind.__mro__ and kind not in sent.__mro__:
        raise Refusal(f" must be {kind.__name__}, but is a {sent.__name__}; convert it, or send plain data")


def find_subclass(kind: Any, name: str) -> Any:
    """Returns the subclass with the name of the sender's class, or None."""
    pending, found = type.__subclasses__(kind), []
    for each in pending:
        pending += type.__subclasses__(each)
        found += [each] if each.__name__ == values.short_name(name) else []
    return next((each for each in reversed(found) if values.class_name(each) == name), found[-1] if found else None)


class RecordReader:
    """Reads one value. With `trusts`, the function has accepted the value before, so no validator of a model runs.

    With a `scope`, an ExactWriter has written the value, and classes are found by name there and among `hints`.

    Attributes:
        has_converted: A part had no type or was filled in, so another reading may give another value.
        has_found_class: It has looked up a class by its name, because no annotation named it.
        has_run_code: It has built a record whose class has code of its own.
        has_new_fields: It has given a trusted value the default of a field that its class has gained.
        dropped: It describes a recorded field that its class no longer has, and that the value therefore lacks.
        is_whole: No part has had the type AGAIN.
        widened: It describes a subclass with more fields than the dataclass in the annotation.
    """

    def __init__(
        self, types: Any, trusts: bool = False, scope: Mapping[str, Any] | None = None, hints: Iterable[Any] = (),
        classes: Mapping[str, type] = NO_NODE,
    ) -> None:
        self.nodes: list[Node] = types if type(types) is list else []
        self.root: Type = len(types) - 1 if type(types) is list else types
        self.trusts, self.is_exact, self.scope = trusts, scope is not None, scope or {}
        self.has_converted = self.has_run_code = self.has_new_fields = self.has_found_class = self.in_model = False
        self.is_whole, self.widened, self.dropped = True, "", ""
        self._hints, self._classes, self._is_sender = hints, dict(classes), bool(classes)
        self._unchanged: dict[Type, Shape] = {}  # The types of trusted records whose class is as it was recorded.
        self._members_named: dict[Type, Any] = {}  # The member of an enum that each type names.
        self._unvalidated, self._lost, self._new = 0, "", ""

    def read(self, data: Any, found: Type, hint: Any, strict: bool) -> Any:
        raise NotImplementedError

    def natural(self, data: Any, found: Type, with_classes: bool) -> Any:
        raise NotImplementedError

    def node(self, found: Type) -> Node:
        return self.nodes[found] if type(found) is int else NO_NODE

    def for_validation(self, data: Any) -> Any:
        """Leaves a part to the model around it."""
        self.has_converted = True
        self._unvalidated += 1
        return data

    @functools.cached_property
    def _annotated_classes(self) -> dict[str, Any]:
        kinds = [records.generic_parts(each)[0] for each in values.all_hints(self._hints) if unions.is_class(each)]
        return {**{each.__qualname__: each for each in kinds}, **{values.class_name(each): each for each in kinds}}

    def find_class(self, node: Node) -> Any:
        name, self.has_found_class = node["class"], True
        if (kind := self._classes.get(name)) is None:
            if not self.is_exact:
                raise Refusal(f" is a {values.short_name(name)}; name that class in the annotation")
            known = self._annotated_classes if self._hints else {}
            try:
                kind = known.get(name) or known.get(name.partition(":")[2]) or values.find_class(name, self.scope)
            except TypeError as error:
                raise Refusal(f": {error}") from None
            self._classes[name] = kind
        return values.find_generic([name, *node["arguments"]], kind, self.scope) if "arguments" in node else kind

    def _record(self, data: Any, found: Type, hint: Any, kind: Any, parts: Any, strict: bool) -> Any:
        node, shape = self.node(found), shape_of(kind)
        name = node.get("is")
        if name in ("record", "root", "model") and node["class"] != shape.name:
            shape = self._shape_for(node["class"], shape)
        variables = dict(zip(getattr(kind, "__parameters__", ()), parts)) if parts else NO_NODE
        outer, self.in_model = self.in_model, shape.is_model
        try:
            if name == "record" and (not shape.is_root or "declared" in node):
                return self._resolve(data, node, shape, variables)
            if shape.is_model and (name == "model" or (found is None and not strict)):
                return self._validate_json(data, node, shape)
            if shape.is_root:
                members = {shape.fields[0]: node["of"] if name == "root" else found}
                return self._resolve({shape.fields[0]: data}, {"members": members}, shape, variables)
            if name in ("dict", "list", "tuple") or (found is None and not strict):
                return self._from_members(data, node, shape, variables)
            raise wrong(data, hint, values.short_name(node.get("class", "")))
        finally:
            self.in_model = outer

    def _shape_for(self, name: str, declared: Shape) -> Shape:
        if declared.kind.__name__.partition("[")[0] == values.short_name(name):
            return declared
        require_no_sibling(declared.kind, name)
        shape = shape_of(find_subclass(declared.kind, name) or declared.kind)
        if not shape.is_model and (more := [each for each in shape.fields if each not in declared.fields]):
            self.widened = (f" would arrive as {declared.kind.__name__} instead of {shape.kind.__name__}, without "
                            f"{', '.join(more)}; name {shape.kind.__name__} in the annotation")
        return shape

    def _hints_of(self, shape: Shape) -> Mapping[str, Any]:
        try:
            return shape.hints
        except TypeError as error:
            raise Refusal(f": {error}") from None

    def _construct(self, shape: Shape, fields: Mapping[str, Any], data: Any) -> Any:
        self.has_run_code |= shape.runs_code
        try:
            return shape.construct(fields)
        except Exception as error:  # A validator may raise anything.
            raise Refusal(f"{wrong(data, shape.kind).text}: {error}") from error

    # JSON that was not a record for its sender

    def _require_readable(self, data: Any, shape: Shape) -> None:
        listed = data.get(UNREADABLE) if type(data) is dict else None
        for key in listed if type(listed) is list else ():
            if type(key) is str and key in shape.field_of and key not in data:
                raise Refusal(f" lacks the field {key} of {shape.kind.__name__}, because its sender could not read it")

    def _validate_json(self, data: Any, node: Node, shape: Shape) -> Any:
        self.has_converted = True
        try:
            model = records.read_model(shape.kind, text := json.dumps(data))
        except (ValueError, TypeError, ArithmeticError) as error:
            raise Refusal(f"{wrong(data, shape.kind).text}: {error}") from None
        for match in records_with_data(data, model) if UNREADABLE in text else ():
            self._require_readable(match.given, shape_of(type(match.record)))
        if shape.has_unions:
            read = type(self)(None).read
            unions.require_clear_inside(data, model, shape.kind, lambda part, hint: read(part, None, hint, False))
        for path, names in node.get("unset", ()):
            if records.is_model(type(inner := records.find(model, tuple(path)))):
                records.given_fields(inner).difference_update(names)
        return model

    def _from_members(self, data: Any, node: Node, shape: Shape, variables: Mapping[Any, Any]) -> Any:
        """Unknown members are ignored, as webhooks need it, unless one may be a dataclass's field that is misspelt."""
        self.has_converted = True
        types = node.get("members", NO_NODE)
        if shape.is_tuple and type(data) is list:
            data, types = dict(zip(shape.fields, data)), dict(zip(shape.fields, node.get("items", ())))
        if type(data) is not dict:
            raise wrong(data, shape.kind)
        self._require_readable(data, shape)
        fields, hints = {}, self._hints_of(shape)
        for key, part in data.items():
            name, found = shape.field_of.get(key), types.get(key, node.get("each"))
            try:
                if name is None or (found is None and shape.is_model):
                    fields.update({key: self.natural(part, found, False)} if shape.is_model else {})
                else:
                    fields[key] = self.read(part, found, values.substitute(hints[name], variables), False)
            except Refusal as refusal:
                raise refusal.within(f".{name or key}")
        absent = [] if shape.is_model else [name for name in shape.fields if name not in fields]
        for name in filter(shape.is_required, absent):
            raise Refusal(f" lacks the field {name} of {shape.kind.__name__}")
        if absent and not shape.is_tuple and limits.are_enforced():
            unknown = [key for key in data if key not in fields and key != UNREADABLE]
            defaulted = [name for name in absent if shape.kind.__dataclass_fields__[name].init]
            if unknown and defaulted:
                raise Refusal(f".{unknown[0]} is not a field of {shape.kind.__name__}, and {defaulted[0]} would take "
                              "its default; correct the name, or send every field")
        return self._construct(shape, fields, data)

    # A record with the fields that its sender had

    def _is_unchanged(self, node: Node, shape: Shape) -> bool:
        return self.trusts and node.get("declared") == shape.declared and tuple(node["members"]) == shape.fields

    def _restore(self, data: Any, node: Node, shape: Shape) -> Any:
        fields = {}
        try:
            for name, found in node["members"].items():
                if found is None:
                    fields[name] = data[name]
                elif found in ENCODINGS:
                    fields[name] = decode(data[name], found)
                elif found == OWN:
                    fields[name] = records.as_declared(shape.kind, name, data[name])
                else:
                    fields[name] = self.natural(data[name], found, True)
        except Refusal as refusal:
            raise refusal.within(f".{name}")
        return self._finish(shape.restore(fields), node, shape, ())

    def _resolve(self, data: Any, node: Node, shape: Shape, variables: Mapping[Any, Any]) -> Any:
        members = node["members"]
        data = dict(zip(members, data)) if type(data) is list else data
        if self._is_unchanged(node, shape) and not variables:
            return self._restore(data, node, shape)
        fields, loose, gone = self._read_fields(data, node, shape, variables)
        new = [name for name in shape.fields if name not in fields and name not in shape.excluded]
        self._lost = f"{shape.kind.__name__} would lose the recorded field {gone[0]}" if gone else self._lost
        self.dropped = self._lost if gone and not shape.has_extras else self.dropped
        self._new = new[0] if new else self._new
        if self._lost and self._new:  # It may also have moved into another record.
            raise Refusal(f": {self._lost}, and use a default for {self._new}; if that is its new name, keep the old "
                          "one too")
        for key in [each for each in data if each not in members and shape.field_of.get(each) in new]:
            try:  # It is computed, or the cluster has filled it in.
                name, self.has_converted = shape.field_of[key], True
                fields[name] = self.read(data[key], None, values.substitute(shape.hints[name], variables), False)
                loose += [name] * shape.is_model
            except Refusal as refusal:
                raise refusal.within(f".{key}")
        absent = [name for name in shape.fields if name not in fields]
        for name in filter(shape.is_required, absent):
            raise Refusal(f" lacks the field {name} of {shape.kind.__name__}")
        self.has_converted |= bool(absent)
        return self._finish(self._build(shape, fields, loose, absent, data), node, shape, absent)

    def _read_fields(
        self, data: Any, node: Node, shape: Shape, variables: Mapping[Any, Any]
    ) -> tuple[dict[str, Any], list[str], list[str]]:
        """Returns the fields, the names of those that a model has to validate, and those that are gone."""
        fields, loose, gone = {}, [], []
        names, declared = node.get("names", NO_NODE), node.get("declared", "")
        for index, (key, found) in enumerate(node["members"].items()):
            sent = names.get(key, key)  # An extra member of a model has no field.
            name = sent if sent in shape.digests else shape.field_of.get(key) or shape.field_of.get(sent)
            if name is None:
                gone += [sent] if sent else []
                if shape.has_extras and key in data:
                    fields[key] = self.natural(data[key], found, self.is_exact)
                continue
            before = self._unvalidated
            try:
                if key not in data:
                    raise Refusal(" was sent, but the declared type of its receiver has dropped it")
                if declared and not variables and declared[DIGEST * index:DIGEST * (index + 1)] == shape.digests[name]:
                    fields[name] = records.as_declared(shape.kind, name, data[key]) if found == OWN else \
                        self.natural(data[key], found, True)
                else:
                    hint = self._hints_of(shape)[name]
                    hint = values.substitute(hint, variables) if variables else hint
                    fields[name] = self.read(data[key], found, hint, True)
            except Refusal as refusal:
                raise refusal.within(f".{name}")
            if self._unvalidated != before:
                loose.append(name)
        return fields, loose, gone

    def _build(self, shape: Shape, fields: dict[str, Any], loose: list[str], absent: list[str], data: Any) -> Any:
        if not self.trusts:
            record = self._construct(shape, fields, data)
            if shape.is_model and not self.has_converted and not self._is_sender:
                own = vars(record)  # Pydantic may have changed a field by its settings, or chosen another alternative.
                self.has_run_code |= not all(map(_is_equal, map(own.get, fields), fields.values()))
            return record
        for name in absent:
            default = shape.default(name)
            if not is_same(default, shape.default(name)):
                raise Refusal(f".{name} is new, and would get another default in each replay; give it a constant one")
            if default is not MISSING:
                fields[name] = default
                self.has_new_fields |= name not in shape.excluded
        if loose and shape.is_model:
            validated = vars(self._construct(shape, fields, data))
            fields.update({name: validated[name] for name in loose})
        return shape.restore({**{name: fields[name] for name in shape.fields if name in fields}, **fields})

    def _finish(self, record: Any, node: Node, shape: Shape, absent: Iterable[str]) -> Any:
        if shape.is_model:
            records.given_fields(record).difference_update(node.get("unset", ()), absent if self.trusts else ())
        for name, (data, found) in node["attributes"].items() if "attributes" in node else ():
            if name not in shape.digests and not isinstance(getattr(shape.kind, name, None), property):
                records.assign(record, name, self.natural(data, found, True))
        if shape.has_relationships:
            rows.guard_relationships(record)
        return record


def _is_equal(one: Any, other: Any) -> bool:
    try:
        return one is other or (type(one) is type(other) and (one == other) is True)
    except Exception:
        return False
