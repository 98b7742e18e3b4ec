"""Work that cannot run says so: requests that never fit, waits after a retry, skipped runs, and a broken node."""

import json
import unittest

from harness import CLUSTERCTL, NodeTest, receive, until

SLEEP = 'exec = ["sleep", "200"]'
NEVER = "cannot be placed even if nothing else runs; "


class Cluster(NodeTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        size = ("--offer-cpus", "2", "--offer-memory", "1G")
        cls.a = cls.start("a", *size, "--election-timeout", "2s")
        cls.a.await_ready()
        cls.b = cls.start("b", *size, "--role", "agent", "--join", cls.a.line("endpoint"))
        until(lambda: cls.a.sql("SELECT count(*) FROM node WHERE cpu > 0 AND state = 'alive'") == [[2]])

    def tearDown(self):
        for [job] in self.a.sql("SELECT id FROM job WHERE finished_ms IS NULL AND parent IS NULL AND type <> 'step'"):
            self.a.ctl("job", "stop", str(job))
        until(lambda: not self.a.sql("SELECT 1 FROM allocation WHERE finished_ms IS NULL"))

    def ctl(self, *words):
        done = self.a.ctl(*words)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done

    def flow(self, text):
        (self.root / "it.flow").write_text(text)
        return str(self.root / "it.flow")

    def test_the_reason_why_a_request_never_fits(self):
        service = f"job it {{ type = service  {SLEEP}  %s }}"
        step = f"process It() -> () {{ {SLEEP}  %s }}"
        for text, expected in [
            (service % "cpu = 3", "job it " + NEVER + "2 of 2 nodes: cpu: 3 requested, at most 2 free; What would"),
            (service % 'cpu = 2  memory = "2GiB"', "memory: 2 GiB requested"),
            (service % "gpus = 1", "gpu: 1 requested, at most 0 declared"),
            (service % 'on = "ssd"', 'tags: without "ssd"'),
            (service % "cpu = 1.5  count = 3", "room for only 2 of its 3 tasks"),
            (service % "ports = {http: 20001}  count = 3", "room for only 2 of its 3 tasks"),
            (service % "max_per_node = 2  count = 5", "room for only 4 of its 5 tasks"),
            (service % "cpu = 1  count = 4", None),
            (f"job it {{ {SLEEP}  cpu = 2  count = 9 }}", None),
            (f"job it {{ {SLEEP}  cpu = 2  count = 3  group = stop }}", "room for only 2 of its 3 tasks"),
            (f'job it {{ {SLEEP}  cpu = 3  placement = pinned  nodes = ["b"] }}', "cpu: 3 requested"),
            (step % "cpu = 3", "warning: step It " + NEVER),
            (step % 'memory = ["1GiB", "2GiB"]  retries = 1', "warning: attempt 2 of step It " + NEVER),
            (step % "cpu = 2", None),
        ]:
            with self.subTest(text):
                said = self.ctl("process", "register", "--check", self.flow(text)).stderr
                self.assertIn(expected, said) if expected else self.assertEqual(said, "")

    def test_every_way_to_ask_warns(self):
        large = f"job large {{ {SLEEP}  cpu = 3 }}"
        program = self.root / "program"
        program.write_text("#!/bin/sh\n")
        program.chmod(0o755)
        for words in [
            ("job", "run", self.flow(large)),
            ("job", "dispatch", "large"),
            ("process", "register", self.flow(large)),
            ("apply", "--project", "lab", self.flow(large)),
            ("apply", "--project", "lab", self.flow(large), "--dry-run"),
            ("submit", str(program), "--cpu", "3", "--no-wait"),
        ]:
            self.assertEqual(self.b.ctl(*words).stderr.count(NEVER), 1, words)
        self.assertIn(NEVER, self.a.post("/v1/jobs/large/dispatch", {})["warning"])
        registered = self.a.ok("POST", "/v1/definitions", large, {"Content-Type": "text/plain"})
        self.assertIn(NEVER, registered["diagnostics"][0]["message"])
        self.ctl("job", "run", self.flow(f"job wide {{ type = service  {SLEEP}  cpu = 3 }}"))
        self.ctl("job", "stop", "wide")
        until(lambda: self.a.sql("SELECT 1 FROM job WHERE name = 'wide' AND state = 'stopped'"))
        self.assertIn(NEVER, self.ctl("job", "start", "wide").stderr)

        web = self.flow(f"job web {{ type = service  {SLEEP}  cpu = 2 }}")
        self.assertEqual(self.ctl("job", "run", web).stderr, "")
        self.assertEqual(self.ctl("job", "scale", "web", "2").stderr, "")
        waits = self.flow(f"job late {{ type = service  {SLEEP}  cpu = 2 }}")
        until(lambda: "beside what runs now" in self.a.ctl("apply", "--project", "late", "--dry-run", waits).stderr)
        self.assertIn("warning: job web " + NEVER, self.ctl("job", "scale", "web", "3").stderr)
        self.assertIn("only 2 of its 4 tasks", self.a.post("/v1/jobs/web/scale", {"count": 4})["warning"])

    def test_a_retried_step_has_waited_since_its_retry(self):
        step = 'process Align() -> () { exec = ["false"]  cpu = 1  retries = 0 }\nworkflow Main() -> () { Align() }'
        self.assertEqual(self.a.ctl("run", self.flow(step)).returncode, 1)
        self.ctl("job", "run", self.flow(f"job full {{ {SLEEP}  cpu = 2  count = 2 }}"))
        until(lambda: self.a.sql("SELECT count(*) FROM allocation WHERE state = 'running'") == [[2]])
        [[instance, failed]] = self.a.sql("SELECT id, finished_ms FROM pi_instance WHERE process = 'Main'")
        self.ctl("workflow", "retry", str(instance))
        self.addCleanup(self.a.ctl, "workflow", "cancel", str(instance))
        [[since]] = until(lambda: self.a.sql("SELECT since_ms FROM workload WHERE name = 'Align'"))
        self.assertGreater(since, failed)

    def test_the_logs_of_a_schedule_skip_a_run_that_waits(self):
        nightly = 'job nightly { type = periodic  schedule = "0 3 1 1 *"  cpu = 1  exec = ["echo", "done"] }'
        self.ctl("job", "run", self.flow(nightly))
        runs = "SELECT id, state FROM job WHERE name = 'nightly' AND parent IS NOT NULL ORDER BY id"
        self.ctl("job", "dispatch", "nightly")
        until(lambda: [state for _, state in self.a.sql(runs)] == ["completed"])
        self.ctl("job", "run", self.flow(f"job full {{ {SLEEP}  cpu = 2  count = 2 }}"))
        until(lambda: self.a.sql("SELECT count(*) FROM allocation WHERE state = 'running'") == [[2]])
        self.ctl("job", "dispatch", "nightly")
        until(lambda: len(self.a.sql(runs)) == 2)
        for options, output in [((), "done\n"), (("--all",), "[0] done\n")]:
            done = self.ctl("job", "logs", "nightly", *options)
            self.assertEqual(done.stdout, output)
            self.assertRegex(done.stderr, f"showing run {self.a.sql(runs)[0][0]} of .* UTC; later runs have no logs")

    def test_the_logs_of_an_applied_project(self):
        job = 'job %s { exec = ["echo", "%s"] }\n'
        self.ctl("apply", "--project", "shop", self.flow(job % ("one", "first") + job % ("two", "second")))
        self.assertIn("the project shop has no jobs", self.a.ctl("logs", "--project", "shop").stderr)
        for name in "one", "two":
            self.ctl("job", "dispatch", name, "--wait")
        self.assertRegex(self.ctl("logs", "--project", "shop").stdout, r"one-0 \| first\n.*two-0 \| second\n$")
        self.assertNotIn("first", self.ctl("logs", "--project", "shop", "two").stdout)
        self.assertIn('no job for a service "six"', self.a.ctl("logs", "--project", "shop", "two", "six").stderr)
        self.assertIn(b"second", receive(self.a.send("GET", "/v1/logs?project=shop")).body)

    def run_array(self, name, script):
        settings = "count = 24  cpu = 0.5  retries = 0  max_failures = 24"
        array = f'job {name} {{ {settings}  exec = ["sh", "-c", "{script}"] }}'
        self.ctl("job", "run", self.flow(array))

    def tasks(self, name, condition):
        return self.a.sql("SELECT count(*) FROM allocation AS a JOIN job AS j ON j.id = a.job"
                          f" WHERE j.name = '{name}' AND {condition}")[0][0]

    def break_node_b(self, name):
        """The tasks on the node a run until a file with the job's name exists."""
        self.run_array(name, f"[ $CLUSTERD_NODE = a ] || exit 1; until [ -e {self.root / name} ]; do sleep 0.1; done")
        until(lambda: "avoided for a while" in self.ctl("job", "status", name).stdout)

    def test_an_avoided_node_is_used_if_no_other_is_eligible(self):
        self.break_node_b("lonely")
        self.ctl("node", "eligibility", "a", "--disable")
        self.addCleanup(self.ctl, "node", "eligibility", "a", "--enable")
        until(lambda: self.tasks("lonely", "a.state = 'failed'") == 20)

    def test_a_broken_node_does_not_fail_an_array(self):
        self.ctl("setting", "set", "problem_after", "0")
        self.break_node_b("array")
        (self.root / "array").touch()
        self.a.ctl("job", "wait", "array")
        # Six is the three failures and the three other slots. A slow machine may reach a second trial of four.
        self.assertIn(self.tasks("array", "a.state = 'failed'"), range(3, 11))
        self.assertEqual(self.tasks("array", "a.state IN ('failed', 'completed')"), 24)
        [[node, cause]] = until(lambda: self.a.sql("SELECT subject, cause FROM problem WHERE kind = 'node_failing'"))
        self.assertEqual(node, "b")
        self.assertIn("has avoided this node", cause)

        # The broken node now has the only free room. Neither a second array nor an update is used up there.
        only_a = '"sh", "-c", "[ $CLUSTERD_NODE = a ] && exec sleep %d"'
        service = f"job web {{ type = service  cpu = 2  update = {{min_healthy: 100ms}}  exec = [{only_a}] }}"
        for seconds in 200, 201:
            self.ctl("job", "run", self.flow(service % seconds))
            self.ctl("job", "rollout", "web", "--wait")
        self.assertEqual(self.tasks("web", "a.state = 'failed'"), 0)
        self.ctl("job", "stop", "--wait", "web")
        self.ctl("job", "run", self.flow(f'job first {{ cpu = 2  nodes = ["a"]  {SLEEP} }}'))
        until(lambda: self.tasks("first", "a.state = 'running'") == 1)
        self.run_array("second", "[ $CLUSTERD_NODE = a ]")
        until(lambda: self.tasks("second", "a.state = 'failed'") >= 3)
        until(lambda: "avoided for a while" in self.ctl("job", "status", "second").stdout)
        self.ctl("job", "stop", "--wait", "first")
        self.a.ctl("job", "wait", "second")
        self.assertIn(self.tasks("second", "a.state = 'failed'"), range(3, 11))

    def test_a_scaled_group_runs_only_when_all_its_tasks_do(self):
        ready = json.dumps(["sh", "-c", f"{CLUSTERCTL} allocation ready && exec sleep 1000"])
        self.ctl("job", "run", self.flow(f"job team {{ type = service  group = restart  cpu = 1  exec = {ready} }}"))
        self.ctl("job", "wait", "--running", "team")
        self.assertEqual(self.ctl("job", "scale", "team", "2").stderr, "")
        self.assertEqual(self.tasks("team", "a.attempt = 1 AND a.task = 0 AND a.stopping"), 1)
        self.ctl("job", "wait", "--running", "team")
        self.ctl("job", "run", self.flow(f"job filler {{ count = 2  cpu = 1  {SLEEP} }}"))
        until(lambda: self.tasks("filler", "a.state = 'running'") == 2)
        self.assertIn("keeps its present tasks until there is room for 3", self.ctl("job", "scale", "team", "3").stderr)
        self.assertIn("timed out", self.a.ctl("job", "wait", "--running", "--timeout", "1s", "team").stderr)
        self.assertIn("filler", self.ctl("job", "status", "team").stdout)
        self.assertEqual(self.tasks("team", "a.state = 'running' AND NOT a.stopping"), 2)
        self.ctl("job", "stop", "filler")
        self.ctl("job", "wait", "--running", "team")
        self.assertEqual(self.tasks("team", "a.registered AND a.finished_ms IS NULL"), 3)

    def test_a_system_job_does_not_seem_to_start_on_a_drained_node(self):
        self.ctl("job", "run", self.flow(f"job everywhere {{ type = system  {SLEEP} }}"))
        until(lambda: self.tasks("everywhere", "a.state = 'running'") == 2)
        self.addCleanup(self.ctl, "node", "eligibility", "b", "--enable")
        self.addCleanup(self.ctl, "node", "drain", "b", "--cancel")
        self.ctl("node", "drain", "b")
        until(lambda: "is drained, not eligible or absent" in self.ctl("workload").stdout)

    def test_an_array_that_fails_everywhere_ends(self):
        self.run_array("hopeless", "exit 1")
        self.assertEqual(self.a.ctl("job", "wait", "hopeless").returncode, 1)
        self.assertEqual(self.tasks("hopeless", "a.state = 'failed'"), 24)


if __name__ == "__main__":
    unittest.main()
