"""Encrypted and large values. encoded_values.sh runs this file, with encoded_values.js as the other SDK."""

import base64
import contextlib
import hashlib
import json
import os
import re
import subprocess
import sys
import urllib.error
import urllib.request
from pathlib import Path
from typing import Any, Iterator

import clusterd
import pytest
from clusterd.coding import Coder
from clusterd.encryption import Encryption
from clusterd.testing import Node, Simulation
from support import SLOWNESS, until

OLD, NEW = (base64.b64encode(bytes([number]) * 32).decode() for number in (1, 2))
LARGE = 70000  # Repetitions of 16 bytes that exceed value_max.
IS_LONG = "LONG" in os.environ
PATIENCE = 120 * SLOWNESS
worker = clusterd.Worker(cache=0)


@worker.task(retries=0, backoff=0.05, backoff_max=0.05)
def py_echo(text: str) -> str:
    clusterd.current_call().logger.info("got %s", text[:20])
    clusterd.current_call().stream("out").write(text[:20])
    return text


@worker.workflow
async def py_child(ctx: clusterd.Context) -> Any:
    request = await ctx.request("ask")
    request.reply(request.value)
    return await ctx.signal("go")


@worker.workflow
async def py_tour(ctx: clusterd.Context, text: str, again: bool = True) -> Any:
    if again:
        await ctx.restart(text, False)
    child = ctx.start(py_child)
    asked = await child.ask("ask", await ctx.call(py_echo, text))
    await child.signal("go", await ctx.run("copy", lambda: asked, concurrency=1, limit_by=text[:20]))
    ctx.publish("state", await child)
    ctx.stream("out").write(text[:20])
    refused = await ctx.request("ask")
    refused.refuse(refused.value[:20], {"text": refused.value[:20]})
    request = await ctx.request("ask")
    request.reply(request.value)
    return await ctx.signal("go")


@worker.workflow
async def py_fail(ctx: clusterd.Context, text: str) -> None:
    def fail() -> None:
        raise clusterd.NonRetryableError(text, details={"text": text * 700}) from ValueError(text)

    await ctx.run("fail", fail)


@worker.workflow
async def py_keep(ctx: clusterd.Context, value: Any) -> Any:
    return [await ctx.run("copy", lambda: value), await ctx.signal("go")]


@worker.task
def py_write(value: Any) -> Any:
    clusterd.current_call().stream("out").write(value)
    return value


@worker.workflow
async def py_talk(ctx: clusterd.Context, fails: bool = False) -> None:
    ctx.stream("out").write("one")
    if fails:
        ctx.stream("out").write("two")
        raise ValueError("failed")
    ctx.stream("out").close()
    await ctx.run("first", lambda: 1)
    await ctx.run("second", lambda: 2)


@worker.task(backoff=0.05, backoff_max=0.05, schedule="0 0 29 2 *")
def py_bare() -> int:
    return 1


@worker.workflow
async def py_parent(ctx: clusterd.Context) -> int:
    await ctx.call(py_bare)
    return await ctx.start(py_bare)


def connect(node: Node, *keys: str) -> clusterd.Client:
    return clusterd.Client(data_dir=node.directory, codec=Encryption(*keys) if keys else None)


def environment(node: Node, *keys: str, token: str = "") -> dict[str, str]:
    url, own = ((node.directory / name).read_text().split()[0] for name in ("http-endpoint", "token"))
    return {**os.environ, "CLUSTERD_URL": url, "CLUSTERD_TOKEN": token or own, "KEYS": ",".join(keys)}


def clusterctl(node: Node, *words: str) -> str:
    command = [os.environ["CLUSTERCTL"], "--data-dir", str(node.directory), *words]
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


@contextlib.contextmanager
def serving(node: Node, prefix: str, *keys: str, token: str = "") -> Iterator[None]:
    command = ["node", os.environ["PROGRAM"], "worker"] if prefix == "Js" else [sys.executable, __file__]
    with subprocess.Popen(command, env=environment(node, *keys, token=token)) as process:
        try:
            until(lambda: any(each["pid"] == process.pid for each in node.client.workers()))
            yield
        finally:
            process.terminate()


