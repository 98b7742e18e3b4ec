"""In both modes of `service announce`, a caller gets the reply to its own request, or an error."""

import unittest
from pathlib import Path

from harness import SLOWNESS, until
from stream_clients import Client, ClientsTest


class ServiceModes(ClientsTest):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.node = cls.start("a")
        cls.node.await_ready()

    def announce(self, name: str, script: str, *options: str) -> Client:
        script = f'cd {self.root}; await() {{ until [ -e "$1" ]; do sleep 0.05; done; }}; {script}'
        service = self.spawn("service", "announce", name, *options, "--", "sh", "-c", script)
        until(service.err.read_text)
        return service

    def call(self, name: str, request: str) -> Client:
        return self.spawn("service", "call", name, request, "--timeout", "2m")

    def assert_reply(self, caller: Client, reply: str) -> None:
        self.assertEqual((caller.finish(), caller.out.read_text()), (0, reply + "\n"), caller.err.read_text())

    def assert_refusal(self, caller: Client, reason: str) -> None:
        self.assertEqual((caller.finish(), caller.out.read_text()), (1, ""))
        self.assertIn(reason, caller.err.read_text())

    def test_exactly_one_mode_is_required(self) -> None:
        for modes in (), ("--reply-timeout", "1s"), ("--each", "--tagged"):
            result = self.node.ctl("service", "announce", "none", *modes, "--", "cat")
            self.assertEqual(result.returncode, 2)
            self.assertRegex(result.stderr, "--each.*--tagged")

    def test_callers_get_the_servers_of_a_keeper_that_are_alive(self) -> None:
        servers = [self.announce("pool", f"echo {name}", "--each", "--keeper") for name in "abc"]
        self.assertEqual(sorted(self.ctl("service", "call", "pool") for _ in range(3)), ["a\n", "b\n", "c\n"])
        self.assertEqual(self.node.ctl("service", "announce", "pool", "--each", "--", "cat").returncode, 1)
        for server in servers[:2]:  # They stay listed until their sessions expire.
            server.process.kill()
            server.finish()
        self.assertEqual([self.ctl("service", "call", "pool") for _ in range(3)], ["c\n"] * 3)

    def test_a_call_of_another_kind_of_topic_is_refused(self) -> None:
        for kind, name, *options in ("topic", "lines"), ("collection", "items", "--keeper"):
            until(self.spawn(kind, "publish", name, *options).err.read_text)
            self.assert_refusal(self.call(name, "1"), "not a service")

    def test_each_replies_with_the_whole_output(self) -> None:
        service = self.announce("whole", "echo log >&2; echo first; cat; (sleep 0.2; echo last) &", "--each")
        self.assert_reply(self.call("whole", "a\nb"), "first\na\nb\nlast")
        self.assert_reply(self.call("whole", "x" * 100000), f"first\n{'x' * 100000}\nlast")
        self.assertEqual(service.err.read_text().count("log\n"), 2)

    def test_each_runs_sixteen_at_once(self) -> None:
        self.announce("many", "read n; touch run.$n; await many.go; echo $n", "--each")
        callers = [self.call("many", str(n)) for n in range(20)]
        until(lambda: len(list(self.root.glob("run.*"))) == 16)
        (self.root / "many.go").touch()
        for n, caller in enumerate(callers):
            self.assert_reply(caller, str(n))

    def test_a_failed_run_fails_only_its_call(self) -> None:
        self.announce("fails", 'read line; eval "$line"', "--each")
        self.assert_refusal(self.call("fails", "echo part; exit 7"), "exit code 7")
        self.assert_refusal(self.call("fails", "yes"), "16 MiB")
        self.assert_reply(self.call("fails", "true"), "")

    def test_a_late_run_is_killed(self) -> None:
        self.announce("late", "echo $$ >late.pid; await never", "--each", "--reply-timeout", f"{SLOWNESS}s")
        self.assert_refusal(self.call("late", "1"), "did not reply in time")
        until(lambda: not Path("/proc", (self.root / "late.pid").read_text().strip()).exists())

    def test_a_stop_lets_runs_finish_within_the_grace(self) -> None:
        script = "trap '' TERM; read name; echo $$ >$name.pid; await $name.go; echo done"
        service = self.announce("stops", script, "--each", "--grace", f"{2 * SLOWNESS}s")
        quick, stuck = self.call("stops", "quick"), self.call("stops", "stuck")
        until(lambda: (self.root / "quick.pid").exists() and (self.root / "stuck.pid").exists())
        service.process.terminate()
        until(lambda: not self.node.sql("SELECT id FROM topic WHERE name = 'stops'"))
        (self.root / "quick.go").touch()
        self.assert_reply(quick, "done")
        self.assertEqual((stuck.finish(), service.finish()), (3, 143))
        self.assertFalse(Path("/proc", (self.root / "stuck.pid").read_text().strip()).exists())

    def test_tagged_replies_come_in_any_order_among_other_lines(self) -> None:
        script = """while read a x && read b y; do
            echo "1 cache miss"; echo; echo "${b}0 longer"; echo "$b $y"; echo "$b again"; echo "$a $x"; done"""
        service = self.announce("pairs", script, "--tagged")
        callers = [self.call("pairs", f"request {n}") for n in range(10)]
        for n, caller in enumerate(callers):
            self.assert_reply(caller, f"request {n}")
        for line in "1 cache miss\n", " longer\n", " again\n":
            self.assertEqual(service.err.read_text().count(line), 5)
        self.assert_refusal(self.call("pairs", "two\nlines"), "single line")

    def test_a_late_tagged_reply_reaches_nobody(self) -> None:
        script = 'read a x; read b y; echo "$a late"; echo "$b $y"; cat'
        service = self.announce("slow", script, "--tagged", "--reply-timeout", f"{SLOWNESS}s")
        self.assert_refusal(self.call("slow", "1"), "did not reply in time")
        self.assert_reply(self.call("slow", "2"), "2")
        self.assertIn(" late\n", service.err.read_text())


if __name__ == "__main__":
    unittest.main()
