"""What `deploy` reports, what stops with its job, the token of its steps, and what its old builds cost."""

import json
import re
import subprocess
import sys
import unittest

from harness import Node, NodeTest, can_sandbox, until
from test_deploy import SDK, deploy, write

START = "import os, time, clusterd\nworker = clusterd.Worker()\n"
WAITS = "@worker.workflow{options}\nasync def {name}(ctx) -> None:\n    await ctx.signal('go')\n"
STARTS = """
def start(name):
    try:
        return clusterd.Client(token=os.environ["STEPS"]).run(name)
    except clusterd.APIError as error:
        return str(error)

@worker.workflow
async def starts(ctx, name: str):
    return await ctx.run("start", lambda: start(name))
"""


def waiting(name: str, cron: str = "") -> str:
    return WAITS.format(name=name, options=f"(schedule='{cron}', pinned=True)" if cron else "(pinned=True)")


class Deployments(NodeTest):
    node: Node

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.node = cls.start("a")
        cls.node.await_ready()

    def deploy(self, job: str, code: str, *options: str) -> subprocess.CompletedProcess[str]:
        self.addCleanup(self.node.ctl, "job", "stop", job)
        write(self.root / job, {"w.py": START + code + "worker.run()\n"})
        return deploy(self.root / job, "--data-dir", str(self.node.directory), "--env", f"PYTHONPATH={SDK}", *options,
                      "--", sys.executable, "-B", "w.py")

    def changes(self, job: str, code: str, *options: str) -> list[str]:
        done = self.deploy(job, code, *options)
        self.assertEqual(done.returncode, 0, done.stderr)
        lines = [line.removeprefix(f"{job}: ") for line in done.stderr.splitlines()]
        return [line for line in lines if line.startswith(("added", "removed")) or "unfinished" in line]

    def schedules(self) -> list[str]:
        return [name for [name] in self.node.sql("SELECT name FROM job WHERE type = 'periodic' AND state = 'running'")]

    def test_a_new_limit_by_is_a_warning(self) -> None:
        step = "@worker.{}(rate='2/s', limit_by='{}')\ndef {}(to: str, by: str) -> None: ...\n"
        for by, warned in (("to", []), ("by", ["Fax", "Mail"]), ("by", [])):
            done = self.deploy("post", step.format("step", by, "mail") + step.format("task", by, "fax"))
            self.assertEqual(re.findall(r"`limit_by` of (\w+) has changed", done.stderr), warned, done.stderr)

    def test_changes_disk_space_and_the_end_of_schedules(self) -> None:
        write(self.root / "shop", {"data": "x" * 300 * 1024})
        first = waiting("invoice", "0 3 * * *") + waiting("order")
        self.assertEqual(self.changes("shop", first, "--prepare", "head -c 2097152 /dev/urandom >made"),
                         ["added the workflow Invoice", "added the workflow Order",
                          "added the schedule of Invoice (0 3 * * *)"])
        instance = self.node.post("/v1/workflows/Order/start")["id"]
        until(lambda: self.node.sql(f"SELECT 1 FROM pi_call WHERE instance = {instance} AND kind = 'signal'"))
        (self.root / "shop/data").unlink()
        second = waiting("order", "0 4 * * *")
        self.assertEqual(self.changes("shop", second),
                         ["removed the workflow Invoice", "removed the schedule of Invoice (0 3 * * *)",
                          "added the schedule of Order (0 4 * * *)", "1 unfinished instance stays on build 1"])
        self.assertRegex(self.node.ctl("job", "status", "shop").stdout,
                         r"Disk space of old builds\nbuild +files +prepared\n +1 +300\.\d KiB +2\.3 MiB\n")

        self.assertEqual(self.schedules(), ["Order.schedule"])
        self.node.ctl("job", "stop", "shop")
        self.assertEqual(self.schedules(), [])
        self.assertIn("added the schedule of Order (0 4 * * *)", self.changes("shop", second))
        self.assertEqual(self.schedules(), ["Order.schedule"])

    def test_an_instance_that_has_not_begun_is_not_said_to_stay(self) -> None:
        self.changes("late", waiting("late"))
        self.node.post("/v1/workflows/Late/start?delay=1h")
        self.assertEqual(self.changes("late", waiting("late") + "# changed\n"),
                         ["1 unfinished instance has not begun, and will move from build 1 if possible"])

    def test_a_failure_shows_the_error_above_a_long_trace(self) -> None:
        done = self.deploy("broken", "raise SystemExit('no DATABASE_URL' + '\\n    at somewhere' * 200)\n")
        self.assertEqual(done.returncode, 1)
        self.assertIn("  no DATABASE_URL\n", done.stderr)
        hint = done.stderr.splitlines()[-1].removeprefix("See: clusterctl ")
        self.assertIn("no DATABASE_URL", self.node.ctl(*hint.split()).stdout)

    def test_a_failure_shows_both_outputs(self) -> None:
        done = self.deploy("compiled", "", "--prepare", "echo wrong type; echo failed >&2; exit 2")
        self.assertEqual(done.returncode, 1)
        self.assertRegex(done.stderr, r"output:\n  wrong type\n.*error:\n  failed\n")

    def stop(self, job: str) -> None:
        self.node.ctl("job", "stop", job)
        until(lambda: not self.node.sql(f"SELECT 1 FROM job WHERE name = '{job}' AND state <> 'stopped'"))

    def test_a_stopped_job_keeps_its_workflows(self) -> None:
        self.changes("paused", waiting("kept") + waiting("gone"))
        self.stop("paused")
        self.assertEqual(self.changes("paused", waiting("kept")), ["removed the workflow Gone"])

    def test_taking_over_the_instances_of_a_stopped_job_warns(self) -> None:
        self.changes("former", waiting("taken"))
        self.node.post("/v1/workflows/Taken/start")
        self.stop("former")
        done = self.deploy("latter", waiting("taken"))
        self.assertIn("warning: it takes over Taken from the stopped job former", done.stderr)

    def worker_file(self, job: str, code: str) -> str:
        self.addCleanup(self.node.ctl, "job", "stop", job)
        settings = f'files = ["w.py"]  exec = ["{sys.executable}", "-B", "w.py"]  env = {{PYTHONPATH: "{SDK}"}}'
        write(self.root / job, {"w.py": START + code + "worker.run()\n",
                                "w.flow": f"job {job} {{ type = worker  {settings} }}"})
        return str(self.root / job / "w.flow")

    def test_apply_and_job_run_warn_of_the_names_and_instances_that_they_take(self) -> None:
        code = "@worker.task\ndef receipt() -> int:\n    return 1\n"
        done = self.node.ctl("apply", "--project", "production", self.worker_file("production", code))
        self.assertEqual((done.returncode, "takes over" in done.stderr), (0, False), done.stderr)
        self.stop("production")
        instance = self.node.post("/v1/workflows/Receipt/start")["id"]
        taken = "takes over Receipt from the stopped job production, whose unfinished instances may"
        advance = f"warning: if its code has these names, it {taken} then move to this code: {instance}\n"
        self.assertIn("other: " + advance, self.node.ctl("job", "run", self.worker_file("other", waiting("x"))).stderr)
        done = self.node.ctl("apply", "--project", "early", "--no-wait", self.worker_file("early", waiting("y")))
        self.assertIn("early: " + advance, done.stderr)
        done = self.node.ctl("apply", "--project", "unrelated", self.worker_file("unrelated", waiting("z")))
        self.assertEqual((done.returncode, "takes over" in done.stderr), (0, False), done.stderr)
        done = self.node.ctl("apply", "--project", "staging", self.worker_file("staging", code))
        self.assertIn(f"staging: warning: it {taken} now move to this code: {instance}\n", done.stderr)
        self.assertEqual(self.node.ctl("workflow", "wait", str(instance)).stdout, "1\n")
        self.stop("staging")
        self.assertIn("it takes over Receipt from the stopped job staging\n", self.deploy("third", code).stderr)

    def test_taking_over_a_step_names_the_instances_that_call_it(self) -> None:
        code = "@worker.step\ndef post() -> int:\n    return 1\n"
        self.changes("sender", code)
        self.stop("sender")
        self.node.post("/v1/definitions", "workflow Mailing() -> Number { Post() }")
        ids = ", ".join([str(self.node.post("/v1/workflows/Mailing/start")["id"]) for _ in range(11)][:10])
        self.assertRegex(self.deploy("successor", code).stderr, f"takes over Post from .*: {ids} and more\n")

    def test_the_build_of_a_stopped_job_must_start_again(self) -> None:
        moved = self.root / "moved"
        code = f"assert not os.path.exists('{moved}'), 'the database has moved'\n" + waiting("again")
        self.changes("again", code)
        self.stop("again")
        moved.touch()
        done = self.deploy("again", code)
        self.assertEqual(done.returncode, 1, done.stderr)
        self.assertIn("AssertionError: the database has moved", done.stderr)
        moved.unlink()
        until(lambda: self.node.get("/v1/jobs/again/rollout")["state"] == "completed", 60)

    def test_the_links_of_a_job_are_revoked_by_its_name(self) -> None:
        self.changes("asks", "@worker.workflow\nasync def asks(ctx):\n    ctx.publish('url', await ctx.link('go'))\n"
                     "    await ctx.signal('go')\n")
        published = f"/v1/instances/{self.node.post('/v1/workflows/Asks/start')['id']}/published"
        path = until(lambda: re.search(r'/v1/links/[^"]+', json.dumps(self.node.get(published))))[0]
        for issuer, warns, status in (("asks", True, 200), ("job:ask", True, 200), ("job:asks", False, 401)):
            done = self.node.ctl("link", "revoke", "--issuer", issuer)
            self.assertEqual((done.returncode, "no token or job" in done.stderr), (0, warns), issuer)
            self.assertEqual(self.node.request("GET", path, None, {"Authorization": None}).status, status, issuer)

    def test_steps_get_a_token_for_the_scope(self) -> None:
        source = 'workflow Mail() -> Text { "sent" }\nworkflow Payout() -> Text { "paid" }'
        self.node.post("/v1/definitions", {"files": [{"path": "w.flow", "text": source}]})
        options = "--workflows", "Mail,Cart*", "--token-env", "STEPS"
        self.assertIn("created the token scoped.", self.deploy("scoped", STARTS, *options).stderr)
        allowed, denied = (self.node.post("/v1/workflows/Starts/start?wait=60s", {"name": name})
                           for name in ("Mail", "Payout"))
        self.assertEqual(allowed.get("result"), "sent", allowed)
        self.assertIn("permission denied", denied.get("result", ""), denied)
        self.assertIn('workflows = ["Mail", "Cart*"]', self.deploy("scoped", STARTS, *options, "--print").stdout)
        again = self.deploy("scoped", STARTS, *options).stderr
        self.assertIn("nothing has changed", again)
        self.assertNotRegex(again, "created|restarting")
        [token] = (each["name"] for each in self.node.get("/v1/tokens")["items"] if each["name"].startswith("scoped."))
        self.node.ctl("token", "revoke", token)
        self.assertEqual(self.deploy("scoped", STARTS, *options).returncode, 0)
        self.assertEqual(self.node.post("/v1/workflows/Starts/start?wait=60s", {"name": "Mail"}).get("result"), "sent")
        self.assertIn("needs --workflows", self.deploy("scoped", STARTS, "--token-env", "STEPS").stderr)

        newest = "SELECT source FROM process WHERE name = 'scoped' ORDER BY version DESC LIMIT 1"
        self.assertIn("no longer apply: --token-env\n", self.deploy("scoped", STARTS).stderr)
        self.assertIn('workflows = ["Mail", "Cart*"]', self.node.sql(newest)[0][0])
        self.node.ctl("kv", "delete", "clusterd/options/scoped")
        self.assertIn("not on record", self.deploy("scoped", STARTS, "--workflows", "*").stderr)
        self.assertIn('workflows = ["*"]', self.node.sql(newest)[0][0])
        self.node.ctl("job", "stop", "scoped")
        self.assertEqual(self.node.sql("SELECT key FROM kv WHERE key = 'clusterd/options/scoped'"), [])

    def test_the_whole_process_group_has_the_stop_grace(self) -> None:
        inner = "trap 'sleep 0.5; echo finished; exit' TERM; echo ready; while :; do sleep 0.1; done"
        for job, setting in (("plain", ""), ("boxed", "sandbox = true")):
            if setting and not can_sandbox():
                continue
            text = f'job {job} {{ type = service  {setting}  exec = ["sh", "-c", "sh -c \\"$0\\"; :", "{inner}"] }}'
            self.node.post("/v1/jobs", text)
            until(lambda: self.node.ctl("job", "logs", job).stdout == "ready\n")
            self.node.ctl("job", "stop", job)
            until(lambda: self.node.sql(f"SELECT 1 FROM job WHERE name = '{job}' AND state = 'stopped'"))
            self.assertEqual(self.node.ctl("job", "logs", job).stdout, "ready\nfinished\n")


