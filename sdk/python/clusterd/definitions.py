"""Describes the functions of a worker to the cluster, and converts their arguments.

The decorators of Worker return a function that can still be called and pickled. Its Definition is attached to it, which
is how a client or a workflow function finds the name and the types.
"""

import contextlib
import dataclasses
import datetime
import enum
import functools
import inspect
import re
import types
import typing
import weakref
from typing import Any, Callable, Mapping, NamedTuple, Protocol, Sequence

from . import limits, values
from .annotations import hints_of, signature_of
from .converters import converter_for
from .directories import Directory
from .files import File, is_file_mode
from .handles import hint_for
from .loop import note_direct_call
from .middleware import Middleware
from .records import allows_extras, is_model, members_read
from .sending import Packed, always, pack_arguments, unpack_arguments
from .writing import to_json

type Arguments = Mapping[str, Any]

ATTRIBUTE = "__clusterd__"
SCALARS: dict[Any, str] = {str: "text", int: "number", float: "number", bool: "bool", datetime.timedelta: "number"}
PLAIN_FILE = {"record": [
    {"name": "name", "type": "text"}, {"name": "size", "type": "number"}, {"name": "sha256", "type": "text"},
]}
Parameter = inspect.Parameter

_of_methods: weakref.WeakValueDictionary[Any, Definition] = weakref.WeakValueDictionary()  # They take no attributes.
declared_last: dict[str, Definition] = {}  # A Simulation without a worker finds subscribers and handlers here.


class Task[**P, R](Protocol):
    """What `@worker.task` returns. Only annotations use it."""

    __clusterd__: Definition

    def __call__(self, *args: P.args, **named: P.kwargs) -> R: ...


def derive_name(function: Callable[..., Any]) -> str:
    return "".join(word[:1].upper() + word[1:] for word in function.__name__.split("_"))


@dataclasses.dataclass(frozen=True)
class Schedule:
    """The times at which a workflow starts, as for a periodic job.

    Attributes:
        cron: A cron expression, such as "0 3 * * *".
        timezone: Its time zone, such as "Europe/Vienna". Default: UTC.
        overlap: "skip", "allow" or "replace": what happens while the previous instance is still running.
        catch_up: Whether the times that were missed during an outage are made up for.
    """

    cron: str
    timezone: str | None = None
    overlap: str | None = None
    catch_up: bool | None = None

    def _members(self) -> dict[str, Any]:
        return {name: value for name, value in vars(self).items() if value is not None}


