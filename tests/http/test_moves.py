"""What keeps an instance on its build besides its journal: results that others await, queued signals and secrets."""

import shutil
import unittest

from harness import Node, NodeTest, until
from shop import HERE, PATIENCE, Shop

SLEEPY = "count = {min: 0, max: 1}  idle = 200ms"


class Moves(NodeTest):
    node: Node

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.node = cls.start("a")
        cls.node.await_ready()

    def shop(self, name: str, settings: str = "") -> Shop:
        self.addCleanup(self.node.ctl, "job", "stop", name)
        shop = Shop(self.node, name, settings, "automatic")
        shutil.copy(HERE / "moving_worker.py", shop.directory / "shop_worker.py")
        return shop

    def child_of(self, shop: Shop, parent: int) -> int:
        query = f"SELECT id FROM pi_instance WHERE key = 'child-{parent}'"
        until(lambda: self.node.sql(query), PATIENCE)
        child: int = self.node.sql(query)[0][0]
        shop.await_signal_wait(child)
        return child

    def await_waiting(self, instance: int, text: str) -> None:
        until(lambda: text in str(self.node.get(f"/v1/instances/{instance}/waiting")), 20)

    def note(self, instance: int) -> None:
        self.node.post(f"/v1/instances/{instance}/signals/note", "7")

    def check_results(self, name: str, before: str, after: str, expected: object) -> None:
        shop = self.shop(name)
        shop.deploy("one", result=before)
        parents = [shop.start_waiting("Parent", stays=stays) for stays in (True, False)]
        children = [self.child_of(shop, parent) for parent in parents]
        late = shop.start_waiting("Parent", stays=True, late=True)
        alone = shop.start_waiting("Child", stays=False)
        caller = shop.start("Caller")
        until(lambda: self.node.sql(f"SELECT 1 FROM pi_call WHERE instance = {caller} AND state = 'running'"))
        shop.deploy("two", result=after, first="other")
        for instance in (children[0], parents[1], caller):
            self.assertIn("another result", self.node.ctl("workflow", "move", str(instance)).stderr)
        shop.journal.write_text("go on")
        for parent in (*parents, late):
            shop.signal(parent)
            shop.signal(self.child_of(shop, parent))
        self.assertEqual([shop.result(each, 20) for each in (*parents, late, caller)], [expected] * 4)
        self.assertIn("two", str(shop.finish(alone)))

    def test_a_parent_and_its_child_agree_on_the_result(self) -> None:
        self.check_results("typed", "text", "table", "one")

    def test_they_agree_on_results_that_the_cluster_cannot_tell_apart(self) -> None:
        self.check_results("opaque", "pair", "table", ["one", "one"])

    def test_a_queued_signal_is_never_lost_to_a_move(self) -> None:
        shop = self.shop("queued")
        shop.deploy("one")
        patient, forced = (shop.start_waiting("Reader") for _ in range(2))
        failed = shop.start_waiting("Fragile")
        for instance in (patient, forced, failed):
            self.note(instance)
        shop.signal(failed)
        self.assertEqual(shop.outcome(failed)["state"], "failed")
        shop.deploy("two", note="list")
        self.assertEqual(shop.finish(patient), [7, "one"])

        self.assertIn("signals are queued", self.node.ctl("workflow", "move", str(forced)).stderr)
        shop.ctl("workflow", "move", "--force", str(forced))
        until(lambda: shop.build_of(forced) == 2, PATIENCE)
        shop.signal(forced)
        self.await_waiting(forced, "cannot convert the result of note")
        shop.deploy("three", fixed=1)
        self.assertEqual(shop.result(forced), [7, "three"])
        shop.ctl("workflow", "retry", str(failed))
        self.assertEqual(shop.result(failed), 7)

    def test_an_instance_moves_when_it_has_received_its_signals(self) -> None:
        shop = self.shop("drained")
        shop.deploy("one")
        instance = shop.start_waiting("Reader")
        self.note(instance)
        self.assertEqual([each["reason"] for each in shop.check("two")[1]["reasons"]], ["queued"])
        shop.deploy("two")
        self.assertEqual(shop.finish(instance), [7, "two"])

    def test_a_missing_secret_and_a_stopped_job_are_named(self) -> None:
        def put(name: str) -> None:
            self.node.ok("PUT", f"/v1/secrets/{name}", "a value")

        put("old")
        put("new")
        shop = self.shop("secrets", SLEEPY + '  secrets = {A: "old"}')
        shop.deploy("one")
        stays, could_move, stopped = (shop.start_waiting("Child", stays=stays) for stays in (True, False, True))
        shop.settings = SLEEPY + '  secrets = {A: "new"}'
        shop.deploy("two", first="other")
        shop.await_column("tasks", {1: 0, 2: 0})
        self.assertIn("still used by build 1 of job secrets;", self.node.ctl("secret", "delete", "old").stderr)
        shop.signal(stays)
        self.await_waiting(stays, 'build 1 of job secrets: secret "old" does not exist')
        put("old")
        self.assertEqual(shop.result(stays), "one")

        shop.await_column("tasks", {1: 0, 2: 0})
        self.assertIn("still used by job secrets;", self.node.ctl("secret", "delete", "new").stderr)
        shop.signal(could_move)
        self.assertEqual(shop.result(could_move, 20), "one")

        shop.ctl("job", "stop", "secrets")
        until(lambda: self.node.get("/v1/jobs/secrets")["state"] == "stopped")
        shop.signal(stopped)
        self.await_waiting(stopped, "build 1 of job secrets: that job is stopped")
        self.await_waiting(shop.start("Reader"), "build 2 of job secrets: that job is stopped")


if __name__ == "__main__":
    unittest.main()
