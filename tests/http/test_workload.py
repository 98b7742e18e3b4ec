"""`clusterctl workload` with its view and route, the free room in `node status`, and the retry of a submitted array."""

import hashlib
import json
import unittest

from harness import NodeTest, until

MIB = 1 << 20
FLOW = """
process Train(n: Number) -> () { exec = ["sleep", "200"]  gpus = 1  cpu = 0.25  memory = ["32MiB", "48MiB"] }
process Plain(n: Number) -> () { exec = ["sleep", "200"]  concurrency = 1 }
workflow Sweep(ns: [Number]) -> [()] { each n in ns limit 500 { Train(n) } }
workflow Few() -> [()] { each n in [1, 2, 3] { Plain(n) } }
job array { type = batch  count = 7  exec = ["sleep", "200"]  gpus = 1  priority = 30 }
"""


class Workload(NodeTest):
    def ctl(self, *words):
        done = self.node.ctl(*words)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def rows(self, *words):
        return json.loads(self.ctl("workload", "-o", "json", *words))

    def shows(self, expected):
        query = "SELECT name, state, started_by, count, reason FROM workload ORDER BY 1, 2, 3"
        try:
            until(lambda: self.node.sql(query) == expected)
        finally:
            self.assertEqual(self.node.sql(query), expected)

    def start_node(self):
        self.node = self.start("a", "--resource", "gpu=0,1")
        self.node.await_ready()

    def test_jobs_and_steps_of_two_users(self):
        self.start_node()
        (self.root / "lab.flow").write_text(FLOW)
        self.ctl("process", "register", str(self.root / "lab.flow"))
        token = self.node.post("/v1/tokens", {"name": "lab", "role": "write"})["token"]
        lab = {"Authorization": f"Bearer {token}"}
        mine = self.ctl("workflow", "start", "Sweep", json.dumps(list(range(200)))).strip()
        running = [["Train", "running", "local", 1, None]] * 2
        self.shows([*running, ["Train", "waiting", "local", 198, "no_room"]])
        theirs = self.node.ok("POST", "/v1/workflows/Sweep/start", {"ns": list(range(100))}, lab)["id"]
        self.node.ok("POST", "/v1/jobs/array/dispatch", {}, lab)
        few = self.ctl("workflow", "start", "Few").strip()
        plain = [["Plain", "running", "local", 1, None], ["Plain", "waiting", "local", 2, "queued"]]
        waiting = [["Train", "waiting", "lab", 100, "no_room"], ["Train", "waiting", "local", 198, "no_room"]]
        array = [["array", "waiting", "lab", 7, "no_room"]]
        self.shows(plain + running + waiting + array)

        steps = self.rows("Train", "--node", "a")
        self.assertEqual(sorted(row["resource_ids"]["gpu"] for row in steps), [["0"], ["1"]])
        asked = {(row["cpu"], row["memory"], row["resources"]["gpu"]) for row in self.rows("Train")}
        self.assertEqual(asked, {(0.25, 32 * MIB, 1)})
        of_lab = self.rows("--started-by", "lab")
        self.assertEqual([(row["kind"], "gpu" in row["why"]) for row in of_lab], [("job", True), ("step", True)])
        self.assertIn("concurrency limit of 1", self.rows("Plain", "--state", "waiting")[0]["why"])
        self.assertRegex(self.ctl("workload"), r"\nstep +Train +running .* local .* 32.0 MiB +gpu=1 +a +20\d\d-")
        self.assertEqual(self.node.ctl("workload", "--state", "pending").returncode, 2)
        self.assertIn("no node has", self.node.ctl("workload", "--node", "b").stderr)
        self.assertEqual(self.rows(str(of_lab[0]["job"]))[0]["name"], "array")
        self.assertEqual([row["name"] for row in self.rows("Few")], ["Plain"] * 2)
        self.assertIn("there is no job", self.node.ctl("workload", "array.sh").stderr)
        page = self.node.get("/v1/workload?limit=4")
        rest = self.node.get(f"/v1/workload?after={page['next']}")
        self.assertEqual([row["state"] for row in page["items"] + rest["items"]], ["waiting"] * 4 + ["running"] * 3)
        [room] = json.loads(self.ctl("node", "status", "-o", "json"))
        self.assertEqual((room["reserved_cpu"], room["reserved_memory"]), (0.5, 64 * MIB))
        self.assertEqual((room["free_cpu"], room["free_memory"]), (room["cpu"] - 0.5, room["memory"] - 64 * MIB))

        self.ctl("workflow", "cancel", few)
        self.ctl("workflow", "pause", str(theirs))
        self.node.kill()
        (self.node.directory / "http-endpoint").unlink()
        self.start_node()
        self.shows([*running, ["Train", "waiting", "lab", 100, "paused"], waiting[1], *array])
        self.ctl("job", "stop", "array")
        for instance in theirs, mine:
            self.ctl("workflow", "cancel", str(instance))
        self.shows([])
        self.assertEqual(self.node.sql("SELECT * FROM call_share"), [])

    def test_a_failed_array_keeps_its_program_for_a_retry(self):
        self.node = self.start("b", "--program-kept", "2s")
        self.node.await_ready()
        programs = {}
        for name, text in ("array", f"test -e {self.root}/$GATE"), ("single", "true"):
            (self.root / name).write_text(f"#!/bin/sh\n{text}\n")
            digest = hashlib.sha256((self.root / name).read_bytes()).hexdigest()
            programs[name] = self.node.directory / "programs" / digest
        self.ctl("submit", str(self.root / "array"), "--array", "2", "--env", "GATE=old", "--env", "GATE=fixed")
        self.assertEqual(self.node.ctl("job", "wait", "array").returncode, 1)
        self.ctl("submit", str(self.root / "single"), "--name", "array", "--", "other")
        until(lambda: not programs["single"].exists())
        self.ctl("setting", "set", "problem_after", "0s")
        until(lambda: self.node.sql("SELECT job FROM problem_record WHERE kind = 'job_failed'") == [[1]])
        (self.root / "fixed").touch()
        self.ctl("job", "retry", "1")
        self.ctl("job", "wait", "array")
        until(lambda: not programs["array"].exists())


if __name__ == "__main__":
    unittest.main()