class Definition:
    """`kind` is "workflow", "step", "task", or "process" for a function that serves a process of a .flow file."""

    def __init__(
        self, kind: str, name: str, function: Callable[..., Any], settings: Arguments | None = None,
        middleware: Sequence[Middleware] = (),
    ) -> None:
        self.middleware = middleware
        self.kind = kind
        self.name = name
        self.function = function
        self.scope: Mapping[str, Any] = getattr(inspect.unwrap(function), "__globals__", {})
        self.settings = {key: value for key, value in (settings or {}).items() if value is not None}
        try:
            found = list(signature_of(function).parameters.values())
        except ValueError:  # A built-in function.
            found = [Parameter("arguments", Parameter.VAR_KEYWORD)]
        self._context = found[0].name if kind == "workflow" and found else ""
        if kind == "workflow":
            if not inspect.iscoroutinefunction(function) or not found:
                raise TypeError(f"the workflow {name} must be an async function whose first parameter is the context")
            del found[0]
        if kind != "process":
            if not re.fullmatch(r"[A-Z]\w{0,127}", name, re.ASCII):
                raise ValueError(f"{name!r} is not a valid name; give one such as @worker.{kind}(\"SendMail\")")
            if any(each.kind in (Parameter.VAR_POSITIONAL, Parameter.POSITIONAL_ONLY) for each in found):
                raise TypeError(f"the parameters of {name} must have names; *args and / are not supported")
        self.signature = inspect.Signature(found)
        self.is_open = any(each.kind is Parameter.VAR_KEYWORD for each in found)
        self.parameters = [each for each in found if each.kind not in (Parameter.VAR_KEYWORD, Parameter.VAR_POSITIONAL)]
        if (limit_by := self.settings.get("limit_by")) is not None:
            if not self.settings.keys() & {"concurrency", "rate"}:
                raise TypeError(f"limit_by of {name} needs `rate` or `concurrency`")
            if not self.is_open and limit_by.partition(".")[0] not in self.signature.parameters:
                raise TypeError(f"limit_by of {name} must be the name of one of its parameters, but is {limit_by!r}")
        # The number of arguments that fit without a check, which takes long.
        self._positional = len(found) if all(each.kind is Parameter.POSITIONAL_OR_KEYWORD for each in found) else None

    def __reduce__(self) -> tuple[Any, ...]:
        named = self.scope.get(getattr(self.function, "__qualname__", ""))  # Pickle finds a function by its name.
        function = named if getattr(named, "__wrapped__", None) is self.function else self.function
        return Definition, (self.kind, self.name, function, self.settings, self.middleware)

    @functools.cached_property
    def hints(self) -> dict[str, Any]:
        """Evaluated late, so that an annotation may name a class further down in the module."""
        hints = {} if self.kind == "process" else hints_of(self.function, self._context)
        for each in self.parameters:
            if each.default is None and each.name in hints:
                hints[each.name] = typing.Optional[hints[each.name]]
        for event in self.settings.get("events", ()):  # A type checker cannot compare a handle with a parameter.
            taken = values.alternatives(hints.get("value", Any))
            if Any not in taken and any(each not in taken for each in values.alternatives(hint_for(event, Any))):
                raise TypeError(f"the parameter value of {self.name} must have the type of the event {event.name}")
        return hints

    @functools.cached_property
    def result(self) -> Any:
        """The type into which a caller decodes the result."""
        return self.hints.get("return", Any)

    @functools.cached_property
    def has_result_limits(self) -> bool:
        return any(typing.get_origin(hint) is typing.Annotated for hint in values.all_hints([self.result]))

    @functools.cached_property
    def takes_json(self) -> bool:
        """Whether its arguments consist of JSON's own types alone."""
        return all(values.is_json_type(self.hints.get(name, Any)) for name in self.signature.parameters)

    def bind(self, positional: Sequence[Any], named: Arguments, refuses: Callable[[], bool] = always) -> Packed:
        """Returns the arguments of a call. `refuses` is as for `pack`."""
        try:
            if named or len(positional) != self._positional:
                self.signature.bind(*positional, **named)
        except TypeError as error:
            raise TypeError(f"cannot call {self.name}: {error}") from None
        given = {**{each.name: value for each, value in zip(self.parameters, positional)}, **named}
        return pack_arguments(given, self.hints, refuses)

    def decode(self, arguments: Arguments, types: Any = None) -> dict[str, Any]:
        """Returns the keyword arguments for the function."""
        try:
            return unpack_arguments(arguments, types, self.hints)
        except TypeError:
            self.check_event_name(arguments)
            raise

    def check_event_name(self, arguments: Arguments) -> None:
        """Raises TypeError if a subscriber has the wrong type for the name of the event that has started it."""
        if "on" in self.settings and arguments.get("event") in self.settings["on"]:
            try:
                unpack_arguments({"event": arguments["event"]}, None, self.hints)
            except TypeError as error:
                raise TypeError(f"{error}; `event` is the event's name, and its payload is in `value`") from None

    def _members(self) -> list[dict[str, Any]]:
        members = []
        for each in self.parameters:
            try:
                members.append({"name": each.name, "type": _type(self.hints.get(each.name, Any), ())})
                if each.default is not Parameter.empty:
                    members[-1]["default"] = to_json(each.default)
            except (TypeError, ValueError) as error:
                raise TypeError(f"cannot declare the parameter {each.name} of {self.name}: {error}") from None
        return members

    def declaration(self) -> dict[str, Any]:
        try:
            declared: dict[str, Any] = {"name": self.name, "result": _type(self.result, ())}
        except TypeError as error:
            raise TypeError(f"cannot declare {self.name}: {error}") from None
        if not self.is_open:
            declared["parameters"] = self._members()
        if limit_by := self.settings.get("flow", self.settings).get("limit_by"):
            parameter, _, path = str(limit_by).partition(".")
            if fault := _path_fault(self.hints.get(parameter, Any), path, not self.is_open):
                raise TypeError(f"limit_by of {self.name} cannot be {limit_by!r}: {fault}")
        settings = {name: value for name, value in self.settings.items() if name not in ("pinned", "move", "events")}
        for name in "schedule", "flow", "on_failure", "on":
            if name in settings:
                declared[name] = settings.pop(name)
        if settings:
            declared["settings"] = settings
        return declared

    def offer(self) -> dict[str, Any]:
        """Returns the element of a poll's `processes`."""
        offered: dict[str, Any] = {"name": self.name}
        if self.kind == "process":
            offered["parameters"] = [
                {"name": each.name, "optional": each.default is not Parameter.empty} for each in self.parameters
            ]
        elif not self.is_open:
            offered["parameters"] = _plain_members(self._members())
        if self.is_open and "parameters" in offered:
            offered["open"] = True
        if self.kind == "workflow":
            offered["workflow"] = True
        return offered


