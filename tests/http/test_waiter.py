"""The exit codes of the commands that wait for a deployment, when it fails in part or another command interferes."""

import signal
import subprocess
import unittest

from harness import CLUSTERCTL, SLOWNESS, NodeTest, until


class Waiter(NodeTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.node = cls.start("a")
        cls.node.await_ready()

    def begin(self, *words):
        command = subprocess.Popen(
            [CLUSTERCTL, "--data-dir", self.node.directory, "--timeout", f"{int(60 * SLOWNESS)}s", *words],
            cwd=self.root, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        self.addCleanup(command.kill)
        return command

    def end(self, command, code=0):
        with command:
            output = command.stdout.read()
        self.assertEqual(command.returncode, code, output)
        return output

    def read_until(self, command, words):
        self.assertTrue(any(words in line for line in command.stdout), words)

    def service(self, name, gate="", script="sleep 300", more=""):
        """It is healthy once the file `gate` exists."""
        return (f'job {name} {{ type = service  exec = ["sh", "-c", "{script}"]  cpu = 0.01  backoff = 50ms  {more}\n'
                f'health = {{exec: ["test", "-e", "{self.root / gate}"], interval: 100ms, restart: false}}\n'
                'update = {min_healthy: 0s, drain: 0s} }\n')

    def file(self, name, text):
        (self.root / f"{name}.flow").write_text(text)
        return f"{name}.flow"

    def apply(self, project, text):
        return self.begin("apply", "-p", project, self.file(project, text))

    def outcomes(self, project):
        query = f"SELECT outcome FROM applied_revision WHERE project = '{project}' ORDER BY revision"
        return [row[0] for row in self.node.sql(query)]

    def test_a_rejected_canary_holds_back_what_needs_it(self):
        def text(script):
            return (self.service("first", script=script).replace("drain: 0s", "drain: 0s, canary: 1")
                    + self.service("second", script=script, more='needs = "first"'))
        self.end(self.apply("canary", text("sleep 300")))
        self.assertIn("second: continues after the promotion", self.end(self.apply("canary", text("sleep 301"))))
        self.assertIn("version 2 is waiting", self.end(self.begin("job", "rollout", "second", "--wait")))
        self.end(self.begin("job", "revert", "first", "--wait"))
        step = "SELECT state, version FROM project_service WHERE job_name = 'second' AND state <> 'waiting'"
        self.assertEqual(until(lambda: self.node.sql(step)), [["blocked", 1]])

    def test_a_revision_succeeds_with_its_promotion_and_stays_so(self):
        text = self.service("kept").replace("drain: 0s", "drain: 0s, canary: 1")
        self.end(self.apply("kept", text))
        self.end(self.apply("kept", text.replace("sleep 300", "sleep 301")))
        self.assertEqual(self.outcomes("kept"), ["succeeded", "pending"])
        self.end(self.begin("job", "promote", "kept", "--wait"))
        until(lambda: self.outcomes("kept") == ["succeeded"] * 2)
        self.end(self.begin("job", "stop", "kept", "--wait"))
        self.assertEqual(self.outcomes("kept"), ["succeeded"] * 2)

    def test_a_revert_that_only_removes_canaries_needs_no_promotion(self):
        text = self.service("back", more="count = 2").replace("drain: 0s", "drain: 0s, canary: 1")
        self.end(self.apply("back", text))
        self.end(self.apply("back", text.replace("sleep 300", "sleep 301")))
        self.assertNotIn("promote", self.end(self.begin("project", "revert", "back")))
        self.assertEqual(self.outcomes("back"), ["succeeded", "interrupted", "succeeded"])

    def test_a_failed_revision_stays_so_after_a_revert_or_a_stop(self):
        self.end(self.apply("lost", self.service("lost")))
        for failures, verb in enumerate(("revert", "stop"), 1):
            self.end(self.apply("lost", self.service("lost", "never", f"exit {failures}")), 1)
            self.end(self.begin("job", verb, "lost", "--wait"))
            self.assertEqual(self.outcomes("lost"), ["succeeded"] + ["failed"] * failures)
        self.end(self.apply("lost", self.service("lost", "never", "exit 3", "retries = 0")), 1)
        self.end(self.begin("job", "stop", "lost"))
        self.assertEqual(self.outcomes("lost")[-1], "failed")

    def test_a_revision_stays_rolled_out_after_a_revert_of_its_job(self):
        for seconds in 300, 301:
            self.end(self.apply("whole", self.service("whole", script=f"sleep {seconds}")))
        self.end(self.begin("job", "revert", "whole", "--wait"))
        self.end(self.apply("whole", self.service("whole", script="sleep 302")))
        self.assertEqual(self.outcomes("whole"), ["succeeded"] * 3)
        self.assertIn("version 2 of whole was reverted", self.end(self.begin("project", "revert", "whole")))

    def test_a_rollout_ends_the_problem_that_it_repairs(self):
        def is_unhealthy():
            return "unhealthy" in self.end(self.begin("project", "show", "sick"))

        (self.root / "well").touch()
        for gate in "", "well":
            self.end(self.apply("sick", self.service("sick", gate)))
        self.addCleanup(self.node.ctl, "setting", "set", "problem_after", "30s")
        self.end(self.begin("setting", "set", "problem_after", "1s"))
        (self.root / "well").unlink()
        until(is_unhealthy)
        self.end(self.begin("setting", "set", "problem_after", "1h"))
        self.end(self.begin("project", "revert", "sick"))
        until(lambda: not is_unhealthy())

    def test_only_a_service_that_ends_by_itself_has_exited(self):
        text = self.service("once", "never", "true", "restart_on_success = false")
        self.assertIn("once: exited", self.end(self.apply("once", text)))
        self.end(self.apply("quits", self.service("quits")))
        script = f"until test -e {self.root}/quit; do sleep 0.1; done"
        waiting = self.apply("quits", self.service("quits", "never", script))
        until(lambda: self.node.sql("SELECT 1 FROM job WHERE name = 'quits' AND running = 2"))
        self.read_until(waiting, "quits: running")
        waiting.send_signal(signal.SIGSTOP)
        (self.root / "quit").touch()
        until(lambda: self.outcomes("quits")[-1] == "failed")
        self.end(self.begin("job", "stop", "quits", "--wait"))
        waiting.send_signal(signal.SIGCONT)
        self.assertIn("quits: stopped", self.end(waiting, 1))

    def test_a_completed_rollout_warns_of_a_failed_verdict(self):
        for seconds in 300, 301:
            self.node.post("/v1/projects/since/up", self.service(
                "since_web", script=f"sleep {seconds}", more='project = {name: "since", service: "web"}'))
            until(lambda: self.node.sql("SELECT 1 FROM project_service WHERE project = 'since' AND state = 'done'"))
            self.assertNotIn("warning", self.end(self.begin("job", "rollout", "since_web", "--wait")))
        for verb in "revert", "restart":
            self.end(self.begin("job", verb, "since_web", "--wait"))
        until(lambda: "warning: the job has failed since: the update has failed: it runs version 1"
              in self.end(self.begin("job", "rollout", "since_web")))

    def test_failed_revisions_do_not_push_out_the_last_good_one(self):
        self.end(self.apply("many", self.service("many")))
        for code in range(1, 13):
            self.end(self.apply("many", self.service("many", "never", f"exit {code}")), 1)
        self.assertEqual(self.outcomes("many"), ["succeeded"] + ["failed"] * 10)
        self.assertIn("files of revision 1\n", self.end(self.begin("project", "revert", "many")))

    def test_an_apply_fails_if_its_version_is_reverted_or_stopped(self):
        for verb, words in ("revert", "has replaced version 2 with version 1"), ("stop", "stopped"):
            name = f"to_{verb}"
            self.end(self.apply(name, self.service(name)))
            waiting = self.apply(name, self.service(name, "never"))
            self.read_until(waiting, f"{name}: running")
            self.end(self.begin("job", verb, name))
            self.assertIn(words, self.end(waiting, 1))

    def test_a_wait_for_a_rollout_fails_if_its_version_is_replaced(self):
        self.end(self.begin("job", "run", self.file("alone", self.service("alone", "never"))))
        waiting = self.begin("job", "rollout", "alone", "--wait")
        self.read_until(waiting, "is in progress")
        self.end(self.begin("job", "run", self.file("alone", self.service("alone"))))
        self.assertIn("has replaced version 1 with version 2", self.end(waiting, 1))
        self.end(self.begin("job", "rollout", "alone", "--wait"))

    def test_it_waits_for_every_changed_job_and_then_fails(self):
        self.end(self.apply("parts", self.service("bad") + self.service("slow")))
        waiting = self.apply("parts", self.service("bad", "never", "exit 1") + self.service("slow", "open")
                             + self.service("last", more='needs = "slow"'))
        self.read_until(waiting, "bad: the update has failed")
        (self.root / "open").touch()
        output = self.end(waiting, 1)
        self.assertIn("slow: ready", output)
        self.assertIn("last: ready", output)

    def test_it_does_not_wait_for_what_a_failure_holds_back(self):
        self.end(self.apply("held", self.service("base")))
        text = self.service("base", "never") + self.service("middle", more='needs = "base"')
        waiting = self.apply("held", text + self.service("top", more='needs = "middle"'))
        self.read_until(waiting, "base: running")
        self.end(self.begin("job", "stop", "base"))
        output = self.end(waiting, 1)
        self.assertNotIn("timed out", output)
        self.assertIn("top: not ", output)

    def test_a_service_that_exits_with_0_delays_no_command(self):
        self.end(self.apply("rounds", self.service("rounds")))
        text = self.service("rounds", script=f"until rm {self.root}/round 2>/dev/null; do sleep 0.1; done")
        for backoff, exits in ("50ms", 3), ("1h  backoff_max = 1h", 1):
            text = text.replace("50ms", backoff)
            self.end(self.apply("rounds", text))
            for _ in range(exits):
                last = until(lambda: self.node.sql("SELECT a.id FROM allocation AS a JOIN job ON job.id = a.job"
                                                   " WHERE name = 'rounds' AND a.finished_ms IS NULL"))[-1][0]
                (self.root / "round").touch()
                until(lambda: self.node.sql(f"SELECT 1 FROM allocation WHERE id = {last} AND finished_ms"))
            said = self.end(self.apply("rounds", text + f"workflow Rounds() -> Number {{ {exits} }}"))
            said += self.end(self.begin("job", "rollout", "rounds", "--wait"))
            said += self.end(self.begin("project", "revert", "rounds"))
            self.assertNotIn("recovering", said)
            self.assertEqual(set(self.outcomes("rounds")), {"succeeded"})

    def test_a_crash_loop_is_not_a_success(self):
        self.end(self.apply("loop", self.service("loop")))
        text = self.service("loop", script=f"until rm {self.root}/crash 2>/dev/null; do sleep 0.1; done; exit 1")
        self.end(self.apply("loop", text))
        for _ in range(3):
            (self.root / "crash").touch()
            until(lambda: not (self.root / "crash").exists())
        until(lambda: self.node.sql("SELECT 1 FROM problem WHERE kind = 'service_crashing' AND subject = 'loop'"))
        until(lambda: self.node.sql("SELECT 1 FROM allocation AS a JOIN job ON job.id = a.job"
                                    " WHERE name = 'loop' AND a.healthy AND a.finished_ms IS NULL"))
        waiting = {"loop keeps crashing": self.begin("job", "rollout", "loop", "--wait"),
                   "loop: recovering": self.apply("loop", text)}
        for words, command in waiting.items():
            self.read_until(command, words)
        self.assertEqual(self.outcomes("loop"), ["succeeded"] * 2)  # The crashes began after the rollout.
        self.end(self.begin("job", "stop", "loop"))
        for command in waiting.values():
            self.assertIn("stopped", self.end(command, 1))


class Drain(NodeTest):
    def test_a_replacement_that_has_exited_with_0_is_not_awaited(self):
        def ctl(*words):
            subprocess.run([*command, *words], cwd=self.root, check=True)

        def count(condition):
            return node.sql(f"SELECT count(*) FROM allocation WHERE {condition}")[0][0]

        node = self.start("a")
        node.await_ready()
        command = [CLUSTERCTL, "--data-dir", node.directory, "--timeout", f"{int(60 * SLOWNESS)}s"]
        for code in 0, 1:
            (self.root / "job.flow").write_text(f"""job exits{code} {{ type = service  cpu = 0.01
                exec = ["sh", "-c", "[ -e {self.root}/moved ] && exit {code}; touch {self.root}/{code}; exec sleep 300"]
                backoff = 1h  backoff_max = 1h  update = {{min_healthy: 0s, drain: 0s, stop_first: true}} }}""")
            ctl("apply", "-p", f"exits{code}", "job.flow")
            until((self.root / str(code)).exists)
        (self.root / "job.flow").write_text('job holder { cpu = 0.01  exec = ["sleep", "300"] }')
        ctl("job", "run", "job.flow")
        until(lambda: count("state = 'running'") == 3)
        (self.root / "job.flow").write_text("""job early { type = service  cpu = 0.01  exec = ["true"]
            backoff = 1h  backoff_max = 1h  update = {min_healthy: 0s} }""")
        ctl("job", "run", "job.flow")
        until(lambda: count("state = 'failed'") == 1)
        (self.root / "moved").touch()
        self.start("b", "--role", "agent", "--join", node.line("endpoint")).await_ready()
        drain = subprocess.Popen([*command, "node", "drain", "a"], stderr=subprocess.PIPE, text=True)
        self.addCleanup(drain.communicate)
        self.addCleanup(drain.kill)
        until(lambda: count("state = 'failed'") == 3)
        ctl("job", "stop", "holder")
        self.assertIn("not healthy yet: 1", next(line for line in drain.stderr if "empty" in line))
        ctl("job", "stop", "exits1")
        self.assertEqual(drain.wait(), 0)


if __name__ == "__main__":
    unittest.main()
