"""Worker.replay runs a function against the journal of an instance, from the cluster or from a file."""

import datetime
import os
import subprocess
import sys
import traceback

import clusterd
import pytest
from clusterd import watchdog
from clusterd.testing import Node
from support import until

worker = clusterd.Worker()
steps, watched = [], []


class Refused(Exception):
    pass


@worker.workflow
async def order(ctx: clusterd.Context, amount: int, approved: bool = True) -> datetime.date:
    watched.append(any(watch.halt.__self__.instance == ctx.instance for watch in list(watchdog._watched.values())))
    charged = await ctx.run("charge", lambda: steps.append(amount) or amount)
    if not approved:
        await ctx.signal("approve")
    if charged > 100:
        raise Refused(charged)
    return datetime.date(2027, 1, charged)


@pytest.fixture(scope="module")
def node():
    with Node() as started:
        started.serve(worker)
        yield started


def export(node, instance, path):
    command = [os.environ["CLUSTERCTL_PROGRAM"], "--data-dir", node.directory, "workflow", "journal", str(instance)]
    path.write_bytes(subprocess.run(command, check=True, capture_output=True).stdout)
    return path


def test_it_returns_the_result_without_steps_or_a_time_limit(node):
    started = node.client.start(order, 5)
    node.client.wait(started)
    assert watched[-1]
    steps.clear()
    assert worker.replay(started) == datetime.date(2027, 1, 5)
    assert steps == [] and not watched[-1]


def test_it_raises_the_original_exception_also_from_a_file(node, tmp_path):
    started = node.client.start(order, 500)
    with pytest.raises(clusterd.WorkflowError):
        node.client.wait(started)
    file = export(node, started, tmp_path / "order.json")
    for source in started, file:
        with pytest.raises(Refused) as raised:
            worker.replay(source)
        assert raised.value.args == (500,)
        assert traceback.extract_tb(raised.tb)[-1].line == "raise Refused(charged)"
    alone = {name: value for name, value in os.environ.items() if not name.startswith("CLUSTERD_")}
    ran = subprocess.run([sys.executable, "-m", "clusterd", "replay", __file__, file], env=alone, capture_output=True)
    assert ran.returncode == 1 and b"Refused: 500" in ran.stderr


def test_it_says_where_a_function_waits_or_differs(node, tmp_path):
    started = node.client.start(order, 7, False)
    until(lambda: b'"approve"' in export(node, started, tmp_path / "waiting.json").read_bytes())
    with pytest.raises(clusterd.ReplayError, match=r"test_replay.py:\d+ for: signal approve") as raised:
        worker.replay(started)
    assert raised.value.waits
    changed = clusterd.Worker()

    @changed.workflow(name="Order")
    async def other(ctx: clusterd.Context, amount: int, approved: bool = True) -> None:
        await ctx.run("refund", lambda: steps.append("refund"))

    with pytest.raises(clusterd.ReplayError, match="charge.*refund") as raised:
        changed.replay(tmp_path / "waiting.json")
    assert not raised.value.waits and "refund" not in steps


def test_another_file_is_refused(tmp_path):
    for text in "[]", "not JSON":
        (tmp_path / "other").write_text(text)
        with pytest.raises(clusterd.Error, match="is not the output of"):
            worker.replay(tmp_path / "other")
