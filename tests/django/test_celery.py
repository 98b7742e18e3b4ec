"""Runs each file of celery_tasks under Celery with Redis, and under clusterd with child processes.

A busy machine lengthens any delay. So the real attempts must not come before the times that Celery has asked for, and
those of a simulation, whose clock is exact, must come at those times. A node shortens a backoff by up to a tenth.
"""

import contextlib
import json
import math
import os
import subprocess
import sys
from pathlib import Path

import pytest
from clusterd.testing import Node
from support import until

HERE = Path(__file__).parent


@pytest.fixture(scope="module")
def reports(tmp_path_factory):
    directory = tmp_path_factory.mktemp("celery")
    socket, program = directory / "redis", directory / "main.py"
    program.write_text("import either, sys\nif __name__ == '__main__': getattr(either, sys.argv[1])()")

    def start(*command, **options):
        process = stack.enter_context(subprocess.Popen(command, cwd=directory, **options))
        stack.callback(process.terminate)
        return process

    def run(system, action, **options):
        (directory / f"{system}-events").mkdir(exist_ok=True)
        return start(sys.executable, program, action, **options, env={
            **os.environ, "SYSTEM": system, "EVENTS": f"{system}-events", "REDIS": f"redis+socket://{socket}",
            "C_FORCE_ROOT": "1", "CLUSTERD_DATA_DIR": str(node.directory),
            "PYTHONPATH": f"{HERE}:{os.environ['PYTHONPATH']}",
        })

    with Node() as node, contextlib.ExitStack() as stack:
        start("redis-server", "--port", "0", "--unixsocket", socket, "--save", "")
        until(socket.exists)
        run("celery", "serve")
        run("clusterd", "serve")
        until(node.client.workers)
        clients = [run(system, "report", stdout=subprocess.PIPE) for system in ("celery", "clusterd", "simulation")]
        return [json.loads(each.communicate()[0]) for each in clients]


@pytest.mark.parametrize("name", sorted(path.stem for path in HERE.glob("celery_tasks/*.py")))
def test_attempts_delays_and_outcome_are_those_of_celery(reports, name):
    celery, real, simulated = [report[f"celery_tasks.{name}"] for report in reports]
    delays = [math.ceil(each) for each in celery["asked"]]
    assert real["outcome"] == simulated["outcome"] == celery["outcome"]
    assert len(real["gaps"]) == len(celery["gaps"]) > 0
    assert [math.ceil(round(gap, 3)) for gap in simulated["gaps"]] == delays
    assert all(gap > 0.9 * delay - 0.02 for gap, delay in zip(real["gaps"], delays))
