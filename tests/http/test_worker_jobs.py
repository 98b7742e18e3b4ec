"""Worker jobs on one node, with the Python SDK: their tasks' tokens, builds, moves, scaling and stops."""

import json
import os
import re
import signal
import sys
import unittest
from typing import Callable

from harness import CLUSTERCTL, Node, NodeTest, until
from shop import PATIENCE, Shop

SLEEPY = "count = {min: 0, max: 2}  idle = 300ms"


class WorkerJobs(NodeTest):
    node: Node

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.node = cls.start("a")
        cls.node.await_ready()

    def shop(self, name: str, settings: str = SLEEPY, move: str = "automatic") -> Shop:
        self.addCleanup(self.node.ctl, "job", "stop", name)
        return Shop(self.node, name, settings, move)

    def deploy_until_one_is_released(self, shop: Shop) -> None:
        """Builds 3 to 7 are kept for a revert, so build 1 must be kept for another reason."""
        for number in range(2, 9):
            shop.deploy(str(number))
        shop.await_column("state", {**dict.fromkeys(range(1, 8), "old"), 2: "released", 8: "current"})

    def test_instances_move_when_they_can_and_wake_their_build_when_not(self) -> None:
        shop = self.shop("moves")
        self.assertEqual(shop.deploy("one")["state"], "completed")
        early, late, asked = (shop.start_waiting(name=name) for name in ("early", "late", "asked"))
        pinned = shop.start_waiting("Pinned", seen=[])
        shop.deploy("two")
        self.assertEqual(shop.finish(early), ["one", "one", "two"])
        self.assertEqual(shop.build_of(early), 2)
        moved = self.node.ctl("workflow", "move", str(asked))
        self.assertEqual((moved.returncode, moved.stdout), (0, ""))
        self.assertIn(f"clusterctl workflow show {asked}", moved.stderr)
        self.node.post(f"/v1/instances/{asked}/move")
        until(lambda: shop.build_of(asked) == 2)
        self.assertEqual(self.node.request("POST", f"/v1/instances/{pinned}/move").problem, (409, "conflict"))
        listed = shop.ctl("workflow", "move", "--all", "--process", "MovesOrder", "--dry-run", "-o", "json")
        self.assertEqual([row["id"] for row in json.loads(listed)], [late])

        state, report = shop.check("three", first="hold")
        self.assertEqual((state, report["moves"], report["stays"]), ("done", 0, 3))
        reasons = sorted((reason["reason"], reason["count"]) for reason in report["reasons"])
        self.assertEqual(reasons, [("mismatch", 2), ("pinned", 1)])
        shop.await_column("state", {1: "old", 2: "current", 3: "released"})
        self.assertEqual(shop.deploy("three", first="hold")["state"], "completed")
        shop.await_column("tasks", {1: 0, 2: 0, 3: 0})
        self.assertEqual(shop.finish(late), ["one", "one", "one"])
        self.assertRegex(self.node.sql(f"SELECT refusal FROM pi_instance WHERE id = {late}")[0][0], "^mismatch: .*hold")
        shop.signal(pinned)
        until(lambda: shop.build_of(pinned) == 3, PATIENCE)
        self.assertEqual(shop.finish(pinned), ["one", "three"])

        self.assertRegex(shop.ctl("job", "status", "moves"), r"\n +3 +current .*\n +2 +sleeping ")
        shop.ctl("job", "revert", "moves", "--wait")
        self.assertEqual(shop.finish(asked), ["one", "one", "two"])
        self.assertEqual(len(shop.attempts()), len(set(shop.attempts())))

    def test_a_build_that_cannot_start_changes_nothing_and_a_revert_restores_settings(self) -> None:
        shop = self.shop("settings")
        schedule = "SELECT state FROM job WHERE name = 'SettingsNightly.schedule' ORDER BY id DESC LIMIT 1"
        shop.deploy("one", rate="100/s", nightly=True)
        rollout = shop.deploy("dead", dies=True)
        self.assertEqual(rollout["state"], "failed")
        self.assertIn("this build cannot start", shop.ctl("job", "logs", "settings", "--stderr"))
        self.assertEqual(shop.check("dead too", dies=True)[0], "failed")
        self.assertEqual(shop.deploy("slow", ", canary: 1", rate="1/h")["state"], "paused")
        self.assertEqual(shop.result(shop.start("Order", name="a", wait=False)), ["one"] * 3)
        self.assertEqual(self.node.sql(schedule), [["running"]])
        shop.ctl("job", "promote", "settings", "--wait")
        self.assertEqual(self.node.sql(schedule), [["stopped"]])
        limited = shop.start("Order", name="b", wait=False)
        until(lambda: "rate" in str(self.node.get(f"/v1/instances/{limited}/waiting")))
        shop.ctl("job", "revert", "settings", "--wait")
        self.assertEqual(shop.result(limited)[2], "one")
        self.assertEqual(self.node.sql(schedule), [["running"]])

    def test_a_job_adopts_instances_before_a_later_build_can_strand_them(self) -> None:
        before = self.shop("before")
        before.deploy("one")
        waiting = before.start_waiting(name="waiting")
        delayed = int(before.ctl("workflow", "start", "BeforeOrder", "delayed", "--delay", "1h"))
        before.ctl("job", "stop", "before")
        shop = self.shop("later")
        shop.deploy("two", prefix="Before")
        jobs = f"SELECT worker_job FROM pi_instance WHERE id IN ({waiting}, {delayed})"
        until(lambda: self.node.sql(jobs) == [["later"]] * 2)
        shop.deploy("three", prefix="Before", first="hold")
        self.assertEqual(shop.finish(waiting), ["one", "one", "two"])

    def test_a_build_is_kept_while_a_flow_file_needs_its_step(self) -> None:
        shop = self.shop("flows")
        shop.deploy("one", extra=True)
        self.node.post("/v1/definitions", "workflow FlowsOuter() -> Text { FlowsExtra() }")
        self.deploy_until_one_is_released(shop)
        instance = int(shop.ctl("workflow", "start", "FlowsOuter", "--delay", "3s"))
        self.node.post("/v1/definitions", 'workflow FlowsOuter() -> Text { "nothing" }')
        self.assertIn("old build 1 of job flows", self.node.ctl("workflow", "start", "FlowsSpare", "FlowsExtra").stderr)
        self.assertEqual(shop.result(instance), "one")
        until(lambda: shop.column("state")[1] == "released", PATIENCE)
        self.assertIn("no worker serves FlowsSpare", self.node.ctl("workflow", "start", "FlowsSpare", "x").stderr)

    def test_a_build_is_kept_while_another_job_has_an_open_call_of_its_step(self) -> None:
        shop, caller = self.shop("callee"), self.shop("caller")
        shop.deploy("one", extra=True, backoff=3600)
        caller.deploy("one")
        instance = caller.start("Call", step="CalleeExtra")
        until(lambda: self.node.sql(f"SELECT 1 FROM pi_call WHERE instance = {instance} AND state = 'backoff'"))
        self.deploy_until_one_is_released(shop)
        shop.ctl("workflow", "terminate", str(instance))
        until(lambda: shop.column("state")[1] == "released", PATIENCE)

    def test_an_old_build_that_crashes_is_not_shown_as_sleeping(self) -> None:
        shop = self.shop("crashes", SLEEPY + "  backoff = 1h  backoff_max = 1h")
        needed = shop.directory / "needed"
        needed.touch()
        shop.deploy("one", needs=str(needed))
        pinned = shop.start_waiting("Pinned", seen=[])
        shop.deploy("two")
        until(lambda: shop.column("tasks")[1] == 0, PATIENCE)
        needed.unlink()
        shop.signal(pinned)
        until(lambda: "keep failing" in str(self.node.get(f"/v1/instances/{pinned}/waiting")), PATIENCE)
        self.assertRegex(shop.ctl("job", "status", "crashes"), r"\n +1 +crashing ")

    def test_a_failing_step_gets_the_fix(self) -> None:
        shop = self.shop("fixes")
        shop.deploy("broken")
        instance = shop.start("Call", step="FixesFlaky")
        until(lambda: self.node.sql(f"SELECT 1 FROM pi_call WHERE instance = {instance} AND attempts > 1"))
        shop.deploy("fixed", fixed=True)
        self.assertEqual(shop.result(instance), "fixed")

    def test_a_refused_job_fails_when_its_worker_has_exited_or_is_late(self) -> None:
        self.shop("owner").deploy("one")
        scripts = {"slow": "{}; sleep 1; echo last words", "stubborn": "while true; do {}; sleep 1; done"}
        for name, script in scripts.items():
            shop = self.shop(name)
            flow = shop.write("one", ", deadline: 10s", prefix="Owner")
            command = json.dumps(["sh", "-c", script.format(f"{sys.executable} -B shop_worker.py")])
            flow.write_text(re.sub(r"exec = \[.*?\]", f"exec = {command}", flow.read_text()))
            shop.ctl("job", "run", str(flow))
            self.assertIn("belongs to the worker job owner", shop.await_rollout()["reason"])
            until(lambda: self.node.get(f"/v1/jobs/{name}")["state"] == "failed")
        self.assertEqual(shop.ctl("logs", "slow").count("last words"), 1)

    def run_puppet(self, shop: Shop) -> Callable[[str], int]:
        """Runs a job whose task exits when the test says so. Returns a function that declares a step as that task."""
        token = shop.directory / "token"
        script = f"echo $CLUSTERD_TOKEN >{token}; until rm {shop.directory}/exit; do sleep 0.1; done 2>&-; exit 3"
        flow = shop.write("one")
        flow.write_text(re.sub(r"exec = \[.*?\]", f"exec = {json.dumps(['sh', '-c', script])}", flow.read_text()))
        shop.ctl("job", "run", str(flow))
        until(token.exists, PATIENCE)

        def declare(step: str) -> int:
            headers = {"Authorization": f"Bearer {token.read_text().strip()}"}
            return self.node.request("POST", "/v1/declarations", {"steps": [{"name": step}]}, headers).status

        until(lambda: declare(f"{shop.prefix}Own") == 200)
        return declare

    def test_only_the_last_declaration_decides_whether_a_job_was_refused(self) -> None:
        self.shop("holder").deploy("one")
        shop = self.shop("wavers")
        declare = self.run_puppet(shop)
        self.assertEqual([declare("HolderPack"), declare("WaversOwn")], [403, 200])
        (shop.directory / "exit").touch()
        self.assertIn("exit code 3", shop.await_rollout()["reason"])

        until(lambda: declare("WaversOwn") == 200, PATIENCE)  # Its next task has started.
        self.assertEqual(declare("HolderPack"), 403)
        self.assertEqual(self.node.get("/v1/jobs/wavers")["state"], "pending", "the task may still print the error")
        (shop.directory / "exit").touch()
        until(lambda: self.node.get("/v1/jobs/wavers")["state"] == "failed")
        self.assertIn("belongs to the worker job holder", shop.await_rollout()["reason"])

    def test_a_token_serves_only_its_own_job_and_ends_with_its_task(self) -> None:
        other = self.shop("other")
        other.deploy("one", fixed=True)
        self.node.post("/v1/definitions", "process Written() -> Text { }")
        shop = self.shop("tokens", 'workflows = ["OtherCred*"]')
        shop.deploy("one")
        url, token, _ = shop.result(shop.start("Call", step="TokensCredentials"))
        self.assertEqual(url, "http://127.0.0.1:" + self.node.line("task-http-port"))
        headers = {"Authorization": f"Bearer {token[::-1]}"}
        for name in ("OtherPack", "Written"):
            poll = {"worker": "w" + name, "processes": [name], "concurrency": 1}
            self.assertEqual(self.node.request("POST", "/v1/workers/poll", poll, headers).status, 403)
        declaration = {"steps": [{"name": "OtherPack"}]}
        self.assertEqual(self.node.request("POST", "/v1/declarations", declaration, headers).status, 403)
        self.assertEqual(self.node.request("POST", "/v1/declarations", declaration).status, 409)
        self.assertEqual(self.node.request("POST", "/v1/workflows/OtherOrder/start", {}, headers).status, 403)
        self.assertEqual(len(shop.result(shop.start("Call", step="OtherCredentials"))), 3)
        self.assertIn("permission denied", shop.outcome(shop.start("Call", step="OtherFlaky"))["error"])
        thief = self.shop("thief")
        self.assertEqual(thief.deploy("one", prefix="Other")["state"], "failed")
        self.assertIn("belongs to the worker job other", thief.ctl("job", "logs", "thief", "--stderr"))
        shop.ctl("job", "stop", "tokens")
        until(lambda: self.node.request("POST", "/v1/declarations", {}, headers).status == 401)

    def test_tasks_follow_the_backlog(self) -> None:
        shop = self.shop("backlog", "count = {min: 0, max: 3}  idle = 500ms")
        shop.deploy("one", concurrency=1)
        shop.await_column("tasks", {1: 0})
        instances = [shop.start("Order", name=str(n), seconds=0.3, wait=False) for n in range(10)]
        shop.await_column("tasks", {1: 3})
        for instance in instances:
            shop.result(instance)
        shop.await_column("tasks", {1: 0})
        shop.ctl("job", "scale", "backlog", "2")
        shop.await_column("healthy", {1: 2})

    def test_a_planned_stop_uses_no_retry_and_a_crash_does(self) -> None:
        shop = self.shop("stops", "stop_grace = 100ms")
        shop.deploy("one")
        first, second = shop.hold("finished first"), shop.hold("finished second")
        finished = shop.start("Order", name="finished", wait=False)
        until(shop.attempts)
        shop.ctl("job", "restart", "stops")
        shop.await_stopping_task()
        first.unlink()
        shop.await_rollout()
        until(lambda: "finished second" in shop.attempts())
        shop.ctl("job", "stop", "stops")
        until(lambda: self.node.get("/v1/jobs/stops")["state"] == "stopped")
        second.unlink()
        shop.deploy("one")
        shop.result(finished)
        self.assertEqual(shop.attempts(), ["finished first", "finished second", "finished second", "finished third"])

        pid = int(shop.result(shop.start("Call", step="StopsCredentials"))[2])
        crashed = shop.start("Order", name="crashed", seconds=60, wait=False)
        until(lambda: self.node.sql(f"SELECT 1 FROM pi_call WHERE instance = {crashed} AND state = 'running'"))
        os.kill(pid, signal.SIGKILL)
        self.assertEqual(shop.outcome(crashed)["state"], "failed")
        self.assertIn("its task was killed by SIGKILL", shop.outcome(crashed)["error"])

    def test_stopping_a_plain_service_uses_no_retry(self) -> None:
        url, token = self.node.line("http-endpoint"), self.node.line("token")
        shop = self.shop("plain", "stop_grace = 100ms", move="")
        flow = shop.write("one")
        text = flow.read_text().replace("type = worker", "type = service")
        flow.write_text(text.replace("env = {", f'env = {{CLUSTERD_URL: "{url}", CLUSTERD_TOKEN: "{token}", '))
        shop.ctl("job", "run", str(flow))
        until(lambda: self.node.request("GET", "/v1/definitions/PlainOrder").status == 200, PATIENCE)
        first = shop.hold("a first")
        instance = shop.start("Order", name="a", wait=False)
        until(shop.attempts, PATIENCE)
        shop.ctl("job", "stop", "plain")
        until(lambda: self.node.get("/v1/jobs/plain")["state"] == "stopped")
        first.unlink()
        shop.ctl("job", "run", str(flow))
        shop.result(instance)
        self.assertEqual(shop.attempts().count("a first"), 2)

    def test_stopping_a_native_worker_in_a_plain_service_uses_no_retry(self) -> None:
        self.addCleanup(self.node.ctl, "job", "stop", "native")
        attempts = self.root / "native-attempts"
        script = f"read -r call; echo >>{attempts}; [ $(wc -l <{attempts}) = 2 ] || sleep 60; "
        script += 'echo "$call" | sed s/input/output/; read -r call'
        command = [CLUSTERCTL, "worker", "run", "--data-dir", str(self.node.directory), "-p", "Native", "--slots", "1"]
        command += ["--", "sh", "-c", script]
        job = f"job native {{ type = service  exec = {json.dumps(command)}  trusted = true  stop_grace = 100ms }}"
        source = "process Native() -> Json { retries = 0 } workflow Once() -> Json { Native() }"
        self.node.post("/v1/definitions", source)
        self.node.post("/v1/jobs", job)
        instance = self.node.post("/v1/workflows/Once/start")["id"]
        until(attempts.exists, PATIENCE)
        self.node.ctl("job", "stop", "native")
        until(lambda: self.node.get("/v1/jobs/native")["state"] == "stopped")
        self.node.post("/v1/jobs", job)
        outcome = self.node.get(f"/v1/instances/{instance}?wait=30s")
        self.assertEqual((outcome["state"], attempts.read_text()), ("completed", "\n\n"), outcome)

    def test_a_worker_started_elsewhere_is_told_that_its_settings_are_not_in_effect(self) -> None:
        def declare(rate: str) -> str:
            body = {"steps": [{"name": "Mail", "settings": {"rate": rate}}]}
            return str(self.node.post("/v1/declarations", body)["diagnostics"])

        self.assertEqual([declare("100/s"), declare("1/h")], ["[]", "[]"])
        self.assertIn("settings of Mail (version 1) are not in effect", declare("100/s"))


if __name__ == "__main__":
    unittest.main()
