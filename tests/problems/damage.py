"""Damages a cluster in many ways, one at a time. An observer that knows nothing of the rules watches a service, a
schedule, workflows and the backups from outside. Each damage must cause a problem and a notice, or silence the
heartbeat. The test then removes the cause, runs the printed remedy if that is a command, and expects good health.

It runs in network and mount namespaces of its own. DAMAGE is a pattern that selects damages by name, and CALM_SECONDS
is how long deployments, drains and scaling must pass without a notice.
"""

import contextlib
import json
import os
import re
import shlex
import signal
import socket
import sqlite3
import subprocess
import sys
import threading
import time
import unittest
import urllib.request
from pathlib import Path
from typing import Callable, Iterator, NamedTuple

from harness import CLUSTERCTL, SLOWNESS, Node, NodeTest, stop, until
from notices import TOKEN, Receiver
from places import listed, need, run

Action = Callable[[], object]
PORTS = {"a": 9101, "b": 9102, "c": 9103, "w": 9104, "spare": 9105}
STALE_SECONDS = 2
WEB = """import http.server, os
open("ROOT/web.pid", "w").write(str(os.getpid()))
http.server.HTTPServer(("127.0.0.1", 8080), http.server.SimpleHTTPRequestHandler).serve_forever()
"""
SCRIPTS = {"web": f"touch data/marker; exec {sys.executable} ROOT/web.py",
           "tick": "touch ROOT/ticked", "pack": "true", "poll": "true"}
DEFINITIONS = """
process PackStep() -> () { exec = ["ROOT/pack"]  retries = 0  on = "role=work"  secrets = {KEY: "step"} }
process PollStep() -> () { exec = ["ROOT/poll"]  retries = unlimited  backoff = 100ms  backoff_max = 500ms }
workflow Pack() -> () { do { PackStep()  PollStep() } }
process Hang() -> () { exec = ["sleep", "600"]  on = "role=work" }
workflow Hog() -> () { Hang() }
job migrate { exec = ["true"] }
"""
QUICK = "backoff = 200ms  backoff_max = 500ms  update = {min_healthy: 200ms, drain: 0s%s}"


class Damage(NamedTuple):
    name: str
    breaks: str  # what the observer sees fail; empty if nothing fails yet
    kind: str  # of the problem; empty if there can be no list
    apply: Action
    remove_cause: Action = lambda: None
    silences: bool = False  # the heartbeat, because no notice can be sent
    ends_it: bool = False  # removing the cause also removes what the remedy's command is about


def shell(command: str) -> None:
    subprocess.run(command, shell=True, check=True)


class Observer(threading.Thread):
    """Remembers when it last saw the service answer, the schedule run, and both kinds of workflow finish."""

    def __init__(self, node: Node, root: Path) -> None:
        super().__init__(daemon=True)
        self.node, self.root = node, root
        self.seen = dict.fromkeys(["service", "schedule", "steps", "functions"], 0.0)
        self.done = threading.Event()

    def run(self) -> None:
        while not self.done.wait(0.5):
            with contextlib.suppress(OSError), urllib.request.urlopen("http://127.0.0.1:8080/data/marker", timeout=1):
                self.seen["service"] = time.time()
            with contextlib.suppress(OSError):
                self.seen["schedule"] = (self.root / "ticked").stat().st_mtime
            for what, workflow, answer in [("steps", "Pack", False), ("functions", "Order", True)]:
                with contextlib.suppress(OSError, AssertionError):
                    self.watch_workflow(what, workflow, answer)

    def watch_workflow(self, what: str, workflow: str, answer: bool) -> None:
        instance = self.node.post(f"/v1/workflows/{workflow}/start", {})["id"]
        if answer:
            self.node.post(f"/v1/instances/{instance}/signals/approve", "true")
        last = f"SELECT max(finished_ms) FROM pi_instance WHERE process = '{workflow}' AND state = 'completed'"
        self.seen[what] = (self.node.sql(last)[0][0] or 0) / 1000

    def backup_restores(self) -> bool:
        """Whether the newest snapshots have what was last written to the volume."""
        restic = f"restic -r {self.root}/repository -p {self.root}/password --no-cache --no-lock"
        found = subprocess.run(f"{restic} snapshots --json", shell=True, capture_output=True, check=False)
        marker = (self.root / "marker").read_text()
        for snapshot in json.loads(found.stdout)[:-3:-1] if found.returncode == 0 else []:
            command = f"{restic} restore {snapshot['id']} -t restored && grep -rq {marker} restored"
            result = subprocess.run(f"rm -rf restored; {command}", shell=True, cwd=self.root, capture_output=True)
            if result.returncode == 0:
                return True
        return False

    def fails(self, what: str) -> bool:
        return not self.backup_restores() if what == "backup" else time.time() - self.seen[what] > STALE_SECONDS


