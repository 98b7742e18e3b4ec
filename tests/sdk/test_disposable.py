"""Workers that crash, hang or reach a limit, and what a deployed one prints. WORKER is the command of another SDK's."""

import base64
import contextlib
import json
import os
import subprocess
import sys
import threading
import time
from pathlib import Path

import clusterd
import pytest
from clusterd.encryption import Encryption
from clusterd.testing import Node
from proxy import Proxy
from support import until

PROGRAM = Path(__file__).with_name("disposable_worker.py")
COMMAND = os.environ.get("WORKER", "").split() or [sys.executable, str(PROGRAM)]
KEY = base64.b64encode(bytes(range(32))).decode()


class Cluster:
    def __init__(self, node, directory, stack):
        self.node, self.client, self.stack, self.file = node, node.client, stack, directory / "events"
        self.file.touch()

    def environment(self, options):
        return {"EVENTS": str(self.file), "OPTIONS": json.dumps(options), "PYTHONPATH": os.environ["PYTHONPATH"]}

    def start(self, address=None, **options):
        environment = {**os.environ, **self.environment(options), "CLUSTERD_DATA_DIR": str(self.node.directory)}
        if address:
            del environment["CLUSTERD_DATA_DIR"]
            environment.update(CLUSTERD_URL=address, CLUSTERD_TOKEN=(self.node.directory / "token").read_text().strip())
        process = subprocess.Popen(COMMAND, env=environment)
        self.stack.callback(process.wait)
        self.stack.callback(process.kill)
        until(lambda: self.client.sql("SELECT 1 FROM process") or process.poll() is not None)
        return process

    def deploy(self, options, count="1", **more):
        environment = {**self.environment(options), "PYTHONDONTWRITEBYTECODE": "1", **more}
        self.client.run_jobs(f"""job App {{
            type = worker  exec = {json.dumps(COMMAND)}  env = {json.dumps(environment)}  backoff = 1h
            backoff_max = 1h  count = {count}
        }}""")
        self.stack.callback(until, lambda: not self.client.sql("SELECT 1 FROM allocation WHERE state = 'running'"))
        self.stack.callback(self.client.stop_job, "App")
        self.stack.callback(self.open, "never")
        until(lambda: self.client.sql("SELECT 1 FROM worker_build WHERE state = 'current'"))

    def events(self, kind):
        return [event[1:] for event in map(json.loads, self.file.read_text().splitlines()) if event[0] == kind]

    def began(self):
        return [name for name, in self.events("began")]

    def open(self, gate):
        Path(f"{self.file}.{gate}").touch()


@pytest.fixture
def cluster(tmp_path):
    with Node() as node, contextlib.ExitStack() as stack:
        yield Cluster(node, tmp_path, stack)


def test_only_the_guilty_call_of_a_crashed_worker_fails(cluster):
    client, worker = cluster.client, cluster.start()
    innocent = [client.start(name, {"name": "innocent", "gate": "later"}) for name in ("Work", "Runs") * 2]
    once = client.start("Once", {"name": "once", "gate": "later"})
    guilty = client.start("Work", {"name": "guilty", "gate": "crash", "crash": True})
    until(lambda: len(client.sql("SELECT 1 FROM pi_call WHERE state = 'running'")) == len(cluster.began()) == 6)
    cluster.open("crash")
    worker.wait()
    cluster.open("later")
    while client.count(state="running"):
        worker = cluster.start()
        until(lambda: worker.poll() is not None or not client.count(state="running"))
    assert all(client.wait(each) for each in innocent)
    for each in guilty, once:
        with pytest.raises(clusterd.WorkflowError, match="connection to its worker was lost"):
            client.wait(each)
    assert (cluster.began().count("guilty"), cluster.began().count("once")) == (2, 1)
    assert [next(client.calls(each))["attempts"] for each in innocent] == [2] * 4
    assert client.sql("SELECT sum(lost) AS free FROM pi_call") == [{"free": 5}]
    until(lambda: ["work", "crash", 1, True] in [event[:4] for event in cluster.events("failed")])


