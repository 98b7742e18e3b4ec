"""Tests of the Python SDK against the cluster that python.sh has started."""

import asyncio
import datetime
import json
import os
import signal
import socket
import subprocess
import sys
import time
from pathlib import Path

import clusterd
import pytest
from support import SLOWNESS, until

HERE = Path(__file__).parent
STEPS = (HERE / "steps.flow").read_text()
URLS = os.environ["CLUSTERD_URL"].split(",")


def start_worker():
    return subprocess.Popen([sys.executable, HERE / "steps.py"], stdout=subprocess.DEVNULL)


@pytest.fixture(scope="module")
def client(tmp_path_factory):
    script = tmp_path_factory.mktemp("files") / "exists.sh"
    script.write_text('#!/bin/sh\ncat "$1"\n')
    with clusterd.Client() as client:
        client.register((HERE / "client.flow").read_text(), files={"exists.sh": script})
        yield client


def test_a_mistake_in_the_source_has_a_position(client):
    with pytest.raises(clusterd.APIError) as error:
        client.register("\nworkflow W() -> Text { Missing() }")
    assert error.value.problem["diagnostics"][0]["line"] == 2


def test_signal_key_timeout_and_events(client):
    instance = client.start("Answer", key="a key&more")
    assert client.start("Answer", key="a key&more") == instance
    with pytest.raises(TimeoutError):
        client.wait(instance, timeout=0.05)
    client.signal(instance, "an/swer?", "yes\nü")
    assert client.wait(instance) == "yes\nü"
    events = list(client.events(instance))
    assert (events[0]["kind"], events[-1]["result"]) == ("start", "yes\nü")
    assert list(client.events(instance, after=events[0]["seq"])) == events[1:]
    assert next(client.events(after=events[0]["seq"] - 1)) == events[0]


def test_cancel_and_retry(client, tmp_path):
    instance = client.start("Answer")
    client.cancel(instance)
    with pytest.raises(clusterd.WorkflowError) as error:
        client.wait(instance)
    assert error.value.state == client.instance(instance)["state"] == "cancelled"
    with pytest.raises(clusterd.WorkflowError, match="No such file") as error:
        client.run("Check", {"path": str(tmp_path / "late")})
    (tmp_path / "late").write_text("here")
    client.retry(error.value.instance)
    assert client.wait(error.value.instance) == "here"


def test_register_passes_on_warnings(client):
    with pytest.warns(clusterd.DefinitionWarning, match=r"odd.flow:1:\d+: "):
        client.register("workflow Odd(unused: String) -> Number { 1 }", path="odd.flow")


def test_queues_delays_and_control(client):
    first, second = (client.start("Answer", queue="one") for _ in range(2))
    later = client.start("Answer", delay=datetime.timedelta(days=1))
    timed = client.start("Answer", at=datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(days=1))
    assert [client.instance(each)["phase"] for each in (second, later, timed)] == ["queued", "delayed", "delayed"]
    assert [row["id"] for row in client.instances(queue="one")] == [second, first]
    assert [row["id"] for row in client.instances(workflow="Answer", state="running", limit=1)] == [timed]
    client.pause(first)
    assert client.instance(first)["state"] == "paused"
    client.resume(first)
    assert [call["kind"] for call in client.calls(first)] == ["signal"]
    for each in first, second, later, timed:
        client.terminate(each)
    client.delete_instance(first)
    with pytest.raises(clusterd.APIError) as error:
        client.instance(first)
    assert error.value.code == "not_found"


def test_signal_with_start_and_idempotent_signals(client):
    client.register('workflow Two() -> [Text] { a = signal("s") as Text  [a, (signal("s") as Text) after a] }')
    instance = client.start("Two", key="two", signal=clusterd.Signal("s", "a"))
    client.signal(instance, "s", "b", idempotency_key="event 1")
    assert client.wait(instance) == ["a", "b"]
    client.signal(instance, "s", "b", idempotency_key="event 1")  # A new signal would be refused by now.
    assert client.start("Two", key="two") == instance
    assert client.start("Two", key="two", reuse_key=True) != instance
    with pytest.raises(TypeError, match=r"pass clusterd.Key\('two'\)"):
        client.cancel("two")


