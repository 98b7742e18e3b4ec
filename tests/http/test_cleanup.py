"""What clients are told when they cancel, signal, start and retry workflow functions, by HTTP and by clusterctl."""

import json
import unittest
from typing import Any
from urllib.parse import urlencode

from harness import until
from test_code import CodeTest, op


class Cleanup(CodeTest):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.node = cls.start("n")
        cls.node.await_ready()

    def test_a_cancellation_without_a_worker_names_terminate(self) -> None:
        worker, _ = self.begin()
        name, instance = self.name, self.instance
        worker.turn(op("signal", 1, "go"))
        worker.leave()
        expected = f"stays pending .* no worker serves {name}.* terminate {instance}"
        self.assertRegex(self.node.post(f"/v1/instances/{instance}/cancel")["warning"], expected)
        self.assertRegex(self.node.ctl("workflow", "cancel", str(instance)).stderr, f"warning: .*{expected}")
        self.node.post(f"/v1/instances/{instance}/terminate")
        self.assertEqual(self.end(f"/v1/instances/{instance}"), ("cancelled", "terminated"))

    def test_cancelling_all_takes_a_queued_child_after_its_parents_and_before_its_turn(self) -> None:
        self.node.post("/v1/definitions", 'workflow Holds() -> Json { signal("go") }')
        for limit in 0, 1, 100:
            queue, labels = f"queue{limit}", {"batch": str(limit)}
            chosen = urlencode({"labels": json.dumps(labels)})
            holder = self.node.post(f"/v1/workflows/Holds/start?queue={queue}&{chosen}", {})["id"]
            worker, _ = self.begin(query=f"?{chosen}")
            worker.turn(op("start", 1, self.name, labels=labels))
            worker.turn(op("start", 1, "Holds", queue=queue, labels=labels))
            child = self.instance + 2
            if limit:
                path = f"/v1/bulk/cancel?{chosen}&limit={limit}"
                pages = [self.node.post(path)]
                while pages[-1]["next"] is not None:
                    pages.append(self.node.post(f"{path}&after={pages[-1]['next']}"))
                done = [one["id"] for page in pages for one in page["done"]]
            else:
                result = self.node.ctl("workflow", "cancel", "--all", "--label=batch=0")
                self.assertIn("warning: queued children (1) are taken after their parents", result.stderr)
                done = list(map(int, result.stdout.split()))
            self.assertEqual(done, [self.instance, self.instance + 1, child, holder])
            self.assertNotIn("begin", self.events(f"/v1/instances/{child}"))

    def test_only_the_type_of_a_failure_makes_an_instance_blocked(self) -> None:
        def problems() -> list[Any]:
            return self.node.sql(f"SELECT kind FROM problem WHERE cause LIKE '%the text of {self.name}'")

        worker, path = self.begin()
        worker.turn(op("run", 1, "a", backoff_ms=3600000, backoff_max_ms=3600000))
        worker.report(worker.next(), error=f"the text of {self.name}", type="UnreadableValueError")
        self.assertEqual(until(problems), [["workflow_blocked"]])
        worker.report(worker.next(), error=f"UnreadableValueError: the text of {self.name}")
        until(lambda: not problems())
        self.node.post(f"{path}/terminate")

    def test_a_cancellation_of_a_blocked_instance_names_terminate(self) -> None:
        worker, path = self.begin()
        worker.report(worker.next(), output={"blocked": {"reason": "mismatch", "message": "at 1"}})
        self.assertRegex(self.node.post(f"{path}/cancel")["warning"], r"blocked \(mismatch\).* terminate")

    def test_requests_during_a_cleanup(self) -> None:
        worker, path = self.begin(query="?key=cart")
        worker.turn(op("signal", 1, "add"))
        self.assertEqual(self.node.post(f"{path}/cancel"), {})
        worker.turn(op("cancel", 1), op("signal", 2, "released"))
        self.assertIn("may never be received", self.node.post(f"{path}/signals/add", "1")["warning"])
        self.assertIn("may never be received", self.node.ctl("workflow", "signal", "cart", "add", "2").stderr)
        second = self.node.post(f"/v1/workflows/{self.name}/signals/add?key=cart", {"args": {"n": 2}, "value": 3})
        self.assertEqual(second, {"id": self.instance + 1, "started": True})
        self.assertEqual(self.node.post(f"{path}/signals/released", "null"), {})
        worker.turn(op("cancelled"))
        self.assertEqual(worker.turn(op("signal", 1, "add")), [("start", {"n": 2})])
        self.assertEqual(worker.turn(op("return")), [(1, 3)])

    def test_a_new_version_starts_during_the_cleanup_of_an_old_one(self) -> None:
        name = self.declare()
        start = f"/v1/workflows/{name}/start?key={name}&reuse_key=true"
        first = self.node.post(start, {})["id"]
        self.worker(name).turn(op("signal", 1, "go"))
        self.node.post(f"/v1/instances/{first}/cancel")
        parameter = {"name": "n", "default": 1}
        self.node.post("/v1/declarations", {"workflows": [{"name": name, "parameters": [parameter]}]})
        second = self.node.get(f"/v1/instances/{self.node.post(start, {})['id']}")
        self.assertEqual((second["version"], second["phase"]), (2, "queued"))

    def test_a_bare_word_for_a_function_without_parameters_is_explained(self) -> None:
        self.assertIn("as one JSON object, such as", self.node.ctl("workflow", "start", self.declare(), "tea").stderr)

    def test_retry_all_counts_a_child_that_its_parent_has_resumed(self) -> None:
        worker, path = self.begin()
        worker.turn(op("start", 1, self.name, args={"n": 2}))
        worker.turn(op("fail", error="the child", settled=0))
        worker.turn(op("fail", error="the parent", settled=0))
        until(lambda: self.node.get(path)["state"] == "failed")
        retried = self.node.ctl("workflow", "retry", "--all", "--process", self.name)
        self.assertEqual(retried.stdout.split(), [str(self.instance), str(self.instance + 1)])
        self.assertEqual(retried.returncode, 0)
        self.assertEqual(retried.stderr, "2 failed workflows to retry\nretried 2 of 2 failed workflows\n")


if __name__ == "__main__":
    unittest.main()
