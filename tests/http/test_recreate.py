"""`workflow recreate` and --keep-failed, for steps with and without resources that run on an agent."""

import json
import os
import subprocess
import tempfile
import unittest
from pathlib import Path

from file_cluster import FileTest
from harness import CLUSTERCTL, SLOWNESS, until

FLOWS = """import File  import Directory
process Show(data: File, tree: Directory, word: Text) -> File {
  exec = ["./show.sh", data, tree, word]  files = ["show.sh", "large"]  secrets = {PASSWORD: "password"}
  stdout = file  output = "out/seen"  on = "far=1"  RESOURCES
}
process Run(script: Text, data: File) -> Number { exec = ["sh", "-c", script]  retries = 0  on = "far=1"  RESOURCES }
workflow Shown(data: File, tree: Directory, word: Text) -> File { Show(data, tree, word) with { env = {WORD: word} } }
workflow Once(script: Text, data: File) -> Number { Run(script, data) }
workflow Thrice(script: Text, data: File) -> Number { Run(script, data) with { retries = 2  backoff = 1ms } }
workflow Slow(script: Text, data: File) -> Number { Run(script, data) with { timeout = 500ms } }
workflow Waiting() -> Json { signal("go") as Json }
"""
SHOW = """#!/bin/sh
cat - "$1"; printf '%s\\n' "$@"; find . | sort; cksum large
env | grep -Ev '^(HOME|PWD|PATH|CLUSTERD_DIRECTORY)=' | sort
"""


