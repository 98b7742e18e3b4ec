"""Starts and stops the worker of the SDK under test, whose command is in SCENARIO_WORKER."""

import os
import shlex
import subprocess
from pathlib import Path
from typing import Any, Mapping

import clusterd
import pytest
from support import SLOWNESS, until

PATIENCE = 120 * SLOWNESS  # Seconds for an instance to end.


class WorkerProcess:
    """The end of a `with` block kills it. All its runs share the file of effects; see scenario_steps.py."""

    def __init__(self, client: clusterd.Client, environment: Mapping[str, str], effects: Path) -> None:
        self.client, self.effects = client, effects
        self.environment = {name: value for name, value in os.environ.items() if not name.startswith("CLUSTERD_")}
        self.environment.update(environment, SCENARIO_EFFECTS=str(effects))
        self.command = shlex.split(os.environ["SCENARIO_WORKER"])
        effects.touch()

    def start(self, cache: int = 1000) -> WorkerProcess:
        self.process = subprocess.Popen(self.command, env={**self.environment, "SCENARIO_CACHE": str(cache)})
        return self

    def connect(self, cache: int = 1000) -> WorkerProcess:
        """Starts the worker, and waits until it serves."""
        process = self.start(cache).process
        until(lambda: process.poll() is not None or process.pid in [each.get("pid") for each in self.client.workers()])
        assert process.poll() is None, "the worker has exited"
        return self

    def stop(self) -> None:
        self.process.terminate()
        assert self.process.wait(60 * SLOWNESS) == 0

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def release(self) -> None:
        """Lets the steps end that wait for the test."""
        Path(f"{self.effects}.go").touch()

    def run_program(self, name: str) -> bytes:
        """Returns the output of a scenario in scenario_programs."""
        program = {"SCENARIO_CACHE": "1000", "CLUSTERD_PROGRAM": os.environ["CLUSTERD_PROGRAM"]}
        return subprocess.check_output(
            [*self.command, name], env={**self.environment, **program}, timeout=120 * SLOWNESS
        )

    def lines(self) -> list[list[str]]:
        return [line.split() for line in self.effects.read_text().splitlines()]

    def labels(self, instance: int | None = None) -> list[str]:
        return [line[2] for line in self.lines() if len(line) == 3 and instance in (None, int(line[0]))]

    def __enter__(self) -> WorkerProcess:
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()


def result_of(client: clusterd.Client, instance: int) -> Any:
    """Returns the result, "cancelled", or the message of a failure."""
    try:
        return client.wait(instance, PATIENCE)
    except clusterd.WorkflowError as error:
        return error.state if error.state == "cancelled" else str(error)
    except TimeoutError:
        pytest.fail(f"{client.instance(instance)['process']} {instance} is stuck: {client.waiting(instance)}")


def log_of(client: clusterd.Client, instance: int) -> str:
    return "".join(record["text"] for record in client.logs(instance))
