"""Publishers and services lose nothing when they load, stop or take over a name."""

import os
import signal
import time
import unittest
from pathlib import Path

from harness import CLUSTERCTL, until
from stream_clients import ClientsTest


class Handover(ClientsTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.node = cls.start("a")
        cls.node.await_ready()

    def script(self, text):
        """In the script, `await NAME` waits for a file of the test's directory."""
        return "--", "sh", "-c", f'cd {self.root}; await() {{ until [ -e "$1" ]; do sleep 0.05; done; }}; {text}'

    def has(self, name):
        return (self.root / name).exists()

    def under(self, *holder):
        return *holder, "--", CLUSTERCTL, "--data-dir", str(self.node.directory)

    def test_a_collection_is_served_after_its_first_epoch(self):
        loads = self.script("echo +a; touch began; await load; printf '+b\\n.\\r\\n-a\\n'; await end; echo +c")
        publisher = self.spawn("collection", "publish", "loads", "--epoch-line", ".", *loads)
        until(lambda: self.has("began"))
        reader = self.spawn("collection", "subscribe", "loads")
        until(lambda: "still loading" in reader.err.read_text())
        self.assertIn("exists", self.node.ctl("collection", "publish", "loads", "--", "true").stderr)
        (self.root / "load").touch()
        self.assertEqual(self.ctl("collection", "subscribe", "loads", "--want", "state"), "=1 a\n=1 b\n")
        until(reader.out.read_text)
        (self.root / "end").touch()
        self.assertEqual((publisher.finish(), reader.finish(), reader.out.read_text()), (0, 0, "=1 a\n=1 b\n"))
        self.assertIn("dropped 2 lines", publisher.err.read_text())

    def test_a_reader_passes_a_keeper_that_loads(self):
        for text in "echo +part; touch part; exec cat", "printf '+whole\\n\\n'; exec cat":
            self.spawn("collection", "publish", "kept", "--keeper", "--epoch-line", "", *self.script(text))
        until(lambda: self.has("part"))
        for _ in range(4):
            self.assertEqual(self.ctl("collection", "subscribe", "kept", "--keeper", "--want", "state"), "=1 whole\n")

    def test_a_loaded_collection_waits_for_its_subscribers(self):
        words = "collection", "publish", "awaited", "--epoch-line", ".", "--subscribers", "1"
        publisher = self.spawn(*words, *self.script("echo +a; echo ."))
        self.assertEqual(self.ctl("collection", "subscribe", "awaited", "--wait", "--want", "state"), "=1 a\n")
        self.assertEqual(publisher.finish(), 0)
        self.assertIn("never served", self.node.ctl(*words, "--", "true").stderr)

    def test_a_stream_has_only_whole_epochs(self):
        reader = self.spawn("topic", "subscribe", "epochs", "--wait", "-o", "jsonl")
        lines = self.script("echo a; sleep 0.2; printf 'b\\nEND\\nc\\nEND\\nd'")
        publisher = self.spawn("topic", "publish", "epochs", "--epoch-line", "END", "--subscribers", "1", *lines)
        self.assertEqual((publisher.finish(), reader.finish()), (0, 0))
        self.assertEqual([(row["time"], row["data"]) for row in reader.records()], [(0, "a"), (0, "b"), (1, "c")])
        self.assertIn("dropped 1 line,", publisher.err.read_text())
        endless = self.node.ctl("topic", "publish", "epochs", "--epoch-line", "END", "--", "yes", "x" * 1000)
        self.assertEqual((endless.returncode, "64 MiB" in endless.stderr), (1, True))

    def test_one_large_epoch_does_not_make_a_subscriber_slow(self):
        for kind in "topic", "collection":
            reader = self.spawn(kind, "subscribe", f"large-{kind}", "--wait")
            lines = self.script(f"echo +first; echo .; await {kind}; seq -f +%0999.0f 20000; echo .; await {kind}.end")
            publisher = self.spawn(kind, "publish", f"large-{kind}", "--epoch-line", ".", "--slow", "disconnect",
                                   "--subscribers", "1", *lines)
            until(reader.out.read_text)
            reader.process.send_signal(signal.SIGSTOP)  # Otherwise it may happen to read fast enough.
            (self.root / kind).touch()
            time.sleep(1)
            reader.process.send_signal(signal.SIGCONT)
            until(lambda: reader.out.stat().st_size > 20000 * 1000)
            (self.root / f"{kind}.end").touch()
            self.assertEqual((publisher.finish(), reader.finish()), (0, 0))
            self.assertEqual(len(reader.out.read_text().splitlines()), 20001)
            self.assertEqual(reader.err.read_text().count("connected to"), 1)

    def test_a_stopped_publisher_passes_on_the_last_lines(self):
        reader = self.spawn("topic", "subscribe", "feed", "--wait")
        flushes = self.script("(trap 'seq 100000; printf cut; exit 0' TERM; echo 0; await never) & wait")
        publisher = self.spawn("topic", "publish", "feed", "--subscribers", "1", "--grace", "1m", *flushes)
        until(reader.out.read_text)
        publisher.process.terminate()
        self.assertEqual(publisher.finish(), 143)
        self.assertIn("middle of a line", publisher.err.read_text())
        self.ctl("topic", "publish", "feed", "--subscribers", "1", "--", "echo", "100001")
        # The subscriber cannot tell that it has all lines, because the first publisher has not ended its stream.
        self.assertEqual((reader.finish(), reader.out.read_text().split()), (1, [str(n) for n in range(100002)]))

    def test_the_grace_ends(self):
        stays = self.script("trap '' TERM; touch stays; await never")
        publisher = self.spawn("topic", "publish", "stays", "--grace", "100ms", *stays)
        script = self.script("read a; touch asked; cat")
        service = self.spawn("service", "announce", "mute", "--tagged", "--grace", "100ms", *script)
        caller = self.spawn("service", "call", "mute", "1", "--wait")
        until(lambda: self.has("stays") and self.has("asked"))
        for stopped in publisher, service:
            stopped.process.terminate()
            self.assertEqual(stopped.finish(), 143)
            self.assertIn("--grace", stopped.err.read_text())
        self.assertEqual(caller.finish(), 3)
        for wrong in ("--grace", "1s"), ("--grace", "soon", "--", "true"), ("--epoch-line", "a\nb"):
            self.assertEqual(self.spawn("topic", "publish", "x", *wrong).finish(), 2)

    def test_a_stopped_service_answers_beside_its_successor(self):
        slow = self.script("sleep 300 & echo $! >helper; read id _; touch busy; await reply; echo $id old; cat")
        announce = "service", "announce", "slow", "--tagged", "--grace", "1m"
        holder = self.spawn(*self.under("lock", "slow"), *announce, *slow)
        caller = self.spawn("service", "call", "slow", "1", "--wait", "--timeout", "2m")
        until(lambda: self.has("busy"))
        holder.process.terminate()  # The lock signals its whole process group.
        until(lambda: not self.node.sql("SELECT id FROM topic WHERE name = 'slow'"))
        self.spawn("service", "announce", "slow", "--each", "--", "echo", "new")
        self.assertEqual(self.ctl("service", "call", "slow", "2", "--wait"), "new\n")
        self.assertNotEqual(self.node.ctl("lock", "slow", "--wait", "1s", "--", "true").returncode, 0)
        (self.root / "reply").touch()
        self.assertEqual((caller.finish(), caller.out.read_text(), holder.finish()), (0, "old\n", 143))
        self.assertFalse(Path("/proc", (self.root / "helper").read_text().strip()).exists())

    def test_no_call_fails_during_a_stop(self):
        announce = *self.under("lock", "busy"), "service", "announce", "busy", "--tagged", "--", "cat"
        serving = self.spawn(*announce)
        for _ in range(10):
            self.ctl("service", "call", "busy", "1", "--wait")
            standby = self.spawn(*announce)
            callers = [self.spawn("service", "call", "busy", "1", "--wait") for _ in range(8)]
            serving.process.terminate()
            self.assertEqual([(caller.finish(), caller.err.read_text()) for caller in callers], [(0, "")] * 8)
            serving = standby

    def test_the_exit_code_of_a_service_is_its_command_s(self):
        for command, code in (self.script("exit 137"), 137), (self.script("kill -9 $$"), 1), (("--", "/"), 127):
            self.assertEqual(self.spawn("service", "announce", "ends", "--tagged", *command).finish(), code)

    def test_a_holder_waits_for_the_name(self):
        for holder in ("lock", "one"), ("election", "campaign", "one"):
            for words in ("service", "announce", "taken", "--tagged"), ("topic", "publish", "taken"):
                owner = self.spawn(*words, "--", "cat")
                until(owner.err.read_text)
                self.assertEqual(self.spawn(*words, *self.script("touch started")).finish(), 1)
                waiter = self.spawn(*self.under(*holder), *words, *self.script("touch started"))
                until(lambda: f"while the {holder[0]} is held" in waiter.err.read_text())
                self.assertEqual((self.has("started"), owner.process.poll()), (False, None))
                owner.process.terminate()
                self.assertEqual(waiter.finish(), 0)
                (self.root / "started").unlink()

    def test_the_wait_ends_with_the_lock(self):
        until(self.spawn("service", "announce", "held", "--tagged", "--", "cat").err.read_text)
        announce = f"{CLUSTERCTL} --data-dir {self.node.directory} service announce held --tagged -- cat 2>left.log"
        holder = self.spawn("lock", "brief", *self.script(f"({announce}; echo $? >left) & echo $$ >shell; await never"))
        until(lambda: self.has("left.log") and "waiting" in (self.root / "left.log").read_text())
        os.kill(int((self.root / "shell").read_text()), signal.SIGKILL)
        holder.finish()
        until(lambda: self.has("left") and (self.root / "left").read_text() == "1\n")


if __name__ == "__main__":
    unittest.main()