class Damages(NodeTest):
    nodes: dict[str, Node] = {}
    worker: subprocess.Popen[bytes] | None = None

    # --- the cluster ---

    def boot(self, name: str, *options: str) -> None:
        role = ["--expect", "3"] if name in "abc" else ["--role", "agent"]
        work = ["--tag", "role=work", "--exec-slots", "2", "--volume-dir", f"{self.root}/volumes"]
        self.nodes[name] = self.start(name, *role, "--listen", f"127.0.0.1:{PORTS[name]}", "--http", "127.0.0.1:0",
                                      "--join", f"127.0.0.1:{PORTS['a']}", *(options or work * (name == "w")))

    def await_alive(self, name: str) -> None:
        until(lambda: self.a.sql(f"SELECT 1 FROM node WHERE name = '{name}' AND state = 'alive'"))

    def reboot(self, name: str, *options: str) -> None:
        stop(self.nodes[name])
        self.boot(name, *options)

    def ctl(self, command: str) -> str:
        return run(self.a, *shlex.split(command))

    def job(self, name: str, settings: str) -> None:
        self.a.post("/v1/jobs", f"job {name} {{ {settings} }}".replace("ROOT", str(self.root)))

    def web(self, command: str = '"ROOT/web"', update: str = "") -> None:
        self.job("web", f"""type = service  exec = [{command}]  nodes = ["w"]  ports = {{http: 8080}}
            volumes = {{data: "data"}}  backup = {{data: live}}  secrets = {{KEY: "web"}}  {QUICK % update}
            health = {{http: "http", interval: 500ms, failures: 2, grace: 0s, restart: false}}  stop_grace = 1s""")

    def service(self, name: str, command: str = '"sleep", "600"', more: str = "", update: str = "") -> None:
        self.job(name, f"type = service  exec = [{command}]  {QUICK % update}  {more}")

    def tick(self, more: str = 'on = "role=work"') -> None:
        self.job("tick", f"""type = periodic  schedule = "@every 1s"  exec = ["ROOT/tick"]  retries = 0
            secrets = {{KEY: "tick"}}  {more}""")

    def script(self, name: str, text: str | None = None) -> None:
        new = self.root / "script.new"
        new.write_text(f"#!/bin/sh\n{text or SCRIPTS[name]}\n".replace("ROOT", str(self.root)))
        new.chmod(0o755)
        new.rename(self.root / name)

    def secret(self, name: str, value: str = "value") -> None:
        self.a.ok("PUT", f"/v1/secrets/{name}", value)

    def signal_web(self, number: int = signal.SIGKILL) -> None:
        os.kill(int((self.root / "web.pid").read_text()), number)

    def run_worker(self, step: str | None = "reserve") -> None:
        if self.worker is not None:
            self.worker.terminate()
            self.worker.wait()
        command = [sys.executable, "-B", str(Path(__file__).with_name("worker.py")), step or ""]
        environment = {**os.environ, "CLUSTERD_DATA_DIR": str(self.a.directory)}
        self.worker = subprocess.Popen(command, env=environment, stderr=subprocess.DEVNULL) if step else None

    def write_marker(self) -> None:
        (self.root / "marker").write_text(os.urandom(8).hex())
        shell(f"cp {self.root}/marker $(find {self.root}/volumes -name marker)")

    def setUp(self) -> None:
        for name in ("volumes", "c"):
            shell(f"mkdir {self.root}/{name} && mount -t tmpfs -o size=2g,mode=700 tmpfs {self.root}/{name}")
            self.addClassCleanup(shell, f"umount -l {self.root}/{name}")
        for name in "abcw":
            self.boot(name)
        self.a = self.nodes["a"]
        self.a.await_ready()
        self.await_alive("w")
        # With the default, the first start of `web` and its first update would count as one outage.
        self.ctl("setting set problem_after 8s")
        self.receiver = Receiver()
        self.addCleanup(self.receiver.server_close)
        for name in ("hook", "beat"):
            self.secret(name, f"http://127.0.0.1:{self.receiver.server_port}/{TOKEN}/{name}")
        for name in ("web", "tick", "step", "backup"):
            self.secret(name)
        (self.root / "password").write_text("value")
        (self.root / "web.py").write_text(WEB.replace("ROOT", str(self.root)))
        for name in SCRIPTS:
            self.script(name)
        self.a.post("/v1/definitions", DEFINITIONS.replace("ROOT", str(self.root)))
        self.addCleanup(self.run_worker, None)
        self.run_worker()
        self.web()
        self.tick()
        self.ctl("leader transfer a")
        self.ctl("job rollout web --wait")
        self.ctl(f"backup configure --later --repository {self.root}/repository --password-secret backup --no-prune")
        self.ctl("notices enable --url-secret hook")
        self.ctl("heartbeat enable --url-secret beat --schedule '@every 1s'")
        self.write_marker()
        self.ctl("--timeout 60s backup run")
        self.observer = Observer(self.a, self.root)
        self.observer.start()
        self.addCleanup(self.observer.join)
        self.addCleanup(self.observer.done.set)
        self.assertTrue(self.observer.backup_restores())
        self.await_health()

    # --- the damages ---

    def crash_three_times(self) -> None:
        self.ctl("job rollout web --wait")
        for _ in range(3):
            self.signal_web()
            killed = time.time()
            until(lambda: self.observer.seen["service"] > killed + 0.2)

    def take_port(self) -> None:
        self.script("web", "until [ -e ROOT/taken ]; do sleep 0.1; done; " + SCRIPTS["web"])
        self.signal_web()
        while True:
            with contextlib.suppress(OSError):
                self.squatter = socket.create_server(("127.0.0.1", 8080))
                break
        (self.root / "taken").touch()

    def of_services(self) -> Iterator[Damage]:
        def broken(name: str, apply: Action, remove: Action, kind: str = "service_unhealthy") -> Damage:
            return Damage(name, "service", kind, lambda: (apply(), self.signal_web()), remove)

        def update(command: str, update: str = "") -> None:
            self.service("other")
            self.ctl("job rollout other --wait")
            self.service("other", command, update=update)

        web = self.root / "web"
        yield broken("the service's program is deleted", web.unlink, lambda: self.script("web"))
        yield broken("it is not executable", lambda: web.chmod(0o644), lambda: self.script("web"))
        yield broken("it exits with 0", lambda: self.script("web", "exit 0"), lambda: self.script("web"))
        yield broken("it never listens", lambda: self.script("web", "exec sleep 600"), lambda: self.script("web"))
        yield broken("its secret is deleted", lambda: self.ctl("secret delete web"),
                     lambda: self.secret("web"), "job_unplaceable")
        yield Damage("it is frozen", "service", "service_unhealthy", lambda: self.signal_web(signal.SIGSTOP))
        yield Damage("it crashes now and then", "", "service_crashing", self.crash_three_times)
        yield Damage("its port is taken", "service", "service_unhealthy", self.take_port, lambda: self.squatter.close())
        yield Damage("it is scaled beyond its node", "", "job_unplaceable", lambda: self.ctl("job scale web 2"),
                     lambda: self.ctl("job scale web 1"))
        yield Damage("the node with its volume is drained", "service", "job_unplaceable",
                     lambda: self.a.post("/v1/members/w/drain", {}), lambda: self.ctl("node drain w --cancel"))
        yield Damage("a bad version is rolled out", "", "rollout_failed", lambda: update('"false"'))
        yield Damage("canaries are forgotten", "", "rollout_paused", lambda: update('"sleep", "601"', ", canary: 1"))
        yield Damage("a service uses up its retries", "", "service_failed",
                     lambda: self.service("once", '"false"', "retries = 0"))
        yield Damage("a system job fails", "", "service_unhealthy",
                     lambda: self.job("agent", 'type = system  nodes = ["b"]  exec = ["false"]'),
                     lambda: self.ctl("job stop agent"), ends_it=True)

    def of_jobs(self) -> Iterator[Damage]:
        def script(name: str, kind: str, text: str) -> Damage:
            return Damage(name, "schedule", kind, lambda: self.script("tick", text), lambda: self.script("tick"))

        def changed(name: str, settings: str) -> Damage:
            def remove() -> None:
                self.ctl("job stop " + str(self.a.sql("SELECT id FROM job WHERE name = 'tick' AND parent IS NULL"
                                                      " AND state = 'running'")[0][0]))
                self.tick()

            return Damage(name, "schedule", "job_unplaceable", lambda: self.tick(settings), remove)

        def batch(name: str, settings: str) -> Damage:
            return Damage(name, "", "job_unplaceable", lambda: self.job("batch", f'exec = ["true"]  {settings}'),
                          lambda: self.ctl("job stop batch"))

        yield script("the schedule's program fails", "schedule_failing", "exit 3")
        yield script("it is killed", "schedule_failing", "kill -KILL $$")
        yield script("it hangs", "schedule_overdue", "exec sleep 600")
        yield changed("it asks for more memory than any node has", 'memory = "900GiB"')
        yield changed("it names a retired node", 'nodes = ["retired"]')
        yield Damage("its secret is gone", "schedule", "job_unplaceable", lambda: self.ctl("secret delete tick"),
                     lambda: self.secret("tick"))
        yield Damage("its only node is disabled", "schedule", "job_unplaceable",
                     lambda: self.ctl("node eligibility w --disable"), lambda: self.ctl("node eligibility w --enable"))
        yield batch("a batch job wants the port of a service", 'nodes = ["w"]  ports = {http: 8080}')
        yield batch("a batch job needs one that never ran", 'needs = ["migrate"]')
        yield Damage("a batch job fails", "", "job_failed", lambda: self.job("batch", 'exec = ["false"]  retries = 0'),
                     lambda: self.job("batch", 'exec = ["true"]'))

    def of_workflows(self) -> Iterator[Damage]:
        def mismatch() -> None:
            self.ctl("workflow start Order --key order")
            until(lambda: "approve" in self.ctl("workflow show order"))
            self.run_worker(None)
            self.ctl("workflow signal order approve true")
            self.run_worker("hold")

        def match() -> None:
            self.run_worker(None)
            self.ctl("workflow terminate --all --process Order --state running")
            self.run_worker()

        yield Damage("the worker is stopped", "functions", "no_worker", lambda: self.run_worker(None), self.run_worker)
        yield Damage("its code no longer matches", "", "workflow_blocked", mismatch, match, ends_it=True)
        yield Damage("a step fails", "steps", "workflow_failing", lambda: self.script("pack", "exit 1"),
                     lambda: self.script("pack"))
        yield Damage("a step is retried for ever", "steps", "step_failing", lambda: self.script("poll", "exit 1"),
                     lambda: self.script("poll"))
        yield Damage("a step's secret is deleted", "steps", "step_unplaceable",
                     lambda: self.ctl("secret delete step"), lambda: self.secret("step"))
        yield Damage("a node loses its tag", "steps", "step_unplaceable",
                     lambda: self.reboot("w", "--volume-dir", f"{self.root}/volumes"), lambda: self.reboot("w"))
        yield Damage("steps hang in all slots", "steps", "step_waiting",
                     lambda: [self.ctl("workflow start Hog") for _ in range(2)],
                     lambda: self.ctl("workflow terminate --all --process Hog --state running"))

    def of_nodes(self) -> Iterator[Damage]:
        def disk(name: str, kind: str, directory: str, command: str) -> Damage:
            path = self.root / directory
            return Damage(name, "", kind, lambda: shell(f"cd {path} && {command}"),
                          lambda: shell(f"mount -o remount,rw,size=2g,nr_inodes=1m {path} && rm -f {path}/filler*"))

        def lose_agent() -> None:
            self.boot("spare")
            self.await_alive("spare")
            self.nodes["spare"].kill()

        def change_catalog() -> None:
            with contextlib.closing(
                sqlite3.connect(self.root / "b/catalog.db", timeout=30 * SLOWNESS)
            ) as catalog, catalog:
                catalog.execute("DELETE FROM secret")

        def overwrite_catalog() -> None:
            stop(self.nodes["b"])
            shell(f"dd if=/dev/urandom of={self.root}/b/catalog.db bs=4096 seek=1 count=50 conv=notrunc status=none")
            self.boot("b")

        def send(number: int, names: str) -> Action:
            return lambda: [self.nodes[name].process.send_signal(number) for name in names]

        small = "mount -o remount,size=8m $PWD"
        yield disk("the volumes' disk is nearly full", "disk_low", "volumes", f"{small} && fallocate -l 7600k filler")
        yield disk("it is full", "disk_full", "volumes", f"{small} && fallocate -l 8150k filler")
        yield disk("it is read-only", "disk_full", "volumes", "mount -o remount,ro $PWD")
        yield disk("it has no inodes", "disk_full", "volumes",
                   "mount -o remount,nr_inodes=100 $PWD && ! seq -f filler%g 100 | xargs touch 2>/dev/null")
        yield disk("a server's disk is low", "disk_low", "c", "mount -o remount,size=512m $PWD")
        yield Damage("an agent dies for good", "", "node_unreachable", lose_agent)
        yield Damage("a server is killed", "", "node_unreachable", self.nodes["b"].kill, lambda: self.boot("b"),
                     ends_it=True)
        yield Damage("a server is frozen", "", "node_unreachable", send(signal.SIGSTOP, "c"), send(signal.SIGCONT, "c"),
                     ends_it=True)
        yield Damage("a program changes a server's catalog", "", "node_damaged", change_catalog)
        yield Damage("a server's catalog is overwritten", "", "node_repaired", overwrite_catalog,
                     lambda: shell(f"rm -r {self.root}/b/damaged"))
        yield Damage("the cluster is paused", "schedule", "cluster_paused", lambda: self.ctl("setting set paused true"),
                     silences=True)
        yield Damage("the quorum is lost", "schedule", "", send(signal.SIGSTOP, "bc"), send(signal.SIGCONT, "bc"), True)

    def of_backups_and_notices(self) -> Iterator[Damage]:
        repository = self.root / "repository"

        def then_back_up(apply: Action) -> Action:
            return lambda: (apply(), self.write_marker(), self.a.ctl("backup", "run"))

        def put_password(value: str) -> None:
            shell(f"printf {value} | {CLUSTERCTL} --data-dir {self.a.directory} secret put backup --force")

        def answer(status: int) -> Action:
            def apply() -> None:
                self.receiver.status = status
                self.job("news", f'exec = ["{"true" if status == 200 else "false"}"]  retries = 0')

            return apply

        yield Damage("the repository's password is changed", "backup", "backup_failed",
                     then_back_up(lambda: put_password("wrong")), lambda: put_password("value"))
        yield Damage("the repository rots", "backup", "repository_damaged",
                     lambda: (shell(f"cp -a {repository} {repository}.good && find {repository}/data -type f -exec dd"
                                    " if=/dev/urandom of={} bs=64 count=2 conv=notrunc status=none ';'"),
                              self.a.ctl("backup", "verify")),
                     lambda: (shell(f"rm -r {repository} && mv {repository}.good {repository}"),
                              self.ctl("backup verify")))
        yield Damage("backups stay paused", "", "backup_overdue", lambda: self.ctl("job pause cluster_backup"))
        yield Damage("a volume has no method", "", "volume_unprotected",
                     lambda: self.service("db", more='volumes = {data: "data"}  nodes = ["w"]'),
                     lambda: self.ctl("job stop db"))
        yield Damage("the webhook is revoked", "", "notices_failing", answer(404), answer(200), True)
        yield Damage("the webhook's server is down", "", "notices_failing", answer(503), answer(200), True)

    # --- the checks ---

    def await_health(self) -> None:
        since, beats = time.time(), len(self.receiver.bodies("beat"))
        try:
            until(lambda: min(self.observer.seen.values()) > since and len(self.receiver.bodies("beat")) > beats, 40)
            until(lambda: not self.a.sql("SELECT 1 FROM problem_record") or time.sleep(0.2), 40)
        except AssertionError:
            self.fail(f"{self.observer.seen} at {since}\n{self.ctl('problems')}")

    def await_silence(self) -> None:
        beats, since = -1, 0.0
        deadline = time.time() + 40 * SLOWNESS
        while beats != len(self.receiver.bodies("beat")) or time.time() - since < 3:
            self.assertLess(time.time(), deadline, "the heartbeat goes on")
            if beats != len(self.receiver.bodies("beat")):
                beats, since = len(self.receiver.bodies("beat")), time.time()
            time.sleep(0.1)

    def await_alarm(self, damage: Damage, heard: int) -> str:
        """Returns the remedy of the problem."""
        def told() -> list[str]:
            notices = [json.loads(body) for body in self.receiver.bodies("hook")[heard:]]
            return [row["remedy"] for notice in notices for row in notice["began"] if row["kind"] == damage.kind]

        def stored() -> list[str]:
            return [row["remedy"] for row in listed(self.a).values() if row["kind"] == damage.kind]

        if damage.breaks:
            until(lambda: self.observer.fails(damage.breaks))
        if damage.silences:
            self.await_silence()
        try:
            return str(until(stored if damage.silences else told)[0]) if damage.kind else ""
        except AssertionError:
            self.fail(f"nobody hears of {damage.kind}:\n{self.ctl('problems')}")

    def suffer(self, damage: Damage) -> None:
        began, heard = time.time(), len(self.receiver.bodies("hook"))
        try:
            damage.apply()
            remedy = self.await_alarm(damage, heard)
        finally:
            damage.remove_cause()
        command = re.search(r"[Rr]un: clusterctl (.*)$", remedy)
        if command and not damage.ends_it:
            self.ctl(command[1])
        self.await_health()
        self.assertFalse(damage.breaks == "backup" and self.observer.fails("backup"))
        ran = command[1] if command and not damage.ends_it else ""
        print(f"{time.time() - began:5.1f} s  {damage.name}: {damage.kind}  {ran}", flush=True)

    def keep_busy(self, seconds: float) -> None:
        """Deploys, scales, and drains and reboots a node, which stays down for longer than problem_after."""
        heard, end = len(self.receiver.bodies("hook")), time.time() + seconds
        self.job("everywhere", 'type = system  exec = ["sleep", "9000"]  ' + QUICK % "")
        for version in range(9000, sys.maxsize):
            self.service("api", f'"sleep", "{version}"', "count = 3")
            self.ctl("job rollout api --wait")
            self.web(f'"ROOT/web", "{version}"')
            self.ctl("job rollout web --wait")
            self.ctl("job scale api 6")
            self.ctl("node drain c")
            stop(self.nodes["c"])
            self.ctl("job scale api 2")
            self.ctl("job rebalance api --wait")
            time.sleep(15)
            self.boot("c")
            self.await_alive("c")
            self.ctl("node drain c --cancel")
            if time.time() > end:
                break
        self.await_health()
        self.assertEqual(self.receiver.bodies("hook")[heard:], [])
        for name in ("api", "everywhere"):
            self.ctl(f"job stop {name}")

    def test_every_damage_is_heard_of(self) -> None:
        self.keep_busy(float(os.environ.get("CALM_SECONDS", "30")))
        self.ctl("setting set problem_after 1500ms")
        self.ctl("setting set problem_quiet 5s")
        groups = (self.of_services, self.of_jobs, self.of_workflows, self.of_backups_and_notices, self.of_nodes)
        for damage in (damage for group in groups for damage in group()):
            if re.search(os.environ.get("DAMAGE", ""), damage.name):
                with self.subTest(damage.name):
                    try:
                        self.suffer(damage)
                    except Exception as error:
                        print(f"FAILED   {damage.name}: {error}", flush=True)
                        raise
        self.write_marker()
        self.ctl("backup run")
        self.assertTrue(self.observer.backup_restores())


if __name__ == "__main__":
    need("curl", "restic", "ip", "unshare")
    if sys.argv[1:] != ["inside"]:
        if subprocess.run(["unshare", "--net", "--mount", "true"], check=False).returncode != 0:
            print("skipped: this test needs network and mount namespaces")
            sys.exit(77)
        os.execvp("unshare", ["unshare", "--net", "--mount", sys.executable, "-B", sys.argv[0], "inside"])
    shell("ip link set lo up")
    for variable in ("HTTP_PROXY", "HTTPS_PROXY", "http_proxy", "https_proxy"):
        os.environ.pop(variable, None)
    unittest.main(argv=sys.argv[:1])
