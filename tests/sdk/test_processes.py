"""Worker(processes=N), with a real node. LONG=1 adds 2,000 tasks beside faults."""

import base64
import collections
import contextlib
import json
import os
import shutil
import signal
import subprocess
import sys
import time
import zipapp
from pathlib import Path

import clusterd
import pytest
from clusterd.definitions import Definition
from clusterd.encryption import Encryption
from clusterd.processes.changes import Original, declared
from clusterd.testing import Node
from support import SLOWNESS, until

PROGRAM = Path(__file__).with_name("processes_worker.py")


class Cluster:
    def __init__(self, directory, stack):
        self.node, self.stack, self.file = stack.enter_context(Node()), stack, directory / "events"
        self.client = self.node.client
        self.file.touch()

    def start(self, program=PROGRAM, variables=(), **options):
        arguments = program if isinstance(program, list) else [program]
        process = subprocess.Popen([sys.executable, *arguments], cwd=self.file.parent, env={
            **os.environ, "EVENTS": str(self.file), "OPTIONS": json.dumps(options), "TMPDIR": str(self.file.parent),
            "CLUSTERD_DATA_DIR": str(self.node.directory), **dict(variables),
        })
        self.stack.callback(process.wait)
        self.stack.callback(process.kill)
        until(lambda: self.client.workers() or process.poll() is not None)
        return process

    def events(self, kind):
        return [event[1:] for event in map(json.loads, self.file.read_text().splitlines()) if event[0] == kind]

    def event(self, kind, instance):
        found, = until(lambda: [event[1:] for event in self.events(kind) if event[0] == instance])
        return found

    def open(self, gate):
        Path(f"{self.file}.{gate}").touch()

    def error(self, instance):
        with pytest.raises(clusterd.WorkflowError) as raised:
            self.client.wait(instance, 300)
        return str(raised.value)


@pytest.fixture(scope="module", autouse=True)
def compiled_sdk(tmp_path_factory):
    """The source tree gets no bytecode, and compiling the SDK in every child would take most of the time."""
    copy = shutil.copytree(Path(clusterd.__file__).parent, tmp_path_factory.mktemp("sdk") / "clusterd")
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PYTHONPATH", str(copy.parent))
        patch.delenv("PYTHONDONTWRITEBYTECODE", raising=False)
        yield


@pytest.fixture
def cluster(tmp_path):
    with contextlib.ExitStack() as stack:
        yield Cluster(tmp_path, stack)


def is_alive(pid):
    with contextlib.suppress(OSError):
        return Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2][0] != "Z"


def test_a_fault_ends_only_its_child_with_the_descendants(cluster):
    client, worker = cluster.client, cluster.start(processes=2)
    neighbour = client.start("Work", {"gate": "later"})
    pid, = cluster.event("began", neighbour)

    crashed = client.start("Misbehave", {"how": "crash", "detach": True})
    assert "its child process was killed by signal 11" in cluster.error(crashed)
    assert "about to crash" in str(list(client.logs(crashed)))
    assert cluster.event("failed", crashed)[0] == "crash"

    late = client.start("Limited", {"how": "lock"})
    assert cluster.event("failed", late)[0] == "timeout"

    cancelled = client.start("Misbehave", {"how": "lock", "detach": True})
    cluster.event("has", cancelled)
    client.cancel(cancelled)
    for _, pids, directory in cluster.events("has"):
        until(lambda: not any(map(is_alive, pids)) and not os.path.exists(directory))

    failed = client.start("Parse", {"text": "x"})
    assert "ValueError" in cluster.error(failed)
    assert client.run("Parse", {"text": "7"}) == 7
    assert cluster.event("failed", failed) == ["error", "ValueError", True]

    for each in worker.pid, pid:  # As systemd does.
        os.kill(each, signal.SIGTERM)
    until(lambda: not any(each["concurrency"] for each in client.workers()))
    cluster.open("later")
    assert (client.wait(neighbour), worker.wait(), len(cluster.events("failed"))) == (pid, 0, 3)
    assert not is_alive(pid)


def test_closing_the_output_hides_no_error_and_does_not_affect_the_next_attempt(cluster):
    cluster.start(processes=1)
    for _ in range(2):
        assert "KeyError: 'its own error'" in cluster.error(cluster.client.start("CloseOutput"))


def test_the_timers_of_an_attempt_end_with_it(cluster):
    cluster.start(processes=1)
    assert [cluster.client.run("SetTimers") for _ in range(2)] == [[0, 0, 0]] * 2