def test_jobs(client):
    client.run_jobs('job greet { exec = ["echo", "hi"] }')
    assert client.wait_job("greet", timeout=60 * SLOWNESS)["state"] == "completed"
    assert [client.task_logs(each["id"]) for each in client.allocations("greet")] == ["hi\n"]
    client.register('job nap { parameters = {length: Text}  exec = ["sleep", length] }')
    job = client.dispatch_job("nap", {"length": "600"})
    with pytest.raises(TimeoutError):
        client.wait_job(job, timeout=0.05)
    client.run_jobs('job idle { type = service  exec = ["sleep", "600"] }')
    client.scale_job("idle", 2)
    assert [row["count"] for row in client.jobs(name="idle")] == [2]
    for each in job, "idle":
        client.stop_job(each)
        assert client.wait_job(each, timeout=60 * SLOWNESS)["state"] != "completed"


def test_the_async_client(client):
    async def main():
        async with clusterd.AsyncClient() as other:
            instance = await other.start("Answer")
            with pytest.raises(asyncio.TimeoutError):
                await asyncio.wait_for(other.wait(instance), 0.05)
            results = await asyncio.gather(other.wait(instance), other.signal(instance, "an/swer?", "yes"))
            assert results == ["yes", None]
            assert [event async for event in other.events(instance)] == list(client.events(instance))
            assert [row["id"] async for row in other.instances(limit=1)] == [instance]
            assert await other.run("Answer", key="async", signal=clusterd.Signal("an/swer?", "too")) == "too"
            async with other.lock("async") as lock:
                assert lock.held

    asyncio.run(main())
    public = {name for name in vars(clusterd.Client) if not name.startswith("_")}
    assert all(getattr(kind, name).__doc__ for name in public for kind in (clusterd.Client, clusterd.AsyncClient))


def test_keys_and_sql(client):
    key = "odd/ ?#%ü"
    assert client.get(key) is None
    version = client.put(key, b"\xff\0", if_version=0)
    assert client.get(key) == (key, b"\xff\0", version)
    with pytest.raises(clusterd.APIError) as error:
        client.put(key, "other", if_version=0)
    assert error.value.code == "precondition_failed"
    client.put("odd/z", "text")
    assert [entry.value for entry in client.entries("odd/")] == [b"\xff\0", b"text"]
    assert client.sql("SELECT version FROM kv WHERE key = ?1", key) == [{"version": version}]
    client.delete(key, if_version=version)
    assert client.get(key) is None


def test_a_lock_excludes_others_and_notices_its_loss(client):
    with client.lock("a/lock", ttl=3) as lock:
        first = lock.token
        with pytest.raises(TimeoutError):
            client.lock("a/lock", timeout=3.2).acquire()
        assert lock.held
    with client.lock("a/lock", ttl=3) as lock:
        assert lock.token > first
        lease = client.sql("SELECT max(id) AS id FROM lease")[0]["id"]
        client.transport.write("DELETE", f"/v1/leases/{lease}")
        until(lambda: not lock.held)


def test_failover_and_refusals():
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        dead = "http://127.0.0.1:%d" % closed.getsockname()[1]
        assert clusterd.Client(f"{dead}, {os.environ['CLUSTERD_URL']}").sql("SELECT 1 AS n") == [{"n": 1}]
        with pytest.raises(clusterd.UnavailableError):
            clusterd.Client(dead, retry_for=0.05).get("key")
    with pytest.raises(clusterd.APIError) as error:
        clusterd.Client(token="wrong").get("key")
    assert error.value.status == 401


def test_a_permission_error_is_not_retried(client):
    token = client.transport.write("POST", "/v1/tokens", b'{"name":"python","role":"read"}')["token"]
    reader = clusterd.Client(token=token)
    with pytest.raises(clusterd.APIError, match='token "python" has the role read') as error:
        reader.put("key", b"value")
    assert (error.value.status, error.value.code) == (403, "forbidden")
    worker = clusterd.Worker(reader)
    worker.process("Never")(lambda: None)
    with pytest.raises(clusterd.APIError, match="needs work, write or admin"):
        worker.run()


def test_graceful_shutdown_finishes_running_calls(client):
    client.register(STEPS)
    with start_worker() as worker:
        instance = client.start("RunSlow", {"ms": 700})
        until(lambda: client.sql("SELECT 1 FROM pi_call WHERE instance = ?1 AND state = 'running'", instance))
        worker.send_signal(signal.SIGTERM)
        assert worker.wait(30 * SLOWNESS) == 0
    assert client.wait(instance, timeout=30 * SLOWNESS) == f"{instance}/1"


