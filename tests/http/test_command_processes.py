"""One table of commands, run through everything that starts, awaits and stops a command's processes."""

import ctypes
import fcntl
import gzip
import json
import os
import re
import shlex
import subprocess
import sys
import tempfile
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from file_cluster import FileTest
from harness import CLUSTERCTL, SLOWNESS, can_sandbox, until

PR_CAPBSET_DROP = 24
CAP_SYS_PTRACE = 19

# This program holds a lock while it lives, and notes each SIGTERM. It ends with the first, unless it is stubborn.
SERVER = """cd "$1"; exec 9>alive; flock 9
trap 'echo >>signals; [ -n "$STUBBORN" ] || { echo last >&3; exit 0; }' TERM
touch began
while [ -e began ] && [ ! -e release ]; do sleep 0.1 9>&- 3>&- & wait $!; done
"""
# This wrapper is no shell, and neither exits nor passes SIGTERM on.
WRAPPER = shlex.join([sys.executable, "-c", "import signal, subprocess, sys; signal.signal(15, lambda *_: None); "
                      "sys.exit(subprocess.call(sys.argv[1:], close_fds=False))"])
# This program exits while a background process still has to write the output.
WRITER = """exec 4>made; { sleep "$1"; echo late >&4; } & """


class Row(NamedTuple):
    """A command, in which {} is one of those programs, and what becomes of the program.

    When it is stopped, the program `ends` on SIGTERM, is `killed` without SIGTERM, or is `left` running.
    It is `awaited` if nothing ends it. A `+` says that the program has had SIGTERM before one of those.
    Under `announce`, it is a `server` if it ends on a SIGTERM that comes at once, whatever the grace.
    """
    command: str
    task: str
    publish: str
    lock: str
    announce: str
    step_waits: bool


TABLE = {
    "plain": Row("exec {}", "ends", "ends", "ends", "server", True),
    "timeout": Row("exec timeout 300 {}", "ends", "ends", "ends", "server", True),
    "shell": Row("{}; true", "ends", "ends", "ends", "server", True),
    "two_shells": Row("({}; true); true", "ends", "ends", "ends", "server", True),
    "background": Row("{} & wait", "ends", "ends", "ends", "ends", True),
    "shell_timeout": Row("timeout 300 {}; true", "killed", "ends", "awaited", "server", True),
    "shell_trap": Row("trap : TERM; timeout 300 {}; true", "killed", "ends", "awaited", "server", True),
    "two_shells_trap": Row("trap : TERM; ({}; true); true", "ends", "ends", "ends", "server", True),
    "pipeline_trap": Row("trap : TERM; cat | cat | {}", "ends", "ends", "ends", "server", True),
    "wrapper": Row(f"exec {WRAPPER} {{}}", "ends", "ends", "ends", "server", True),
    "job_control": Row("set -m; {} & wait", "killed", "ends", "awaited", "server", True),
    # The command of a task or a step already leads a session, so setsid forks there.
    "setsid": Row("exec setsid --wait {}", "killed", "ends", "ends", "server", False),
    "detached": Row("setsid {} & wait", "killed", "killed", "awaited", "left", False),
    "substitution": Row("exec {} 3> >(exec gzip >$0/log.gz)", "ends", "ends", "ends", "server", True),
    "shell_substitution": Row("{} 3> >(exec gzip >$0/log.gz); true", "ends", "ends", "ends", "server", True),
    "stubborn": Row("STUBBORN=1 exec {}", "+killed", "+killed", "+awaited", "+awaited", True),
    "stubborn_child": Row("STUBBORN=1 {}; true", "+killed", "+killed", "+awaited", "+awaited", True),
}


def is_alive(directory):
    with open(directory / "alive") as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return True
    return False