def test_the_call_after_a_cancelled_one_keeps_its_timeout_while_the_new_child_starts(cluster):
    cluster.start(processes=1)
    cancelled = cluster.client.start("Work", {"gate": "never"})
    cluster.event("began", cancelled)
    following = cluster.client.start("Short")
    cluster.open("slow-import")
    cluster.client.cancel(cancelled)
    time.sleep(6)
    os.remove(f"{cluster.file}.slow-import")
    assert cluster.client.wait(following, 300) == "done" and not cluster.events("failed")


def test_a_child_has_the_codec_streams_clients_and_limits_and_dies_with_its_parent(cluster):
    key, text = base64.b64encode(bytes(32)).decode(), "large" * 300_000
    worker = cluster.start(variables={"KEY": key}, processes=1, max_calls=2)
    client = clusterd.Client(codec=Encryption(key))
    instance = client.start("Both", {"text": text})
    parent, echoed, child, precision, started = client.wait(instance, 300)
    assert (parent, echoed == text, precision) == (worker.pid, True, 7)
    assert [chunk.value for chunk in client.stream(instance, "out")] == ["large"]
    assert client.wait(started) == child != parent
    pids, _ = cluster.event("has", client.start("Misbehave", {"how": "lock"}))
    assert child not in pids
    worker.kill()
    until(lambda: not any(map(is_alive, pids)))


def test_a_child_dies_with_a_parent_whose_fork_lives_on(cluster):
    client, worker = cluster.client, cluster.start(processes=1)
    cluster.stack.callback(os.kill, client.run("LeaveFork"), signal.SIGKILL)
    pids, _ = cluster.event("has", client.start("Misbehave", {"how": "lock"}))
    worker.kill()
    until(lambda: not any(map(is_alive, pids)))


def test_a_parent_with_a_stuck_run_serves_until_the_tasks_of_its_children_have_ended(cluster, capfd):
    client, worker = cluster.client, cluster.start(processes=2, exit_when_stuck=True)
    neighbour = client.start("Work", {"gate": "later"})
    cluster.event("began", neighbour)
    client.start("Stuck")
    until(lambda: "finishes its calls and exits" in capfd.readouterr().err)
    assert client.run("Work", timeout=60 * SLOWNESS) and client.run("Work", timeout=60 * SLOWNESS)
    cluster.open("later")
    assert client.wait(neighbour) and worker.wait() == 79


def test_a_worker_that_a_function_creates_is_pickled_or_refused(cluster, tmp_path, capfd):
    program, text = tmp_path / "local.py", """
import clusterd, os
def parent(): return os.getppid()
def main():
    worker = clusterd.Worker(processes=1)
    worker.task("Parent")(%s)
    worker.run()
if __name__ == "__main__": main()
"""
    program.write_text(text % "lambda: 1")
    assert cluster.start(program).wait() == 1
    assert "at the top level of a module" in capfd.readouterr().err
    assert not cluster.client.sql("SELECT 1 FROM process WHERE name = 'Parent'")
    program.write_text(text % "parent")
    assert cluster.start(program).pid == cluster.client.run("Parent")


SHOP = """
import clusterd, dataclasses, os
worker = clusterd.Worker(processes=1, max_calls=1)
@dataclasses.dataclass
class Box:
    n: int
def pack(n): return Box(n)
@worker.task(retries=0)
def where(differs_on_each_import: int = os.getpid()):
    return [os.getppid(), pack.__module__, Box.__module__, os.environ.get("SET_UP_BY") == str(os.getpid())]
@worker.task(retries=0)
def parallel():
    import atexit, joblib
    atexit.register(os.mkdir, "exited")
    return joblib.Parallel(2)(joblib.delayed(pack)(n) for n in range(2)) == [Box(0), Box(1)]
@worker.task(retries=0)
def greet(user: str):
    import words
    return words.HELLO + user
"""
RUN = "os.environ['SET_UP_BY'] = str(os.getpid())\nworker.run()\n"
GUARDED = RUN.replace("worker", "if __name__ == '__main__': worker")