def tour(client: clusterd.Client, prefix: str, size: int) -> None:
    """Sends a value along every path. encoded_values.js does the same as a client."""
    text = "secret-tour-text" * size
    instance = client.start(f"{prefix}Tour", {"text": text})
    until(lambda: client.published(instance))
    with pytest.raises(clusterd.RequestError) as refused:
        client.request(instance, "ask", text, timeout=PATIENCE)
    assert (refused.value.message, refused.value.details) == (text[:20], {"text": text[:20]})
    assert client.request(instance, "ask", text, timeout=PATIENCE) == text
    assert client.published(instance) == {"state": text}
    client.signal(instance, "go", text)
    assert client.wait(instance, PATIENCE) == text
    assert [chunk.value for chunk in client.stream(instance, "out")][-1] == text[:20]
    large, small = client.start_many(f"{prefix}Echo", [{"text": text}, {"text": text[:20]}])
    assert client.wait(large, PATIENCE) == client.wait(client.fork(large), PATIENCE) == text
    client.wait(small, PATIENCE)
    assert [(call["args"], call["result"]) for call in client.calls(small)] == [({"text": text[:20]}, text[:20])]
    with pytest.raises(clusterd.WorkflowError) as failed:
        client.run(f"{prefix}Fail", {"text": text[:17]}, timeout=PATIENCE)
    cause: Any = failed.value.__cause__
    assert text[:17] in str(failed.value) and cause.message == cause.__cause__.message == text[:17]
    assert cause.details["text"].startswith(text[:17] * 700)
    odd = {"$encoded": "AAAAAAAA"}
    signal = clusterd.Signal("go", odd)
    assert client.run(
        f"{prefix}Keep", {"value": odd}, key=f"odd-{instance}", signal=signal, timeout=60 * SLOWNESS
    ) == [odd, odd]


def files_with_secrets(*directories: Path) -> list[Path]:
    paths = [path for directory in directories for path in directory.rglob("*") if path.is_file()]
    assert len(paths) > 3
    return [path for path in paths if b"secret-tour" in path.read_bytes()]


def is_blocked(client: clusterd.Client, instance: int) -> bool:
    return any(re.search("lacks the key.*workflow terminate", each["message"]) for each in client.waiting(instance))


def stored_files(node: Node) -> set[str]:
    return {path.name for path in node.directory.rglob("?" * 64)}


@pytest.mark.parametrize("size", [LARGE if IS_LONG else 2])
@pytest.mark.parametrize("keys", [(NEW,), *[()] * IS_LONG], ids=lambda keys: "codec" if keys else "plain")
def test_each_sdk_reads_the_others_values_and_the_cluster_has_none(
    keys: tuple[str, ...], size: int, tmp_path: Path
) -> None:
    with Node() as node, serving(node, "Py", *keys), serving(node, "Js", *keys):
        client = connect(node, *keys)
        command = ["node", os.environ["PROGRAM"], "client", "Py", str(size)]
        with subprocess.Popen(command, env=environment(node, *keys)) as other:
            try:
                tour(client, "Js", size)
                assert other.wait(PATIENCE) == 0
            finally:
                other.kill()
        large = "secret-tour-text" * LARGE
        assert client.run("JsEcho", {"text": large}, timeout=PATIENCE) == large
        client.schedule("often", "@every 1s", py_echo, "secret-tour-scheduled")
        until(lambda: any(row["result"] == "secret-tour-scheduled" for row in client.instances(workflow="PyEcho")))
        client.unschedule("often")
        clusterctl(node, "snapshot", "save", str(tmp_path / "backup"))
        assert (tmp_path / "backup").exists()
        assert bool(files_with_secrets(node.directory.parent, tmp_path)) == (not keys)


