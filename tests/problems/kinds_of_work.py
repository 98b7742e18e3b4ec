"""Each kind of problem of workflows and jobs appears and clears in all five places."""

import json
import os
import subprocess
import sys
import unittest
from pathlib import Path
from typing import Callable

from harness import until
from places import Case, PlacesTest, listed, need, run

DEFINITIONS = """
process Remote() -> Number
workflow Unserved() -> Number { Remote() }
process Login() -> () { exec = ["true"]  secrets = {PASSWORD: "db"} }
workflow Locked() -> () { Login() }
process Poll() -> () { exec = GUARD("step")  retries = unlimited  backoff = 50ms  backoff_max = 200ms }
workflow Polling() -> () { Poll() }
process Charge() -> () { exec = GUARD("workflow")  retries = 0 }
workflow Pay() -> () { Charge() }
"""
NEVER_HEALTHY = 'health = {exec: ["false"], interval: 200ms}'
QUICK = "update = {min_healthy: 0s, drain: 0s%s}  backoff = 100ms"


class KindsOfWork(PlacesTest):
    worker: subprocess.Popen[bytes] | None = None

    def guard(self, name: str) -> str:
        """A command that fails until mend(name)."""
        return json.dumps(["sh", "-c", f"[ -e {self.root}/{name} ] || {{ echo no {name} >&2; exit 1; }}"])

    def mend(self, name: str) -> None:
        (self.root / name).touch()

    def job(self, name: str, settings: str) -> None:
        self.node.post("/v1/jobs", f"job {name} {{ {settings} }}")

    def service(self, name: str, command: str = "sleep 300", update: str = "", more: str = "") -> None:
        self.job(name, f'type = service  exec = ["sh", "-c", "{command}"]  {QUICK % update}  {more}')

    def update(self, name: str, command: str, update: str = "", more: str = "") -> None:
        self.service(name)
        run(self.node, "job", "rollout", name, "--wait")
        self.service(name, command, update, more)

    def deploy(self, step: str | None) -> None:
        if self.worker is not None:
            self.worker.terminate()
            self.worker.wait()
        command = [sys.executable, "-B", str(Path(__file__).with_name("worker.py")), step or ""]
        environment = {**os.environ, "CLUSTERD_DATA_DIR": str(self.node.directory)}
        self.worker = subprocess.Popen(command, env=environment, stderr=subprocess.DEVNULL) if step else None

    def block(self) -> None:
        self.addCleanup(self.deploy, None)
        self.deploy("reserve")
        until(lambda: "Order" in run(self.node, "process", "list"))
        run(self.node, "workflow", "start", "Order", "--key", "order")
        until(lambda: "approve" in run(self.node, "workflow", "show", "order"))
        self.deploy("hold")
        run(self.node, "workflow", "signal", "order", "approve", "true")

    def unblock(self) -> None:
        """The first cure, so all the waits can still be seen."""
        rows = json.loads(run(self.node, "workflow", "list", "-o", "json"))
        self.assertEqual({row["key"]: row["held_up"] for row in rows}, {
            "order": "mismatch", "Unserved": "no_worker", "Locked": "secret_missing", "Polling": None, "Pay": None})
        self.assertRegex(run(self.node, "workflow", "list"), "Unserved.*no_worker")
        self.assertRegex(run(self.node, "workflow", "metrics", "Unserved"), "no worker serves Remote")
        self.assertEqual(json.loads(run(self.node, "workflow", "metrics", "order", "-o", "json"))["reason"], "mismatch")
        self.deploy("reserve")
        self.node.ctl("workflow", "retry", "order")
        run(self.node, "workflow", "wait", "order")
        report = json.loads(run(self.node, "workflow", "metrics", "order", "-o", "json"))
        in_calls = sum(call["elapsed_ms"] for call in report["calls"])
        self.assertTrue(0 < report["between_calls_ms"] == report["elapsed_ms"] - in_calls, report)

    def deploy_slowly(self) -> None:
        """A new build that is still starting is no problem, because the current one has the work."""
        worker = "import clusterd\nw = clusterd.Worker()\n@w.step\ndef one() -> int: return 1\nw.run()"
        path = json.dumps(os.environ["PYTHONPATH"])
        settings = f"type = worker  env = {{PYTHONPATH: {path}}}  update = {{min_healthy: 0s, deadline: 1h}}"
        self.job("shop", f"{settings}  exec = {json.dumps([sys.executable, '-B', '-c', worker])}")
        run(self.node, "job", "rollout", "shop", "--wait")
        self.job("shop", f'{settings}  exec = ["sleep", "300"]')

    def fall_ill(self) -> None:
        self.mend("health")
        check = f"exec: {self.guard('health')}, interval: 200ms, failures: 1, grace: 0s, restart: false"
        self.service("sick", more=f"health = {{{check}}}")
        run(self.node, "job", "rollout", "sick", "--wait")
        (self.root / "health").unlink()

    def test_table(self) -> None:
        node = self.start("a")
        node.await_ready()
        self.watch(node)
        run(node, "setting", "set", "problem_after", "10m")
        self.deploy_slowly()
        run(node, "setting", "set", "problem_after", "500ms")
        text = DEFINITIONS.replace('GUARD("step")', self.guard("step"))
        node.post("/v1/definitions", text.replace('GUARD("workflow")', self.guard("workflow")))

        def ctl(*words: str) -> Callable[[], object]:
            return lambda: run(node, *words)

        def start(name: str) -> Callable[[], object]:
            return ctl("workflow", "start", name, "--key", name)

        def periodic(name: str, command: str) -> Callable[[], object]:
            return lambda: self.job(name, f'type = periodic  schedule = "@every 1s"  retries = 0  exec = {command}')

        def batch() -> None:
            self.job("import", f"retries = 0  exec = {self.guard('batch')}")

        def fail_after_a_success() -> None:
            fails = f"until [ -e {self.root}/late ]; do sleep 0.1; done; echo why >&2; exit 1"
            script = f"[ $0 = good ] || [ -e {self.root}/repeated ] || {{ {fails}; }}"
            settings = f'parameters = {{who: Text}}  retries = 0  exec = ["sh", "-c", "{script}", who]'
            node.post("/v1/definitions", f"job invoice {{ {settings} }}")
            run(node, "job", "dispatch", "invoice", "bad")
            run(node, "job", "dispatch", "invoice", "good", "--wait")
            self.mend("late")
            until(lambda: node.sql("SELECT 1 FROM job WHERE name = 'invoice' AND state = 'failed'"))
            run(node, "job", "dispatch", "invoice", "good", "--wait")  # Other arguments do not replace the failure.

        def read_and_repeat() -> None:
            remedy = listed(node)["job_failed", "invoice"]["remedy"]
            self.assertIn("| why", run(node, *remedy.split("See: clusterctl ")[1].split()))
            self.mend("repeated")
            run(node, "job", "dispatch", "invoice", "bad")

        retried = f"retries = unlimited  backoff = 100ms  backoff_max = 1s  exec = {self.guard('sync')}"
        self.assertEqual(listed(node), {})
        self.check([
            Case("workflow_blocked", "Order", "1 instance is blocked: .*reserve", self.block, self.unblock),
            Case("no_worker", "Remote", "no worker serves Remote", start("Unserved"),
                 ctl("workflow", "cancel", "Unserved")),
            Case("step_unplaceable", "Login", 'secret "db" does not exist', start("Locked"),
                 lambda: node.ok("PUT", "/v1/secrets/db", "password")),
            Case("step_failing", "Poll", "no step", start("Polling"), lambda: self.mend("step")),
            Case("workflow_failing", "Pay", "1 of 1 instance failed.*no workflow", start("Pay"),
                 lambda: (self.mend("workflow"), run(node, "workflow", "retry", "Pay"))),
            Case("schedule_failing", "report", "no schedule", periodic("report", self.guard("schedule")),
                 lambda: self.mend("schedule")),
            Case("backup_failed", "repository", "no backup", periodic("cluster_backup", self.guard("backup")),
                 lambda: self.mend("backup")),
            Case("job_failed", "import", "no batch", batch, lambda: (self.mend("batch"), batch())),
            Case("job_unplaceable", "gpu", "1 task cannot start", lambda: self.service("gpu", more='on = "gpu"'),
                 ctl("job", "stop", "gpu")),
            Case("job_failed", "invoice", "why", fail_after_a_success, read_and_repeat),
            Case("job_failing", "sync", "no sync", lambda: self.job("sync", retried), lambda: self.mend("sync")),
            Case("job_unplaceable", "proxy", 'without "edge"; What would help',
                 lambda: self.job("proxy", 'type = system  on = "edge"  exec = ["sleep", "300"]'),
                 lambda: (self.assertIn('without "edge"', run(node, "job", "status", "proxy")),
                          run(node, "job", "stop", "proxy"))),
            Case("service_unhealthy", "sick", "0 of 1 tasks", self.fall_ill, lambda: self.mend("health")),
            Case("rollout_failed", "web", "the rollout failed",
                 lambda: self.update("web", "exit 1", more=NEVER_HEALTHY),
                 lambda: self.service("web", "sleep 301")),
            Case("rollout_paused", "api", "await promotion", lambda: self.update("api", "sleep 301", ", canary: 1"),
                 ctl("job", "promote", "api")),
        ])


if __name__ == "__main__":
    need("node", "chromium-headless-shell", "prometheus")
    unittest.main()
