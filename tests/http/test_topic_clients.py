"""A failed producer does not end its stream, an ended partition reopens, and the catalog says who does what."""

import json
import os
import select
import subprocess
import unittest
from pathlib import Path
from typing import Any

from harness import CLUSTERCTL, SLOWNESS, Node, until
from stream_clients import Client, ClientsTest


class TopicClients(ClientsTest):
    agent: Node

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.node = cls.start("a")
        cls.node.await_ready()
        cls.agent = cls.start("b", "--role", "agent", "--join", cls.node.line("endpoint"))
        cls.agent.await_ready()

    def publish(self, kind: str, name: str, script: str, *options: str) -> Client:
        return self.spawn(kind, "publish", name, "--subscribers", "1", *options, "--", "sh", "-c", script)

    def listed(self, *options: str) -> Any:
        return json.loads(self.ctl("coordination", "-o", "json", *options))

    def test_only_success_ends_the_stream(self) -> None:
        scripts = [
            (r"printf '+a\n+cut'; exit 7", 7),
            (r"printf '+b\n+cut'; sleep 300 & kill -9 $$", 137),
            (r"printf '+c\n+cut'; exec >&-; sleep 0.1; exit 3", 3),
            (r"printf '+d\n+whole'", 0),
        ]
        for kind in "topic", "collection":
            reader = self.spawn(kind, "subscribe", kind, "--wait", "--markers")
            for script, code in scripts:
                self.assertEqual(self.publish(kind, kind, script).finish(), code)
                self.assertEqual(self.node.sql(f"SELECT id FROM topic WHERE name = '{kind}'"), [])
            self.assertEqual(reader.finish(), 0)
            self.assertEqual(sorted(line.lstrip("+") for line in reader.data()), ["a", "b", "c", "d", "whole"])

    def test_a_failed_command_loses_no_complete_line(self) -> None:
        reader = self.spawn("topic", "subscribe", "bulk", "--wait")
        self.assertEqual(self.publish("topic", "bulk", "seq 100000; exit 5").finish(), 5)
        until(lambda: reader.out.read_text().count("\n") == 100000)

    def test_a_wait_says_that_it_outlasts_the_timeout(self) -> None:
        reader = self.spawn("topic", "subscribe", "late", "--wait", "--timeout", f"{2 * SLOWNESS}s")
        until(lambda: "--timeout does not end a subscription" in reader.err.read_text())
        self.publish("topic", "late", "echo one")
        self.assertEqual((reader.finish(), reader.out.read_text()), (0, "one\n"))

    def test_json_has_the_bytes_of_what_is_not_text(self) -> None:
        reader = self.spawn("topic", "subscribe", "bytes", "--wait", "-o", "jsonl")
        self.publish("topic", "bytes", r"printf 'cafe\ncaf\351'")
        reader.finish()
        self.assertEqual([record.get("base64") for record in reader.records()], [None, "Y2Fm6Q=="])

    def test_arguments(self) -> None:
        self.assertEqual(self.spawn("topic", "publish", "x", "--", "/no/such/program").finish(), 127)
        self.assertEqual(self.spawn("topic", "publish", "--", "-name").finish(), 0)
        self.assertEqual(self.spawn("topic", "publish", "--", "seq", "3").finish(), 2)
        self.assertEqual(self.spawn("collection", "publish", "x", "--", "yes").finish(), 1)

    def test_the_command_ends_with_the_publisher(self) -> None:
        for signal in 15, 9:
            reader = self.spawn("topic", "subscribe", f"pid{signal}", "--wait", "--markers")
            publisher = self.publish("topic", f"pid{signal}", "trap 'exit 0' TERM; sleep 300 & echo $!; wait")
            (pid,) = until(reader.data)
            publisher.process.send_signal(signal)
            until(lambda: not Path("/proc", pid).exists())
            until(lambda: "lost:" in reader.err.read_text())

    def test_an_ended_partition_reopens(self) -> None:
        for kind in "topic", "collection":
            name = f"{kind}_parts"
            reader = self.spawn(kind, "subscribe", name, "--wait", "--markers")
            other = self.publish(kind, name, "cat", "--partition", "0/2")
            listen = "127.0.0.1:0"
            for item in "first", "elsewhere", "same_address":
                publisher = self.publish(kind, name, f"echo +{item}", "--partition", "1/2", "--listen", listen)
                self.assertEqual(publisher.finish(), 0)
                until(lambda: item in "".join(reader.data()))
                if item == "elsewhere":
                    listen = publisher.err.read_text().split()[2]
            self.assertEqual((other.finish(), reader.finish()), (0, 0))
            markers = [row["marker"] for row in reader.records() if "marker" in row and row.get("part") == 1]
            self.assertEqual(markers, ["restarted"] * 2 if kind == "topic" else ["reset", "restarted"] * 2 + ["reset"])
            self.assertNotIn("warning", reader.err.read_text())

    def test_a_state_is_read_once(self) -> None:
        reader = self.spawn("collection", "subscribe", "state", "--wait", "--want", "state", "--markers")
        empty = "--", "sh", "-c", "echo; cat"
        first = self.spawn("collection", "publish", "state", "--partition", "0/2", *empty)
        until(lambda: "reset" in reader.out.read_text())
        first.finish()
        for part in "0/2", "1/2":
            publisher = self.spawn("collection", "publish", "state", "--partition", part, *empty)
            until(publisher.err.read_text)
        self.assertEqual(reader.finish(), 0)
        self.assertEqual([row["part"] for row in reader.records() if "part" in row], [0, 1])

    def test_a_job_is_named_warned_and_reported(self) -> None:
        self.ctl("setting", "set", "problem_after", "1s")
        script = """"$ctl" lock turn & "$ctl" topic subscribe feed --wait &
            "$ctl" topic publish feed --partition $CLUSTERD_TASK/$CLUSTERD_TASKS -- sleep 300 &
            trap wait TERM; wait"""
        self.run_service("feed", 'placement = pinned nodes = ["a", "b"]', script)
        self.spawn("election", "campaign", "outside")
        until(lambda: "outside" in str(self.listed()) and len(self.listed("--job", "feed")) == 6)
        rows = self.listed("--job", "feed")
        self.assertEqual([row["role"] for row in rows], ["holder", "waiter"] + ["publisher"] * 2 + ["subscriber"] * 2)
        tasks = sorted((row["job_name"], row["task"], row["node_name"]) for row in rows)
        self.assertEqual(tasks, [("feed", 0, "a")] * 3 + [("feed", 1, "b")] * 3)
        self.assertIn("no job", self.node.ctl("coordination", "--job", "999").stderr)

        self.assertIn('publishes partitions of "feed"', self.node.ctl("job", "scale", "feed", "1").stderr)
        problem = "SELECT subject, cause FROM problem WHERE kind = 'partition_missing'"
        cause = "partition 1 has no publisher (1 of 2 missing), while job feed publishes others"
        until(lambda: self.node.sql(problem) == [["feed", cause]])
        self.ctl("job", "stop", "feed", "--wait")
        until(lambda: not self.node.sql(problem))

    def test_a_token_names_its_task(self) -> None:
        self.run_service("app", "keys = true", f'echo -n "$CLUSTERD_TOKEN" >{self.root}/token; exec sleep 300')
        token = until(lambda: (self.root / "token").exists() and (self.root / "token").read_text())
        ((job, task, name),) = self.node.sql(
            "SELECT j.id, a.id, n.name FROM job AS j, allocation AS a, node AS n"
            " WHERE j.name = 'app' AND a.job = j.id AND n.id = a.node"
        )
        node = self.node if name == "a" else self.agent
        lease = node.ok("POST", "/v1/leases", {"ttl": "5m"}, {"Authorization": f"Bearer {token}"})["id"]
        self.assertEqual(self.node.sql(f"SELECT job, allocation FROM lease WHERE id = {lease}"), [[job, task]])
        program = "import clusterd; (lease := clusterd.Client().lease(ttl=300)).acquire(); print(lease.id)"
        variables = {"CLUSTERD_ALLOCATION": str(task), "CLUSTERD_DATA_DIR": str(self.node.directory)}
        sdk = Path(__file__).parents[2] / "sdk/python"
        lease = int(subprocess.check_output(["python3", "-Bc", program], cwd=sdk, env={**os.environ, **variables}))
        self.assertEqual(self.node.sql(f"SELECT job, allocation FROM lease WHERE id = {lease}"), [[job, task]])

    def test_a_malformed_task_is_refused(self) -> None:
        for task in "", "web", "0", "-1", "1.5", "1, 2", str(2**63):
            response = self.node.request("POST", "/v1/leases", {"ttl": "7m"}, {"Clusterd-Allocation": task})
            self.assertEqual(response.status, 400, task)
            self.assertIn("Clusterd-Allocation", response.json["detail"])
        self.assertEqual(self.node.sql("SELECT id FROM lease WHERE ttl_ms = 420000"), [])

    def test_the_view_agrees_with_the_queues(self) -> None:
        early, late = (node.post("/v1/leases", {"ttl": "5m"})["id"] for node in (self.node, self.agent))
        for path, lease in ("locks/q/acquire", late), ("locks/q/acquire", early), ("locks/q/r/acquire", early):
            self.node.post(f"/v1/{path}", {"lease": lease})
        self.node.post("/v1/elections/q/campaign", {"lease": early, "value": "me"})
        self.assertEqual(
            self.node.sql(
                "SELECT kind, name, role, position, value, node_name FROM lock_queue"
                " WHERE name GLOB 'q*' ORDER BY token"
            ),
            [
                ["lock", "q", "holder", 0, "", "b"],
                ["lock", "q", "waiter", 1, "", "a"],
                ["lock", "q/r", "holder", 0, "", "a"],
                ["election", "q", "holder", 0, "me", "a"],
            ],
        )

    def test_lock_explains_itself_only_on_a_terminal(self) -> None:
        screen, terminal = os.openpty()
        self.addCleanup(os.close, screen)
        self.addCleanup(os.close, terminal)
        command = [CLUSTERCTL, "--data-dir", str(self.node.directory), "lock", "list"]
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=terminal) as holder:
            shown = b""  # A terminal may pass one line on in several pieces.
            while not shown.endswith(b"\n") and select.select([screen], [], [], 30 * SLOWNESS)[0]:
                shown += os.read(screen, 1000)
            holder.terminate()
            self.assertRegex(holder.communicate()[0], rb"^list \d+\n$")
        self.assertIn(b'now holding the lock "list"', shown)
        quiet = self.spawn("lock", "list")
        until(quiet.out.read_text)
        quiet.process.terminate()
        self.assertEqual((quiet.finish(), quiet.err.read_text()), (0, ""))


if __name__ == "__main__":
    unittest.main()
