"""A backlog fills a small disk. The node refuses more, stays up, and lets the backlog be drained or cancelled."""

import contextlib
import os
import shutil
import signal
import sqlite3
import subprocess
import time
from pathlib import Path
from typing import Callable, Iterator

import pytest

import clusterd
from clusterd.testing import Node
from clusterd.json_text import encode
from support import SLOWNESS

worker = clusterd.Worker(concurrency=64)


@worker.task
def render(text: str) -> str:
    return text


def until(condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + 120 * SLOWNESS
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.05)


def fill(node: Node, free: int) -> None:
    node.client.count()  # A query makes the node write its catalog first.
    pid = int((node.directory / "lock").read_text())
    os.kill(pid, signal.SIGSTOP)  # It must not measure a disk that is half filled.
    try:
        with open(node.directory.parent / "filler", "wb", buffering=0) as filler:
            while (excess := shutil.disk_usage(node.directory).free - free) > 0:  # Its last write may still end.
                filler.write(bytes(min(excess, 1 << 20)))
    finally:
        os.kill(pid, signal.SIGCONT)
    until(lambda: "rejecting new work" in (node.directory.parent / "log").read_text())


@pytest.fixture
def node(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Node]:
    if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=200m", "none", tmp_path], capture_output=True).returncode:
        pytest.skip("no right to mount a small disk")
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    try:
        with Node("--election-timeout", "2s", *getattr(request, "param", ())) as started:
            yield started
            assert "the node is down" not in (started.directory.parent / "log").read_text()
    finally:
        subprocess.run(["umount", "-l", tmp_path], check=True)


def test_a_backlog_that_fills_the_disk(node: Node) -> None:
    client, impatient = node.client, clusterd.Client(data_dir=node.directory, retry_for=0)
    worker.register()
    ids = client.start_many(render, [{"text": "a"}] * 110)  # These are cancelled, so that all large ones stay.
    with pytest.raises(clusterd.UnavailableError, match="disk is nearly full.*retention_count.*no node is available"):
        for _ in range(1000):
            ids += impatient.start_many(render, [{"text": "a" * 100_000}] * 4)
    for instance in ids[:110]:
        client.cancel(instance)

    node.serve(worker)  # Its results need more space than is left.
    until(lambda: "disk" in client.waiting(ids[-1])[0]["message"])
    until(lambda: shutil.disk_usage(node.directory).free < 2 << 20)
    impatient.cancel(ids[-1])
    client.transport.write("PUT", "/v1/settings/retention_count", encode({"value": "10"}))
    until(lambda: client.count(state="running") == 0)
    assert client.run(render, "again") == "again"


def test_results_leave_room_while_a_reader_blocks_checkpoints(node: Node) -> None:
    impatient, catalog = clusterd.Client(data_dir=node.directory, retry_for=0), node.directory / "catalog.db"
    worker.register()
    ids = []
    with contextlib.closing(sqlite3.connect(f"file:{catalog}?mode=ro", uri=True)) as reader:
        reader.execute("BEGIN")
        reader.execute("SELECT count(*) FROM sqlite_schema").fetchall()
        with pytest.raises(clusterd.UnavailableError, match="disk is nearly full"):
            for _ in range(1000):
                ids += impatient.start_many(render, [{"text": "a" * 100_000}] * 4)
        node.serve(worker)
        until(lambda: node.client.count(state="completed") > 0)
        until(lambda: "disk" in node.client.waiting(ids[-1])[0]["message"])
    until(lambda: shutil.disk_usage(node.directory).free < 2 << 20)  # The checkpoint has taken its share.
    impatient.cancel(ids[-1])
    assert 0 < node.client.count(state="completed") < len(ids) - 1


@pytest.mark.parametrize("free_mib", [24, 3])
def test_work_that_fits_goes_on(node: Node, free_mib: int) -> None:
    client, impatient = node.client, clusterd.Client(data_dir=node.directory, retry_for=0)
    worker.register()
    client.transport.write("PUT", "/v1/settings/problem_after", encode({"value": "100ms"}))
    ids = client.start_many(render, [{"text": "a"}] * 400)
    fill(node, free_mib << 20)
    for instance in ids[:200]:
        impatient.cancel(instance)
    node.serve(worker)
    until(lambda: client.count(state="completed") == 200)
    until(lambda: "data directory is nearly full" in str(client.sql("SELECT cause FROM problem")))


@pytest.mark.parametrize("size", [500, 20_000])
def test_a_backlog_that_fills_the_disk_can_be_cancelled(node: Node, size: int) -> None:
    impatient = clusterd.Client(data_dir=node.directory, retry_for=0)
    worker.register()
    ids = [each for _ in range(40) for each in node.client.start_many(render, [{"text": "a" * size}] * 20)]
    fill(node, 16 << 20)
    for instance in ids:
        impatient.cancel(instance)
    until(lambda: node.client.count(state="cancelled") == len(ids))


def test_the_last_space_is_kept_for_deleting(node: Node) -> None:
    worker.register()
    ids = node.client.start_many(render, [{"text": "a"}] * 111)
    for instance in ids[:110]:
        node.client.cancel(instance)
    fill(node, 300 << 10)
    with pytest.raises(clusterd.UnavailableError, match="retention_count"):
        clusterd.Client(data_dir=node.directory, retry_for=0).cancel(ids[-1])


@pytest.mark.parametrize("node", [["--fill-disk=true"]], indirect=True)
def test_an_option_gives_up_the_last_space(node: Node) -> None:
    worker.register()
    ids = node.client.start_many(render, [{"text": "a"}] * 111)
    for instance in ids[:110]:
        node.client.cancel(instance)
    fill(node, 300 << 10)
    clusterd.Client(data_dir=node.directory, retry_for=0).cancel(ids[-1])
    assert node.client.count(state="cancelled") == 111