def guarded(function: Any) -> Any:
    """Wraps a step, so that a workflow function cannot call it like any other function."""
    if not inspect.isfunction(function):
        return function

    def call(*args: Any, **named: Any) -> Any:
        note_direct_call(function.__name__)
        return function(*args, **named)

    async def call_async(*args: Any, **named: Any) -> Any:
        note_direct_call(function.__name__)
        return await function(*args, **named)

    return functools.wraps(function)(call_async if inspect.iscoroutinefunction(function) else call)


def attach(definition: Definition) -> None:
    """Lets `definition_of` find a definition by its function."""
    declared_last[definition.name] = definition
    if inspect.ismethod(definition.function):
        _of_methods[definition.function] = definition
    with contextlib.suppress(AttributeError):
        setattr(definition.function, ATTRIBUTE, definition)


def definition_of(function: Any, kind: str) -> Definition:
    """A function that no worker has decorated gets the name that a decorator would give it."""
    if not callable(function):
        raise TypeError(f"expected a {kind} function or its name, but got {function!r}")
    known = isinstance(function, types.MethodType) and _of_methods.get(function) or getattr(function, ATTRIBUTE, None)
    found: Definition = known or Definition(kind, derive_name(function), function)
    if (found.kind == "workflow") != (kind == "workflow") and found.kind != "task":
        use = "ctx.start" if found.kind == "workflow" else "ctx.call in a workflow, or declare it with @worker.task"
        raise TypeError(f"{found.name} is a {found.kind}, not a {kind}; use {use}")
    return found


class Target(NamedTuple):
    name: str
    arguments: Packed
    result: Any
    definition: Definition | None


def target_of(
    target: Any, kind: str, positional: Sequence[Any], named: Arguments | None,
    refuses: Callable[[str], Callable[[], bool]] = lambda name: always,
) -> Target:
    """Prepares a call of a function or a name. An Ellipsis stands for an argument that was not given."""
    positional = [value for value in positional if value is not ...]
    if not isinstance(target, str):
        definition = definition_of(target, kind)
        arguments = definition.bind(positional, named or {}, refuses(definition.name))
        return Target(definition.name, arguments, definition.result, definition)
    given = positional[0] if positional else None
    if len(positional) > 1 or not (given is None or isinstance(given, Mapping)):
        raise TypeError(f"after the name {target}, give the arguments as one dictionary")
    return Target(target, pack_arguments({**(given or {}), **(named or {})}, {}, refuses(target)), Any, None)


