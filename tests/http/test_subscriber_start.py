"""A subscriber starts when it asked, and its output has every gap."""

import signal
import time
import unittest
from typing import Any

from harness import SLOWNESS, Node, until
from stream_clients import Client, ClientsTest


class SubscriberStart(ClientsTest):
    agent: Node

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.node = cls.start("a")
        cls.node.await_ready()
        cls.agent = cls.start("b", "--role", "agent", "--join", cls.node.line("endpoint"))
        cls.agent.await_ready()

    def waiting(self, kind: str, name: str, *options: str, node: Node | None = None) -> Client:
        """Returns a subscriber that has been waiting for a second, as its warning shows."""
        reader = Client(node or self.node, (kind, "subscribe", name, "--wait", "--timeout", f"{SLOWNESS}s", *options))
        self.addCleanup(reader.finish)
        self.addCleanup(reader.process.kill)
        until(lambda: "still waiting" in reader.err.read_text())
        return reader

    def feed(self, publisher: Client, text: str) -> None:
        assert publisher.process.stdin
        publisher.process.stdin.write(text.encode())
        publisher.process.stdin.flush()

    def markers(self, reader: Client) -> list[Any]:
        return [row for row in reader.records() if row.get("marker") not in (None, "stale", "live")]

    def test_a_publisher_that_ends_at_once(self) -> None:
        readers = [self.waiting("topic", "brief", node=node) for node in (self.node, self.agent)]
        self.ctl("topic", "publish", "brief", "--", "seq", "3")
        for reader in readers:
            self.assertEqual((reader.finish(), reader.out.read_text()), (0, "1\n2\n3\n"))

    def test_more_than_the_queue_holds(self) -> None:
        reader = self.waiting("topic", "bulk")
        reader.process.send_signal(signal.SIGSTOP)
        publisher = self.spawn("topic", "publish", "bulk", "--", "seq", "-f", "%0999.0f", "10000")
        until(publisher.err.read_text)
        time.sleep(0.5)
        reader.process.send_signal(signal.SIGCONT)
        self.assertEqual((publisher.finish(), reader.finish()), (0, 0))
        self.assertEqual([int(line) for line in reader.out.read_text().split()], list(range(1, 10001)))

    def test_partitions_and_successors(self) -> None:
        whole, one = self.waiting("topic", "parts"), self.waiting("topic", "parts.1")
        first = self.node.ctl("topic", "publish", "parts", "--partition", "0/2", "--", "echo", "a")
        self.assertNotIn("warning", first.stderr)
        self.node.ctl("topic", "publish", "parts", "--partition", "1/2", "--", "sh", "-c", "echo b; false")
        self.ctl("topic", "publish", "parts", "--partition", "1/2", "--", "echo", "c")
        # The publisher that failed has not ended its stream, so the output may be incomplete.
        self.assertEqual((whole.finish(), whole.out.read_text()), (1, "a\nb\nc\n"))
        self.assertEqual((one.finish(), one.out.read_text()), (1, "b\nc\n"))

    def test_the_first_changes_of_a_collection(self) -> None:
        reader = self.waiting("collection", "changes", "--want", "changes")
        self.ctl("collection", "publish", "changes", "--", "echo", "+a")
        self.assertEqual((reader.finish(), reader.out.read_text()), (0, "+1 a\n"))

    def test_a_collection_has_no_state_before_its_first_line(self) -> None:
        for name, text, state in ("line", "+a\n", "=1 a\n"), ("blank", "\n", ""), ("nothing", "", ""):
            publisher = self.spawn("collection", "publish", name)
            reader = self.spawn("collection", "subscribe", name, "--wait", "--want", "state")
            until(lambda: "still loading" in reader.err.read_text())
            if text:
                self.feed(publisher, text)
            else:
                publisher.finish()
            self.assertEqual((reader.finish(), reader.out.read_text()), (0, state))

    def test_a_dead_subscriber_is_not_awaited(self) -> None:
        reader = self.waiting("topic", "dead", node=self.agent)
        reader.process.kill()
        reader.finish()
        self.agent.ctl("topic", "list")  # The agent forwards this after the cancellation.
        self.assertNotIn("warning", self.node.ctl("topic", "publish", "dead", "--", "seq", "3").stderr)

    def test_a_subscriber_that_is_too_late_has_the_gap(self) -> None:
        plain, marked = self.waiting("topic", "gap"), self.waiting("topic", "gap", "--markers")
        for reader in plain, marked:
            reader.process.send_signal(signal.SIGSTOP)
        script = f"seq -f %0999.0f 10000; touch {self.root}/sent; cat"
        publisher = self.spawn("topic", "publish", "gap", "--", "sh", "-c", script)
        until((self.root / "sent").exists)
        for reader in plain, marked:
            reader.process.send_signal(signal.SIGCONT)
            until(lambda: "missed epochs 0 to" in reader.err.read_text())
        self.assertEqual((publisher.finish(), plain.finish(), marked.finish()), (0, 1, 0))
        self.assertIn("2 of the waiting subscribers", publisher.err.read_text())
        self.assertEqual([(row["marker"], row["from"]) for row in self.markers(marked)], [("missed", 0)])

    def test_a_subscriber_that_has_missed_a_whole_stream_fails(self) -> None:
        reader = self.waiting("topic", "gone")
        reader.process.send_signal(signal.SIGSTOP)
        self.ctl("topic", "publish", "gone", "--", "seq", "3")
        reader.process.send_signal(signal.SIGCONT)
        self.assertNotEqual(reader.finish(), 0)
        self.assertIn("messages were missed", reader.err.read_text())

    def test_a_position_names_its_publisher(self) -> None:
        def read(*options: str) -> Client:
            reader = self.waiting("topic", "resumed", "--markers", *options)
            self.ctl("topic", "publish", "resumed", "--epoch-line", ".", "--", "printf", r"a\n.\nb\n.\n")
            self.assertEqual(reader.finish(), 0)
            return reader

        refused = self.node.ctl("topic", "subscribe", "resumed", "--from", "1")
        self.assertEqual((refused.returncode, "PUBLISHER:EPOCH" in refused.stderr), (2, True))
        bare = read("--from", "0")
        self.assertEqual((bare.data(), self.markers(bare)), (["a", "b"], []))
        (old,) = {row["publisher"] for row in bare.records() if "data" in row}
        other = read("--from", f"{old}:1")
        self.assertEqual(other.data(), ["a", "b"])
        self.assertEqual(self.markers(other), [{"marker": "restarted", "part": 0, "from": 1}])
        for wrong in ":1", "abc:1", f"{old}:", f"{old}:x", f"{0:016}:1":
            self.assertEqual(self.node.ctl("topic", "subscribe", "resumed", "--from", wrong).returncode, 2, wrong)

    def test_a_position_of_the_same_publisher_resumes(self) -> None:
        first = self.waiting("topic", "same", "-o", "jsonl")
        publisher = self.spawn("topic", "publish", "same", "--epoch-line", ".")
        self.feed(publisher, "a\n.\nb\n.\n")
        until(lambda: len(first.data()) == 2)
        second = self.spawn("topic", "subscribe", "same", "--markers", "--from", f"{first.records()[0]['publisher']}:1")
        until(second.data)
        self.assertEqual((publisher.finish(), second.finish(), second.data(), self.markers(second)), (0, 0, ["b"], []))

    def test_a_new_state_removes_the_items_that_are_gone(self) -> None:
        plain, lines = self.waiting("collection", "items"), self.waiting("collection", "items", "-o", "jsonl")
        marked = self.waiting("collection", "items", "--markers")
        publish = "collection", "publish", "items", "--epoch-line", "."
        first = self.spawn(*publish)
        self.feed(first, "+kept\n+gone\n+gone\n+early\n.\n")
        until(lambda: all("kept" in reader.out.read_text() for reader in (plain, lines, marked)))
        self.feed(first, "-early\n+added\n.\n")
        until(lambda: all("added" in reader.out.read_text() for reader in (plain, lines, marked)))
        first.process.terminate()
        first.finish()
        self.ctl(*publish, "--", "printf", r"+kept\n+new\n.\n")
        self.assertEqual([reader.finish() for reader in (plain, lines, marked)], [0, 0, 0])
        self.assertEqual(plain.out.read_text().splitlines()[5:], ["=1 kept", "=1 new", "-2 gone", "-1 added"])
        self.assertEqual([(row["count"], row["data"]) for row in lines.records()[7:]], [(-2, "gone"), (-1, "added")])
        self.assertEqual(marked.data()[5:], ["kept", "new"])

    def test_a_plain_count_is_that_of_all_partitions(self) -> None:
        for part in range(2):
            publisher = self.spawn("collection", "publish", "words", "--partition", f"{part}/2", "--epoch-line", ".")
            self.feed(publisher, "+the\n+the\n.\n")
        state = "collection", "subscribe", "words", "--wait", "--want", "state"
        until(lambda: self.node.ctl(*state).stdout.splitlines() == ["=2 the", "=4 the"])


class NewLeader(ClientsTest):
    def test_it_learns_of_the_waiting_subscribers(self) -> None:
        nodes = self.start_three()
        readers = []
        for self.node in nodes:
            readers.append(self.spawn("topic", "subscribe", "moved", "--wait"))
        for node in nodes:  # At least two of these change the leader.
            until(lambda: node.ctl("leader", "transfer", node.name).returncode == 0)
        time.sleep(SLOWNESS)  # Nothing shows that the subscribers have told the last one.
        self.ctl("topic", "publish", "moved", "--", "seq", "3")
        self.assertEqual([(reader.finish(), reader.out.read_text()) for reader in readers], [(0, "1\n2\n3\n")] * 3)


if __name__ == "__main__":
    unittest.main()
