"""Decides whether a workflow function may send a value that would arrive changed.

A new value is always refused. But an earlier release, or earlier code, may have sent it, and a replay must do what the
function did then. So the journal decides until the first new refusal, which is recorded as the change REFUSED.
"""

from typing import Callable

lazy from .execution import Execution

REFUSED = "clusterd:refused-value"
EARLIER = "clusterd:refused"  # The changes with which releases 0.4 to 0.10 recorded a refusal begin like this.
SENT = "clusterd:sent-model"  # With this one, releases from 0.7 on took a refusal back.


def refuses(execution: Execution, op: str = "", name: str = "") -> Callable[[], bool]:
    """`op` and `name` are those of the operation. A published value, a chunk and a reply have none."""
    def decide() -> bool:
        if execution.ended:
            return False
        changes, upcoming = execution.ahead()
        if execution.has_change(REFUSED) or (upcoming is None and execution.seq > execution.after):
            return execution.changed(REFUSED)
        if not op:
            return execution.seq > execution.after and upcoming is None
        if any(each.startswith(EARLIER) for each in changes) and SENT not in changes:
            return True
        return upcoming != (op, name)

    return decide
