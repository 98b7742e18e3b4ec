"""One table of commands, run through everything that starts, awaits and stops a command's processes."""

import ctypes
import fcntl
import gzip
import json
import os
import re
import shlex
import subprocess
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
WRAPPER = shlex.join(["/usr/bin/python3", "-c",  # A sandbox hides the Python of the tests.
                      "import signal, subprocess, sys; signal.signal(15, lambda *_: None); "
                      "sys.exit(subprocess.call(sys.argv[1:], close_fds=False))"])
# This program exits while a background process still has to write the output.
WRITER = """exec 4>made; { sleep "$1"; echo late >&4; } & """

# In each of these scripts, a background process writes the result after the script has exited. Some pause for longer
# than the time for which outputs are watched.
SLOW = "sh -c 'sleep 1; printf la; sleep 6; echo te'"
KILLED = "sh -c 'exec >made; sleep 2; kill -9 $$'"
WRITERS = {
    "left_behind": ("File", "timeout 300 sh -c '(sleep 0.8; echo late) &'; true", 'stdout = file  output = "made"'),
    "opens_late": ("File", "timeout 300 sh -c 'sleep 1; printf la >made; sleep 6; echo te >>made' &",
                   'output = "made"'),
    "inherits": ("File", f"timeout 300 {SLOW} &", 'stdout = file  output = "made"'),
    "captured": ("Text", f"setsid {SLOW} &", "stdout = text"),
    "result": ("Text", "(sleep 0.8; echo late) >made &", 'stdout = text  result = "made"'),
    "printed": ("File", "(sleep 0.8; echo late) >made & echo made", "stdout = text"),
    "beside_a_monitor": ("Text", "timeout 300 sh -c 'while sleep 0.5; do echo busy >&2; done' &\n"
                         "(sleep 0.8; echo late) >made &", 'stdout = text  result = "made"'),
    "after_a_monitor": ("Text", "while sleep 0.5; do echo busy >&2; done & echo late", "stdout = text"),
    "other_killed": ("File", "sh -c 'sleep 1; kill -9 $$' & echo late >made", 'output = "made"'),
    "killed": ("File", f"{KILLED} &", 'output = "made"'),
    "killed_below": ("File", f"timeout 300 {KILLED} &", 'output = "made"'),
    "failed": ("File", "sh -c 'exec >made; sleep 2; exit 3' &", 'output = "made"'),
    "failed_substitution": ("File", "echo cut > >(sh -c 'cat; sleep 2; exit 3' >made)", 'output = "made"'),
    "job": ("File", "timeout 300 sh -c 'printf la; sleep 6; echo te' & sleep 0.5", 'stdout = file  output = "made"'),
    "waited": ("File", "sh -c 'sleep 0.3; echo late' >made & (true) & wait", 'output = "made"'),
    "waited_in_vain": ("File", "sh -c 'exit 3' >made & (true) & (sleep 0.3); wait", 'output = "made"'),
    "path": ("Path", "setsid sh -c 'sleep 0.8; echo late' >SHARED &", 'output = "SHARED"'),
    "path_opens_late": ("Path", "timeout 300 sh -c 'sleep 1; echo late >SHARED' &", 'output = "SHARED"'),
    "killed_path": ("Path", KILLED.replace("made", "SHARED") + " &", 'output = "SHARED"'),
}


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


