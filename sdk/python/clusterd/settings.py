"""Keeps the program's settings for `decimal` in a run, which also gets the context variables of its function.

A function begins with the default settings, so that every worker replays it alike. Those are not passed on.
"""

import decimal
import operator

_NAMES = "prec", "rounding", "Emin", "Emax", "capitals", "clamp", "traps"
_settings = operator.attrgetter(*_NAMES)


class InitialDecimals(decimal.Context):
    """A function's first context. One that it sets itself, as with `localcontext`, has the base class."""


def have_same_settings(one: decimal.Context, other: decimal.Context) -> bool:
    return _settings(one) == _settings(other)


def copy_settings(source: decimal.Context, target: decimal.Context) -> None:
    copy = source.copy()  # It must outlive its `traps`, or the interpreter crashes.
    for name, value in zip(_NAMES, _settings(copy)):
        setattr(target, name, value)


def is_initial(value: object) -> bool:
    return type(value) is InitialDecimals and have_same_settings(value, decimal.DefaultContext)
