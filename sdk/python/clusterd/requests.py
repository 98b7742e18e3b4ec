"""A request as its workflow function sees it: a signal whose sender waits for one reply."""

from typing import Any, Mapping

from .errors import MESSAGE_CHARACTERS, Error, storable
from .failures import MEMBER_BYTES
from .json_text import encode_value
from .masking import mask_json
from .refusals import refuses
from .sending import pack, pack_bare
lazy from .execution import Execution


class Request[T]:
    """What `ctx.request` gives. The function may run steps before it replies.

    `name` and `value` are what the caller has sent, and `traceparent` its trace context, if any. If it has sent a plain
    signal, the reply goes nowhere.
    """

    def __init__(self, execution: Execution, outcome: Mapping[str, Any], value: T, name: str = "") -> None:
        self.name = name
        self.value = value
        self.traceparent: str | None = outcome.get("traceparent")
        self._execution = execution
        self._id = outcome.get("request")
        self._is_answered = False

    def reply(self, value: Any = None) -> None:
        """Gives the caller its result.

        Raises:
            TypeError: The value has no JSON form, or would arrive changed.
            Error: The request has been replied to or refused already.
        """
        self._answer(pack(value, "the reply", Any, refuses(self._execution)).members())

    def refuse(self, message: str, details: Any = None) -> None:
        """Raises RequestError in the caller, with this message and these details. It raises as `reply` does."""
        data = mask_json(pack_bare(details, "details", refuses(self._execution)))
        if len(encode_value(data)) > MEMBER_BYTES:
            raise ValueError(f"the details of a refusal have more than {MEMBER_BYTES} bytes")
        refusal = {"error": storable(str(message), MESSAGE_CHARACTERS) or "the request was refused"}
        self._answer(refusal if data is None else {**refusal, "details": data})

    def _answer(self, members: Mapping[str, Any]) -> None:
        if self._is_answered:
            raise Error("the request has been replied to or refused already")
        self._execution.check_caller()
        encode_value(members)
        self._execution.reply(self._id, members)
        self._is_answered = True
