"""Serves calls as a pool program: one JSON object per line, on standard input and output."""

import asyncio
import os
import sys
from typing import Any, Mapping

from .calls import Result, Runner, render
from .definitions import Definition
from .json_text import encode, parse_json
from .logs import warn_once
from .step_loop import StepLoop
from .threads import in_thread

HEARTBEAT_SECONDS = 0.2  # A pool program is not told the process's heartbeat setting.


class PoolServer:
    def __init__(self, definitions: Mapping[str, Definition], concurrency: int, steps: StepLoop) -> None:
        self._runner = Runner(definitions, concurrency, None, self._finished, steps)
        del os.environ["CLUSTERD_POOL"]  # A worker in a child process is not the pool program.
        # The protocol gets private descriptors, so that the functions and their child processes cannot disturb it.
        sys.stdout.flush()
        self._input = os.fdopen(os.dup(0), "rb")
        self._output = os.fdopen(os.dup(1), "wb")
        with open(os.devnull, "rb") as nothing:
            os.dup2(nothing.fileno(), 0)
        os.dup2(2, 1)

    def _send(self, line: bytes) -> None:
        self._output.write(line + b"\n")
        self._output.flush()

    def _finished(self, call_id: Any, result: Result) -> None:
        if isinstance(result, dict) and "retry_after_ms" in result:
            warn_once("the `after` of a RetryableError has no effect in a pool program; start it as a worker")
        if isinstance(result, dict):  # A pool takes no details of a failure.
            prefix = f"{result['type']}: " if "type" in result else ""
            result = {"error": prefix + result["error"], "retry": result["retry"]}
        self._send(render(encode(call_id), result))

    def _receive(self, message: Mapping[str, Any]) -> None:
        if message.get("cancel"):
            self._runner.cancel(message["call"])
        else:
            self._runner.start(message)

    async def serve(self) -> None:
        """Returns when the node has closed standard input and the last call has finished."""
        loop = asyncio.get_running_loop()

        def read() -> None:
            for line in self._input:
                loop.call_soon_threadsafe(self._receive, parse_json(line))

        reader = in_thread(read)
        while not reader.done() or self._runner.running:
            await asyncio.wait([loop.create_future() if reader.done() else reader], timeout=HEARTBEAT_SECONDS)
            for call_id in self._runner.running:
                self._send(encode({"call": call_id, "heartbeat": True}))
        await self._runner.reporter.finish()
        reader.result()
