"""One table of scenarios for the locks of the shell, C, Python and TypeScript. Each language has a lock of its own."""

import concurrent.futures
import contextlib
import json
import os
import signal
import uuid
from pathlib import Path

import pytest
from clusterd.testing import Node
from programs import SDKS, Program
from proxy import Proxy
from support import until

LONG, SHORT = 3600, 3  # TTLs in seconds. With the long one, neither a renewal nor the expiry can explain an outcome.

# The test's own lease is the rival. It is ahead of a program that `waits`, and behind one that `holds`.
SCENARIOS = {
    "a holder releases": (LONG, "holds is_named interrupt exits rival_holds"),
    "a holder's key is deleted": (LONG, "holds delete_key is_told rival_holds"),
    "a holder's key is deleted and created again": (LONG, "holds pause delete_key put_key resume is_told rival_holds"),
    "the deletion is compacted": (LONG, "holds pause put_key delete_key compact resume is_told rival_holds"),
    "a holder's key is rewritten": (LONG, "holds pause put_key compact resume rival_waits interrupt exits rival_holds"),
    "a holder's lease is revoked": (LONG, "holds revoke_lease is_told rival_holds"),
    "a holder's token is revoked": (SHORT, "holds revoke_token is_told rival_holds"),
    "a holder is paused": (SHORT, "holds pause rival_holds resume is_told"),
    "a holder reaches no node": (SHORT, "holds freeze_node is_told_while_frozen leaves_block thaw_node rival_holds"),
    "a holder is killed": (SHORT, "holds kill rival_holds"),
    "a waiter's turn comes": (LONG, "waits rival_releases acquires"),
    "a waiter times out": (LONG, "times_out has_left"),
    "a waiter is cancelled": (LONG, "waits interrupt exits has_left"),
    "a waiter is killed": (SHORT, "waits kill has_left"),
    "a waiter's key is deleted": (LONG, "waits delete_key rival_releases acquires"),
    "a waiter's lease is revoked": (LONG, "waits revoke_lease rival_releases acquires"),
    "a waiter is paused during its turn": (SHORT, "waits pause rival_releases has_left resume acquires"),
}


