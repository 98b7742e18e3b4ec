"""Checks the value of a signal or a request that a workflow function sends, in a way that old journals can replay.

Release 0.5 sent a model that would arrive changed. Release 0.6 refused every such model, and recorded REFUSED at the
first one. Now a model is sent if its fields declare the change, so an instance with that record needs a second one,
SENT, from which on the present rule applies.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Callable

from .roundtrip import always, to_checked_message

if TYPE_CHECKING:
    from .execution import Execution

REFUSED = "clusterd:refused-model"
SENT = "clusterd:sent-model"


def checked_message(execution: Execution, value: Any, where: str, refuses: Callable[[], bool] = always) -> Any:
    def refuses_model() -> bool:
        return not execution.ended and execution.changed(REFUSED)

    def refuses_declared() -> bool:
        return execution.has_change(REFUSED) and refuses_model() and not execution.changed(SENT)

    return to_checked_message(value, where, refuses, refuses_model, refuses_declared)
