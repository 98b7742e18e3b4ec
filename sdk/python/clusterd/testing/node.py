"""A real single-node cluster for a test."""

import contextlib
import os
import shutil
import subprocess
import sys
import sysconfig
import tempfile
import threading
import time
from pathlib import Path

from ..client import Client
from ..coding import Codec
from ..errors import Error
from ..surroundings import entering
from ..transport import Seconds, milliseconds
from ..worker import Worker
from .async_steps import shared_loop

START_SECONDS = 60.0
REST_SECONDS = 30.0
# This gives the time of the next timer, and the name of a function or step that a worker has yet to finish.
PENDING = """SELECT (SELECT min(due_ms) FROM timer) AS due_ms,
    (SELECT coalesce(process, 'a step') FROM call_queue WHERE state IN ('active', 'ready')) AS busy"""


def _installed_program() -> str | None:
    """The server's wheel puts it beside this environment's scripts, which need not be in PATH."""
    directories = [sysconfig.get_path("scripts"), os.path.dirname(sys.executable)]
    if f"{os.name}_user" in sysconfig.get_scheme_names():
        directories.append(sysconfig.get_path("scripts", f"{os.name}_user"))
    return shutil.which("clusterd", path=os.pathsep.join(directories))


class Node:
    """Starts a node on loopback with a temporary data directory. `close`, or the end of a `with` block, removes it.

    `client` is connected to it, and `directory` is its data directory. Until it is closed, every client without an
    explicit address uses it too.

    Args:
        options: More command-line options for the node.
        program: The daemon. Default: the variable CLUSTERD_PROGRAM, or `clusterd` in PATH or in this environment.
        codec: For `client`, and so for the workers that `serve` starts.

    Raises:
        Error: The daemon is not installed or does not start.
    """

    def __init__(self, *options: str, program: str | None = None, codec: Codec | None = None) -> None:
        program = program or os.environ.get("CLUSTERD_PROGRAM")
        found = shutil.which(program) if program else shutil.which("clusterd") or _installed_program()
        if found is None:
            name = program or "clusterd"
            raise Error(f"cannot find the program {name}; add its directory to PATH, or set CLUSTERD_PROGRAM")
        with contextlib.ExitStack() as stack:
            root = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="clusterd-")))
            self.directory = root / "data"
            # The variables of a real deployment must not make this node join it.
            environment = {name: value for name, value in os.environ.items() if not name.startswith("CLUSTERD_")}
            environment["CLUSTERD_TEST_CLOCK"] = "true"
            command = [found, "--data-dir", str(self.directory), "--name", "test", "--listen", "127.0.0.1:0", *options]
            with open(root / "log", "wb") as log:
                process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=environment)
            stack.callback(process.wait)
            stack.callback(process.terminate)
            deadline = time.monotonic() + START_SECONDS
            while not all((self.directory / name).exists() for name in ("http-endpoint", "token")):
                if process.poll() is not None or time.monotonic() > deadline:
                    raise Error(f"the node did not start: {(root / 'log').read_text()[-2000:]}")
                time.sleep(0.01)
            self.client = stack.enter_context(Client(data_dir=self.directory, codec=codec))
            self.client.transport.request("GET", "/v1/health")
            stack.enter_context(entering(self.client.transport))
            self._stack = stack.pop_all()
        self._skipped_ms = 0

    def serve(self, worker: Worker) -> None:
        """Declares the functions of `worker`, and serves them in a thread until the node is closed.

        Its `processes` and limits do not apply, so that the steps see what the test has patched.
        """
        copy = Worker(self.client, concurrency=worker._concurrency, cache=worker._cache)
        copy.definitions = dict(worker.definitions)
        copy._shares_decimals, copy._gc_threshold = worker._shares_decimals, worker._gc_threshold
        copy.register()
        _, loop = self._stack.enter_context(shared_loop())
        serving = loop.create_task(copy._run(lambda: None))
        thread = threading.Thread(target=loop.run_until_complete, args=[serving], name="clusterd-worker", daemon=True)
        thread.start()
        self._stack.callback(thread.join)
        self._stack.callback(copy.stop)  # The second request abandons the running calls.
        self._stack.callback(copy.stop)

    def advance(self, length: Seconds = 0) -> None:
        """Skips this much of the node's time, from one timer to the next.

        Before each skip and at the end, it waits until no function or step runs, so a skip makes no step time out.

        Raises:
            Error: A step has not ended, or has found no worker, within 30 seconds.
        """
        left, deadline = milliseconds(length), time.monotonic() + REST_SECONDS
        while True:
            [row] = self.client.sql(PENDING)
            now_ms = time.time_ns() // 1_000_000 + self._skipped_ms
            if row["busy"] or (row["due_ms"] and row["due_ms"] <= now_ms):
                if time.monotonic() > deadline:
                    raise Error(f"cannot skip time, because {row['busy'] or 'a timer'} is still pending")
                time.sleep(0.005)
            elif left > 0:
                step = min(left, row["due_ms"] - now_ms) if row["due_ms"] else left
                self.client.transport.write("POST", f"/v1/time/skip?duration={step}ms")
                self._skipped_ms += step
                left, deadline = left - step, time.monotonic() + REST_SECONDS
            else:
                return

    def close(self) -> None:
        """Stops the workers and the node, and deletes its data."""
        self._stack.close()

    def __enter__(self) -> Node:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
