"""On a real node: a proxy cuts responses short, replaces them with a page of its own, or changes their headers."""

import asyncio
import contextlib
import http.client
import http.server
import threading

import clusterd
import pytest
from clusterd.testing import Node
from support import SLOWNESS, until
from test_code import serving, worker_of

VALUE = bytes(range(256)) * 4


def unframed(headers, body):
    return {name: value for name, value in headers.items() if name != "content-length"}, body


def cut(headers, body):
    return unframed(headers, body[:len(body) // 2])


def shorter_than_declared(headers, body):
    return headers, body[:len(body) // 2]


def page(headers, body):
    return {"content-type": "text/html", "content-length": "11", "etag": '"7"'}, b"<p>Wait</p>"


def weak_etag(headers, body):
    return {**headers, "etag": "W/" + headers["etag"]}, body


def no_etag(headers, body):
    return {name: value for name, value in headers.items() if name != "etag"}, body


@pytest.fixture(scope="module")
def node():
    with Node() as node:
        yield node


@contextlib.contextmanager
def proxied(node, part, alter, times=float("inf"), status=None):
    """Yields a client, and the paths of the altered responses: the first `times` with `part` in their path."""
    address, altered = (node.directory / "http-endpoint").read_text().strip().removeprefix("http://"), []

    class Handler(http.server.BaseHTTPRequestHandler):
        def forward(self):
            sent = self.rfile.read(int(self.headers["Content-Length"] or 0))
            with contextlib.suppress(OSError), contextlib.closing(http.client.HTTPConnection(address)) as connection:
                connection.request(self.command, self.path, sent, dict(self.headers))
                response = connection.getresponse()
                headers = {name.lower(): value for name, value in response.getheaders()}
                body = b"" if "event-stream" in headers["content-type"] else response.read()
                if part in self.path and len(altered) < times:
                    altered.append(self.path)
                    headers, body = alter(headers, body)
                self.send_response_only(status or response.status)
                for name, value in headers.items():
                    self.send_header(name, value)
                self.flush_headers()
                self.wfile.write(b"\r\n" + body)

        do_GET = do_PUT = do_POST = do_DELETE = forward

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        try:
            url = f"127.0.0.1:{server.server_port}"
            yield clusterd.Client(url, node.client.transport.token, retry_for=0.1 if times > 2 else 60), altered
        finally:
            server.shutdown()


@pytest.mark.parametrize("alter", [cut, page])
def test_a_worker_polls_again(node, alter):
    async def adds(ctx):
        return await ctx.run("add", lambda: 1 + 1)

    with proxied(node, "/poll", alter, 2) as (client, altered), serving(worker_of(client, None, adds)):
        assert node.client.run(adds, timeout=20 * SLOWNESS) == 2 and len(altered) == 2


@pytest.mark.parametrize("alter", [cut, page])
def test_a_write_is_repeated_and_takes_effect_once(node, alter):
    with proxied(node, "/kv", alter, 1) as (client, altered):
        assert client.put(alter.__name__, "a", if_version=0) == node.client.get(alter.__name__).version and altered


@pytest.mark.parametrize("alter", [cut, page])
def test_a_lasting_fault_is_reported(node, alter, tmp_path):
    node.client.put("lasting", VALUE)
    (tmp_path / "file").write_bytes(VALUE)
    file = node.client.upload(tmp_path / "file")
    with proxied(node, "/", alter) as (client, _):
        with pytest.raises(clusterd.UnavailableError, match="is cut short or is not JSON"):
            client.get("lasting")
        with pytest.raises(clusterd.UnavailableError, match="is incomplete"):
            client.download(file, tmp_path / "copy")


def test_a_connection_that_ends_within_a_body_is_explained(node):
    with proxied(node, "/", shorter_than_declared) as (client, _):
        with pytest.raises(clusterd.UnavailableError, match="the response is cut short"):
            client.sql("SELECT 1")


@pytest.mark.parametrize("alter", [cut, page, unframed, weak_etag, no_etag])
@pytest.mark.parametrize("value", [VALUE, b"text", b""], ids=["bytes", "text", "empty"])
def test_a_key_is_read_whole_with_its_version(node, alter, value):
    version = node.client.put("a/é", value)
    node.client.put("a/é2", "other")
    with proxied(node, "/kv/", alter) as (client, altered):
        assert client.get("a/é") == ("a/é", value, version) and altered


def test_a_key_that_is_deleted_meanwhile_is_not_confused_with_a_longer_one(node):
    def delete(headers, body):
        node.client.delete("gone")
        return cut(headers, body)

    node.client.put("gone", "value")
    node.client.put("gone2", "other")
    with proxied(node, "/kv/", delete) as (client, _):
        assert client.get("gone") is None


def test_a_page_does_not_renew_a_lease(node):
    with proxied(node, "/renew", page) as (client, altered):
        lock = client.lock("paged", ttl=1)
        lock.acquire()
        until(lambda: not lock.held, 10)
        assert altered


def test_a_page_is_not_taken_for_a_node(node):
    with proxied(node, "/health", page) as (client, _), pytest.raises(ConnectionError):
        client.transport.identify(client.transport.node, 60)


def test_a_page_is_not_followed_as_a_stream(node):
    async def first(client):
        url, token = client.transport.node.url, client.transport.token
        await clusterd.AsyncClient(url, token, retry_for=0.1).events().__anext__()

    with proxied(node, "/events", page, 50) as (client, _):
        for read in lambda: asyncio.run(first(client)), lambda: next(client.events()):
            with pytest.raises(clusterd.UnavailableError, match="not an event stream"):
                read()


def test_a_worker_leaves_its_runs_to_the_cluster_when_told_to(node):
    assigned = threading.Event()

    def mark(headers, body):
        if b'"run":{' in body:
            assigned.set()
        body = body.replace(b'"activation":{', b'"activation":{"queue_runs":true,')
        return {**headers, "content-length": str(len(body))}, body

    async def queues(ctx):
        return await ctx.run("look", assigned.is_set)

    with proxied(node, "/poll", mark) as (client, _):
        worker = clusterd.Worker(client)
        worker.workflow(queues)
        worker.register()
        with serving(worker):
            assert node.client.run("Queues") is True


def test_only_a_node_can_say_that_a_key_is_missing(node):
    url, token = ((node.directory / name).read_text().strip() for name in ("http-endpoint", "token"))
    assert node.client.get("missing") is None
    with clusterd.Client([url + "/v1"], token=token) as client, pytest.raises(clusterd.APIError, match="no route"):
        client.get("missing")
    with proxied(node, "/kv", page) as (client, _), pytest.raises(clusterd.APIError, match="404"):
        client.get("missing")


def test_a_redirect_names_its_target(node):
    with proxied(node, "/kv", lambda *_: ({"location": "/login"}, b""), status=302) as (client, _):
        with pytest.raises(clusterd.APIError, match="redirect to /login"):
            client.get("missing")


@pytest.mark.parametrize("kind, text", [("html", b"<html><title>Too\x1b large</title>"), ("plain", b"Too large\nmore")])
def test_a_refusal_of_a_proxy_has_its_cause(node, kind, text):
    with proxied(node, "/kv", lambda *_: ({"content-type": f"text/{kind}"}, text), status=400) as (client, _):
        with pytest.raises(clusterd.APIError, match="^HTTP status 400: Too large$"):
            client.get("missing")


def test_the_warning_of_an_upload_is_logged_each_time(node, caplog):
    def warned(headers, body):
        return {**headers, "warning": '199 - "a, b"'}, body

    with proxied(node, "/files", warned, 2) as (client, _):
        for _ in range(3):
            client.upload(__file__)
    assert caplog.messages == ["a, b"] * 2
