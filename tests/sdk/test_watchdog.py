"""The interruption of one function, wherever it lands, holds up no other."""

import contextlib
import itertools
import sys
import threading

from clusterd.watchdog import Interrupted, Watch
from support import SLOWNESS


def interrupt_at(position):
    """Returns whether Watch.run has that many instructions after its function."""
    count, frames = itertools.count(), []

    def trace(frame, event, _):
        if event == "opcode" and next(count) == position:
            frames.clear()
            raise Interrupted
        return trace

    def function():
        frames.append(sys._getframe(1))
        frames[0].f_trace, frames[0].f_trace_opcodes = trace, True
        sys.settrace(lambda *_: None)

    with contextlib.suppress(Interrupted):
        Watch(lambda: None).run(function)
    sys.settrace(None)
    return not frames


def test_an_interruption_leaves_no_lock_behind():
    for position in itertools.count():
        reached = interrupt_at(position)
        other = threading.Thread(target=Watch(lambda: None).run, args=(int,), daemon=True)
        other.start()
        other.join(10 * SLOWNESS)
        assert not other.is_alive(), position
        if not reached:
            break
    assert position > 5
