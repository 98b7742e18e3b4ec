"""Runs the Python programs in examples/code, examples/cart and examples/reminders against a real node."""

import contextlib
import json
import os
import socket
import subprocess
import sys
import urllib.error
import urllib.request
from pathlib import Path

import clusterd
import pytest
from clusterd.testing import Node
from support import SLOWNESS, until

EXAMPLES = Path(__file__).parents[2] / "examples" / "code"


@pytest.fixture(scope="module")
def node():
    with Node() as node:
        yield node


def environment_for(node):
    inherited = {name: value for name, value in os.environ.items() if not name.startswith("CLUSTERD_")}
    return {**inherited, "CLUSTERD_DATA_DIR": str(node.directory)}


@contextlib.contextmanager
def running(node, *arguments, declares=None, **options):
    environment = environment_for(node)
    with subprocess.Popen([sys.executable, *arguments], cwd=EXAMPLES, env=environment, **options) as program:
        try:
            until(lambda: not declares or declares in str(node.client.transport.request("GET", "/v1/definitions")))
            yield
        finally:
            program.terminate()


def test_saga(node):
    client, approval = node.client, clusterd.Signal("approve", True)
    with running(node, "saga.py", declares="Checkout"):
        paid, declined = (
            client.start("Checkout", {"order": {"id": "A", "cents": cents}}, key=key, signal=approval)
            for key, cents in (("paid", 100), ("declined", 200_000))
        )
        assert client.wait(paid, 60) == "receipt-A"
        with pytest.raises(clusterd.WorkflowError, match="the card was declined"):
            client.wait(declined, 60)
        until(lambda: "releasing hold-A" in "".join(each["text"] for each in client.logs(declined)))


def test_fanout(node):
    with running(node, "fanout.py", declares="IndexAll"):
        documents = ["one two", " ", "three"] * 8
        assert node.client.run(
            "IndexAll", {"documents": documents}, timeout=60 * SLOWNESS
        ) == {"words": 24, "failed": 8}


def test_agent(node):
    with running(node, "agent.py", declares="Agent"):
        instance = node.client.start("Agent", {"question": "How many people live in Oslo, Atlantis and Bergen?"})
        assert node.client.wait(instance, 60) == "About 990000."
        assert node.client.published(instance) == {"progress": {"turn": 2, "text": "About 990000."}}


def test_cart(node):
    def change(*words):
        command = [sys.executable, EXAMPLES / "../cart/cart.py", *words]
        done = subprocess.run(command, env=environment_for(node), capture_output=True, text=True, timeout=60 * SLOWNESS)
        return (done.stdout + done.stderr).strip()

    with running(node, "../cart/cart.py", declares="Cart"):
        assert [change("ann", "add", item) for item in ("lamp", "tea", "dodo")] == [
            "lamp", "lamp, tea", "refused: there is no dodo"
        ]
        assert change("bob", "checkout") == "refused: the cart is empty"
        assert change("ann", "steal").startswith("refused: the request change.action")
        assert change("ann", "remove", "lamp") == "tea"
        assert change("ann", "checkout").startswith("charged 350 cents")
        assert change("ann", "add", "lamp") == "lamp"
        assert [row["result"] for row in node.client.instances(labels={"customer": "ann"})] == [None, ["tea"]]


def test_reminders():
    pytest.importorskip("fastapi")
    subprocess.run([sys.executable, "-Bm", "pytest", "-pno:cacheprovider", EXAMPLES.parent / "reminders"], check=True)


def test_web(node):
    pytest.importorskip("fastapi")
    pytest.importorskip("uvicorn")
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

    def request(path, body=None):
        url = f"http://127.0.0.1:{listener.getsockname()[1]}/questions/{path}"
        sent = urllib.request.Request(url, body, {"Content-Type": "application/json"}, method="PUT" if body else "GET")
        with opener.open(sent, timeout=60 * SLOWNESS) as reply:
            return reply.read().decode()

    with socket.create_server(("127.0.0.1", 0)) as listener, running(node, "agent.py", declares="Agent"):
        with running(node, "-m", "uvicorn", "web:app", "--fd", str(listener.fileno()), pass_fds=[listener.fileno()]):
            question = b'{"text": "How many people live in Oslo?"}'
            assert request("q1", question) == request("q1", question)
            assert [json.loads(line[6:])["turn"] for line in request("q1/progress").splitlines() if line] == [1, 2]
            assert json.loads(request("q1"))["answer"] == "About 700000."
            with pytest.raises(urllib.error.HTTPError, match="404"):
                request("missing")
