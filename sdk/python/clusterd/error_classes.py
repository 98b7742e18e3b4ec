"""Lets a workflow function catch the error of a step by its class.

The step's worker names the classes in the last line of the traceback, which clusters, codecs and both SDKs all pass on.
The function then gets a StepError that is also an instance of those classes, as far as its program has loaded them.
A failure that an earlier release has recorded without the line replays as a plain StepError.
"""

import contextlib
import functools
from typing import Any, Iterator

from .errors import NonRetryableError, StepError, restore
from .run_changes import is_foreign

FINAL_LABEL = "\nNot retried, as an instance of: "  # Release 0.11 knows only this one.
LABEL = "\nRaised as an instance of: "


class _OwnBases(type):
    """Hides the bases of the standard library and this package, so that a step's timeout is not a wait's."""

    def mro(cls) -> list[type]:
        return [each for each in super().mro() if each is cls or each in StepError.__mro__ or _is_own(each)]


def _is_own(kind: type) -> bool:
    return not is_foreign(kind.__module__)


def _name(kind: type) -> str:
    return f"{kind.__module__}.{kind.__name__}"


def line_for(error: BaseException) -> str:
    """Returns what to append to the traceback of a step's error."""
    kinds = type(error).__mro__
    if isinstance(error, NonRetryableError):
        return FINAL_LABEL + " ".join(_name(kind) for kind in kinds if issubclass(kind, NonRetryableError))
    names = [_name(kind) for kind in kinds if issubclass(kind, Exception) and _is_own(kind)]
    return LABEL + " ".join(names) if names else ""


def split(traceback: str) -> tuple[str, str]:
    """Returns the traceback without that line, and the line."""
    at = traceback.rfind("\n")
    return (traceback[:at], traceback[at:]) if traceback.startswith((LABEL, FINAL_LABEL), at) else (traceback, "")


def _subclasses(kind: type[object]) -> Iterator[type]:
    for each in type.__subclasses__(kind):
        if not issubclass(each, StepError):
            yield each
            yield from _subclasses(each)


def _loaded(names: list[str], is_final: bool) -> tuple[type, ...]:
    """Without a class from the named module, any of that name counts: the step may be in another program."""
    loaded, found = dict.fromkeys(_subclasses(NonRetryableError if is_final else Exception)), []
    known = [kind for kind in loaded if _is_own(kind) and issubclass(kind, NonRetryableError) == is_final]
    for name in names:
        namesakes = [kind for kind in known if kind.__name__ == name.rpartition(".")[2]]
        found += [kind for kind in namesakes if _name(kind) == name] or namesakes
    return tuple(kind for kind in dict.fromkeys(found) if not any(kind in other.__mro__[1:] for other in found))


def _reduce(error: StepError) -> tuple[Any, ...]:
    return restore, (StepError, error.args), vars(error)


@functools.lru_cache(maxsize=256)
def _combined(kinds: tuple[type, ...], attributes: tuple[str, ...], is_final: bool) -> Any:
    """Their constructors do not run, so their own methods and properties would lack their data."""
    members: dict[str, Any] = dict.fromkeys(attributes)
    for name in "__init__", "__str__", "__repr__", "__eq__", "__hash__", "__setattr__":
        members[name] = getattr(Exception, name)
    members.update(__getattr__=Exception.__getattribute__, __bool__=lambda _: True, __reduce__=_reduce)
    make: Any = type if is_final else _OwnBases
    return make("StepError", (StepError, *kinds), {**members, "__module__": __package__})


def with_classes(error: StepError, line: str) -> StepError:
    is_final, names = line.startswith(FINAL_LABEL), line.partition(": ")[2].split()
    least = (NonRetryableError,) if is_final else ()
    for kinds in _loaded(names, is_final), ():
        with contextlib.suppress(Exception):  # A class may forbid subclasses.
            kind = _combined(kinds or least, tuple(vars(error)), is_final)
            found: StepError = restore(kind, error.args) if is_final else kind(*error.args)
            break
    vars(found).update(vars(error))
    return found
