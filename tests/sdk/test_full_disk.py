"""A backlog fills a small disk. The node refuses more, stays up, and lets the backlog be drained or cancelled."""

from __future__ import annotations

import shutil
import subprocess
import time
from pathlib import Path
from typing import Callable, Iterator

import pytest

import clusterd
from clusterd.testing import Node
from clusterd.transport import encode

worker = clusterd.Worker(concurrency=8)


@worker.task
def render(text: str) -> str:
    return text


def until(condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.05)


@pytest.fixture
def node(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Node]:
    if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=200m", "none", tmp_path], capture_output=True).returncode:
        pytest.skip("no right to mount a small disk")
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    try:
        with Node("--election-timeout", "2s") as started:
            yield started
            assert "the node is down" not in (started.directory.parent / "log").read_text()
    finally:
        subprocess.run(["umount", "-l", tmp_path], check=True)


def test_a_backlog_that_fills_the_disk(node: Node) -> None:
    client, impatient = node.client, clusterd.Client(data_dir=node.directory, retry_for=0)
    worker.register()
    ids: list[int] = []
    with pytest.raises(clusterd.UnavailableError, match="disk is nearly full.*retention_count.*no node is available"):
        for _ in range(1000):
            ids += impatient.start_many(render, [{"text": "a" * 20_000}] * 20)
    for instance in ids[:110]:
        client.cancel(instance)

    node.serve(worker)  # Its results need more space than is left.
    until(lambda: "disk" in client.waiting(ids[-1])[0]["message"])
    assert shutil.disk_usage(node.directory).free > 0
    with pytest.raises(clusterd.UnavailableError, match="retention_count"):
        impatient.cancel(ids[-1])
    client.transport.write("PUT", "/v1/settings/retention_count", encode({"value": "10"}))
    until(lambda: client.count(state="running") == 0)
    assert client.run(render, "again") == "again"
