"""Keeps the program's settings for `decimal` in a run, which also gets the context variables of its function.

A function begins with the default settings, so that every worker replays it alike. Those are not passed on.
"""

import decimal
import operator

_settings = operator.attrgetter("prec", "rounding", "Emin", "Emax", "capitals", "clamp", "traps")


class InitialDecimals(decimal.Context):
    """A function's first context. One that it sets itself, as with `localcontext`, has the base class."""


def have_same_settings(one: decimal.Context, other: decimal.Context) -> bool:
    return _settings(one) == _settings(other)


def is_initial(value: object) -> bool:
    return type(value) is InitialDecimals and have_same_settings(value, decimal.DefaultContext)
