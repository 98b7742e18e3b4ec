"""A worker learns how a call has ended, even if the first response that says so is lost or overtaken."""

import unittest

from harness import SLOWNESS, NodeTest, until


class LostResponses(NodeTest):
    def poll(self, **members):
        offer = {"worker": "w", "processes": ["Step"], "concurrency": 1, "wait": "30s"}
        return self.node.post("/v1/workers/poll", {**offer, **members})

    def receive_call(self, name, timeout):
        self.node = self.start(name)
        self.node.await_ready()
        step = f"process Step(n: Number) -> Number {{ retries = 0  timeout = {timeout}s }}"
        self.node.post("/v1/definitions", step + "\nworkflow One(n: Number) -> Number { Step(n) }")
        self.node.post("/v1/workflows/One/start", {"n": 1})
        return until(lambda: self.poll(held=[])["calls"])[0]["call"]

    def assert_repeated(self, key, call):
        for _ in range(2):
            response = self.poll(held=[call])
            self.assertEqual((response.get(key), response["cancel"]), ([call], [call]))
            self.poll(held=[], concurrency=0, wait="0s")  # as the watchdog of a blocked worker does
        self.assertFalse(self.poll(held=[], wait="0s").get(key))
        self.assertFalse(self.poll(held=[call]).get(key), "the node forgets what the worker has seen")

    def test_a_result_was_taken(self):
        call = self.receive_call("taken", 600)
        self.assertEqual(self.poll(held=[call], results=[{"call": call, "output": 1}])["taken"], [call])
        self.assert_repeated("taken", call)

    def test_a_call_has_timed_out(self):
        call = self.receive_call("late", 2 * SLOWNESS)
        until(lambda: self.poll(held=[call]).get("timed_out"))
        self.assert_repeated("timed_out", call)


if __name__ == "__main__":
    unittest.main()
