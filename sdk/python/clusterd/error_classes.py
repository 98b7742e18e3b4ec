"""Lets a workflow function catch the NonRetryableError of a step by its class.

The step's worker names the classes in the last line of the traceback, which clusters, codecs and both SDKs all pass on.
The function then gets a StepError that is also an instance of those classes, as far as its program has loaded them.
A failure that release 0.10 has recorded lacks the line, so it replays as a plain StepError.
"""

import contextlib
import functools
from typing import Any, Iterator, Sequence

from .errors import NonRetryableError, StepError, restore

LABEL = "\nNot retried, as an instance of: "


def _name(kind: type) -> str:
    return f"{kind.__module__}.{kind.__name__}"


def line_for(error: BaseException) -> str:
    """Returns what to append to the traceback of a step's error."""
    names = [_name(kind) for kind in type(error).__mro__ if issubclass(kind, NonRetryableError)]
    return LABEL + " ".join(names) if names else ""


def split(traceback: str) -> tuple[str, list[str]]:
    """Returns the traceback without that line, and the names in it."""
    before, label, names = traceback.rpartition(LABEL)
    return (before, names.split()) if label and "\n" not in names else (traceback, [])


def _subclasses(kind: type[object]) -> Iterator[type]:
    for each in kind.__subclasses__():
        if not issubclass(each, StepError):
            yield each
            yield from _subclasses(each)


def _loaded(names: Sequence[str]) -> tuple[type, ...]:
    """Without a class from the named module, any of that name counts: the step may be in another program."""
    known, found = list(dict.fromkeys(_subclasses(NonRetryableError))), []
    for name in names:
        namesakes = [kind for kind in known if kind.__name__ == name.rpartition(".")[2]]
        found += [kind for kind in namesakes if _name(kind) == name] or namesakes
    return tuple(kind for kind in dict.fromkeys(found) if not any(kind in other.__mro__[1:] for other in found))


def _reduce(error: StepError) -> tuple[Any, ...]:
    return restore, (StepError, error.args), vars(error)


@functools.lru_cache(maxsize=256)
def _combined(kinds: tuple[type, ...], attributes: tuple[str, ...]) -> type[StepError]:
    """Their constructors do not run, so their own texts and properties would lack their data."""
    members: dict[str, Any] = dict.fromkeys(attributes)
    members.update(__str__=Exception.__str__, __repr__=Exception.__repr__, __reduce__=_reduce, __module__=__package__)
    return type("StepError", (StepError, *kinds), members)


def with_classes(error: StepError, names: Sequence[str]) -> StepError:
    for kinds in _loaded(names), ():
        with contextlib.suppress(TypeError):  # A class may forbid subclasses.
            found = restore(_combined(kinds or (NonRetryableError,), tuple(vars(error))), error.args)
            break
    vars(found).update(vars(error))
    return found