class Released(NodeTest):
    def test_a_released_build_leaves_no_list_of_files(self) -> None:
        node = self.start("a")
        node.await_ready()
        project = self.root / "shop"
        options = "--data-dir", str(node.directory), "--env", f"PYTHONPATH={SDK}", "--"
        write(project, {"w.py": START + waiting("order") + "worker.run()\n"})
        self.assertEqual(deploy(project, *options, sys.executable, "-B", "w.py").returncode, 0)
        write(project, {"large": "x" * 4000000})
        for build in (2, 3, 4):
            write(project, {f"only_from_{build}": str(build)})
            self.assertEqual(deploy(project, *options, "false").returncode, 1)
            until(lambda: node.sql(f"SELECT 1 FROM build WHERE build = {build} AND state = 'released'"))
        lists = "SELECT version FROM process JOIN unit ON id = unit WHERE instr(files || attachments, 'only_from')"
        self.assertEqual(node.sql(lists), [[4]])  # The newest version can still be registered again.
        self.assertEqual(node.sql("SELECT version FROM process WHERE instr(source, 'only_from')"), [[4]])
        self.assertEqual(node.sql("SELECT size, released_ms > 0 FROM private_file WHERE size IN (1, 4000000)"),
                         [[4000000, 1]])

        node.process.terminate()
        node.process.wait()
        node = self.start("a")
        until(lambda: node.ctl("status", "--wait").returncode == 0)
        self.assertIn("have been released", node.ctl("job", "revert", "shop", "2").stderr)
        self.assertIn("rollout of version 5 completed", deploy(project, *options, sys.executable, "-B", "w.py").stdout)
        node.ctl("job", "stop", "shop")


if __name__ == "__main__":
    unittest.main()
