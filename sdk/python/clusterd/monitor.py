"""Takes a client's requests away from a node that cannot serve them, if another node can.

The duration of a request proves nothing, because it may be a wait. So while a node is in use, a thread asks for its
/v1/health, which needs no rights. It keeps one connection for that, which goes silent together with those of the
requests when a firewall forgets them. The TypeScript SDK has the same rule in monitor.ts.
"""

import contextlib
import queue
import threading
import time

lazy from .transport import Node, Transport

INTERVAL_SECONDS = 0.5
SILENCE_SECONDS = 1.0
SEARCH_SECONDS = 1.5
REFUSALS_MAX = 2  # In a row. A single one may be an ordinary election.


class Monitor:
    def __init__(self, transport: Transport, node: Node) -> None:
        self._transport, self._node = transport, node
        self._answers: queue.Queue[tuple[Node | None, bool]]  # A SimpleQueue can miss a short timeout.
        self._open = 0  # The questions without an answer.
        self._refusals = 0

    def run(self) -> None:
        """Returns when the node is no longer in use."""
        while self._node.needs_monitor():
            self._check()
            time.sleep(INTERVAL_SECONDS)

    def _ask(self, candidate: Node | None) -> None:
        """Asks a candidate on a new connection, or with None the monitored node on the lasting one."""
        transport, node, answers = self._transport, self._node, self._answers
        self._open += 1

        def ask() -> None:
            serves = False
            try:
                serves = transport.is_candidate(candidate) if candidate else transport.serves(node.probes)
            finally:
                answers.put((candidate, serves))

        try:
            threading.Thread(target=ask, name="clusterd-probe", daemon=True).start()
        except RuntimeError:  # The program is exiting, or the system allows no more threads.
            answers.put((candidate, False))

    def _settle(self, seconds: float) -> bool:
        """Acts on the first yes within this time, and returns whether there was one."""
        end = time.monotonic() + seconds
        with contextlib.suppress(queue.Empty):
            while self._open:
                candidate, serves = self._answers.get(timeout=max(end - time.monotonic(), 0))
                self._open -= 1
                if serves:
                    self._refusals = 0
                    if candidate:
                        self._transport.move(self._node, candidate)
                    return True
        return False

    def _check(self) -> None:
        """The first question stays open. If its yes still comes first, the client or its own link was slow."""
        self._answers, self._open = queue.Queue(), 0
        self._ask(None)
        if self._settle(SILENCE_SECONDS):
            return
        if self._open:  # The same node is preferred, because it has the calls that were on their way to a worker.
            self._ask(self._node)
            if self._settle(INTERVAL_SECONDS):
                return
        else:
            self._refusals += 1
            if self._refusals < REFUSALS_MAX:
                return
        for node in self._transport.nodes:
            if node is not self._node:
                self._ask(node)
        self._settle(SEARCH_SECONDS)