@pytest.mark.parametrize("prefix", ["Py", "Js"])
def test_a_signal_that_cannot_be_decoded_does_not_block_a_cancellation(prefix: str, caplog: Any) -> None:
    with Node() as node, serving(node, prefix, NEW):
        old, client = connect(node, OLD), connect(node, NEW)
        for is_paused in False, True:  # With a pause, the cancellation comes before a worker has tried the signal.
            instance = client.start(f"{prefix}Keep", {"value": "plain"})
            until(lambda: len(list(client.calls(instance))) == 2)
            if is_paused:
                client.pause(instance)
            for _ in range(2):
                old.signal(instance, "go", "old")
            until(lambda: is_paused or is_blocked(client, instance))
            client.cancel(instance)
            until(lambda: client.instance(instance)["state"] == "cancelled")
            kinds = [event["kind"] for event in client.history(instance)]
            assert (kinds.count("signal_warning"), kinds.count("cancel_raised")) == (2, 1)
            assert clusterctl(node, "workflow", "show", str(instance)).count("dropped a signal") == 2
        assert "which the cancellation drops" in caplog.text


@pytest.mark.parametrize("prefix", ["Py", "Js"])
def test_a_worker_without_the_key_drops_nothing_and_old_values_decode(prefix: str) -> None:
    with Node() as node:
        old = connect(node, OLD)
        with serving(node, prefix, NEW):
            waiting = node.client.start(f"{prefix}Keep", {"value": "plain"})
            until(lambda: len(list(old.calls(waiting))) == 2)
            old.signal(waiting, "go", "old")
            until(lambda: is_blocked(old, waiting))
            bare, parent = old.start(f"{prefix}Bare"), old.start(f"{prefix}Parent")
            until(lambda: is_blocked(old, parent) and any(call["attempts"] > 1 for call in old.calls(bare)))
            old.schedule("often", "@every 1s", f"{prefix}Talk")
            until(lambda: any(is_blocked(old, row["id"]) for row in old.instances(workflow=f"{prefix}Talk")))
            old.unschedule("often")
            task = old.start(f"{prefix}Echo", {"text": "old"})
            until(lambda: any(call["attempts"] > 3 for call in old.calls(task)))  # It has no retries.
            cause = "SELECT cause FROM problem WHERE kind = 'workflow_blocked' AND subject = ?1"
            assert "1 instance is blocked: Unreadable" in until(lambda: old.sql(cause, f"{prefix}Echo"))[0]["cause"]
        with serving(node, prefix, NEW, OLD):
            client = connect(node, NEW, OLD)
            assert (client.wait(waiting, PATIENCE), client.wait(task, PATIENCE)) == (["plain", "old"], "old")
            assert (client.wait(bare, PATIENCE), client.wait(parent, PATIENCE)) == (1, 1)
        rows = [*node.client.instances(workflow=f"{prefix}Bare"), next(iter(node.client.calls(parent)))]
        assert [list(row["args"]) for row in rows] == [["$codec"]] * 3
        assert node.client.sql(f"SELECT 1 FROM process WHERE name = '{prefix}Bare.schedule' AND source LIKE '%$codec%'")
        assert client.instance(bare)["args"] == {}
        with pytest.raises(clusterd.UnreadableValueError, match="no codec"):
            node.client.wait(task)
        assert list(node.client.instance(task)["result"]) == ["$encoded"]


@pytest.mark.parametrize("prefix, before", [("Js", (OLD,)), *[("Js", ()), ("Py", ()), ("Py", (OLD,))] * IS_LONG])
def test_another_key_repeats_no_chunk_of_a_function(prefix: str, before: tuple[str, ...]) -> None:
    with Node() as node:
        client = connect(node, NEW, OLD)
        with serving(node, prefix, *before):
            done, failed = (node.client.start(f"{prefix}Talk", {"fails": fails}) for fails in (False, True))
            client.wait(done, PATIENCE)
            written = [chunk.value for chunk in client.stream(failed, "out")]
        with serving(node, prefix, NEW, OLD):
            client.retry(failed)
            assert [chunk.value for chunk in client.stream(failed, "out")] == written == ["one", "two"]
            client.wait(fork := client.fork(done, from_ref=2), 30)
            assert [chunk.value for chunk in client.stream(fork, "out")] == ["one"]


