"""What operators see of workflow functions: their schedules, their metrics and `workflow show`."""

import unittest
from typing import Any

from harness import Node, NodeTest, until
from test_code import Worker


class Functions(NodeTest):
    node: Node

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.node = cls.start("solo")
        cls.node.await_ready()

    def declare(self, name: str, **members: Any) -> Any:
        return self.node.request("POST", "/v1/declarations", {"workflows": [{"name": name, **members}]})

    def active(self, name: str) -> Any:
        return self.node.sql(f"SELECT version FROM job WHERE name = '{name}' AND type = 'periodic'"
                             " AND parent IS NULL AND finished_ms IS NULL")

    def instances(self, name: str) -> Any:
        return self.node.sql(f"SELECT state, args FROM pi_instance WHERE process = '{name}' ORDER BY id")

    def test_a_schedule_follows_the_newest_version(self) -> None:
        self.declare("Report", schedule={"cron": "@yearly"})
        self.assertEqual(self.active("Report.schedule"), [[1]])
        self.declare("Report", schedule={"cron": "@every 1s"})
        until(lambda: self.instances("Report"))
        self.declare("Report", schedule={"cron": "@yearly"})  # An old worker restarts.
        self.assertEqual(self.active("Report.schedule"), [[2]])
        self.declare("Report")
        self.assertEqual(self.active("Report.schedule"), [])
        self.assertEqual(self.instances("Report"), [["running", "{}"]])

    def test_schedules_of_clients_survive_a_restart(self) -> None:
        node = self.start("restarted")
        node.await_ready()
        node.post("/v1/definitions", "workflow Bill(who: Text, scheduled: Text) -> Text { who }")
        body = {"workflow": "Bill", "cron": "@yearly", "args": {"who": 'a "b"\n'}}
        changes = [node.ok("PUT", "/v1/schedules/bill:a@b-1.c", each)["jobs"][0]["change"]
                   for each in (body, body, {**body, "cron": "@monthly"})]
        self.assertEqual(changes, ["started", "unchanged", "updated"])
        node.kill()
        (node.directory / "http-endpoint").unlink()
        node = self.start("restarted")
        node.await_ready()
        self.assertIn("bill:a@b-1.c", node.ctl("job", "status", "bill:a@b-1.c").stdout)
        node.post("/v1/jobs/bill:a@b-1.c/run")
        until(lambda: node.get("/v1/instances")["items"][0]["state"] == "completed")
        self.assertEqual(node.get("/v1/instances/1")["result"], 'a "b"\n')

    def test_bad_schedules_are_refused(self) -> None:
        self.declare("Needy", parameters=[{"name": "n", "type": "number"}])
        good = {"workflow": "Needy", "cron": "@yearly", "args": {"n": 1}}
        for name, members, cause in (
            ("s", {"cron": "61 * * * *"}, "cron"), ("s", {"timezone": "Mars/Base"}, "Mars/Base"),
            ("s", {"overlap": "never"}, "overlap"), ("s", {"args": {}}, "do not fit"), ("s", {"args": [1]}, "object"),
            ("s", {"workflow": "Nobody"}, "no workflow"), ("7", {}, "name"), ("s" * 129, {}, "128"),
            ("Needy", {}, "another name"), ("Needy.schedule", {}, "reserved"),
        ):
            response = self.node.request("PUT", f"/v1/schedules/{name}", {**good, **members})
            self.assertIn(cause, response.json.get("detail", ""))
        self.assertEqual(self.active("s"), [])
        for members, cause in (
            ({"schedule": {"cron": "@yearly"}, "parameters": [{"name": "n"}]}, "do not fit"),
            ({"schedule": {"cron": "@yearly", "timezone": "Mars/Base"}}, "Mars/Base"),
        ):
            self.assertIn(cause, self.declare("Other", **members).json["detail"])
        self.node.ok("PUT", "/v1/schedules/Taken", good)
        self.assertIn("another name", self.declare("Taken").json["detail"])

    def test_a_long_function(self) -> None:
        self.declare("Long")
        self.declare("Child")
        instance = str(self.node.post("/v1/workflows/Long/start")["id"])
        names = ['a "b"\\\n', *(f"item {n}" for n in range(250))]
        worker = Worker(self.node, [{"name": "Long", "workflow": True}])
        worker.turn(*({"op": "run", "ref": n + 1, "name": name, "output": n} for n, name in enumerate(names)),
                    {"op": "start", "ref": 252, "name": "Child", "args": {"n": 7}},
                    {"op": "send", "ref": 253, "child": 252, "name": "paid", "value": "in full"})

        metrics = self.node.request("GET", "/metrics").body.decode()
        self.assertIn(r'clusterd_run_attempts_total{run="Long/a \"b\"\\\n",outcome="succeeded"} 1' "\n", metrics)
        self.assertIn('clusterd_run_attempts_total{run="(other)",outcome="succeeded"} 51\n', metrics)

        shown = self.node.ctl("workflow", "show", instance).stdout
        self.assertLess(len(shown.splitlines()), 45)
        self.assertRegex(shown, r'Child +running .* \{"n": ?7\}')
        self.assertRegex(shown, r'send paid .* "in full"')
        self.assertIn("20 of 253 calls", shown)
        self.assertNotIn('"op"', shown)
        self.assertIn("item 0 ", self.node.ctl("workflow", "show", instance, "--all").stdout)


if __name__ == "__main__":
    unittest.main()