def test_graceful_shutdown_serves_a_call_that_is_on_its_way(client, monkeypatch):
    client.register(STEPS)
    worker = clusterd.Worker(clusterd.Client())
    worker.process("Steady")(lambda ms: "served")
    read_json = clusterd.transport.read_json

    def stop_before_the_call_arrives(response):
        body = read_json(response)
        if body.get("calls"):
            worker.stop()
            time.sleep(0.3)
        return body

    monkeypatch.setattr(clusterd.transport, "read_json", stop_before_the_call_arrives)
    instance = client.start("RunSteady", {"ms": 0})
    worker.run()
    assert client.wait(instance, timeout=30 * SLOWNESS) == "served"


def test_client_and_worker_follow_the_leader(client, tmp_path, monkeypatch):
    urls = {clusterd.Client(url).transport.request("GET", "/v1/status")["node"]: url for url in URLS}
    client.register(STEPS)
    monkeypatch.setenv("RETURNED_FILE", str(tmp_path / "returned"))
    with socket.create_server(("127.0.0.1", 0)) as silent:
        monkeypatch.setenv("CLUSTERD_URL", ",".join([URLS[1], "127.0.0.1:%d" % silent.getsockname()[1], *URLS[::2]]))
        with clusterd.Client() as moving, start_worker() as worker:
            try:
                blocked = moving.start("RunBlock", {"marker": str(tmp_path / "marker")})
                until((tmp_path / "marker").exists)
                calls = "SELECT node, attempts FROM pi_call WHERE instance = ?1 AND state = 'running'"

                def is_at(name):
                    assert moving.run("Doubles", {"ns": list(range(20))}) == list(range(0, 40, 2))
                    rows = moving.sql(calls, blocked)
                    return moving.transport.node.url == urls[name] and rows == [{"node": name, "attempts": 1}]

                for name in reversed(list(urls)[::2]):
                    client.transport.write("POST", "/v1/cluster/transfer", json.dumps({"member": name}).encode())
                    until(lambda: is_at(name))
                worker.send_signal(signal.SIGUSR2)
                until((tmp_path / "returned").exists)
                until(lambda: moving.sql(calls, blocked) == [{"node": name, "attempts": 1}])
                assert (tmp_path / "marker").read_text() == "started"
                moving.cancel(blocked)
                until(lambda: (tmp_path / "marker").read_text() == "cancelled")
            finally:
                worker.terminate()


@pytest.fixture(scope="module", params=["worker", "pool"])
def mode(request, client):
    if request.param == "pool":
        command = json.dumps([sys.executable, str(HERE / "steps.py")])
        settings = f'pool = {command}  env = {{PYTHONPATH: "{os.environ["PYTHONPATH"]}"}}  retries ='
        client.register(STEPS.replace("retries =", settings))
        yield request.param
    else:
        client.register(STEPS)
        with start_worker() as worker:
            yield request.param
            worker.kill()


def test_many_calls(client, mode):
    assert client.run("Doubles", {"ns": list(range(100))}) == list(range(0, 200, 2))


def test_retries_and_non_retryable_errors(client, mode):
    assert client.run("RunFlaky") == 2
    with pytest.raises(clusterd.WorkflowError, match="no . way") as error:
        client.run("RunFatal")
    assert client.sql("SELECT attempts FROM pi_call WHERE instance = ?1", error.value.instance) == [{"attempts": 1}]


def test_heartbeats_keep_a_slow_call_alive(client, mode):
    instance = client.start("RunSlower")
    assert client.wait(instance) == f"{instance}/1"


def test_cancellation_reaches_the_function(client, mode, tmp_path):
    marker = tmp_path / "marker"
    instance = client.start("RunBlock", {"marker": str(marker)})
    until(marker.exists)
    client.cancel(instance)
    until(lambda: marker.read_text() == "cancelled")


def test_a_bad_result_fails_only_its_own_call(client, mode):
    good = client.start("RunSteady", {"ms": 300})
    for instance in [client.start("RunBad", {"kind": kind}) for kind in ("nan", "nul", "huge")]:
        with pytest.raises(clusterd.WorkflowError):
            client.wait(instance, timeout=60 * SLOWNESS)
    assert client.wait(good) == f"{good}/1"


def test_files(client, mode, tmp_path):
    (tmp_path / "in.txt").write_text("abc" * 6_000_000)
    result = client.run("RunUpper", {"file": client.upload(tmp_path / "in.txt")})
    assert client.upload("/dev/null")["size"] == 0
    assert result["name"] == "upper.txt"
    assert client.download(result, tmp_path / "out.txt").read_text() == "ABC" * 6_000_000