class CommandProcesses(FileTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.node = cls.start("a")
        cls.node.await_ready()
        os.chdir(cls.root)
        cases = tempfile.TemporaryDirectory()
        cls.addClassCleanup(cases.cleanup)
        cls.cases = Path(cases.name)
        cls.cases.chmod(0o755)  # Under a root daemon, a sandbox runs as another user.

    def command(self, name, row, program, argument=None):
        directory = self.cases / f"{self._testMethodName}-{name}"
        directory.mkdir()
        directory.chmod(0o777)
        self.addCleanup((directory / "release").touch)
        inner = shlex.join(["bash", "-c", program, "program", argument or str(directory)])
        return directory, ["bash", "-c", "exec 3>/dev/null; " + row.command.replace("{}", inner), str(directory)]

    def stop_all(self, column, start, table=TABLE):
        """`start` returns two functions: one stops the command, and one tells whether its parent has finished."""
        cases = {}
        for name, row in table.items():
            directory, command = self.command(name, row, SERVER)
            cases[name] = (directory, getattr(row, column), *start(name, directory, command))
        for directory, _, _, _ in cases.values():
            until((directory / "began").exists)
        for _, _, stop, _ in cases.values():
            stop()
        for name, (directory, outcome, _, has_finished) in cases.items():
            with self.subTest(name):
                is_signalled = outcome in ("ends", "server") or outcome.startswith("+")
                if is_signalled:
                    until((directory / "signals").exists)
                if outcome == "awaited":
                    until(lambda: re.search(r"not had the signal.*bash \(\d+\)", (directory / "errors").read_text()))
                if outcome.endswith("awaited"):
                    time.sleep(0.2)
                    self.assertEqual((has_finished(), is_alive(directory)), (False, True))
                    (directory / "release").touch()
                until(has_finished)
                self.assertEqual(is_alive(directory), outcome == "left")
                self.assertEqual((directory / "signals").exists(), is_signalled)
                if column == "lock" and is_signalled:
                    self.assertNotIn("not had the signal", (directory / "errors").read_text())
        return {name: case[0] for name, case in cases.items()}

    def clusterctl(self, *arguments, errors=subprocess.DEVNULL):
        process = subprocess.Popen([CLUSTERCTL, "--data-dir", self.node.directory, *arguments],
                                   stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=errors)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def stop_clusterctl(self, column, *words, grace=f"{SLOWNESS}s", table=TABLE):
        def start(name, directory, command):
            with open(directory / "errors", "w") as errors:
                process = self.clusterctl(*words, f"{column}-{name}", "--grace", grace, "--", *command, errors=errors)
            return process.terminate, lambda: process.poll() is not None

        return self.stop_all(column, start, table)

    def test_publish(self):
        self.stop_clusterctl("publish", "topic", "publish")

    def test_lock(self):
        self.stop_clusterctl("lock", "lock")

    def test_campaign(self):
        self.stop_clusterctl("lock", "election", "campaign")

    def test_dev(self):
        def start(_, __, command):
            process = self.clusterctl("dev", "--", *command)
            return process.terminate, lambda: process.poll() is not None

        self.stop_all("task", start)

    def test_announce(self):
        table = {name: row for name, row in TABLE.items() if row.announce != "server"}
        directories = self.stop_clusterctl("announce", "service", "announce", "--tagged", table=table)
        for name in ("stubborn", "stubborn_child"):
            self.assertEqual((directories[name] / "signals").read_text(), "\n")

    def test_announce_signals_a_server_at_once(self):
        table = {name: row for name, row in TABLE.items() if row.announce == "server"}
        directories = self.stop_clusterctl("announce", "service", "announce", "--tagged", grace="1h", table=table)
        for name, directory in directories.items():
            self.assertNotIn("other processes", (directory / "errors").read_text(), name)
        for name in ("substitution", "shell_substitution"):
            self.assertEqual(gzip.decompress((directories[name] / "log.gz").read_bytes()), b"last\n")

    def test_announce_lets_a_server_without_a_handler_end_with_its_input(self):
        row = TABLE["plain"]._replace(command="trap : TERM; {}; true")
        directory, command = self.command("input", row, 'cd "$1"; touch began; cat; sleep 0.5; touch saved')
        process = self.clusterctl("service", "announce", "input", "--tagged", "--grace", "1h", "--", *command)
        until((directory / "began").exists)
        process.terminate()
        process.wait(30 * SLOWNESS)
        self.assertTrue((directory / "saved").exists())

    def test_announce_lets_a_helper_with_a_handler_finish(self):
        helper = "trap 'exit 1' TERM; touch $0/ready; cat >$0/part; sleep 0.5; mv $0/part $0/log"
        row = TABLE["plain"]._replace(command=f"exec {{}} 3> >({helper})")
        directory, command = self.command("helper", row, SERVER)
        process = self.clusterctl("service", "announce", "helper", "--tagged", "--grace", "1h", "--", *command)
        until(lambda: (directory / "began").exists() and (directory / "ready").exists())
        process.terminate()
        process.wait(30 * SLOWNESS)
        self.assertEqual((directory / "log").read_text(), "last\n")

    def test_announce_ends_after_a_crash_whatever_remains(self):
        row = TABLE["plain"]._replace(
            command="STUBBORN=1 {} >/dev/null & until [ -e $0/began ]; do sleep 0.1; done; exit 3")
        directory, command = self.command("crash", row, SERVER)
        process = self.clusterctl("service", "announce", "crash", "--tagged", "--grace", "100ms", "--", *command)
        self.assertEqual(process.wait(30 * SLOWNESS), 3)
        until((directory / "signals").exists)

    def stop_tasks(self, sandbox):
        def start(name, directory, command):
            name += "_sandboxed" if sandbox else ""
            settings = f'sandbox = true  writable = ["{directory}"]' if sandbox else ""
            (self.root / "job.flow").write_text(
                f"job {name} {{ exec = {json.dumps(command)}  cpu = 0.01  stop_grace = {SLOWNESS}s {settings} }}")
            self.run_ok("job", "run", "job.flow")
            job = self.node.sql("SELECT max(id) FROM job")[0][0]
            live = f"SELECT 1 FROM allocation WHERE job = {job} AND state IN ('placed', 'running')"
            return lambda: self.clusterctl("job", "stop", str(job)), lambda: not self.node.sql(live)

        self.stop_all("task", start)

    def test_task(self):
        self.stop_tasks(False)

    @unittest.skipUnless(can_sandbox(), "no sandbox")
    def test_task_in_a_sandbox(self):
        self.stop_tasks(True)

    def run_steps(self, settings):
        """Every command also leaves processes that are not awaited: one reads the output, and one leaves the group."""
        others = "touch made; timeout 300 sleep 300 <made >other & (sleep 0.3; exec setsid sleep 300) & "
        flow = ["import File"]
        for name, row in TABLE.items():
            row = row._replace(command=others + row.command.replace("$0/", "").replace("& wait", "& wait $!"))
            _, command = self.command(name, row, WRITER, "0.8" if row.step_waits else "300")
            flow.append(f'process Step_{name}() -> File {{ exec = {json.dumps(command)}  output = "made"'
                        f"  retries = 0  {settings} }}  workflow Run_{name}() -> File {{ Step_{name}() }}")
        (self.root / "steps.flow").write_text("\n".join(flow))
        self.run_ok("process", "register", "steps.flow")
        started = {name: self.node.post(f"/v1/workflows/Run_{name}/start", {})["id"] for name in TABLE}
        sizes = {name: self.node.get(f"/v1/instances/{instance}?wait=50s")["result"]["size"]
                 for name, instance in started.items()}
        self.assertEqual(sizes, {name: len("late\n") if row.step_waits else 0 for name, row in TABLE.items()})
        for name, row in TABLE.items():
            log = self.run_ok("workflow", "logs", started[name])
            self.assertRegex(log, r"killing background processes.*timeout \(\d+\)", name)
            if row.step_waits:
                self.assertRegex(log, r"waiting for its background processes: .*bash \(\d+\)", name)
        self.run_steps_with_standard_output(settings)

    def run_steps_with_standard_output(self, settings):
        """The monitor only inherits the output. One writer is left behind by `timeout`, and one opens the output."""
        monitor = "timeout 300 sh -c 'touch began; sleep 300' & until [ -e began ]; do sleep 0.1; done; "
        writers = {"Orphan": "timeout 300 sh -c '(sleep 0.8; echo late) &'; true",
                   "Named": "timeout 300 sh -c 'exec >>made; touch open; sleep 0.8; echo late' & "
                            "until [ -e open ]; do sleep 0.1; done"}
        (self.root / "stdout.flow").write_text("import File" + "".join(f"""
            process {name}() -> File {{ exec = {json.dumps(["sh", "-c", monitor + writer])}  stdout = file
              output = "made"  retries = 0  timeout = {10 * SLOWNESS}s  {settings} }}
            workflow Run{name}() -> File {{ {name}() }}""" for name, writer in writers.items()))
        self.run_ok("process", "register", "stdout.flow")
        for instance in [self.node.post(f"/v1/workflows/Run{name}/start", {})["id"] for name in writers]:
            self.assertEqual(self.node.get(f"/v1/instances/{instance}?wait=50s")["result"]["size"], len("late\n"))
            log = self.run_ok("workflow", "logs", instance)
            self.assertRegex(log, r"killing background processes that have the output open.*timeout \(\d+\)")
            self.assertNotIn("no output open", log)

    def test_step(self):
        self.run_steps("")

    def test_step_with_resources(self):
        self.run_steps("cpu = 0.05")

    @unittest.skipUnless(can_sandbox(), "no sandbox")
    def test_step_in_a_sandbox(self):
        self.run_steps("sandbox = true")

    @unittest.skipUnless(os.geteuid() == 0, "not root")
    def test_step_of_another_user(self):
        """As in a container, the daemon may not trace other users' processes."""
        self.root.chmod(0o711)
        libc = ctypes.CDLL(None)

        def start():  # The bounding set belongs to a thread, and its children inherit it.
            self.assertEqual(libc.prctl(PR_CAPBSET_DROP, CAP_SYS_PTRACE, 0, 0, 0), 0)
            return self.add("untracing")

        with ThreadPoolExecutor() as pool:
            self.node = pool.submit(start).result()
        self.node.await_ready()
        self.run_steps('user = "nobody"')

    def test_every_form_of_output_is_awaited(self):
        forms = (("[File]", '"*.gz"', "a.gz", ""), ("Directory", '"d"', "d/e/a", ""),
                 ("[Directory]", '"*"', "d/e/a", ""), ("{a: File * File?}", '{a: ["link", "no"]}', "a", "ln -s a link"))
        for result, output, path, before in forms:
            script = f"mkdir -p d/e; {before}\ntimeout 300 sh -c 'exec >{path}; (sleep 0.5; touch $0) &' $0"
            marker = self.root / "finished"
            (self.root / "form.flow").write_text(f"""import File  import Directory
                process Form() -> {result} {{ exec = {json.dumps(["sh", "-c", script + "; true", str(marker)])}
                  output = {output} }}
                workflow Main() -> {result} {{ Form() }}""")
            self.run_ok("run", "form.flow")
            self.assertTrue(marker.exists(), result)
            marker.unlink()


if __name__ == "__main__":
    unittest.main()
