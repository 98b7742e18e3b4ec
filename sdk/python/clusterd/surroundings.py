"""The simulation or test node that a client without an explicit address uses in place of a real cluster.

The one that was entered last applies in every thread, because a step may use threads of its own. Tests that run at the
same time also find theirs in a context variable.
"""

from __future__ import annotations

import contextlib
import contextvars
from typing import TYPE_CHECKING, Iterator

if TYPE_CHECKING:
    from .transport import Transport

_entered: list[Transport] = []
_own: contextvars.ContextVar[Transport | None] = contextvars.ContextVar("clusterd_surroundings", default=None)


def current() -> Transport | None:
    entered = _entered.copy()  # Another thread may leave meanwhile.
    if not entered:
        return None
    return own if (own := _own.get()) in entered else entered[-1]


@contextlib.contextmanager
def entering(transport: Transport) -> Iterator[None]:
    outer = _own.get()
    _entered.append(transport)
    _own.set(transport)
    try:
        yield
    finally:
        _own.set(outer)  # A fixture may end in another context, where `reset` would fail.
        del _entered[len(_entered) - 1 - _entered[::-1].index(transport)]
