"""Each event keeps its own error, whatever happens to its call and its instance later."""

import unittest

from harness import NodeTest

FLOW = """
process Pay() -> () {
  exec = ["sh", "-c", "echo declined $CLUSTERD_ATTEMPT >&2; test $CLUSTERD_ATTEMPT = 3"]  retries = 1  backoff = 10ms
}
workflow Order() -> () { Pay() }
"""


class EventErrors(NodeTest):
    def test_a_retry_changes_no_event(self):
        node = self.start("a")
        node.await_ready()
        (self.root / "order.flow").write_text(FLOW)
        errors = "SELECT kind, substr(error, -10) FROM pi_event WHERE error IS NOT NULL ORDER BY seq"
        expected = [["attempt_failed", "declined 1"], ["call_failed", "declined 2"], ["failed", "declined 2"]]
        self.assertEqual(node.ctl("run", str(self.root / "order.flow")).returncode, 1)
        self.assertEqual(node.sql(errors), expected)
        node.ctl("workflow", "retry", "1")
        self.assertEqual(node.ctl("workflow", "wait", "1").returncode, 0)
        self.assertEqual(node.sql(errors), expected)
        token = node.post("/v1/tokens", {"name": "shop", "role": "app", "workflows": "Order"})["token"]
        events = node.ok("GET", "/v1/instances/1/history", None, {"Authorization": f"Bearer {token}"})["items"]
        self.assertEqual([[one["kind"], one["error"][-10:]] for one in events if one["error"]], expected)


if __name__ == "__main__":
    unittest.main()
