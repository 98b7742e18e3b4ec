"""Which build an instance uses, the ways to move it, and the origin, logs, environment and reverts of builds."""

import re
import shutil
import sqlite3
import subprocess
import unittest
from contextlib import closing
from typing import Any

from harness import CLUSTERD, Node, NodeTest, until
from shop import HERE, PATIENCE, Shop

SLEEPY = "count = {min: 0, max: 1}  idle = 300ms"


class Builds(NodeTest):
    node: Node

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.node = cls.start("a")
        cls.node.await_ready()

    def shop(self, name: str, settings: str = "", move: str = "") -> Shop:
        self.addCleanup(self.node.ctl, "job", "stop", name)
        return Shop(self.node, name, settings, move)

    def child_of(self, parent: int) -> int:
        child: int = until(lambda: self.node.sql(f"SELECT id FROM pi_instance WHERE key = 'child-{parent}'"))[0][0]
        return child

    def policy(self, shop: Shop) -> list[str]:
        return [move for move in shop.column("move").values() if move is not None]

    def test_an_instance_stays_until_it_restarts_or_is_moved(self) -> None:
        shop = self.shop("stays")
        shop.deploy("one")
        stays, asked = shop.start_waiting(name="stays"), shop.start_waiting(name="asked")
        loops = shop.start_waiting("Loop", seen=[])
        delayed = int(shop.ctl("workflow", "start", "StaysOrder", "delayed", "--delay", "1s"))
        shop.ctl("workflow", "pause", str(delayed))
        attached, detached = (
            shop.start_waiting("Parent", child="Loop", args={"seen": []}, detached=each) for each in (False, True)
        )
        shop.deploy("two")
        self.assertEqual(self.policy(shop), ["never"])
        self.assertEqual(shop.finish(stays), ["one"] * 3)
        shop.ctl("workflow", "resume", str(delayed))
        self.assertEqual(shop.finish(delayed), ["two"] * 3)
        shop.signal(loops)  # The second signal is queued at the restart.
        self.assertEqual(shop.finish(loops), ["one", "two"])
        for parent, label in ((attached, "one"), (detached, "two")):
            shop.signal(parent)
            shop.signal(self.child_of(parent))
            shop.signal(self.child_of(parent))
            self.assertEqual(shop.result(parent), [label] * 2)

        listed = self.node.get("/v1/instances?build=stays@1&state=running")["items"]
        self.assertEqual([(row["id"], row["build"]) for row in listed], [(asked, "stays@1")])
        self.assertEqual(self.node.request("GET", "/v1/instances?build=stays").status, 400)
        self.assertIn("must be JOB@NUMBER", self.node.ctl("workflow", "list", "--build", "1").stderr)
        self.assertEqual(shop.ctl("workflow", "move", "--all", "--build", "stays@1").split(), [str(asked)])
        self.assertEqual(shop.finish(asked), ["one", "one", "two"])
        self.assertRegex(shop.ctl("workflow", "show", str(asked)), r"build +stays@2\nmoves +from 1 to 2 at ")
        [move] = self.node.get(f"/v1/instances/{asked}/history?kind=moved")["items"]
        self.assertEqual(move["detail"], {"from": 1, "build": 2})

    def test_a_retry_moves_an_instance_and_its_child_together(self) -> None:
        shop = self.shop("retries")
        shop.deploy("one")
        child = {"child": "Fragile", "args": {"wait": False}}
        failed = [shop.start("Fragile"), shop.start("Parent", **child), shop.start("PinnedParent", **child)]
        forked = shop.start_waiting(name="forked")
        for instance in failed:
            shop.signal(instance)
            self.assertEqual(shop.outcome(instance)["state"], "failed")
        shop.finish(forked)
        stuck = shop.start("Call", step="RetriesFlaky")
        until(lambda: self.node.sql(f"SELECT 1 FROM pi_call WHERE instance = {stuck} AND attempts > 1"), PATIENCE)
        self.assertNotIn("old code", shop.ctl("workflow", "show", str(stuck)))
        shop.deploy("two", fixed=True)
        self.assertIn("old code; `workflow move`", shop.ctl("workflow", "show", str(stuck)))
        shop.ctl("workflow", "move", str(stuck))
        self.assertEqual(shop.result(stuck), "two")
        for instance in failed:
            self.assertIn("old code; `workflow retry`", shop.ctl("workflow", "show", str(instance)))
            self.assertIn("stays on its old build unless", self.node.ctl("workflow", "retry", str(instance)).stderr)
        self.assertEqual([shop.outcome(each)["result"] for each in failed], ["two", "two", None])
        self.assertEqual([shop.build_of(each) for each in failed], [2, 2, 1])
        said = self.node.ctl("workflow", "fork", str(forked), "--from", "2")
        fork = int(said.stdout)
        self.assertRegex(said.stderr, f"begins on build 1.*`workflow move {fork}`")
        shop.await_signal_wait(fork)
        self.assertNotIn("old code", shop.ctl("workflow", "show", str(fork)))
        self.assertEqual(shop.finish(fork), ["one"] * 3)

    def test_a_retry_with_the_same_versions_keeps_the_build(self) -> None:
        shop = self.shop("same")
        shop.deploy("one")
        failed = [shop.start("Fragile"), shop.start("Parent", child="Fragile", args={"wait": False})]
        for instance in failed:
            shop.signal(instance)
            self.assertEqual(shop.outcome(instance)["state"], "failed")
        shop.deploy("two", fixed=True)
        for instance in failed:
            self.assertEqual(self.node.ctl("workflow", "retry", str(instance), "--same-versions").stderr, "")
            self.assertEqual((shop.outcome(instance)["state"], shop.build_of(instance)), ("failed", 1))
        self.assertEqual(shop.build_of(self.child_of(failed[1])), 1)
        shop.ctl("workflow", "retry", str(failed[1]))
        self.assertEqual(shop.result(failed[1]), "two")
        shop.move = "automatic"
        shop.deploy("three", fixed=True)
        said = self.node.ctl("workflow", "retry", str(failed[0]), "--same-versions").stderr
        self.assertIn("may not stay on its build", said)

    def test_a_retry_that_cannot_move_shows_why_it_fails_again(self) -> None:
        shop = self.shop("refuses")
        shop.deploy("one")
        failed = shop.start("Fragile", wait=False)
        shop.outcome(failed)
        self.assertEqual(self.node.ctl("workflow", "retry", str(failed)).stderr, "")
        shop.outcome(failed)
        shop.deploy("two", fixed=True, first="hold")
        shop.ctl("workflow", "retry", str(failed))
        self.assertEqual(shop.outcome(failed)["state"], "failed")
        self.assertRegex(shop.ctl("workflow", "show", str(failed)), "not_moved .*\nold_build .*has refused the move")

    def test_the_results_of_a_released_build_need_force(self) -> None:
        shop = self.shop("forks", SLEEPY)
        shop.deploy("one")
        origin = shop.start("Order", name="origin", wait=False)
        shop.result(origin)
        for label in ("two", "three"):  # A build that a revert has replaced is not kept.
            shop.deploy(label)
        shop.ctl("job", "revert", "forks", "1", "--wait")
        shop.ctl("job", "revert", "forks", "2", "--wait")
        shop.deploy("four")
        until(lambda: shop.column("state")[1] == "released", PATIENCE)
        fork = "workflow", "fork", str(origin), "--from"
        refused, forced = self.node.ctl(*fork, "2"), self.node.ctl(*fork, "2", "--force")
        self.assertEqual((refused.returncode, forced.returncode), (1, 0))
        self.assertRegex(refused.stderr, "build 1 of job forks, which has been released.*--force")
        self.assertRegex(forced.stderr, "warning: .*build 1 of job forks, which has been released")
        self.assertEqual(shop.result(int(forced.stdout)), ["one", "four", "four"])
        self.assertEqual(shop.result(int(shop.ctl(*fork, "1"))), ["four"] * 3)

    def test_the_results_of_another_job_need_force(self) -> None:
        shop, heir = self.shop("ends"), self.shop("heir")
        shop.deploy("one")
        origin = shop.start("Order", name="origin", wait=False)
        shop.result(origin)
        shop.ctl("job", "stop", "ends")
        until(lambda: self.node.sql("SELECT 1 FROM job WHERE name = 'ends' AND type = 'worker' AND state = 'stopped'"))
        heir.prefix = shop.prefix
        self.assertEqual(heir.deploy("two")["state"], "completed")
        refused = self.node.ctl("workflow", "fork", str(origin), "--from", "2")
        self.assertRegex(refused.stderr, "did not run on a build of the job.*--force")

    def test_the_policy_persists_and_a_child_follows_its_parent(self) -> None:
        shop = self.shop("policy", move="automatic")
        shop.deploy("one")
        moves, stays = shop.start_waiting(name="moves"), shop.start_waiting(name="stays")
        pinned = shop.start_waiting("PinnedParent", child="Order", args={"name": "child", "wait": False})
        shop.move = ""
        shop.deploy("two")
        self.assertEqual(shop.finish(moves), ["one", "one", "two"])
        self.assertEqual(shop.finish(pinned), ["one"] * 3)
        shop.move = "never"
        self.assertEqual(shop.deploy("dead", dies=True)["state"], "failed")
        self.assertEqual(self.policy(shop), ["automatic"])
        shop.deploy("four")
        shop.ctl("job", "revert", "policy", "1", "--wait")
        self.assertEqual(self.policy(shop), ["never"])
        shop.ctl("job", "revert", "policy", "2", "--wait")
        self.assertEqual(shop.finish(stays), ["one"] * 3)

    def test_the_option_of_a_workflow_overrides_the_policy(self) -> None:
        shop = self.shop("option")
        shop.deploy("one")
        moves, stays = shop.start_waiting(name="moves"), shop.start_waiting(name="stays")
        shop.deploy("two", option="automatic")
        self.assertEqual(shop.finish(moves), ["one", "one", "two"])
        shop.move = "automatic"
        shop.deploy("three", option="never")
        self.assertEqual(shop.finish(stays), ["one"] * 3)

    def test_a_revert_reaches_five_good_builds_and_says_what_stays(self) -> None:
        shop = self.shop("reverts", SLEEPY)
        for number in range(1, 8):
            shop.deploy(f"build {number}")
        shop.await_column("state", {1: "released", **dict.fromkeys(range(2, 7), "old"), 7: "current"})
        self.assertEqual(shop.stored_labels(), {f"build {number}" for number in range(2, 8)})
        self.assertIn("have been released", self.node.ctl("job", "revert", "reverts", "1").stderr)
        left = shop.start_waiting(name="left")
        said = self.node.ctl("job", "revert", "reverts", "--wait").stderr
        self.assertIn("1 unfinished instance stays on build 7\n", said)
        shop.ctl("job", "revert", "reverts", "--wait")
        self.assertEqual(shop.column("state")[5], "current")
        shop.ctl("job", "revert", "reverts", "2", "--wait")
        shop.ctl(*said.rpartition("clusterctl ")[2].split())
        self.assertEqual(shop.finish(left), ["build 7", "build 7", "build 2"])

    def test_an_older_build_drops_no_recorded_field_unless_forced(self) -> None:
        shop = self.shop("fields", move="automatic")
        shop.deploy("one", discount=False)
        shop.deploy("two", discount=True, fixed=False)
        plan = {"amount": 10, "discount": 3}
        restarts, forced, later = (shop.start_waiting("Bill", plan=plan, rounds=rounds) for rounds in (3, 2, 2))
        failed = shop.start_waiting("Bill", plan=plan, rounds=1)
        shop.signal(failed)
        shop.outcome(failed)
        shop.ctl("job", "revert", "fields", "--wait")

        def is_refused(instance: int) -> bool:
            [[refusal]] = self.node.sql(f"SELECT refusal FROM pi_instance WHERE id = {instance}")
            return "Plan would lose the recorded field discount" in (refusal or "")

        shop.ctl("workflow", "retry", str(failed))
        self.assertEqual((shop.outcome(failed)["state"], is_refused(failed)), ("failed", True))
        for instance in (restarts, forced, later):
            shop.signal(instance)
            until(lambda: self.node.sql(f"SELECT 1 FROM pi_history WHERE instance = {instance} AND kind = 'restarted'"))
            shop.await_signal_wait(instance)
            self.assertEqual((shop.build_of(instance), is_refused(instance)), (2, True))
        shop.ctl("workflow", "move", "--force", str(forced))
        self.assertEqual(shop.finish(forced), {"amount": 10})
        shop.deploy("three", discount=True)
        shop.signal(restarts)
        self.assertEqual(shop.finish(restarts), plan)
        shop.deploy("four", discount=False)
        self.assertEqual(shop.finish(later), {"amount": 10})

    def test_a_revert_skips_a_build_that_kept_crashing(self) -> None:
        shop = self.shop("skips", "backoff = 50ms  backoff_max = 50ms")
        shop.deploy("good")
        shop.deploy("crashing")
        shop.ctl("job", "env", "skips", "2", "NEEDS=/missing")
        shop.ctl("job", "scale", "skips", "2")
        until(lambda: self.node.get("/v1/jobs/skips")["failed"] >= 3, PATIENCE)
        shop.deploy("good again")
        until(lambda: self.node.get("/v1/jobs/skips")["verdict"] == "ready")
        said = self.node.post("/v1/jobs/skips/revert", {})
        self.assertEqual(said, {"warning": "skipping version 2, which keeps crashing"})
        shop.await_column("state", {1: "current", 2: "released", 3: "old"})

    def test_a_crashing_build_shows_its_error_and_can_be_corrected(self) -> None:
        shop = self.shop("repairs", SLEEPY + '  backoff = 1h  backoff_max = 1h  secrets = {KEY: "key"}')
        self.node.ok("PUT", "/v1/secrets/key", "a value")
        shop.deploy("one")
        instance = shop.start_waiting(name="a")
        shop.deploy("two")
        shop.await_column("tasks", {1: 0, 2: 0})
        shop.ctl("job", "env", "repairs", "1", "NEEDS=/no/such file", "OTHER=x")
        shop.signal(instance)
        shop.await_column("activity", {1: "crashing", 2: "sleeping"})
        status = shop.ctl("job", "status", "repairs")
        self.assertRegex(status, r"1 +clusterctl job logs repairs --build 1 --stderr\n")
        self.assertRegex(status, r"1 +NEEDS +/no/such file\n")
        self.assertEqual(shop.ctl("job", "logs", "repairs", "--build", "1", "--stderr"), "cannot find /no/such file\n")
        self.assertIn("no task of build 9", self.node.ctl("job", "logs", "repairs", "--build", "9").stderr)

        refused: list[tuple[int, Any, int]] = [
            (1, {}, 400), (1, [], 400), (1, {"A B": ""}, 400), (1, {"A": 1}, 400), (1, {"A": "\0"}, 400),
            (1, {"CLUSTERD_URL": ""}, 400), (1, {"KEY": ""}, 409), (1, {"A": None}, 404), (9, {"A": ""}, 404),
            (0, {"A": ""}, 404), (1, {"A": "x" * 70000}, 413), (1, {f"A{n}": "" for n in range(255)}, 413),
        ]
        for build, env, code in refused:
            response = self.node.request("POST", f"/v1/jobs/repairs/builds/{build}/env", {"env": env})
            self.assertEqual(response.status, code, response.body)
        shop.ctl("job", "env", "repairs", "1", "--reset", "NEEDS")
        self.assertEqual(shop.result(instance), ["one"] * 3)
        self.assertEqual(shop.column("env"), {1: '{"OTHER":"x"}', 2: None})

    def test_the_node_masks_the_secrets_that_a_worker_does_not_know_of(self) -> None:
        secret = 'Zq7"example/Passw0rd'
        self.node.ok("PUT", "/v1/secrets/leaked", secret)
        self.node.ok("PUT", "/v1/secrets/word", "message")
        shop = self.shop("leaks", 'secrets = {KEY: "leaked", WORD: "word"}')
        shutil.copy(HERE / "leaking_worker.py", shop.directory / "shop_worker.py")
        shop.deploy("one")
        instance = shop.start("Fails")
        self.assertEqual(shop.outcome(instance)["state"], "failed")
        logs = until(lambda: (text := shop.ctl("workflow", "logs", str(instance))).count("logged ***") == 3 and text)
        history = self.node.get(f"/v1/instances/{instance}/history")
        shown, calls = shop.ctl("workflow", "show", str(instance)), self.node.sql("SELECT * FROM pi_call")
        seen = re.sub("[xyz]{9,}", "", f"{logs} {history} {shown} {calls}")
        self.assertIn("*** [...] ***", seen)
        self.assertIn("{'***': ['***']} cause ***", seen)
        self.assertNotRegex(seen, "Zq7|w0rd")
        self.assertEqual(shop.result(shop.start("Returns")), {"error": "message"})

    def test_the_logs_of_a_crashing_build_are_those_of_its_last_crash(self) -> None:
        shop = self.shop("again")
        script = f"[ -s {shop.journal} ] && exec sleep 60; echo crashed | tee {shop.journal}; exit 1"
        self.node.post("/v1/jobs", f'job again {{ type = worker  exec = ["sh", "-c", "{script}"]  backoff = 10ms }}')
        states = "SELECT a.state FROM allocation AS a JOIN job ON job.id = a.job WHERE name = 'again' ORDER BY a.id"
        until(lambda: self.node.sql(states) == [["failed"], ["running"]])
        self.assertEqual(shop.ctl("job", "logs", "again", "--build", "1"), "crashed\n")

    def test_a_correction_replaces_healthy_tasks(self) -> None:
        shop = self.shop("healthy")
        shop.deploy("one")

        def pid() -> str:
            return str(shop.result(shop.start("Call", step="HealthyCredentials"))[2])

        before = pid()
        self.node.post("/v1/jobs/healthy/builds/1/env", {"env": {"NEEDS": "."}})
        until(lambda: pid() != before, PATIENCE)
        self.assertIn("keeps the corrections", self.node.ctl("job", "run", str(shop.write("one"))).stderr)