def _type(hint: Any, enclosing: tuple[Any, ...]) -> Any:
    """Returns the cluster's closest type. The worker checks the rest when it converts the value."""
    if hint is Any or hint in (object, None, type(None)) or hint in enclosing or isinstance(hint, typing.TypeVar):
        return "json"
    if limits.is_alias_of_pydantic(hint):
        return "json"
    if (meant := values.unaliased(hint)) is not hint:
        return _type(meant, (*enclosing, hint))
    kind, parts = typing.get_origin(hint) or hint, typing.get_args(hint)
    if kind is typing.Annotated:
        limits.require_applicable(parts[0], parts[1:])
        return _type(parts[0], enclosing)
    if converter_for(kind):
        return "json"
    if kind is File or kind is Directory:
        return "file" if kind is File else "directory"
    if kind in SCALARS or kind in values.TEXTS:
        return SCALARS.get(kind, "text")
    if kind is typing.Literal or (isinstance(kind, type) and issubclass(kind, enum.Enum)):
        choices = to_json(list(parts or typing.cast(Any, kind)))
        return {"enum": choices} if choices and all(isinstance(choice, str) for choice in choices) else "json"
    if values.fields(kind) is not None:
        declared, others = _record(kind, (*enclosing, hint)), values.extra_items(hint)
        if others is not typing.Never:
            _type(others, (*enclosing, hint))
        return declared if others is Any else "json"  # The cluster would drop the other members of a TypedDict.
    inner = [_type(part, enclosing) for part in parts if part is not Ellipsis and part is not values.NONE]
    if kind is typing.Union:
        return {"optional": inner[0]} if len(inner) == 1 and inner[0] != "json" else "json"
    if kind in values.SEQUENCES or kind in (set, frozenset) or (kind is tuple and Ellipsis in parts):
        return {"list": inner[0] if inner else "json"}
    if kind is tuple or kind in values.MAPPINGS or is_model(kind) or limits.adapter(hint):
        return "json"
    name = getattr(hint, "__name__", hint)
    raise TypeError(f"{name} has no JSON form; use a dataclass, plain data or register_converter")


def _path_fault(hint: Any, path: str, is_declared: bool) -> str | None:
    """Says why the cluster cannot follow a path through the JSON of a value, as far as its annotation tells.

    The cluster fills in the defaults of a record only if the declaration describes that record and all around it.
    """
    kind, *others = [each for each in values.alternatives(hint) if each is not values.NONE] or [Any]
    if not path or others or not isinstance(kind, type) or issubclass(kind, tuple) or converter_for(kind):
        return None
    name, _, rest = path.partition(".")
    members = members_read(kind) if is_model(kind) else {} if kind in SCALARS else values.fields(kind)
    if members is None or (name not in members and is_model(kind) and allows_extras(kind)):
        return None
    if name not in members:
        listed = f"; its members are {', '.join(members)}" if members else ""
        return f"{kind.__name__} has no member {name!r} in JSON{listed}"
    inner, is_required = members[name]
    is_declared = is_declared and _type(kind, ()) != "json"
    if not is_required and not is_declared and values.is_record_class(kind):
        return f"the cluster cannot see the default of {kind.__name__}.{name}; remove that default"
    return _path_fault(inner, rest, is_declared)


def signal_type(hint: Any) -> Any:
    """Returns the type against which the cluster checks a signal, or None if any JSON may fit."""
    try:
        declared = _type(hint, ())
    except (TypeError, ValueError, NameError):
        return None
    return None if declared == "json" else declared


def loose_declaration(declared: dict[str, Any]) -> dict[str, Any]:
    """A File is a TypedDict, so a program may give it any name, and may pass one whose content is gone."""
    types = [declared["result"], *(each["type"] for each in declared.get("parameters", ()))]
    return declared if all(_plain_type(each) == each for each in types) else {**declared, "loose_files": True}


def _plain_members(members: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """Without the types "file" and "directory", an offer also fits the definitions that were stored before 0.9."""
    return [{**each, "type": _plain_type(each["type"])} for each in members]


def _plain_type(declared: Any) -> Any:
    if isinstance(declared, str):
        return {"file": PLAIN_FILE, "directory": "json"}.get(declared, declared)
    [(kind, inner)] = declared.items()
    return {kind: inner if kind == "enum" else _plain_members(inner) if kind == "record" else _plain_type(inner)}


def _record(kind: Any, enclosing: tuple[Any, ...]) -> Any:
    defaults = {}
    for field in dataclasses.fields(kind) if dataclasses.is_dataclass(kind) else ():
        factory: Any = field.default_factory
        if type(field.default).__module__.startswith(("sqlalchemy.", "pydantic.")):  # It only describes the field.
            continue
        if field.default is not dataclasses.MISSING:
            defaults[field.name] = field.default
        elif factory in (list, dict, set, tuple):  # Another factory may give another value each time.
            defaults[field.name] = factory()
    members, expressible = [], not issubclass(kind, tuple)
    for name, (hint, required) in (values.fields(kind) or {}).items():
        if is_file_mode(kind, name):
            continue
        members.append({"name": name, "type": _type(hint, enclosing)})
        if name in defaults:
            members[-1]["default"] = to_json(defaults[name])
        expressible = expressible and (required or name in defaults)
    return {"record": members} if expressible and members else "json"