def test_calls_that_a_worker_abandons_when_it_stops_are_retried_together(cluster):
    client, worker = cluster.client, cluster.start()
    instances = [client.start("Work", {"name": "long", "gate": "later"}) for _ in range(3)]
    until(lambda: len(cluster.began()) == 3)
    worker.terminate()
    until(lambda: client.workers()[0]["concurrency"] == 0)
    until(lambda: worker.terminate() or worker.poll() is not None)
    cluster.start()
    until(lambda: len(cluster.began()) == 6)
    cluster.open("later")
    assert all(client.wait(each) for each in instances)
    assert not cluster.events("failed")


def test_a_call_says_that_it_waits_because_of_a_crash(cluster):
    client, worker = cluster.client, cluster.start()
    instances = [client.start("Work", {"name": "long", "gate": "later"}) for _ in range(2)]
    until(lambda: len(client.sql("SELECT 1 FROM pi_call WHERE state = 'running'")) == len(cluster.began()) == 2)
    worker.kill()
    cluster.start()
    until(lambda: "last worker crashed" in str([
        client.transport.request("GET", f"/v1/instances/{each}/waiting") for each in instances
    ]))
    cluster.open("later")


def test_a_worker_exits_at_its_limit_of_calls(cluster):
    worker = cluster.start(max_calls=3)
    instances = cluster.client.start_many("Once", [{"name": str(n)} for n in range(5)])
    assert worker.wait() == 79
    assert (len(cluster.began()), cluster.client.count(state="completed")) == (3, 3)
    second = cluster.start()
    assert {cluster.client.wait(each) for each in instances} == {worker.pid, second.pid}


def test_the_limit_of_calls_holds_if_a_poll_is_overtaken(cluster):
    is_delayed = threading.Event()

    def delay(path, body):
        if path.endswith("/poll") and len(json.loads(body).get("held", ())) == 3 and not is_delayed.is_set():
            is_delayed.set()
            cluster.open("later")
            until(lambda: cluster.client.count(state="completed") == 3)
            time.sleep(0.2)

    address = (cluster.node.directory / "http-endpoint").read_text().split()[0].split("//")[-1]
    with Proxy(delay, [address], "unused") as proxy:
        worker = cluster.start(f"http://127.0.0.1:{proxy.server_port}", max_calls=3)
        cluster.client.start_many("Once", [{"name": str(n), "gate": "later"} for n in range(5)])
        assert (worker.wait(), len(cluster.began())) == (79, 3)


def test_a_worker_exits_at_its_limit_of_memory(cluster):
    worker = cluster.start(max_memory=200 << 20)
    assert cluster.client.run("Once", {"name": "small"}) == worker.pid
    assert cluster.client.run("Once", {"name": "large", "leak": 200 << 20}) == worker.pid
    assert worker.wait() == 79


def test_a_deployed_worker_is_replaced_and_one_started_by_hand_stays(cluster, tmp_path_factory):
    with Node() as node, contextlib.ExitStack() as stack:
        other = Cluster(node, tmp_path_factory.mktemp("other"), stack)
        by_hand = other.start()
        other.client.start("Hang", {"name": "stuck", "gate": "never"})
        until(other.began)

        client = cluster.client
        cluster.deploy({})
        neighbour = client.start("Once", {"name": "neighbour", "gate": "later"})
        until(cluster.began)
        with pytest.raises(clusterd.WorkflowError, match="timeout|longer"):
            client.run("Hang", {"name": "stuck", "gate": "never"})
        until(lambda: "finishes its calls and exits" in client.task_logs(1, stderr=True))
        cluster.open("later")
        until(lambda: client.sql("SELECT 1 FROM allocation WHERE id = 1 AND finished_ms IS NOT NULL"))
        assert client.wait(neighbour) != client.run("Once", {"name": "next"})
        first = client.sql("SELECT state, exit_code FROM allocation WHERE id = 1")
        assert first == [{"state": "stopped", "exit_code": 79}]
        assert client.sql("SELECT sum(failed) AS failed FROM job") == [{"failed": 0}]
        assert [event[:4] for event in cluster.events("failed")] == [["Hang", "timeout", 1, False]]

        assert other.client.run("Once", {"name": "next"}) == by_hand.pid


