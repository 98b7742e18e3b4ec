"""A healthy cluster under load has no problem, although work queues up, steps are retried and a service is updated."""

import time
import unittest

from harness import NodeTest, leader_of
from places import run

DEFINITIONS = """
process Work(n: Number) -> () { exec = ["sleep", "0.05"] }
process Limited(n: Number) -> () { exec = ["true"]  concurrency = 1  rate = "5/s" }
process Flaky(n: Number) -> () { exec = ["sh", "-c", "[ $CLUSTERD_ATTEMPT -gt $0 ]", n] }
workflow Order() -> () { do { each n in range(10) { Work(n) }  each n in range(2) { Flaky(n) }  Limited(0) } }
job crunch { exec = ["sleep", "1"]  cpu = 1 }
"""


class UnderLoad(NodeTest):
    def test_no_problem_begins(self) -> None:
        node = leader_of(self.start_three())
        node.post("/v1/definitions", DEFINITIONS + "workflow Tell(notice: Json) -> Json { notice }")
        run(node, "setting", "set", "problem_after", "10s")
        run(node, "notices", "enable", "--workflow", "Tell")  # so that not even a short problem is missed
        for second in range(40):
            for _ in range(8):
                node.post("/v1/workflows/Order/start", {})
            for _ in range(10):
                run(node, "job", "dispatch", "crunch")
            if second % 5 == 0:
                node.post("/v1/jobs", f'job web {{ type = service  count = 3  exec = ["sleep", "{600 + second}"] }}')
            self.assertEqual(node.sql("SELECT kind, subject, cause FROM problem_record"), [])
            time.sleep(1)
        self.assertEqual(node.sql("SELECT result FROM pi_instance WHERE process = 'Tell'"), [])
        self.assertTrue(node.sql("SELECT 1 FROM pi_instance WHERE state = 'completed' LIMIT 1"))
        self.assertTrue(node.sql("SELECT 1 FROM pi_call WHERE state = 'ready' LIMIT 1"), "no step had to wait")


if __name__ == "__main__":
    unittest.main()