class Contest:
    """The steps of the scenarios, for one language."""

    def __init__(self, node, language, ttl, stack):
        self.node, self.language, self.ttl, self.stack = node, language, ttl, stack
        self.name, self.node_pid = f"{language}-{uuid.uuid4().hex[:8]}", int(self.line("lock"))
        self.rival = self.send("POST", "/v1/leases", ttl="1h")["id"]

    def line(self, file):
        return (self.node.directory / file).read_text().split()[0]

    def send(self, method, path, **body):
        return self.node.client.transport.request(method, path, json.dumps(body).encode() if body else None)

    def start(self, timeout=LONG):
        if self.language == "shell":
            command = [os.environ["CLUSTERCTL"], "lock", self.name, "--ttl", f"{self.ttl}s", "--wait", f"{timeout}s"]
        else:
            command = [os.environ["HOLDER"]] if self.language == "c" else [*SDKS[self.language], "lock"]
            command += [self.name, self.ttl, timeout]
        environment = {"CLUSTERD_ADDRESS": self.line("endpoint"), "CLUSTERD_URL": self.line("http-endpoint")}
        environment["CLUSTERD_TOKEN"] = self.send("POST", "/v1/tokens", name=self.name, role="write")["token"]
        self.program = self.stack.enter_context(Program(command, environment))

    def places(self):
        keys = self.send("GET", f"/v1/kv?prefix=lock/{self.name}/")["items"]
        return [key for key in keys if key["lease"] != self.rival]

    def rival_token(self, wait="0s"):
        return self.send("POST", f"/v1/locks/{self.name}/acquire?wait={wait}", lease=self.rival)["token"]

    def holds(self):
        self.start()
        self.acquires()
        assert not self.rival_token()

    def waits(self):
        assert self.rival_token()
        self.start()
        [self.place] = until(self.places)
        assert self.program.lines == []

    def acquires(self):
        token = self.program.token()
        [self.place] = self.places()
        assert self.place["created"] == token

    def times_out(self):
        assert self.rival_token()
        self.start(timeout=1)
        self.program.says("held by another client", "timed out", "no node responded in time")
        self.program.finish()

    def is_named(self):
        [row] = self.node.client.sql("SELECT owner FROM lock_queue WHERE name = ?1 AND role = 'holder'", self.name)
        assert self.language == "c" or row["owner"].endswith(f":{self.program.pid}")

    def is_told(self):
        self.program.says("lost")

    def is_told_while_frozen(self):
        try:
            self.is_told()
        finally:
            assert "State:\tT" in Path(f"/proc/{self.node_pid}/status").read_text(), "something has resumed the node"

    def leaves_block(self):
        """The programs would retry for longer than this waits."""
        if self.language in SDKS:
            self.program.finish()

    def exits(self):
        self.program.finish()
        assert self.program.returncode in (0, 130) and "lost" not in "".join(self.program.lines)

    def has_left(self):
        until(lambda: not self.places())

    def rival_holds(self):
        assert until(lambda: self.rival_token("1s")) > self.program.token()

    def rival_waits(self):
        assert not self.rival_token("200ms")

    def rival_releases(self):
        self.send("DELETE", f"/v1/leases/{self.rival}")

    def delete_key(self):
        self.node.client.delete(self.place["key"])

    def put_key(self):
        self.send("PUT", f"/v1/kv/{self.place['key']}?lease={self.place['lease']}")

    def compact(self):
        for _ in range(6):
            self.send("POST", "/v1/transactions", then=[{"key": f"other/{n}", "value": ""} for n in range(50)])

    def revoke_lease(self):
        self.send("DELETE", f"/v1/leases/{self.place['lease']}")

    def revoke_token(self):
        self.send("DELETE", f"/v1/tokens/{self.name}")

    def freeze_node(self):
        os.kill(self.node_pid, signal.SIGSTOP)
        self.stack.callback(self.thaw_node)

    def thaw_node(self):
        os.kill(self.node_pid, signal.SIGCONT)

    def interrupt(self):
        self.program.send_signal(signal.SIGINT)

    def kill(self):
        self.program.kill()

    def pause(self):
        self.program.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.program.pid, os.WSTOPPED)  # Its threads run on until one of them takes the signal.

    def resume(self):
        self.program.send_signal(signal.SIGCONT)


@pytest.fixture(scope="module")
def node():
    with Node() as node:
        node.client.transport.write("PUT", "/v1/settings/changes_kept", b'{"value":"100"}')
        yield node


@pytest.mark.parametrize("scenario", SCENARIOS)
def test_scenario(node, scenario):
    ttl, steps = SCENARIOS[scenario]
    with concurrent.futures.ThreadPoolExecutor(5) as pool, contextlib.ExitStack() as stack:
        contests = [Contest(node, language, ttl, stack) for language in ("shell", "c", *SDKS)]
        for step in steps.split():
            outcomes = {contest.language: pool.submit(getattr(contest, step)) for contest in contests}
            failures = {language: outcome.exception() for language, outcome in outcomes.items() if outcome.exception()}
            assert not failures, f"{step}: {failures}"


@pytest.mark.parametrize("language", ["python", "typescript"])
def test_a_proxy_that_refuses_watches_does_not_end_the_lock(node, language):
    address = (node.directory / "http-endpoint").read_text().split()[0].removeprefix("http://")
    token = (node.directory / "token").read_text().strip()
    with Proxy(lambda path, _: 403 if path.startswith("/v1/watch") else None, [address]) as proxy:
        environment = {"CLUSTERD_URL": f"http://127.0.0.1:{proxy.server_port}", "CLUSTERD_TOKEN": token}
        with Program([*SDKS[language], "lock", f"proxied-{language}", LONG, LONG], environment) as program:
            program.says("will not be noticed", "lost")
            program.send_signal(signal.SIGINT)
            program.finish()
            assert "lost" not in "".join(program.lines)
