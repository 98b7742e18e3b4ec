"""What happens to an activation or a call before a worker has received it."""

import json
import signal
import unittest
from typing import Any

from harness import Node, leader_of, until
from test_code import CodeTest, Worker, op


class Cancelling(CodeTest):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.node = cls.start("n")
        cls.node.await_ready()

    def assert_no_call(self, worker: Worker) -> None:
        """An instance that is started later is the first that the worker gets."""
        later = self.node.post(f"/v1/workflows/{worker.processes[0]['name']}/start")["id"]
        self.assertEqual((worker.next()["instance"], worker.calls), (later, []))

    def test_an_instance_that_no_worker_was_given_ends_at_once(self) -> None:
        worker, path = self.begin()
        self.assertIn("never began, so no clean-up ran", self.node.post(f"{path}/cancel")["warning"])
        self.assertEqual(self.end(path), ("cancelled", "cancelled"))
        self.assert_no_call(worker)

    def test_a_delayed_one_gets_the_same_warning(self) -> None:
        _, path = self.begin(query="?delay=1h")
        self.assertIn("never began, so no clean-up ran", self.node.post(f"{path}/cancel")["warning"])
        self.assertEqual(self.end(path), ("cancelled", "cancelled"))

    def test_so_does_one_whose_deadline_passes(self) -> None:
        worker, path = self.begin(query="?deadline=50ms")
        self.assertEqual(self.end(path), ("cancelled", "deadline exceeded"))
        self.assert_no_call(worker)

    def test_so_does_a_child_although_a_worker_is_ready_for_it(self) -> None:
        child = self.worker(self.declare())
        child.poll()
        parent, _ = self.begin()
        parent.turn(op("start", 1, child.processes[0]["name"], args={}), op("stop", 2, child=1))
        self.assertEqual(self.end(f"/v1/instances/{self.instance + 1}"), ("cancelled", "cancelled"))
        self.assert_no_call(child)

    def test_a_worker_that_was_given_it_can_clean_up(self) -> None:
        worker, path = self.begin()
        call = worker.next()
        self.node.post(f"{path}/cancel")
        worker.answer(call, op("run", 1, "reserve", output=7))
        self.assertEqual(worker.turn(op("cancelled")), [(1, 7), "cancel"])

    def test_a_new_leader_assumes_that_a_worker_was_given_it(self) -> None:
        self.node = self.start("restarted")
        self.node.await_ready()
        first, path = self.begin()
        first.next()  # It may run a step now, and is then lost with the node.
        self.node.kill()
        (self.node.directory / "http-endpoint").unlink()
        self.node = self.start("restarted")
        self.node.await_ready()
        until(lambda: self.waiting(path))
        self.assertIn("stays pending", self.node.post(f"{path}/cancel")["warning"])
        second = self.worker(self.name)
        second.turn(op("run", 1, "reserve", output=7))
        self.assertEqual(second.turn(op("cancelled")), [(1, 7), "cancel"])


class Moving(CodeTest):
    """An SDK moves from a follower to the leader, perhaps just after it has begun a run as attempt 1."""

    follower: Node

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        nodes = cls.start_three()
        cls.node = leader_of(nodes)
        cls.follower = next(node for node in nodes if node is not cls.node)

    def await_assignment(self, instance: int) -> None:
        until(lambda: self.node.sql(f"SELECT 1 FROM pi_call WHERE instance = {instance} AND state = 'running'"))

    def finish_at_leader(self, worker: Worker, path: str) -> None:
        worker.node, worker.held, worker.calls = self.node, set(), []
        call = worker.next()
        self.assertEqual((call["ref"], call["attempt"]), (1, 1))
        batch = {"call": call["call"], "offset": 0, "stream": "words", "values": ["try 1"]}
        self.node.post("/v1/workers/chunks", {"worker": worker.id, "batches": [batch]})
        worker.report(call, output=None)
        chunks: list[Any] = self.node.get(f"{path}/streams/words/chunks")["items"]
        self.assertEqual([(chunk["value"], chunk["attempt"]) for chunk in chunks], [("try 1", 1)])
        self.assertEqual({"attempt_failed", "attempt_lost"} & set(self.events(path)), set())

    def test_a_call_that_waits_at_the_former_node_keeps_its_attempt(self) -> None:
        worker, path = self.begin()
        worker.node = self.follower
        activation = worker.next()
        self.node.post(f"{path}/pause")
        worker.answer(activation, op("run", 1, "talk", retries=0))
        self.node.post(f"{path}/resume")
        self.await_assignment(self.instance)
        self.follower.get(path)  # The follower has now read what the leader sent before.
        worker.leave()
        self.finish_at_leader(worker, path)

    def test_so_does_a_call_that_arrives_there_after_the_worker_has_left(self) -> None:
        worker, path = self.begin()
        agent = worker.node = self.start("agent", "--role", "agent", "--join", self.node.line("endpoint"))
        agent.await_ready()
        activation = worker.next()
        self.node.post(f"{path}/pause")
        worker.answer(activation, op("run", 1, "talk", retries=0))
        connection = agent.send("GET", "/v1/health")
        self.addCleanup(connection.close)
        connection.getresponse().read()
        leave = {"worker": worker.id, "processes": worker.processes, "concurrency": 0, "leave": True}
        agent.process.send_signal(signal.SIGSTOP)
        try:
            connection.request("POST", f"{agent.prefix}/v1/workers/poll", json.dumps(leave), agent.authorization)
            self.node.post(f"{path}/resume")
            self.await_assignment(self.instance)
        finally:
            agent.process.send_signal(signal.SIGCONT)
        self.assertEqual(connection.getresponse().status, 200)
        self.finish_at_leader(worker, path)


if __name__ == "__main__":
    unittest.main()
