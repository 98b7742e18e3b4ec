"""A client that was written for release 0.3. It needs the worker of functions.py."""

import asyncio
import pathlib
import tempfile

import clusterd
from clusterd import Key, Signal

client = clusterd.Client()
client.register('workflow PyGreet(name: Text) -> Text { f"hello, {name}" }')
assert client.run("PyGreet", {"name": "Ada"}) == "hello, Ada"
assert asyncio.run(clusterd.AsyncClient().run("PyGreet", {"name": "Bo"})) == "hello, Bo"

first = client.start("PyChild", {"n": 1}, key="python client", queue="python", priority=1)
second = client.start("PyChild", {"n": 2}, key="python signal", queue="python", signal=Signal("add", 2))
assert [row["id"] for row in client.instances(queue="python")] == [second, first]
assert client.instance(second)["phase"] == "queued"
client.pause(first)
client.signal(Key("python client"), "add", 2, idempotency_key="python")
client.resume(first)
assert [client.wait(first), client.wait(second, 60, type=int)] == [3, 4]
assert [call["process"] for call in client.calls(first)] == ["add"]
assert [event["kind"] for event in client.events(first)][-1] == "result"
assert client.published(Key("PyOperations")) == {"progress": {"at": "2020-02-29"}}
assert client.workers()
client.delete_instance(first)
try:
    client.instance(first)
    raise AssertionError("the instance was not deleted")
except clusterd.APIError as error:
    assert error.status == 404

delayed = client.start("PyChild", {"n": 1}, delay=3600)
client.cancel(delayed)
for instance, state in (delayed, "cancelled"), (client.start("PyBroken"), "failed"):
    try:
        client.wait(instance)
        raise AssertionError(f"workflow {instance} completed")
    except clusterd.WorkflowError as error:
        assert error.state == state

version = client.put("python/a//b", b"\0\xff", if_version=0)
assert client.get("python/a//b") == ("python/a//b", b"\0\xff", version)
assert [entry.key for entry in client.entries("python/")] == ["python/a//b"]
client.delete("python/a//b", if_version=version)
assert client.sql("SELECT count(*) + ? AS n FROM kv WHERE key = ?", 1, "python/a//b") == [{"n": 1}]
with client.lock("python", ttl=30) as lock:
    assert lock.held and lock.token > 0
assert client.wait_job(client.dispatch_job("finished"))["state"] == "completed"
with tempfile.TemporaryDirectory() as directory:
    copy = client.download(client.upload(__file__), f"{directory}/copy")
    assert copy.read_bytes() == pathlib.Path(__file__).read_bytes()
