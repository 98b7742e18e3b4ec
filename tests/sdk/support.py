"""What the Python tests share."""

import json
import os
import time
from typing import Any

from clusterd.definitions import definition_of
from clusterd.execution import replay
from clusterd.json_text import encode, parse_json
from clusterd.sending import pack, unpack

SLOWNESS = int(os.environ.get("CLUSTERD_TEST_SLOWNESS") or 1)  # multiplies each deadline whose expiry is a failure


def until(condition, seconds=60):
    """Returns the first true result of the condition."""
    deadline, pause = time.monotonic() + seconds * SLOWNESS, 0.02
    while not (result := condition()):
        assert time.monotonic() < deadline, f"the condition was still false after {seconds * SLOWNESS} s"
        time.sleep(pause)
        pause = min(pause * 1.1, 0.1)  # Quick polling would take the CPU from what it waits for.
    return result


def received(value, hint=Any, sent_as=Any):
    """Sends a value as text. By default the sender does not know the receiver's type, as in a call by name."""
    message = parse_json(encode(pack(value, "it", sent_as).members()))
    return unpack(message["value"], message.get("types"), hint, "it")


class Journal:
    """A journal that is written by hand."""

    def __init__(self, args=None, **members):
        self.entries, self.refs = [], 0
        self.add(type="start", args=args or {}, first_ref=1, seed="", **members)

    def add(self, **entry):
        self.entries.append({**entry, "seq": len(self.entries) + 1, "time_ms": 1})
        return self

    def operation(self, op, name):
        self.refs += 1
        return self.add(type="operation", ref=self.refs, op=op, name=name)

    def result(self, ref, value=None):
        return self.add(type="result", ref=ref, value=value)

    def replay(self, function, after=None):
        """Returns the new commands. By default, only the last entry is new."""
        after = len(self.entries) - 1 if after is None else after
        execution, outcomes = replay(definition_of(function, "workflow"), 1, self.entries, after)
        try:
            for outcome in outcomes:
                execution.deliver(outcome)
            execution.conclude()
            return [json.loads(command.text) for command in execution.commands]
        finally:
            execution.drop()