def test_a_reference_counts_in_any_spelling_and_other_hashes_stay_private() -> None:
    def check(instance: int, column: str, table: str = "pi_instance", owner: str = "id") -> None:
        stored = node.client.sql(f"SELECT CAST({column} AS TEXT) AS text FROM {table} WHERE {owner} = ?1", instance)
        assert re.findall(r'(?<="sha256:)\w+', stored[-1]["text"]) == sorted(hashes)
        assert private[:32] not in stored[-1]["text"]

    with Node() as node, serving(node, "Py", NEW), serving(node, "Js", NEW):
        url, client = environment(node)["CLUSTERD_URL"], connect(node, NEW)
        hashes = [node.client.transport.request("POST", "/v1/files", bytes([each]))["sha256"] for each in range(4)]
        private = hashes[0][:20] + "0" * 44
        value = [f"sha256:{hashes[0]}", {"SHA256": hashes[1].upper()}, json.dumps({"sha256": hashes[2]}, indent=1),
                 f"\\u0022sha256\\u0022:\\n{hashes[3]}", f"sha256={private}"]
        token = clusterctl(node, "token", "create", "app", "--role", "app", "--workflows", "PyKeep").split()[0]
        many = [f"sha256:{number:03x}{number:061d}" for number in range(20000)]
        started = [
            clusterd.Client(url, token, codec=Encryption(NEW)).start(py_keep, value, delay=3600, release_files=True),
            node.client.start(py_keep, [many, value], delay=3600, release_files=True),
        ]
        for size, keys in (0, [NEW]), (2 << 20, []):
            command = ["node", os.environ["PROGRAM"], "refer", json.dumps(value), str(size)]
            started.append(int(subprocess.check_output(command, env=environment(node, *keys))))
        assert [row["instance"] for row in node.client.sql("SELECT instance FROM file_release")] == started
        for instance in started:
            check(instance, "args")
        for prefix in "Py", "Js":
            assert client.wait(instance := client.start(f"{prefix}Write", {"value": value}), PATIENCE) == value
            check(instance, "result")
            check(instance, "chunks", "stream_chunk", "instance")

        client.schedule("yearly", "@yearly", py_write, value)
        check(1, "source", "process", "name = 'yearly' AND version")
        path, body = "/v1/workflows/PyKeep/start", json.dumps({"value": value}).encode()
        in_outbox = Coder(Encryption(NEW)).seal_request(path, body)
        assert client._coder.seal_request(path, in_outbox, is_wrapped=True) == client._coder.seal_request(path, body)
        with pytest.warns(RuntimeWarning, match="cannot decrypt"):
            node.client._coder.seal_request(path, in_outbox, is_wrapped=True)


@pytest.mark.parametrize("has_link, size, keys, fails", [
    (True, 16 * LARGE, (), True), (False, 16 * LARGE, (), False), (True, 20000, (), False),
    (True, 16 * LARGE, (NEW,), False)])
def test_a_link_never_moves_to_a_plain_file(has_link: bool, size: int, keys: tuple[str, ...], fails: bool) -> None:
    start = "import clusterd, sys; from clusterd.encryption import Encryption; _, text, size, *keys = sys.argv;" \
        "clusterd.Client(codec=Encryption(*keys) if keys else None).start('PyKeep', {'value': [text, 'x' * int(size)]})"
    with Node() as node, serving(node, "Py", *keys):
        node.client.register("workflow Hook(request: Json) -> Json { request }")
        text = node.client.start_link("Hook") if has_link else "cdl_ is the prefix"
        for command in ([sys.executable, "-c", start, text, str(size), *keys],
                        ["node", os.environ["PROGRAM"], "refer", json.dumps(text), str(size)]):
            said = subprocess.run(command, env=environment(node, *keys), capture_output=True, text=True)
            assert (said.returncode != 0) == fails, said.stderr
            assert ("a read token could use the link" in said.stderr) == fails
            assert text not in said.stderr


