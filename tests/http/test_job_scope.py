"""Which names a worker job with the setting `workflows` may declare."""

import unittest

from harness import NodeTest, until
from shop import Shop


class JobScope(NodeTest):
    def test_it_takes_over_only_what_its_scope_has(self) -> None:
        node = self.start("n")
        node.await_ready()
        self.addCleanup(node.ctl, "job", "stop", "store")
        shop = Shop(node, "store", 'workflows = ["Mail"]')
        self.assertEqual(shop.deploy("new names")["state"], "completed")
        shop.ctl("job", "stop", "store")
        until(lambda: node.get("/v1/jobs/store")["state"] == "stopped")
        self.assertEqual(shop.deploy("its own names")["state"], "completed")

        node.post("/v1/declarations", {"workflows": [{"name": "PayrollOrder"}]})
        self.assertEqual(shop.deploy("foreign names", prefix="Payroll")["state"], "failed")
        refusal = "PayrollOrder already exists, and is outside the scope of job store"
        self.assertIn(refusal, shop.ctl("job", "logs", "store", "--stderr") + str(node.get("/v1/jobs/store/rollout")))
        self.assertEqual(node.sql("SELECT count(*) FROM process WHERE name GLOB 'Payroll*'"), [[1]])

        shop.settings = 'workflows = ["PayrollO*"]'
        self.assertEqual(shop.deploy("allowed names", prefix="Payroll")["state"], "completed")


if __name__ == "__main__":
    unittest.main()