TABLE = {
    "plain": Row("exec {}", "ends", "ends", "ends", "server"),
    "timeout": Row("exec timeout 300 {}", "ends", "ends", "ends", "server"),
    "shell": Row("{}; true", "ends", "ends", "ends", "server"),
    "two_shells": Row("({}; true); true", "ends", "ends", "ends", "server"),
    "background": Row("{} & wait", "ends", "ends", "ends", "ends"),
    "shell_timeout": Row("timeout 300 {}; true", "killed", "ends", "ends", "server"),
    "shell_trap": Row("trap : TERM; timeout 300 {}; true", "killed", "ends", "ends", "server"),
    "two_shells_trap": Row("trap : TERM; ({}; true); true", "ends", "ends", "ends", "server"),
    "pipeline_trap": Row("trap : TERM; cat | cat | {}", "ends", "ends", "ends", "server"),
    "wrapper": Row(f"exec {WRAPPER} {{}}", "ends", "ends", "ends", "server"),
    "job_control": Row("set -m; {} & wait", "killed", "ends", "ends", "server"),
    # The command of a task or a step already leads a session, so setsid forks there.
    "setsid": Row("exec setsid --wait {}", "killed", "ends", "ends", "server"),
    "detached": Row("setsid {} & wait", "killed", "killed", "awaited", "left"),
    "substitution": Row("exec {} 3> >(exec gzip >$0/log.gz)", "ends", "ends", "ends", "server"),
    "shell_substitution": Row("{} 3> >(exec gzip >$0/log.gz); true", "ends", "ends", "ends", "server"),
    "stubborn": Row("STUBBORN=1 exec {}", "+killed", "+killed", "+awaited", "+awaited"),
    "stubborn_child": Row("STUBBORN=1 {}; true", "+killed", "+killed", "+awaited", "+awaited"),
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
        cls.node = cls.start("a", "--exec-slots", "32")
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

        # Every process of a batch task gets the signal, whatever its group or session.
        self.stop_all("task", start, {name: row._replace(task="ends") if row.task == "killed" else row
                                      for name, row in TABLE.items()})

    def test_task(self):
        self.stop_tasks(False)

    @unittest.skipUnless(can_sandbox(), "no sandbox")
    def test_task_in_a_sandbox(self):
        self.stop_tasks(True)

    def run_steps(self, settings):
        """Each step's result must be "late". Two commands also leave processes that must not be awaited."""
        others = "touch made; timeout 300 sleep 300 <made >other & (sleep 0.3; exec setsid sleep 300) & "
        steps = {}
        for name, row in TABLE.items():
            command = row.command.replace("$0/", "").replace("& wait", "& wait $!")
            _, words = self.command(name, row._replace(command=others * (name == "plain") + command), WRITER, "0.8")
            steps[name] = f'File {{ exec = {json.dumps(words)}  output = "made"'
        shared = self.cases / self._testMethodName
        shared.mkdir()
        shared.chmod(0o777)
        for name, (result, script, more) in WRITERS.items():
            script += "\ndisown -a" * (not name.startswith("job"))  # Otherwise the script itself waits for them.
            more += f'  writable = ["{shared}"]' * (result == "Path" and "sandbox" in settings)
            steps[name] = f"{result} {{ script = {json.dumps(script)}  {more}".replace("SHARED", f"{shared}/{name}")
        (self.root / "steps.flow").write_text("import File import Path" + "".join(
            f"\nprocess Step_{name}() -> {step}  retries = 0  {settings} }}"
            f"\nworkflow Run_{name}() -> {step.split()[0]} {{ Step_{name}() }}" for name, step in steps.items()))
        self.run_ok("process", "register", "steps.flow")
        started = {name: self.node.post(f"/v1/workflows/Run_{name}/start", {})["id"] for name in reversed(steps)}
        for name, instance in started.items():
            with self.subTest(name):
                ended = self.node.get(f"/v1/instances/{instance}?wait=50s")
                if name.startswith("killed"):
                    self.assertRegex(ended["error"], r"process (sh|sleep) \(\d+\) was killed while it wrote an output")
                    continue
                if name.startswith("failed"):
                    self.assertRegex(ended["error"], r"process (sh|sleep) \(\d+\) failed while it wrote an output")
                    continue
                if name == "waited_in_vain":
                    self.assertIn("a background command has failed with the exit code 3", ended["error"])
                    continue
                result = ended["result"]
                self.assertEqual(len(result) + 1 if isinstance(result, str) else result["size"], len("late\n"))
                if name == "path":
                    self.assertIn("waiting for its background processes", self.run_ok("workflow", "logs", instance))
                if name in ("plain", "beside_a_monitor"):
                    log = self.run_ok("workflow", "logs", instance)
                    self.assertRegex(log, r"waiting for its background processes: .*sh \(\d+\)")
                    self.assertRegex(log, r"killing background processes that write no output.*timeout \(\d+\)")

    def test_run_says_that_a_step_waits(self):
        """The second wait lies between two of the checks for calls that cannot start, which come after 6 and 14 s."""
        marker = self.cases / "seen"
        script = f"setsid sh -c 'until [ -e {marker} ]; do sleep 0.1; done; echo 1' >out &"
        (self.root / "waits.flow").write_text(f"""
            process Plain() -> Number {{ script = "{script}"  result = "out"  retries = 0  timeout = {13 * SLOWNESS}s }}
            process Scheduled = Plain {{ script = "sleep 6.5; {script} disown"  cpu = 0.01 }}
            workflow Main() -> Number {{ Plain() + Scheduled() }}""")
        process = self.clusterctl("run", "waits.flow", errors=subprocess.PIPE)
        with process.stderr:
            said = sorted(process.stderr.readline().decode() for _ in range(2))
            marker.touch()
            self.assertEqual(process.wait(30 * SLOWNESS), 0)
        for line, name in zip(said, ("Plain", "Scheduled")):
            self.assertRegex(line, name + r" \(call \d\): the command has exited; waiting for .*(sh|setsid) \(\d+\)")

    def test_step(self):
        self.run_steps("")

    def test_step_with_resources(self):
        self.run_steps("cpu = 0.01")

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
            return self.add("untracing", "--exec-slots", "32")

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
