"""Has the limits in an annotation such as Annotated[int, Field(gt=0)] checked by the library that defines them.

It also follows pydantic's discriminators, and has pydantic convert the types that only it knows.
"""

import contextlib
import contextvars
import enum
import functools
import itertools
import json
import pathlib
import typing
from typing import Annotated, Any, Callable, Sequence

import msgspec

from .values import Refusal, alternatives, unaliased
lazy import pydantic

type Check = Callable[[Any], Any]

BUILTINS = (int, float, str, bytes, list, tuple, set, frozenset, dict, bool)
CHECKS_KEPT = 1024

_are_enforced = contextvars.ContextVar("are_limits_enforced", default=False)
are_enforced = _are_enforced.get
_checks: dict[tuple[int, type], tuple[Any, list[Check]]] = {}  # An entry holds its annotation, whose id is the key.


def enforcing[T](function: Callable[..., T], *arguments: Any) -> T:
    """Limits apply only within this call, so that a function which replays can send what it has sent before."""
    with _are_enforced.set(True):
        return function(*arguments)


def _is_of_pydantic(metadata: Any, name: str) -> bool:
    return type(metadata).__name__ == name and type(metadata).__module__.startswith("pydantic.")


def is_alias_of_pydantic(hint: Any) -> bool:
    """Such an alias, as JsonValue is, has parts that only pydantic can evaluate."""
    return hasattr(hint, "__value__") and str(hint.__module__).startswith("pydantic.")


@functools.lru_cache(maxsize=CHECKS_KEPT)
def _adapter(hint: Any) -> Any:
    (found := pydantic.TypeAdapter(hint)).json_schema()  # This raises an error for a type without a JSON form.
    return found


def adapter(hint: Any) -> Any:
    """Returns None unless pydantic is installed and has a JSON form for the type."""
    with contextlib.suppress(Exception):
        return _adapter(hint)
    return None


def _reasons(error: Exception) -> str:
    found: list[Any] = error.errors() if hasattr(error, "errors") else [{"loc": (), "msg": str(error)}]
    return "; ".join(": ".join(filter(None, [".".join(map(str, each["loc"])), each["msg"]])) for each in found)


def validated(known: Any, value: Any, is_json: bool) -> Any:
    """`known` is an adapter. It converts JSON, and must leave any other value equal. Raises Refusal."""
    try:
        result = known.validate_json(json.dumps(value), strict=True) if is_json else known.validate_python(value)
    except Exception as error:  # A validator may raise anything.
        raise Refusal(f" does not fit its annotation: {_reasons(error)}") from None
    if not is_json and result != value:
        raise Refusal(" would be changed by its annotation")
    return result


def _make_check(kind: Any, limit: Any) -> Check | None:
    library, annotated = type(limit).__module__.partition(".")[0], typing.cast(Any, Annotated)
    base = kind if kind in BUILTINS or kind.__module__ in ("decimal", "datetime", "uuid") else Any
    if library == "msgspec":
        return lambda value: msgspec.convert(value, annotated[base, limit])
    if library not in ("pydantic", "annotated_types") or _is_of_pydantic(limit, "Discriminator"):
        return None
    if not hasattr(pydantic, "TypeAdapter") or type(limit).__module__.startswith("pydantic.v1"):
        raise Refusal("it is a limit of pydantic 1; use pydantic 2")
    parts = limit.metadata if isinstance(limit, pydantic.fields.FieldInfo) else [limit]
    base = pathlib.Path if issubclass(kind, pathlib.Path) else kind if issubclass(kind, enum.Enum) else base
    return pydantic.TypeAdapter(annotated[base, *parts]).validate_python if parts else None


def require_applicable(hint: Any, limits: Sequence[Any]) -> None:
    """Raises TypeError for metadata that would refuse every value of its type."""
    kinds = [typing.get_origin(each) or each for each in alternatives(hint) if each is not type(None)]
    for kind, limit in itertools.product([each for each in kinds if isinstance(each, type)][:1], limits):
        try:
            with contextlib.suppress(Refusal):
                _make_check(kind, limit)
        except Exception as error:
            raise TypeError(f"{limit!r} does not apply to {kind.__name__} outside of a model: {error}") from None


def discriminator_in(limits: Sequence[Any]) -> Callable[[Any], Any] | None:
    """Returns the function of a Discriminator. A union needs no help with one that names a Literal field."""
    for each in limits:
        each = each.discriminator if _is_of_pydantic(each, "FieldInfo") and hasattr(each, "metadata") else each
        if _is_of_pydantic(each, "Discriminator") and callable(each.discriminator):
            return typing.cast(Callable[[Any], Any], each.discriminator)
    return None


def chosen(discriminator: Callable[[Any], Any], value: Any, union: Any) -> Any:
    """Returns the alternative with the Tag that the discriminator gives for the value."""
    try:
        tag = discriminator(value)
    except Exception as error:
        raise Refusal(f" cannot be read: its discriminator raised {error!r}") from error
    for choice in map(unaliased, typing.get_args(unaliased(union))):
        if any(_is_of_pydantic(each, "Tag") and each.tag == tag for each in getattr(choice, "__metadata__", ())):
            return choice
    raise Refusal(f" has the tag {tag!r:.80}, which no alternative of its union has")


def check(value: Any, hint: Any, limits: Sequence[Any]) -> None:
    """Raises Refusal if a limit refuses the value, or would change it. Other metadata is ignored."""
    if value is None or not _are_enforced.get():
        return
    try:
        if (key := (id(hint), type(value))) not in _checks:
            if len(_checks) >= CHECKS_KEPT:
                _checks.clear()
            _checks[key] = hint, [found for each in limits if (found := _make_check(type(value), each))]
        results = [each(value) for each in _checks[key][1]]
    except Exception as error:
        raise Refusal(f" does not pass the limit in its annotation: {_reasons(error)}") from None
    if any(each is not value and each != value for each in results):
        raise Refusal(" would be changed by its annotation, which only the field of a model may do")