def test_a_worker_that_is_often_replaced_is_no_problem(cluster):
    client = cluster.client
    cluster.deploy({"max_calls": 1})
    client.run("Once", {"name": "first"})
    until(lambda: client.sql("SELECT 1 FROM allocation WHERE state = 'stopped'"))
    client.transport.write("PUT", "/v1/settings/problem_after", b'{"value": "0s"}')
    client.start_many("Once", [{"name": str(n)} for n in range(4)])
    found = []
    until(lambda: found.extend(client.sql("SELECT kind FROM problem")) or len(cluster.began()) == 5)
    assert found == []


def test_a_retry_waits_until_the_stuck_worker_has_exited(cluster, capfd):
    client, stuck = cluster.client, cluster.start(exit_when_stuck=True)
    neighbour = client.start("Once", {"name": "neighbour", "gate": "later"})
    hung = client.start("HangTwice", {"name": "stuck", "gate": "never"})
    until(lambda: len(cluster.began()) == 2)
    other = cluster.start()
    until(lambda: len(client.workers()) == 2)
    until(lambda: client.count(waiting="stopping") or cluster.began().count("stuck") == 2)
    until(lambda: client.run("Once", {"name": "next"}) == other.pid)
    assert cluster.began().count("stuck") == 1
    until(lambda: "exit_when_stuck" in str(client.transport.request("GET", f"/v1/instances/{hung}/waiting")))
    until(lambda: "waits until this attempt ends" in capfd.readouterr().err)
    cluster.open("later")
    assert (client.wait(neighbour), stuck.wait()) == (stuck.pid, 79)
    cluster.open("never")
    with contextlib.suppress(clusterd.WorkflowError):
        client.wait(hung)
    assert cluster.began().count("stuck") == 2


@pytest.mark.parametrize("is_stopped", [False, True])
def test_a_retry_waits_for_the_clean_up_only_if_the_worker_retires(cluster, monkeypatch, is_stopped):
    monkeypatch.setenv("CLEAN_UP", "endless")
    client, stuck = cluster.client, cluster.start(exit_when_stuck=True)
    client.start("HangTwice", {"name": "stuck", "gate": "later"})
    until(cluster.began)
    if is_stopped:
        stuck.terminate()
    until(lambda: cluster.events("returned"))
    cluster.start()
    until(lambda: len(cluster.began()) == 2)
    assert stuck.poll() == (None if is_stopped else 79)


def test_a_deployed_worker_with_a_codec_prints_no_value(cluster):
    cluster.deploy({}, KEY=KEY)
    with clusterd.Client(data_dir=cluster.node.directory, codec=Encryption(KEY)) as client:
        client.run("Stray", {"text": "private-1"})
        counts = client.start("Counts")
        client.signal(counts, "number", "private-2")
        client.signal(counts, "number", 987654321)
        for each in counts, client.start("Parse", {"text": "private-3"}):
            with pytest.raises(clusterd.WorkflowError) as raised:
                client.wait(each)
            assert "private-" in raised.value.message
        until(lambda: f"the log of workflow {each}: (withheld" in client.task_logs(1, stderr=True))
        printed = client.task_logs(1) + client.task_logs(1, stderr=True)
    assert "private-" not in printed and "987654321" not in printed
    assert f"Parse failed in workflow {each}: " in printed and "Error (withheld because of the codec)" in printed
    until(lambda: any("private-3" in event[-1] for event in cluster.events("failed")))


def test_a_stuck_worker_gets_a_successor_while_its_other_call_runs(cluster):
    client = cluster.client
    cluster.deploy({}, count="{min: 1, max: 2}")
    neighbour = client.start("Once", {"name": "neighbour", "gate": "later"})
    until(cluster.began)
    client.start("Hang", {"name": "stuck", "gate": "never"})
    until(lambda: client.sql("SELECT healthy FROM worker_build") == [{"healthy": 2}])
    successor = client.run("Once", {"name": "next"})
    cluster.open("later")
    assert client.wait(neighbour) != successor
