"""Calls of extensions, on the node of extensions.sh."""

import asyncio
import os
import socket

import clusterd
import pytest
from proxy import Proxy

URL = os.environ["CLUSTERD_URL"]
client = clusterd.Client()


def test_the_largest_and_the_smallest_message():
    data = os.urandom(1 << 20)
    assert client.rpc("probe", "echo", data, node="a") == data
    assert asyncio.run(clusterd.AsyncClient().rpc("probe", "echo")) == b""


@pytest.mark.parametrize("service, method, size, node, code", [
    ("probe", "echo", (1 << 20) + 1, None, "too_large"), ("probe", "huge_reply", 0, None, "too_large"),
    ("absent", "echo", 0, None, "not_found"), ("probe", "echo", 0, "z", "not_found"),
    ("probe", "a/b", 0, None, "invalid"), ("clusterd", "stats", 0, None, "forbidden"),
])
def test_errors(service, method, size, node, code):
    with pytest.raises(clusterd.APIError) as caught:
        client.rpc(service, method, bytes(size), node=node)
    assert caught.value.code == code


def test_a_timeout_invites_no_retry():
    with pytest.raises(TimeoutError):
        client.rpc("probe", "never", timeout=0.1)
    with pytest.raises(clusterd.APIError, match="within 1 ms") as caught:
        client.transport.request("POST", "/v1/rpc/probe/never?timeout=1ms", b"")
    assert (caught.value.status, caught.value.code) == (424, "timeout")


def test_the_store():
    client.store_put("python", {"é": b"\0\xff3:a,", "empty": "", "gone": "x"}, level="quorum")
    client.store_delete("python", "gone", "absent")
    assert client.store_get("python", "é", "empty", "gone") == {"é": b"\0\xff3:a,", "empty": b""}
    with pytest.raises(clusterd.APIError, match="will still be replicated") as caught:
        client.store_put("python", {"a": "b"}, level="two")
    assert caught.value.status == 424
    with pytest.raises(TypeError):
        client.store_put("python", {"a": 7})


def test_a_node_that_is_down_is_skipped():
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        assert clusterd.Client([f"127.0.0.1:{closed.getsockname()[1]}", URL]).rpc("probe", "echo", "hi") == b"hi"


@pytest.mark.parametrize("status", [None, 200, 429, 502, 503])
def test_a_call_is_not_repeated(status):
    calls = []

    def interfere(path, body):
        if path.startswith("/v1/rpc/"):
            calls.append(body)
            if status is None:
                raise ConnectionAbortedError
            return status

    with Proxy(interfere, [URL.removeprefix("http://")]) as proxy:
        with pytest.raises(clusterd.APIError if status in (429, 503) else clusterd.UnavailableError):
            clusterd.Client([f"127.0.0.1:{proxy.server_port}"] * 2).rpc("probe", "echo", "once")
    assert calls == [b"once"]
