"""`clusterctl logs` and GET /v1/logs. Each task runs the shell commands that the test writes to its pipe."""

import json
import os
import subprocess
import sys
import unittest
from datetime import datetime, timezone
from pathlib import Path
from typing import Any

from harness import CLUSTERCTL, SLOWNESS, Node, NodeTest, receive, until

JOB = """
job %s {
  type = service  on = "%s"  backoff = 10ms  update = {min_healthy: 10ms, drain: 0s}  %s
  exec = ["sh", "-c", "exec 3<>%s; while read -r command <&3; do eval $command; done"]
}
"""


def iso(time_ms: int) -> str:
    return datetime.fromtimestamp(time_ms // 1000, timezone.utc).strftime("%FT%T") + f".{time_ms % 1000:03}Z"


class Logs(NodeTest):
    a: Node
    b: Node

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.a = cls.start("a", "--tag", "a=1")
        cls.a.await_ready()
        cls.b = cls.start_agent("b")

    @classmethod
    def start_agent(cls, name: str) -> Node:
        node = cls.start(name, "--tag", f"{name}=1", "--role", "agent", "--join", cls.a.line("endpoint"))
        until(lambda: cls.a.sql(f"SELECT 1 FROM node WHERE name = '{name}' AND state = 'alive'"))
        return node

    def run_job(self, name: str, node: str, settings: str = "") -> None:
        os.mkfifo(self.root / name)
        self.addCleanup(os.close, os.open(self.root / name, os.O_RDWR))  # It keeps commands while no task runs.
        (self.root / "job.flow").write_text(JOB % (name, node, settings, self.root / name))
        until(lambda: self.a.ctl("job", "run", str(self.root / "job.flow")).returncode == 0)
        self.assertEqual(self.a.ctl("job", "wait", name, "--running").returncode, 0)

    def tell(self, job: str, command: str) -> None:
        (self.root / job).write_text(command + "\n")

    def say(self, job: str, text: str, redirection: str = "") -> None:
        """Returns when the line has its time, and that time has passed."""
        self.tell(job, f"echo {text} {redirection}")
        until(lambda: any(line["text"] == text for line in self.lines(job, "--grep", text)))

    def text(self, *words: str) -> str:
        result = self.a.ctl(*words)
        self.assertEqual((result.returncode, result.stderr), (0, ""))
        return result.stdout

    def lines(self, *words: str) -> list[Any]:
        return [json.loads(line) for line in self.a.ctl("logs", "-o", "jsonl", *words).stdout.splitlines()]

    def texts(self, *words: str) -> list[str]:
        return [line["text"] for line in self.lines(*words)]

    def http(self, query: str) -> list[Any]:
        response = receive(self.b.send("GET", f"/v1/logs?{query}"))
        self.assertEqual((response.status, response.headers["Content-Type"]), (200, "application/x-ndjson"))
        return [json.loads(line) for line in response.body.splitlines() if line]

    def directory(self, node: Node, job: str) -> Path:
        [[allocation]] = self.a.sql(f"SELECT max(a.id) FROM allocation a, job j WHERE j.id = a.job AND name = '{job}'")
        return node.directory / "allocations" / str(allocation)

    def test_order_and_filters(self) -> None:
        self.run_job("shop_web", "a", 'project = {name: "shop", service: "web"}')
        self.run_job("shop_db", "b", 'project = {name: "shop", service: "db"}')
        self.say("shop_db", "one", ">&2")
        self.say("shop_web", "two")
        self.say("shop_db", "Three")
        self.tell("shop_db", "exit 1")
        until(lambda: self.a.sql("SELECT 1 FROM allocation WHERE attempt = 2 AND state = 'running'"))
        self.say("shop_web", "four", ">&2")
        self.say("shop_db", "five")
        both = ("shop_web", "shop_db")
        lines = self.lines(*both)
        self.assertEqual(
            [f"{line['node']} {line['stream']} {line['text']}" for line in lines],
            ["b stderr one", "a stdout two", "b stdout Three", "a stderr four", "b stdout five"],
        )
        self.assertEqual(self.http("job=shop_web,shop_db"), [*lines, {"complete": True}])
        second, fourth = lines[1]["time_ms"], lines[3]["time_ms"]
        self.assertEqual(self.texts(*both, "--since", iso(second), "--until", iso(fourth)), ["two", "Three", "four"])
        self.assertEqual(self.http(f"job=shop_web,shop_db&since={second + 1}&until={fourth - 1}")[:-1], [lines[2]])
        self.assertEqual(self.texts(*both, "--grep", "t"), ["two"])
        self.assertEqual(self.texts(*both, "--grep", "T", "-i"), ["two", "Three"])
        self.assertEqual(self.texts(*both, "--tail", "1"), ["two", "four", "five"])
        self.assertIn("not a regular expression", self.a.ctl("logs", *both, "--grep", "one|two").stderr)
        self.assertEqual(
            self.text("logs", "--project", "shop", "web"), f"{iso(second)} web-0 | two\n{iso(fourth)} web-0 | four\n"
        )
        self.assertEqual(
            self.text("compose", "logs", "-p", "shop"),
            "db-1  | one\nweb-1  | two\ndb-1  | Three\nweb-1  | four\ndb-1  | five\n",
        )
        self.assertEqual(self.text("job", "logs", "shop_web"), "two\n")

        # A task of an earlier release has recorded no times.
        (self.directory(self.a, "shop_web") / "stderr-times.0").unlink()
        self.assertEqual(self.texts("shop_web"), ["four", "two"])

        self.text("job", "stop", "shop_db", "--wait")
        self.assertEqual(self.texts("shop_db"), ["one", "Three", "five"])
        first = self.b.directory / "allocations/ended" / str(lines[0]["allocation"])
        first.rename(self.root / "removed")
        result = self.a.ctl("logs", "shop_db")
        self.assertEqual(result.stderr, "clusterctl: the output of 1 ended task is no longer stored\n")
        self.assertEqual((result.returncode, result.stdout.count("\n")), (0, 1))

    def test_short_tasks_and_forgotten_ones_are_warned_of(self) -> None:
        node = self.start("forgetful", "--log-kept-count", "1")
        node.await_ready()
        (self.root / "short.flow").write_text("""job short { exec = ["echo", "hello"] }
            process Short() -> () { job = short }  workflow Main() -> () { Short() }""")

        def run_short() -> None:
            self.assertEqual(node.ctl("run", str(self.root / "short.flow")).returncode, 0)

        for _ in range(8):
            run_short()
        until(lambda: "the output of 7 ended tasks" in node.ctl("logs", "short").stderr)
        self.assertNotIn("retention", node.ctl("logs", "short", "--since", "30d").stderr)
        node.ctl("setting", "set", "retention", "1s")
        until(lambda: not node.sql("SELECT 1 FROM job"))
        node.ctl("setting", "set", "retention", "1h")
        run_short()
        result = node.ctl("logs", "short", "--since", "2h")
        self.assertIn("beyond the setting `retention`", result.stderr)
        self.assertEqual((result.returncode, result.stdout.count("hello")), (0, 1))
        self.assertEqual(node.ctl("logs", "short", "--since", "30m").stderr, "")
        self.assertIn("beyond the setting `retention`", node.ctl("logs", "short").stderr)
        self.assertEqual(node.ctl("logs", "short", "--tail", "1").stderr, "")

    def test_a_tail_warns_of_a_forgotten_task(self) -> None:
        node = self.start("tail")
        node.await_ready()
        (self.root / "half.flow").write_text(
            'job half { type = service  count = 2  backoff = 1h  cpu = 0.01\n'
            '  exec = ["sh", "-c", "[ $CLUSTERD_TASK = 0 ] || sleep 300"] }\n'
            'job whole { cpu = 0.01  exec = ["sleep", "300"] }')
        node.ctl("setting", "set", "retention", "1s")
        node.ctl("job", "run", str(self.root / "half.flow"))
        until(lambda: node.sql("SELECT count(*), sum(state = 'running') FROM allocation") == [[2, 2]]
              and node.sql("SELECT 1 FROM allocation WHERE task = 1"))
        until(lambda: "beyond the setting `retention`" in node.ctl("logs", "half", "--tail", "1").stderr)
        self.assertEqual(node.ctl("logs", "whole", "--tail", "1").stderr, "")

    def test_follow(self) -> None:
        self.run_job("followed", "b")
        self.tell("followed", "printf 'one\\ntw'")
        output = self.root / "followed.txt"
        connection = self.a.send("GET", "/v1/logs?job=followed&follow=true&grep=o")
        self.addCleanup(connection.close)
        events = (json.loads(line) for line in connection.getresponse() if line.strip())
        with output.open("w") as file:
            command = [CLUSTERCTL, "--data-dir", str(self.a.directory), "logs", "followed", "--follow"]
            follower = subprocess.Popen(command, stdout=file)
        self.addCleanup(follower.kill)
        self.assertEqual(next(events)["text"], "one")
        until(lambda: "one" in output.read_text())
        self.tell("followed", "printf 'o\\nunfinished'; exit 1")
        until(lambda: "unfinished" in output.read_text())
        self.say("followed", "four")
        self.text("job", "stop", "followed")
        self.assertEqual(follower.wait(60 * SLOWNESS), 0)
        words = [line.split()[-1] for line in output.read_text().splitlines()]
        self.assertEqual(words, ["one", "two", "unfinished", "four"])
        self.assertEqual([line.get("text", line) for line in events], ["two", "four", {"complete": True}])

    def test_large_output(self) -> None:
        self.run_job("large", "b")
        self.tell("large", "seq 60000; head -c 262141 /dev/zero; echo needle")
        self.say("large", "end")
        self.assertEqual(self.text("logs", "large", "--grep", "1999").count("\n"), 16)
        self.assertEqual(self.texts("large")[:60000], [str(i + 1) for i in range(60000)])
        self.assertEqual([text[-6:] for text in self.texts("large", "--grep", "needle")], ["needle"])
        self.assertEqual(self.texts("large", "--tail", "50002")[0], "10001")

        # One mark for each line, so that they fill many blocks.
        directory = self.directory(self.b, "large")
        (directory / "stderr.0").write_text("".join(f"{i:09}\n" for i in range(20000)))
        marks = (number.to_bytes(8, sys.byteorder) for i in range(20000) for number in (10 * i, 1000 * (i + 1)))
        (directory / "stderr-times.0").write_bytes(b"".join(marks))
        for text in ("000000", "00001", "0000199", "2048", "999"):
            found = [line for line in self.lines("large", "--grep", text) if line["stream"] == "stderr"]
            expected = [i + 1 for i in range(20000) if text in f"{i:09}"]
            self.assertEqual([line["time_ms"] for line in found], expected)

    def test_rotated_output(self) -> None:
        self.run_job("rotated", "a")
        self.tell("rotated", "yes 0123456789012345678901234567890123456789 | head -n 800000")
        self.say("rotated", "end")
        result = self.a.ctl("logs", "rotated", "--grep", "end")
        self.assertIn("10485760 bytes of output are missing", result.stderr)
        [line] = self.lines("rotated", "--grep", "end")
        self.assertIn("| end\n", self.text("logs", "rotated", "--grep", "end", "--since", iso(line["time_ms"])))

    def test_a_node_that_cannot_be_asked_is_named(self) -> None:
        c = self.start_agent("c")
        self.run_job("here", "a")
        self.run_job("there", "c")
        self.say("here", "kept")
        self.say("there", "unreachable")
        c.kill()
        result = self.a.ctl("logs", "here", "there")
        self.assertEqual((result.returncode, result.stdout.split()[1:]), (1, ["here-0", "|", "kept"]))
        self.assertRegex(result.stderr, r"\Aclusterctl: cannot read the logs on node c: .*\n\Z")
        warning, line, end = self.http("job=here,there")
        self.assertIn("node c", warning["warning"])
        self.assertEqual((line["text"], end), ("kept", {"complete": False}))

    def test_refusals(self) -> None:
        self.run_job("quiet", "a")
        for code, message, words in [
            (2, "name a job or a project", []),
            (1, 'no job named "absent"', ["quiet", "absent"]),
            (1, "no job with the id 99999", ["99999"]),
            (1, "the project absent has no jobs", ["-p", "absent"]),
            (2, "--since takes", ["quiet", "--since", "yesterday"]),
            (2, "since is later than until", ["quiet", "--since", "1h", "--until", "2h"]),
            (2, "tail cannot be combined", ["quiet", "--tail", "1", "--grep", "x"]),
            (2, "one line", ["quiet", "--grep", "a\nb"]),
        ]:
            result = self.a.ctl("logs", *words)
            self.assertEqual(result.returncode, code, words)
            self.assertIn(message, result.stderr)
        for status, query in [(400, ""), (400, "job=quiet,"), (404, "job=absent"), (400, f"job=quiet&since={2**62}")]:
            self.assertEqual(self.a.request("GET", f"/v1/logs?{query}").status, status, query)
        for status, role in [(200, ["read"]), (403, ["app", "--workflows", "*"])]:
            token = self.a.ctl("token", "create", role[0], "--role", *role).stdout.strip()
            response = receive(self.a.send("GET", "/v1/logs?job=quiet", headers={"Authorization": f"Bearer {token}"}))
            self.assertEqual(response.status, status)


if __name__ == "__main__":
    unittest.main()
