"""Runs small work on three servers, first alone and then beside one kind of heavy work, which lasts until the end.

Each class is a kind of heavy work, and gets a new cluster. Small work fails if it takes more than twice its time alone
plus MARGIN. tools/checks/neighbours.sh provides the namespaces in which this mounts the nodes' disks.
"""

import json
import os
import shutil
import socketserver
import subprocess
import threading
import time
import unittest
import uuid
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler
from typing import Any, Callable

from harness import CLUSTERCTL, SLOWNESS, Node, NodeTest, leader_of, until
from test_dns import ask, port_of
from test_pools import ENDLESS

MARGIN = 10 * SLOWNESS  # seconds
FLOWS = """
import File
process Show(file: File) -> Text { exec = ["cat", file]  stdout = text }
workflow Read(file: File) -> Text { Show(file) }
process Answer() -> Number
workflow Ask() -> Number { Answer() }
process Unserved() -> Number
workflow Queued() -> Number { Unserved() }
workflow Same(value: Text) -> Text { value }
"""


class Receiver(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response_only(204)
        self.end_headers()


class Neighbour(NodeTest):
    may_wait: tuple[str, ...] = ()  # Small work that rightly waits for the capacity that the heavy work has.
    priority = 50  # of the small jobs
    options: tuple[str, ...] = ()  # of the nodes

    def ctl(self, *arguments: str) -> str:
        result = self.node.ctl(*arguments)
        self.assertEqual(result.returncode, 0, result.stderr)
        return result.stdout.strip()

    def job(self, name: str, settings: str, script: str) -> None:
        self.node.post("/v1/jobs", f"job {name} {{ {settings}  exec = {json.dumps(['sh', '-c', script])} }}")

    def service(self, name: str, release: str) -> None:
        events = self.root / name
        self.job(name, f"""type = service  {self.small}  ports = ["http"]  update = {{min_healthy: 1s, drain: 0s}}
                 health = {{exec: ["test", "-e", "ready"], interval: 1s}}""",
                 f"trap 'echo stop >>{events}; exit' TERM; sleep 1; echo $$ {release} >>{events}; touch ready;"
                 "sleep 900 & wait")

    def events(self, name: str) -> list[str]:
        return (self.root / name).read_text().splitlines() if (self.root / name).exists() else []

    def start_on_own_disk(self, name: str, *options: str) -> Node:
        (self.root / name).mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=600M,mode=700", "disk", self.root / name], check=True)
        self.addClassCleanup(subprocess.run, ["umount", "--lazy", self.root / name])
        return self.start(name, "--expect", "3", "--dns", "127.0.0.1:0", "--exec-slots", "4", *self.options, *options)

    def setUp(self) -> None:
        first = self.start_on_own_disk("a")
        self.nodes = [first] + [self.start_on_own_disk(name, "--join", first.line("endpoint")) for name in "bc"]
        for node in self.nodes:
            node.await_ready()
        first.post("/v1/definitions", FLOWS, "waits for the state machine version")
        self.node = self.nodes[self.nodes.index(leader_of(self.nodes)) - 1]  # Its requests are forwarded.
        until(lambda: len(self.node.sql("SELECT 1 FROM node WHERE cpu > 0")) == 3)
        self.quarter = f"cpu = {self.node.sql('SELECT min(cpu) / 4 FROM node')[0][0] / 1000}"
        self.small = f"{self.quarter}  priority = {self.priority}"
        self.token = self.ctl("token", "create", "heavy", "--role", "write")
        self.heavy = {"Authorization": f"Bearer {self.token}"}
        self.endless = f"echo >>{self.root}/begun; sleep 900"
        for name in "crashing", "updated", "steady":
            self.service(name, "first")
        self.job("cron", f'type = periodic  schedule = "@every 2s"  {self.small}', f"echo >>{self.root}/cron")
        receiver = socketserver.TCPServer(("127.0.0.1", 0), Receiver)
        threading.Thread(target=receiver.serve_forever, daemon=True).start()
        self.addCleanup(receiver.server_close)
        self.addCleanup(receiver.shutdown)
        self.node.ok("PUT", "/v1/secrets/hook", f"http://127.0.0.1:{receiver.server_address[1]}/")
        self.node.ok("PUT", "/v1/secrets/password", uuid.uuid4().hex)
        self.ctl("notices", "enable", "--url-secret", "hook")
        self.ctl("backup", "configure", "--repository", f"{self.root}/backups", "--password-secret", "password",
                 "--later", "--schedule", "@yearly")
        for name in "crashing", "updated", "steady":
            self.ctl("job", "rollout", name, "--wait")

    def small_key(self) -> None:
        self.node.ok("PUT", "/v1/kv/small", "1")

    def small_flow(self) -> None:
        text = uuid.uuid4().hex * 8000
        file = self.node.post("/v1/files", text)
        self.assertTrue(self.node.post("/v1/workflows/Read/start?wait=50s", {"file": file}).get("result") == text)

    def small_call(self) -> None:
        instance = self.node.post("/v1/workflows/Ask/start")["id"]
        poll = {"worker": uuid.uuid4().hex, "processes": ["Answer"], "concurrency": 1}
        call, = until(lambda: self.node.post("/v1/workers/poll", {**poll, "wait": "1s"})["calls"])
        self.node.post("/v1/workers/poll", {**poll, "concurrency": 0, "results": [{"call": call["call"], "output": 7}]})
        self.assertEqual(self.node.get(f"/v1/instances/{instance}?wait=50s")["result"], 7)

    def small_cron(self) -> None:
        before = self.events("cron")
        until(lambda: self.events("cron") != before)

    def small_restart(self) -> None:
        before = self.events("crashing")
        os.kill(int(before[-1].split()[0]), 9)
        until(lambda: self.events("crashing") != before)

    def small_update(self) -> None:
        before, release = len(self.events("updated")), uuid.uuid4().hex
        self.service("updated", release)
        until(lambda: len(self.events("updated")) == before + 2)
        self.assertIn(release, self.events("updated")[before], "the old task stopped before the new one was ready")

    def small_backup(self) -> None:
        self.ctl("backup", "run")

    def small_status(self) -> None:
        self.ctl("status")
        self.ctl("problems")

    def small_dns(self) -> None:
        for node in self.nodes:
            self.assertEqual(ask("127.0.0.1", port_of(node), "steady.service.clusterd"), (0, 1))

    def small_notice(self) -> None:
        self.ctl("notices", "test")

    def measure(self) -> dict[str, float]:
        def seconds(name: str) -> float:
            began = time.monotonic()
            getattr(self, f"small_{name}")()
            return time.monotonic() - began

        names = [name[6:] for name in dir(self) if name.startswith("small_") and name[6:] not in self.may_wait]
        # The jobs go one after another, so that none uses room that another has freed.
        with ThreadPoolExecutor(len(names)) as together, ThreadPoolExecutor(1) as in_turn:
            runs = {name: (in_turn if name in ("cron", "restart", "update") else together).submit(seconds, name)
                    for name in names}
        return {name: run.result() for name, run in runs.items()}

    def load(self) -> None:
        """Returns when the heavy work has begun."""
        raise NotImplementedError

    def test(self) -> None:
        alone = self.measure()
        self.load()
        beside = self.measure()
        print(f"\n{type(self).__name__}:", *(f"{name} {alone[name]:.1f}/{beside[name]:.1f}" for name in alone))
        self.assertEqual([name for name in alone if beside[name] > 2 * alone[name] + MARGIN], [])

    def await_begun(self, count: int) -> None:
        until(lambda: len(self.events("begun")) >= count)

    def fan_out(self, count: int, settings: str, script: str) -> None:
        self.node.post("/v1/definitions", f"""
            process Heavy(n: Number) -> Text {{ {settings}  exec = {json.dumps(["sh", "-ec", script])}  stdout = text }}
            workflow Pipeline() -> [Text] {{ each n in range(0, {count}) {{ Heavy(n) }} }}""")
        self.node.post("/v1/workflows/Pipeline/start")

    def hold(self, method: str, path: str, body: Any = None, headers: Any = None) -> None:
        self.addCleanup(self.node.send(method, path, body, {**self.heavy, **(headers or {})}).close)

    def repeat(self, work: Callable[[], object], pause: float) -> None:
        def run() -> None:
            while not ended.wait(pause):
                work()

        ended = threading.Event()
        work()
        self.addCleanup(ThreadPoolExecutor(1).submit(run).result)
        self.addCleanup(ended.set)


class Array(Neighbour):
    may_wait: tuple[str, ...] = ("cron",)

    def load(self) -> None:
        self.job("array", f"count = 1000  {self.quarter}", self.endless)
        self.await_begun(8)


class ArrayOfLowerPriority(Array):
    may_wait = ()
    priority = 70


class StepsWithResources(Neighbour):
    may_wait = ("cron",)

    def load(self) -> None:
        self.fan_out(500, self.quarter, self.endless)
        self.await_begun(8)


class StepsInAllSlots(Neighbour):
    may_wait = ("flow",)

    def load(self) -> None:
        self.fan_out(500, "", self.endless)
        self.await_begun(12)


class Backlog(Neighbour):
    def load(self) -> None:
        for _ in range(20):
            self.node.ok("POST", "/v1/workflows/Queued/starts", [{}] * 1000, self.heavy)


class ScratchFile(Neighbour):
    options = ("--protect-disk",)

    def load(self) -> None:
        fill = "fallocate -l $(($(stat -f -c '%a * %S' .) - 20000000)) scratch"
        self.fan_out(1, "retries = 0", f"{fill}; {self.endless}")
        # The node may end the step before it has run its next command.
        until(lambda: self.node.sql("SELECT 1 FROM pi_instance WHERE error LIKE '%the step filled the disk%'"))
        until(lambda: all(shutil.disk_usage(node.directory).free > 300 << 20 for node in self.nodes))
        until(lambda: self.node.request("PUT", "/v1/kv/small", "1").status == 200)


class Output(Neighbour):
    def load(self) -> None:
        self.job("flood", "type = system", f"while sleep 0.2; do seq 200000; echo >>{self.root}/begun; done")
        self.await_begun(9)


class Queries(Neighbour):
    def load(self) -> None:
        for node in self.nodes * 8:
            command = [CLUSTERCTL, "--address", node.line("endpoint"), "--timeout", "60s", "sql", ENDLESS]
            process = subprocess.Popen(command, env={**os.environ, "CLUSTERD_TOKEN": self.token})
            self.addCleanup(process.wait)
            self.addCleanup(process.kill)
        self.ctl("setting", "set", "problem_after", "0s")
        until(lambda: "largest user is token heavy" in self.ctl("problems"))


class StalledTransfers(Neighbour):
    def load(self) -> None:
        file = self.node.post("/v1/files", os.urandom(15 << 20))
        for number in range(16):
            self.node.ok("POST", f"/v1/files?size=100&sha256={number:064}", "x", self.heavy)
            self.hold("GET", f"/v1/files/{file['sha256']}")
        for _ in range(4):
            self.hold("POST", "/v1/files", bytes((16 << 20) - 32768), {"Content-Length": str(16 << 20)})
        until(lambda: self.node.request("PUT", "/v1/kv/large", bytes(250000), self.heavy).status == 429)


class LargeValues(Neighbour):
    def load(self) -> None:
        value = os.urandom(450000).hex()
        self.repeat(lambda: self.node.ok("PUT", "/v1/kv/large", value, self.heavy), 0.5)
        self.repeat(lambda: self.node.ok("POST", "/v1/workflows/Same/start", {"value": value}, self.heavy), 1)


del Neighbour  # It is no test by itself.

if __name__ == "__main__":
    unittest.main()
