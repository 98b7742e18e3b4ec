"""Has the limits in an annotation such as Annotated[int, Field(gt=0)] checked by the library that defines them."""

import contextvars
import importlib
from typing import Annotated, Any, Callable, Sequence

from .values import Refusal

type Check = Callable[[Any], Any]

BUILTINS = (int, float, str, bytes, list, tuple, set, frozenset, dict)
CHECKS_KEPT = 1024

_are_enforced = contextvars.ContextVar("are_limits_enforced", default=False)
_checks: dict[tuple[int, type], tuple[Any, list[Check]]] = {}  # An entry holds its annotation, whose id is the key.


def enforcing[T](function: Callable[..., T], *arguments: Any) -> T:
    """Limits apply only within this call, so that a function which replays can send what it has sent before."""
    token = _are_enforced.set(True)
    try:
        return function(*arguments)
    finally:
        _are_enforced.reset(token)


def _make_check(kind: type, limit: Any) -> Check | None:
    name = type(limit).__module__.partition(".")[0]
    if name not in ("pydantic", "annotated_types", "msgspec"):
        return None
    library: Any = importlib.import_module("pydantic" if name == "annotated_types" else name)
    base = kind if kind in BUILTINS or kind.__module__ in ("decimal", "datetime", "uuid") else Any
    if name == "msgspec":
        return lambda value: library.convert(value, Annotated[base, limit])
    if not hasattr(library, "TypeAdapter") or type(limit).__module__.startswith("pydantic.v1"):
        raise TypeError("it is a limit of pydantic 1; use pydantic 2")
    parts = limit.metadata if isinstance(limit, library.fields.FieldInfo) else [limit]
    annotated: Any = Annotated
    return library.TypeAdapter(annotated[(base, *parts)]).validate_python if parts else None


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
        reasons = [each["msg"] for each in error.errors()] if hasattr(error, "errors") else [str(error)]
        raise Refusal(f" does not pass the limit in its annotation: {'; '.join(reasons)}") from None
    if any(each is not value and each != value for each in results):
        raise Refusal(" would be changed by its annotation, which only the field of a model may do")