def test_a_plain_value_with_the_reserved_member_stays_as_it_is(tmp_path: Path) -> None:
    plain = [{"$encoded": each} for each in (True, None, "text", "not base64!!", [], [1, 2], {"name": "plain"})]
    plain.append({"$encoded": [1], "more": 2})
    with Node() as node, serving(node, "Js"):
        node.client.register("workflow Flow(value: Json) -> Json { value }")
        for number, value in enumerate(plain):
            (tmp_path / "args").write_text(json.dumps({"value": value}))
            clusterctl(node, "workflow", "start", "JsKeep", f"--args={tmp_path}/args", "--key", f"plain-{number}")
            clusterctl(node, "workflow", "signal", f"plain-{number}", "go", json.dumps(value))
            assert node.client.wait(clusterd.Key(f"plain-{number}"), PATIENCE) == [value, value]
            assert node.client.run("Flow", {"value": value}, timeout=PATIENCE) == value


def test_long_scoped_tokens_reach_the_files_of_their_values_alone() -> None:
    with Node() as node:
        def token(name: str, role: str, scope: str) -> str:
            return clusterctl(node, "token", "create", name, "--role", role, "--workflows", scope).split()[0]

        url = environment(node)["CLUSTERD_URL"]
        app, other = (clusterd.Client(url, token(*each)) for each in [("a", "app", "PyEcho"), ("b", "app", "Other")])
        with serving(node, "Py"):
            pass
        with serving(node, "Py", token=token("w", "work", "Py*")):
            instance = app.start(py_echo, "x" * (2 << 20))
            assert app.wait(instance, PATIENCE) == "x" * (2 << 20)
        with pytest.raises(clusterd.UnreadableValueError):
            other._coder.unwrap(app.instance(instance)["result"])


def test_long_limits_comparisons_and_what_cannot_take_an_encoded_value(tmp_path: Path) -> None:
    with Node(codec=Encryption(NEW)) as node:
        node.serve(worker)
        client, plain = node.client, connect(node)
        assert client.start(py_keep, 1, key="once") == client.start(py_keep, 1, key="once")
        with pytest.raises(clusterd.APIError, match="other arguments"):
            client.start(py_keep, 2, key="once")
        with pytest.raises(clusterd.APIError, match="no parameter"):
            client.start("PyEcho", {"txet": ""})

        (tmp_path / "file").write_bytes(b"content")
        file = client.upload(tmp_path / "file")
        stored = plain.instance(client.start(py_keep, [file]))["args"]["value"]
        assert stored["files"] == [{**file, "name": "file"}]

        client.register("workflow Flow(value: Json) -> Json { value }")
        with pytest.raises(clusterd.APIError, match="a .flow file cannot read it"):
            client.start("Flow", {"value": 1})
        request = urllib.request.Request(client.link(clusterd.Key("once"), signal="go"), b'{"$encoded": "AAAAAAAA"}')
        with pytest.raises(urllib.error.HTTPError, match="400"):
            urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request)

        before = stored_files(node)
        with pytest.raises(ValueError, match="the limit is 64 MiB"):
            client.start("PyKeep", {"value": "x" * (65 << 20)})
        clusterctl(node, "setting", "set", "value_max", str(4 << 20))
        assert plain.run("Flow", {"value": "x" * (2 << 20)}) == "x" * (2 << 20)
        assert stored_files(node) == before
        large = "x" * ((64 << 20) - 2)
        instance = plain.start("PyEcho", {"text": large}, delay=3600)
        assert stored_files(node) - before == {hashlib.sha256(f'"{large}"'.encode()).hexdigest()}
        assert plain._coder.unwrap(plain.instance(instance)["args"]["text"]) == large


def test_a_changed_value_is_refused_and_a_simulation_takes_large_values() -> None:
    data = Encryption(NEW).encode(b"value")
    with pytest.raises(ValueError, match="has been changed"):
        Encryption(NEW).decode(data[:-1] + bytes([data[-1] ^ 1]))
    with pytest.raises(ValueError, match="32 bytes"):
        Encryption(b"short")
    assert Simulation().run(py_echo, "x" * (2 << 20)) == "x" * (2 << 20)


if __name__ == "__main__":
    given = os.environ["KEYS"]
    worker._client = clusterd.Client(codec=Encryption(*given.split(",")) if given else None)
    worker.run()
