"""The simulation or test node that a client without an explicit address uses in place of a real cluster.

The one that was entered last applies in every thread, because a step may use threads of its own. Tests that run at the
same time also find theirs in a context variable.
"""

import contextlib
import contextvars
import copy
import weakref
from typing import Iterator

from .errors import APIError
from .logs import log
lazy from .transport import Transport

_entered: list[Transport] = []
_own: contextvars.ContextVar[Transport | None] = contextvars.ContextVar("clusterd_surroundings", default=None)
_by_token: weakref.WeakKeyDictionary[Transport, dict[str, Transport | None]] = weakref.WeakKeyDictionary()


def current() -> Transport | None:
    entered = _entered.copy()  # Another thread may leave meanwhile.
    if not entered:
        return None
    return own if (own := _own.get()) in entered else entered[-1]


def with_token(test: Transport, token: str | None) -> Transport:
    """A client keeps a token that the test's node has issued. Any other token is meant for a real cluster."""
    if not token or test.is_simulated or token == test.token:
        return test
    known = _by_token.setdefault(test, {})
    if token not in known:  # The answer is kept, so that a token which the test revokes later is refused.
        known[token] = _try_token(test, token)
    return known[token] or test


def _try_token(test: Transport, token: str) -> Transport | None:
    own = copy.copy(test)
    own.token = token
    weakref.finalize(test, own.close)
    try:
        own.request("GET", "/v1/status")
    except (APIError, ValueError) as error:  # A placeholder may not even be valid in a header.
        if getattr(error, "status", None) != 403:
            log.warning("the test's node does not know the token of a client, so that client has all rights there")
            return None
    return own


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
