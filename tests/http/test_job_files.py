"""The files and the output of a submitted job, and the log of a failure, last as long as their job or instance."""

import os
import signal
import subprocess
import unittest

from file_cluster import FileTest
from harness import CLUSTERCTL, SLOWNESS, stop, until

FLOWS = """
process Pay() -> () { exec = ["sh", "-c", "echo declined $CLUSTERD_ATTEMPT >&2; exit 1"]  retries = 1  backoff = 10ms }
process Sized() -> () { exec = ["sh", "-c", "echo too small >&2; exit 1"]  retries = 0  cpu = 0.1 }
process Chat() -> () { exec = ["sh", "-c", "echo hello >&2"] }
workflow Order() -> () { Pay() }
workflow Large() -> () { Sized() }
workflow Noise() -> () { Chat() }
job broken { exec = ["sh", "-c", "echo cannot work; exit 1"]  retries = 0 }
job fine { exec = ["true"] }
"""


class JobFiles(FileTest):
    options = ("--log-kept-count", "1", "--log-kept", "1s", "--log-kept-size", "1MiB")

    def submit(self, script, *options):
        (self.root / "solve").write_text(f"#!/bin/sh\n{script}\n")
        return int(self.run_ok("submit", self.root / "solve", *options))

    def tree(self, directory):
        return {str(path.relative_to(directory)): path.read_text() for path in directory.rglob("*") if path.is_file()}

    def test_results_outlast_every_limit_and_a_restart(self):
        self.node = self.add("server")
        self.node.await_ready()
        agent = self.join("agent", "--role", "agent")
        agent.await_ready()
        until(lambda: len(self.node.sql("SELECT 1 FROM node WHERE cpu > 0")) == 2)
        job = self.submit("""case $CLUSTERD_TASK in
            0) mkdir deep; echo 42 >deep/answer; echo note >&2 ;;
            1) echo first; head -c 35M /dev/zero | tr '\\0' x ;;
            3) [ $CLUSTERD_ATTEMPT = 2 ] || { echo >early; exit 1; }; echo 3 >late ;;
            esac""", "--array", "4", "--on", "agent", "--set", "retries=1", "--set", "backoff=10ms")
        self.run_ok("job", "wait", job)
        ended = agent.directory / "allocations/ended"
        until(lambda: len(list(ended.iterdir())) == 3 and not list(ended.glob("*/work/early")))
        stop(agent)
        self.assertIn(f"has the last copy of: files of the submitted jobs {job}", self.run_ok("copies"))
        self.join("agent", "--role", "agent").await_ready()

        results, token = self.root / "results", self.run_ok("token", "create", "user", "--role", "write").strip()
        command = [CLUSTERCTL, "--address", self.node.line("endpoint"), "job", "files", str(job), results]
        until(lambda: subprocess.run(command, env={**os.environ, "CLUSTERD_TOKEN": token}, timeout=60 * SLOWNESS,
                                     capture_output=True, check=False).returncode == 0)
        self.assertEqual(self.tree(results), {"0/deep/answer": "42\n", "3/late": "3\n"})
        self.assertEqual(sorted(os.listdir(results)), ["0", "3"])
        until(lambda: f"has the last copy of: files of the submitted jobs {job}" in self.run_ok("copies"))
        self.assertIn(f"only copy of: files of the submitted jobs {job};", self.run_failing("member", "leave", "agent"))

        (results / "3/late").write_text("edited")
        self.assertIn("exists with other contents", self.run_failing("job", "files", job, results, "--delete"))
        self.assertEqual(self.tree(results), {"0/deep/answer": "42\n", "0.stderr": "note\n", "3/late": "edited",
                                              "1.stdout": "first\n" + "x" * (35 << 20)})
        self.assertEqual([path.name for path in ended.glob("*/work/*")], ["late"])

        (self.root / "big.flow").write_text(
            'job big { nodes = "agent"  exec = ["sh", "-c", "echo first | tee scratch; head -c 35M /dev/zero"] }')
        self.run_ok("job", "run", self.root / "big.flow", "--wait")
        until(lambda: len(list(ended.glob("*/hold"))) == 2)
        self.assertEqual(list(ended.glob("*/work/scratch")), [])
        self.run_ok("job", "files", "big", self.root / "big", "--delete")
        self.assertEqual(self.tree(self.root / "big"), {"0.stdout": "first\n" + "\0" * (35 << 20)})
        self.assertEqual(len(list(ended.glob("*/hold"))), 1)

        self.run_ok("setting", "set", "retention", "1s")
        until(lambda: not list(ended.iterdir()))

    def test_the_first_tasks_of_a_long_array_last_as_long_as_it(self):
        self.node = self.add("long")
        self.node.await_ready()
        self.run_ok("setting", "set", "retention", "1s")
        job = self.submit("echo $CLUSTERD_TASK | tee index; [ $CLUSTERD_TASK = 0 ] || sleep 999", "--array", "2")
        until(lambda: self.node.sql("SELECT 1 FROM allocation WHERE state = 'completed'"))
        (self.root / "fine.flow").write_text('job fine { exec = ["true"] }')
        self.run_ok("job", "run", self.root / "fine.flow")
        self.assertIn("keeps no files", self.run_failing("job", "files", "fine", self.root / "none"))
        until(lambda: not self.node.sql("SELECT 1 FROM job WHERE name = 'fine'"))
        (self.root / "tar").write_text("#!/bin/sh\n: >half; kill $PPID; exit 1\n")
        (self.root / "tar").chmod(0o755)
        command = [CLUSTERCTL, "--data-dir", self.node.directory, "job", "files", str(job), self.root / "so-far"]
        interrupted = subprocess.run(command, env={**os.environ, "PATH": str(self.root)}, timeout=60 * SLOWNESS,
                                     check=False)
        self.assertEqual((interrupted.returncode, os.listdir(self.root / "so-far")), (-signal.SIGTERM, []))
        for _ in range(12):  # The node has fewer places for transfers, so a failed download must give its place up.
            failed = subprocess.run(["sh", "-c", "trap '' XFSZ; ulimit -f 0; exec \"$@\"", "sh", *command],
                                    capture_output=True, text=True, timeout=60 * SLOWNESS, check=False)
            self.assertIn("cannot write the archive", failed.stderr)
        self.run_ok("job", "files", job, self.root / "so-far")
        self.assertEqual(self.tree(self.root / "so-far"), {"0/index": "0\n"})
        self.assertEqual(self.run_ok("job", "logs", job, "--task", "0"), "0\n")
        self.run_ok("job", "stop", job, "--wait")

    def test_the_last_log_of_a_failure_lasts_as_long_as_its_owner(self):
        self.node = self.add("logs")
        self.node.await_ready()
        (self.root / "logs.flow").write_text(FLOWS)
        self.run_ok("process", "register", self.root / "logs.flow")
        order, large = (self.node.post(f"/v1/workflows/{name}/start?wait=50s")["id"] for name in ("Order", "Large"))
        self.run_failing("job", "dispatch", "broken", "--wait")

        def only_last_attempt_stays():
            self.finish("Noise", {})
            self.run_ok("job", "dispatch", "fine", "--wait")
            return "declined 1" not in self.run_ok("workflow", "logs", order)

        until(only_last_attempt_stays, pause=0.5)
        stop(self.node)
        self.node = self.add("logs")
        self.node.await_ready()
        self.assertIn("declined 2", self.run_ok("workflow", "logs", order))
        self.assertIn("too small", self.run_ok("workflow", "logs", large))
        self.assertEqual(self.run_ok("job", "logs", "broken"), "cannot work\n")

        def holds():
            return [path for place in ("step-logs", "allocations/ended")
                    for path in (self.node.directory / place).glob("*/*") if path.name == "hold"]

        self.run_ok("workflow", "delete", order, "--yes")
        self.run_ok("workflow", "delete", large, "--yes")
        until(lambda: len(holds()) == 1)


if __name__ == "__main__":
    unittest.main()