def test_a_child_runs_a_module_a_package_or_an_archive(cluster, tmp_path):
    (package := tmp_path / "shop").mkdir()
    shop = SHOP.replace(", max_calls=1", "")
    (package / "tasks.py").write_text(shop)
    (package / "whole.py").write_text(shop + GUARDED)
    for arguments, main, module, is_set_up in [
        (["-m", "shop"], shop + RUN, "__main__", True),
        (["-m", "shop.whole"], "", "__main__", True),
        (["-m", "shop"], "from .tasks import *\n" + GUARDED, "shop.tasks", True),
        (["-m", "shop"], "from .tasks import *\n" + RUN, "shop.tasks", False),
        (["shop.pyz"], shop + GUARDED, "__main__", True),
    ]:
        (package / "__main__.py").write_text(main)
        zipapp.create_archive(package)
        worker = cluster.start(arguments)
        assert cluster.client.run("Where", timeout=300) == [worker.pid, module, module, is_set_up]
        worker.terminate()
        assert worker.wait() == 0
        until(lambda: not cluster.client.workers())


@pytest.fixture
def shop(tmp_path):
    (tmp_path / "words.py").write_text("HELLO = 'hi '")
    (tmp_path / "shop.py").write_text(SHOP + GUARDED)
    return tmp_path / "shop.py"


def test_joblib_runs_the_functions_of_the_main_module_and_lets_the_child_exit(cluster, shop):
    pytest.importorskip("joblib")
    patient = "import clusterd.processes.supervisor\nclusterd.processes.supervisor.EXIT_SECONDS = 600\n"
    shop.write_text(patient + shop.read_text())  # On a busy machine, the child would be killed while it exits.
    cluster.start(shop)
    assert cluster.client.run("Parallel")
    until(shop.with_name("exited").exists)


MAPPING = """
import clusterd, joblib, numpy, os, pathlib, time
worker = clusterd.Worker(processes=1)

@worker.task
def hold():
    wait = joblib.delayed(lambda array: (pathlib.Path("began").touch(), time.sleep(600)))
    joblib.Parallel(2, temp_folder=".", max_nbytes=1)([wait(numpy.ones(10))])
"""


def test_a_killed_attempt_leaves_no_memory_map_of_joblib(cluster, shop, tmp_path):
    pytest.importorskip("joblib")
    shop.write_text(MAPPING + GUARDED)
    cluster.start(shop)
    instance = cluster.client.start("Hold")
    until((tmp_path / "began").exists)
    mapped, = tmp_path.glob("joblib*/*.pkl")
    cluster.client.cancel(instance)
    until(lambda: not mapped.parent.exists())


def test_changed_source_is_logged_once(cluster, shop, capfd):
    shop.write_text(SHOP.replace("= os.getpid()", "= 0") + GUARDED)
    worker = cluster.start(shop)
    shop.write_text(shop.read_text() + "# edited")
    assert cluster.client.run("Greet", {"user": "ann"}) == "hi ann"
    shop.with_name("words.py").write_text("HELLO = 'hello '")
    assert [cluster.client.run("Greet", {"user": "bob"}) for _ in range(2)] == ["hello bob"] * 2
    first, second = [line for line in capfd.readouterr().err.splitlines() if "has changed" in line]
    assert "shop.py" in first and "words.py" in second and worker.poll() is None


@pytest.mark.parametrize("new, reason, failures", [("name", "declares Greet differently", 0), ("?", "3 starts", 3)])
def test_a_worker_that_cannot_replace_a_child_retires_and_fails_no_call(cluster, shop, capfd, new, reason, failures):
    shop.write_text(original := SHOP.replace("= os.getpid()", "= 0") + GUARDED)
    worker = cluster.start(shop)
    shop.write_text(original.replace("user", new))
    instances = cluster.client.start_many("Greet", [{"user": "ann"}] * 2)
    assert worker.wait(60 * SLOWNESS) == 79
    said = capfd.readouterr().err
    assert reason in said and said.count("cannot start a child process") == failures
    shop.write_text(original)
    cluster.start(shop)
    assert [cluster.client.wait(each, 300) for each in instances] == ["hi ann"] * 2


OUTAGE = "import os\nif os.path.exists('outage'):\n    raise OSError('the database is down')\n"
HASTY = "import clusterd.processes.runner as runner\nrunner.RESTART_SECONDS, runner.RESTART_SECONDS_MAX = 0.1, 0.5\n"


def test_a_worker_with_unchanged_source_outlasts_an_outage(cluster, shop, capfd):
    shop.write_text(OUTAGE + HASTY + shop.read_text())
    worker, said = cluster.start(shop), []
    shop.with_name("outage").touch()
    shop.touch()
    instances = cluster.client.start_many("Greet", [{"user": "ann"}] * 2)
    until(lambda: said.append(capfd.readouterr().err) or "again in 0.5 s" in "".join(said))
    assert all(words in "".join(said) for words in ["the database is down", "in 0.1 s", "in 0.2 s", "in 0.4 s"])
    shop.with_name("outage").unlink()
    assert [cluster.client.wait(each, 300) for each in instances] == ["hi ann"] * 2 and worker.poll() is None