class Upgrade(NodeTest):
    def test_a_job_of_release_0_4_moves_instances_and_warns_until_it_states_its_policy(self) -> None:
        node = self.start("a")
        node.await_ready()
        shop = Shop(node, "shop", SLEEPY)
        shop.deploy("one")
        moves, stays = shop.start_waiting(name="moves"), shop.start_waiting(name="stays")
        shop.await_column("tasks", {1: 0})
        node.process.terminate()
        node.process.wait()
        with closing(sqlite3.connect(node.directory / "catalog.db")) as catalog, catalog:
            catalog.execute("UPDATE build SET move = NULL, author = NULL")  # as the migration leaves them
        backup = str(self.root / "backup.db")
        subprocess.run([CLUSTERD, "--data-dir", node.directory, "--salvage", backup], check=True, capture_output=True)
        shop.ctl("snapshot", "restore", backup, "--data-dir", str(self.root / "b"))
        shop.node = self.start("b")
        shop.node.await_ready()

        def warns(label: str) -> bool:
            said = shop.node.ctl("job", "run", str(shop.write(label))).stderr
            self.assertEqual(shop.await_rollout()["state"], "completed")
            return "`--move never`" in said

        self.assertEqual([warns("two"), warns("three")], [True, True])
        self.assertEqual(shop.finish(moves), ["one", "one", "three"])
        shop.move = "never"
        self.assertFalse(warns("four"))
        shop.move = ""
        self.assertFalse(warns("five"))
        self.assertEqual(shop.finish(stays), ["one"] * 3)


if __name__ == "__main__":
    unittest.main()
