"""`clusterctl top`, GET /v1/usage and the metrics of usage, with real tasks on an agent."""

import json
import sys
import unittest
from typing import Any

from harness import Node, NodeTest, can_sandbox, until

MIB = 1 << 20
JOBS = """
job holder {
  type = service  on = "b"  count = 2
  exec = ["PYTHON", "-c",
    "import os, time; open('f', 'wb').write(os.urandom(2 << 20)); m = b'x' * (40 << 20); time.sleep(200)"]
}
job spinner {
  type = service  on = "b"
  exec = ["sh", "-c", "while :; do timeout 0.2 sh -c 'while :; do :; done'; sleep 1; done"]
}
job eater {
  type = batch  on = "b"  retries = 0  memory = "32MiB"
  exec = ["PYTHON", "-c", "import time; m = b'x' * (64 << 20); time.sleep(200)"]
}
""".replace("PYTHON", sys.executable)  # fmt: skip


class Usage(NodeTest):
    a: Node

    def start_agent(self) -> Node:
        node = self.start("b", "--tag", "b=1", "--role", "agent", "--join", self.a.line("endpoint"))
        until(lambda: [row["node"] for row in self.a.get("/v1/usage")["nodes"]] == ["a", "b"])
        return node

    def jobs(self, query: str = "") -> dict[str, Any]:
        return {row["job"]: row for row in self.a.get(f"/v1/usage?{query}")["jobs"]}

    def test_samples_are_gathered_and_survive_a_crash(self) -> None:
        a = self.a = self.start("a")
        a.await_ready()
        b = self.start_agent()
        (self.root / "jobs.flow").write_text(JOBS)
        until(lambda: a.ctl("job", "run", str(self.root / "jobs.flow")).returncode == 0)
        until(lambda: self.jobs().get("holder", {}).get("disk", 0) >= 4 * MIB, 90, 0.25)
        until(lambda: self.jobs("span=1h").get("eater", {}).get("kills"))

        present = self.jobs()
        self.assertEqual(list(present), ["holder", "spinner"])
        self.assertTrue(80 * MIB < present["holder"]["memory"] < 120 * MIB, present)
        self.assertGreater(present["spinner"]["cpu"], 0)
        metrics = b.request("GET", "/metrics").body.decode()
        self.assertRegex(metrics, r'\nclusterd_job_memory_bytes{name="holder"} \d{8,9}\n')
        self.assertNotIn("holder", a.request("GET", "/metrics").body.decode().partition("clusterd_job_cpu_cores")[2])
        table = b.ctl("top").stdout
        self.assertRegex(table, r"job +node +cpu +memory +disk +version\nholder +b +[\d.]+ +[\d.]+ MiB +4\.\d MiB")
        self.assertEqual([row["job"] for row in json.loads(a.ctl("top", "-o", "json").stdout)["jobs"]], list(present))

        for word, rows in (("nodes", "a b"), ("node", "a b"), ("pods", "holder spinner")):
            listed = a.ctl("top", word)
            self.assertEqual(listed.returncode, 0, listed.stderr)
            self.assertEqual([line.split()[0] for line in listed.stdout.splitlines()[3:]], rows.split())
        kill = self.jobs("span=1h")["eater"]["first_kill"]

        b.kill()
        self.assertEqual(a.get("/v1/usage")["unavailable"], ["b"])
        self.assertIn("node b is not included", a.ctl("top").stderr)
        b = self.start_agent()
        for span in ("1h", "1d", "7d"):
            peaks = self.jobs(f"span={span}")
            self.assertEqual(peaks["eater"]["first_kill"], kill)
            self.assertGreaterEqual(peaks["holder"]["memory"], present["holder"]["memory"])
            self.assertEqual({job: row["kills"] for job, row in peaks.items()}, {"holder": 0, "spinner": 0, "eater": 1})
        self.assertRegex(a.ctl("top", "eater", "--since", "12h").stdout, r"\neater +b .* 1 +20\d\d-\S+ +1\n")
        self.assertGreaterEqual(len(self.jobs("span=1h&job=holder")["holder"]["points"]), 2)
        [node] = a.get("/v1/usage?span=1h&node=b")["nodes"]
        self.assertEqual(node["killed"], [kill])
        self.assertEqual(self.jobs("span=1h&until=1000"), {})
        until(lambda: "holder" in self.jobs(), pause=0.25)  # The new daemon has adopted its tasks.

        for query, status in (("span=8d", 400), ("until=5", 400), ("node=nowhere", 404)):
            self.assertEqual(a.request("GET", f"/v1/usage?{query}").status, status, query)
        for words, code in (("--since 8d", 2), ("--until 1h", 2), ("--since soon", 2), ("--node c", 1), ("none", 1)):
            self.assertEqual(a.ctl("top", *words.split()).returncode, code, words)

    def test_the_files_that_a_sandbox_keeps_in_memory_count(self) -> None:
        if not can_sandbox():
            self.skipTest("this machine cannot start a sandbox")
        self.a = self.start("files")
        self.a.await_ready()
        fill = "head -c 60M /dev/zero | tee /tmp/f >/dev/shm/f; sleep 200"
        flow = self.root / "cache.flow"
        flow.write_text(f'job cache {{ type = service  sandbox = true  exec = ["sh", "-c", "{fill}"] }}')
        self.assertEqual(self.a.ctl("job", "run", str(flow)).returncode, 0)
        self.addCleanup(self.a.ctl, "job", "stop", "cache")
        until(lambda: self.jobs().get("cache", {}).get("memory", 0) >= 120 * MIB, 60, 0.25)
        self.assertLess(self.jobs()["cache"]["memory"], 150 * MIB)


if __name__ == "__main__":
    unittest.main()
