"""The fixtures of the scenarios: three nodes that all tests share, and a worker for each test."""

import os
import subprocess

import clusterd
import pytest
from scenario_support import WorkerProcess
from support import until


class Cluster:
    def __init__(self, root):
        self.root, self.nodes, self.addresses = root, {}, {}
        (root / "secret").touch(0o600)
        (root / "secret").write_text(os.urandom(32).hex())

    def line(self, name, file):
        return until(lambda: (self.root / name / file).exists() and (self.root / name / file).read_text()).split()[0]

    def start(self, name):
        listen, http = self.addresses.get(name, ["127.0.0.1:0"] * 2)
        command = [os.environ["CLUSTERD_PROGRAM"], "--data-dir", self.root / name, "--name", name, "--expect", "3"]
        command += ["--secret-file", self.root / "secret", "--listen", listen, "--http", http]
        command += ["--join", self.addresses["a"][0]] if name != "a" else []
        with open(self.root / f"{name}.log", "ab") as log:
            self.nodes[name] = subprocess.Popen(command, stdout=log, stderr=log)
        self.addresses[name] = [self.line(name, "endpoint"), self.line(name, "http-endpoint").removeprefix("http://")]

    def term(self):
        return self.client.transport.request("GET", "/v1/status")["term"]

    def kill_leader(self):
        leader = until(lambda: self.client.transport.request("GET", "/v1/status")["leader"])
        self.kill(leader)
        return leader

    def kill(self, name):
        kill(self.nodes[name])

    def environment(self):
        urls = ",".join(http for _, http in self.addresses.values())
        return {"CLUSTERD_URL": urls, "CLUSTERD_TOKEN": self.line("a", "token")}


def kill(process):
    process.kill()
    process.wait()


@pytest.fixture(scope="session")
def cluster(tmp_path_factory):
    cluster = Cluster(tmp_path_factory.mktemp("nodes"))
    try:
        for name in "abc":
            cluster.start(name)
        client = cluster.client = clusterd.Client(*cluster.environment().values(), retry_for=60)
        until(lambda: str(client.transport.request("GET", "/v1/members")).count("'seat': 'voter'") == 3)
        for name in "abc":
            node = clusterd.Client(cluster.addresses[name][1], cluster.line("a", "token"))
            until(lambda: node.transport.request("GET", "/v1/status")["leader"])
        yield cluster
    finally:
        for process in cluster.nodes.values():
            kill(process)


@pytest.fixture
def worker(cluster, tmp_path):
    with WorkerProcess(cluster.client, cluster.environment(), tmp_path / "effects") as worker:
        yield worker.connect()
        for instance in cluster.client.instances(state="running"):
            if instance["parent"] is None:
                cluster.client.terminate(instance["id"])
        worker.release()
        worker.stop()
