"""The Python SDK with forks, pickling, threads and proxies, against the cluster that python.sh has started."""

import concurrent.futures
import contextlib
import multiprocessing
import os
import pickle
import select
import socket
import subprocess
import sys
import textwrap
import threading
import time

import clusterd
import pytest
from proxy import Proxy
from support import SLOWNESS, until

FLOW = """
process Child(method: Text) -> Json { retries = 0 }
process Beat() -> Text { retries = 0  heartbeat = 2s }
process Large() -> Text { retries = 0 }
process Raise(kind: Text) -> Text { retries = 1  backoff = 10ms }
workflow Same(n: Number) -> Number { n }
workflow RunChild(method: Text) -> Json { Child(method) }
workflow RunBeat() -> Text { Beat() }
workflow RunLarge() -> Text { Large() }
workflow RunRaise(kind: Text) -> Text { Raise(kind) }
"""
shared = clusterd.Client()


@pytest.fixture(scope="module", autouse=True)
def definitions():
    shared.register(FLOW)


@contextlib.contextmanager
def serving(worker):
    thread = threading.Thread(target=worker.run)
    thread.start()
    try:
        yield
    finally:
        worker.stop()
        worker.stop()
        thread.join()


def ask(n, client=shared):
    return client.run("Same", {"n": n})


def test_forks_and_threads_get_their_own_results():
    assert ask(0) == 0
    with concurrent.futures.ThreadPoolExecutor(3) as threads:
        meanwhile = threads.map(ask, range(100, 160))
        with multiprocessing.get_context("fork").Pool(3) as pool:
            assert pool.map_async(ask, range(60), 1).get(60) == list(range(60))
        assert list(meanwhile) == list(range(100, 160))


def test_a_client_and_its_errors_cross_to_a_spawned_process():
    with multiprocessing.get_context("spawn").Pool(1) as pool:
        assert pool.apply_async(shared.run, ["Same", {"n": 5}]).get(60) == 5
        with pytest.raises(clusterd.APIError, match="Missing") as error:
            pool.apply_async(shared.run, ["Missing"]).get(60)
    assert (error.value.status, error.value.code) == (404, "not_found")
    for error in clusterd.WorkflowError(3, "failed", "why"), clusterd.StepError("a", "KeyError", "'k'", "lines"):
        copy = pickle.loads(pickle.dumps(error))
        assert (type(copy), str(copy), vars(copy)) == (type(error), str(error), vars(error))


def test_a_forked_child_neither_holds_nor_releases_its_parents_lock():
    with shared.lock("forked") as lock:
        child = multiprocessing.get_context("fork").Process(target=lambda: sys.exit(lock.held or lock.release()))
        child.start()
        child.join()
        assert child.exitcode == 0 and lock.held
        with pytest.raises(TimeoutError):
            shared.lock("forked", timeout=0).acquire()


def test_the_children_of_a_step_can_be_terminated(tmp_path):
    (tmp_path / "app.py").write_text(textwrap.dedent("""
        import multiprocessing, time, clusterd
        worker = clusterd.Worker()

        def same():
            return 7

        @worker.process
        def child(method):
            context = multiprocessing.get_context(method)
            sleeper = context.Process(target=time.sleep, args=[600])
            sleeper.start()
            sleeper.terminate()
            sleeper.join()
            with context.Pool(1) as pool:
                return [sleeper.exitcode, pool.apply(same)]

        worker.run()
    """))
    with subprocess.Popen([sys.executable, tmp_path / "app.py"]) as worker:
        try:
            for method in "fork", "spawn":
                assert shared.run("RunChild", {"method": method}, timeout=60 * SLOWNESS) == [-15, 7]
        finally:
            worker.terminate()


def test_exception_groups_and_exits_fail_only_their_call():
    import builtins

    async def fail(kind):
        inner = builtins.ExceptionGroup("inner", [clusterd.NonRetryableError("declined")])
        raise {"group": builtins.ExceptionGroup("outer", [KeyError("k"), inner]), "exit": SystemExit(3)}[kind]

    worker = clusterd.Worker()
    worker.process("Raise")(fail)
    with serving(worker):
        for kind, message, attempts in ("group", "'k'; NonRetryableError: declined", 1), ("exit", "SystemExit: 3", 2):
            with pytest.raises(clusterd.WorkflowError, match=message) as error:
                shared.run("RunRaise", {"kind": kind}, timeout=60 * SLOWNESS)
            assert [call["attempts"] for call in shared.calls(error.value.instance)] == [attempts]


def addresses(count):
    return os.environ["CLUSTERD_URL"].replace("http://", "").split(",")[:count]


def test_a_proxys_errors_end_no_worker_and_lose_no_lock():
    seen = {}

    def interfere(path, body):
        seen[path] = seen.get(path, 0) + 1
        return {1: 502, 2: 504}.get(seen[path])

    with Proxy(interfere, addresses(1)) as proxy:
        worker = clusterd.Worker(proxy.client)
        worker.process("Beat")(lambda: "served")
        with serving(worker), proxy.client.lock("proxied", ttl=6) as lock:
            assert proxy.client.run("RunBeat") == "served"
            until(lambda: any(path.endswith("/renew") and count > 2 for path, count in list(seen.items())))
            assert lock.held


def test_a_load_balancer_that_sends_each_request_to_the_next_node(tmp_path, caplog):
    (tmp_path / "large").write_bytes(bytes(clusterd.client.PART_BYTES + 1))
    with Proxy(lambda *_: None, addresses(3)) as proxy:
        assert proxy.client.upload(tmp_path / "large")["size"] == clusterd.client.PART_BYTES + 1
        worker = clusterd.Worker(proxy.client)
        worker.process("Beat")(lambda: "served")
        with serving(worker):
            assert [shared.run("RunBeat", timeout=30 * SLOWNESS) for _ in range(4)] == ["served"] * 4
    assert "failed" not in caplog.text


def test_a_connection_that_was_closed_while_idle_is_not_used():
    with socket.create_server(("127.0.0.1", 0)) as server:
        node = clusterd.transport.Node(f"127.0.0.1:{server.getsockname()[1]}", None)
        first = node.connect(30)
        with server.accept()[0]:
            node.release(first)
            assert node.connect(30) is first
            node.release(first)
        select.select([first.sock], [], [], 30)
        with contextlib.closing(node.connect(30)) as second:
            assert second is not first


def test_a_failure_without_an_exception_has_no_type_in_its_text():
    assert str(clusterd.StepError("Child", "error", "exit code 3")) == "Child failed: exit code 3"
    assert str(clusterd.StepError("Child", "KeyError", "'a'")) == "Child failed: KeyError: 'a'"


def test_heartbeats_and_results_pass_a_large_result_that_is_slow_to_send():
    uploading, passed = threading.Event(), threading.Event()

    def interfere(path, body):
        if len(body) > 500_000:
            uploading.set()
            passed.wait(60 * SLOWNESS)

    def beat():
        uploading.wait(60 * SLOWNESS)
        time.sleep(3)  # Longer than the process's heartbeat setting.
        return "alive"

    with Proxy(interfere, addresses(1)) as proxy:
        worker = clusterd.Worker(proxy.client)
        worker.process("Beat")(beat)
        worker.process("Large")(lambda: "x" * 900_000)
        with serving(worker):
            beating, large = shared.start("RunBeat"), shared.start("RunLarge")
            try:
                assert shared.wait(beating, 50) == "alive"
            finally:
                passed.set()
            assert len(shared.wait(large, 60)) == 900_000