class Recreate(FileTest):
    resources = ""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.node = cls.start("a")
        cls.node.await_ready()
        cls.start_agent()
        os.chdir(cls.root)
        Path("tree/empty").mkdir(parents=True)
        Path("tree/leaf").write_text("leaf")
        Path("large").write_bytes(os.urandom(4 << 20))
        Path("show.sh").write_text(SHOW)
        Path("all.flow").write_text(FLOWS.replace("RESOURCES", cls.resources))
        cls.node.request("PUT", "/v1/secrets/password", b"in-confidence")
        registered = cls.node.ctl("process", "register", "all.flow")
        assert registered.returncode == 0, registered.stderr

    @classmethod
    def start_agent(cls, *options):
        for file in ("endpoint", "http-endpoint"):
            (cls.root / "b" / file).unlink(missing_ok=True)
        cls.agent = cls.start("b", "--join", cls.node.line("endpoint"), "--role", "agent", "--tag", "far=1",
                              "--failed-kept-size", "1MiB", *options)
        cls.agent.await_ready()

    def last(self):
        return self.node.sql("SELECT max(id) FROM pi_instance")[0][0]

    def keep(self, script, workflow="Once"):
        self.message = self.node.ctl("workflow", "start", workflow, script, "large", "--keep-failed", "--wait").stderr
        return self.last()

    def fetch(self, instance):
        directory = Path(tempfile.mkdtemp(dir=self.root))
        self.run_ok("workflow", "recreate", instance, directory, "--call", 1, "--kept")
        return directory / "failed"

    def refusal(self, instance):
        return self.run_failing("workflow", "recreate", instance, "refused", "--call", 1, "--kept")

    def on_node(self, name):
        return list(self.agent.directory.glob(f"step-logs/*/kept/{name}"))

    def test_the_script_repeats_the_call(self):
        word = "it's $HOME\n`x` *"
        self.run_ok("run", "all.flow", "-p", "Shown", "tree/leaf", "tree", word, "--output-dir", "original")
        self.assertIn("choose one with --call", self.run_failing("workflow", "recreate", self.last(), "again"))
        self.run_ok("workflow", "recreate", self.last(), "again", "--call", 1)
        for path in filter(Path.is_file, Path("again").rglob("*")):
            self.assertNotIn(b"in-confidence", path.read_bytes())
        environment = {**os.environ, "PASSWORD": "in-confidence", "CLUSTERD_TOKEN": "t"}
        subprocess.run(["again/run.sh"], env=environment, check=True)
        self.assertEqual(Path("again/work/out/seen").read_text(), Path("original/seen").read_text())
        self.assertIn("is not empty", self.run_failing("workflow", "recreate", self.last(), "again", "--call", 1))
        self.assertIn("has no call 9", self.run_failing("workflow", "recreate", self.last(), "other", "--call", 9))
        self.assertIn("cannot be recreated", self.refusal(int(self.run_ok("workflow", "start", "Waiting"))))

    def test_the_message_names_both_and_nothing_is_kept_unasked(self):
        message = self.run_failing("workflow", "start", "Once", "touch unasked; false", "large", "--wait")
        for text in (message, self.run_ok("workflow", "show", self.last())):
            self.assertRegex(text, f"workflow recreate {self.last()} DIR --call 1 .*--keep-failed")
        self.assertIn("not started with --keep-failed", self.refusal(self.last()))
        self.assertIn("no attempt of call 1 has failed", self.refusal(self.keep("touch unasked; echo 1")))
        self.assertEqual(self.on_node("unasked"), [])

    def test_the_last_failed_attempt_is_kept_and_links_are_not_followed(self):
        script = f"touch try-$CLUSTERD_ATTEMPT; ln -s {self.root}/tree link; test $CLUSTERD_ATTEMPT = 3 && echo 1"
        failed = self.fetch(self.keep(script, "Thrice"))
        self.assertEqual(sorted(os.listdir(failed)), ["link", "try-2"])
        self.assertEqual(os.readlink(failed / "link"), f"{self.root}/tree")
        self.assertEqual(len(self.on_node("try-*")), 1)

    def test_other_kinds_of_failure(self):
        self.assertTrue(self.fetch(self.keep("trap 'sleep 0.3' TERM; sleep 600", "Slow")).is_dir())
        self.assertRegex(self.message, "(?s)timeout.*--kept")
        for result in ("malformed", "[]"):
            self.assertEqual(os.listdir(self.fetch(self.keep(f"touch made; echo {result}"))), ["made"])

    def test_the_bound_and_the_log_limit_what_is_kept(self):
        old, new, huge = (self.keep(f"head -c {size} /dev/urandom >big; false") for size in ("600K", "600K", "2M"))
        for instance in (huge, old):
            self.assertIn("--failed-kept-size", self.refusal(instance))
        self.agent.kill()
        self.start_agent("--log-kept-count", "4")
        self.keep("false")
        self.assertEqual((self.fetch(new) / "big").stat().st_size, 600 << 10)
        self.run_ok("workflow", "delete", new, "--yes")
        until(lambda: self.run_ok("workflow", "delete", self.keep("false"), "--yes") is not None
              and not self.on_node("big"), pause=0.5)

    def test_roles_and_the_audit(self):
        instance = str(self.keep("false"))
        start = ("workflow", "start", "Waiting", "--keep-failed")
        for role, expected in (("app", "---"), ("read", "r--"), ("write", "rs-"), ("admin", "rsk")):
            scope = ("--workflows", "*") if role == "app" else ()
            token = self.run_ok("token", "create", role, "--role", role, *scope).strip()
            commands = {"r": ("workflow", "recreate", instance, role, "--call", "1"), "s": start,
                        "k": ("workflow", "recreate", instance, f"{role}-kept", "--kept")}
            allowed = ""
            for letter, command in commands.items():
                done = subprocess.run([CLUSTERCTL, "--address", self.node.line("endpoint"), *command], check=False,
                                      env={**os.environ, "CLUSTERD_TOKEN": token}, timeout=60 * SLOWNESS,
                                      capture_output=True)
                allowed += letter if done.returncode == 0 else "-"
            self.assertEqual(allowed, expected, (role, done.stderr))
        row = ["workflow recreate --kept", f"{instance}, call 1"]
        until(lambda: row in self.node.sql("SELECT action, object FROM audit WHERE token = 'admin'"))

    def test_over_http(self):
        arguments = {"script": "touch made; false", "data": json.loads(self.run_ok("file", "put", "show.sh"))}
        outcome = self.node.post("/v1/workflows/Once/start?keep_failed=true&wait=50s", arguments)
        self.assertEqual(os.listdir(self.fetch(outcome["id"])), ["made"])


class RecreateWithResources(Recreate):
    resources = "cpu = 0.1  memory = 64M"
    test_roles_and_the_audit = test_over_http = test_the_bound_and_the_log_limit_what_is_kept = None


if __name__ == "__main__":
    unittest.main()