def test_a_worker_fails_if_its_first_child_cannot_start(cluster, shop):
    shop.write_text("assert __name__ == '__main__', 'the database is down'\n" + shop.read_text())
    ended = subprocess.run([sys.executable, shop], capture_output=True, text=True, timeout=60 * SLOWNESS,
                           env={**os.environ, "CLUSTERD_DATA_DIR": str(cluster.node.directory)})
    assert ended.returncode == 1 and "cannot start a child process" in ended.stderr


def test_a_worker_retires_if_its_working_directory_is_replaced(cluster, shop, capfd):
    (directory := shop.with_name("app")).mkdir()
    shop.write_text(f"import os\nos.chdir('{directory}')\n" + HASTY + shop.read_text())
    worker = cluster.start(shop)
    directory.rmdir()
    directory.mkdir()
    cluster.client.start("Greet", {"user": "ann"})
    assert worker.wait(60 * SLOWNESS) == 79
    assert f"working directory has been deleted or replaced ({directory})" in capfd.readouterr().err


def test_a_worker_retires_if_its_source_has_gone(cluster, shop, capfd):
    shop.write_text(HASTY + shop.read_text())
    worker = cluster.start(shop)
    shop.unlink()
    cluster.client.start("Greet", {"user": "ann"})
    assert worker.wait(60 * SLOWNESS) == 79
    assert f"source has changed or gone ({shop})" in capfd.readouterr().err


def test_a_deployed_worker_retires_in_an_outage(cluster, shop):
    outage = shop.with_name("outage")
    shop.write_text(OUTAGE.replace("outage", str(outage)) + HASTY + shop.read_text())
    cluster.client.run_jobs(f"""job shop {{ type = worker  count = 1  exec = ["{sys.executable}", "{shop}"]
        env = {{PYTHONPATH: "{Path(clusterd.__file__).parents[1]}"}} }}""")
    cluster.stack.callback(until, lambda: not cluster.client.sql("SELECT 1 FROM allocation WHERE state = 'running'"))
    cluster.stack.callback(cluster.client.stop_job, "shop")
    until(lambda: cluster.client.sql("SELECT 1 FROM build WHERE state = 'current'"))
    outage.touch()
    cluster.client.start("Greet", {"user": "ann"})
    until(lambda: cluster.client.sql("SELECT 1 FROM allocation WHERE exit_code = 79"))


def test_defaults_and_settings_count_as_differences_only_after_the_source_has_changed(shop):
    def step(hint=int, default=1, retries=1):
        def function(n: hint = default): ...
        return Definition("step", "Step", function, {"retries": retries})

    def differences():
        original.compare_files([str(shop)])
        steps = step(), step(hint=float), step(default=2), step(retries=2)
        return [bool(original.differing_step({"Step": declared(each)})) for each in steps]

    original = Original({"Step": step()})
    assert differences() == [False, True, False, False]
    os.utime(shop, (1, 1))
    assert differences() == [False, True, False, False]
    shop.write_text("")
    assert differences() == [False, True, True, True]


@pytest.mark.parametrize("count", [0, True, "2"])
def test_the_number_is_checked(count):
    with pytest.raises(ValueError, match="processes must be a whole number"):
        clusterd.Worker(processes=count)


if os.environ.get("LONG"):
    def test_2000_tasks_run_once_beside_hangs_crashes_and_native_calls(cluster):
        client, worker = cluster.client, cluster.start(processes=5)
        good = client.start_many("Misbehave", [{"how": "lock", "seconds": 60}] * 2)
        bad = []
        for number in range(20):
            bad.append(client.start("Limited", {"how": "lock" if number % 2 else "hang"}))
            bad.append(client.start("Misbehave", {"how": "crash"}))
            good += client.start_many("Work", [{}] * 100)
        until(lambda: not client.count(state="running"), 600)
        assert {each["id"] for each in client.instances(state="completed")} == set(good)
        assert {each["id"] for each in client.instances(state="failed")} == set(bad)
        runs = collections.Counter(instance for instance, _ in cluster.events("began"))
        assert {runs[each] for each in good} == {1} and worker.poll() is None
