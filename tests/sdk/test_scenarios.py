"""One set of scenarios for every SDK, on three nodes, while workers and the leader are killed.

SCENARIO_WORKER is the command of a worker like scenario_worker.py. The set first runs undisturbed. It then runs with
kills, with and without the workers' cache, and must give the same results without repeating a recorded step.
"""

import os
import random
import shlex
import subprocess
import time

import clusterd
import pytest
from support import until

KILLS = ["worker", "leader", "workers"]
SCENARIOS = {
    "Chain": ({"n": 30}, 2 ** 30 - 31),
    "Fan": ({"n": 5}, [[0, 1, 4, 9, 16], [0, 0, 1, 4, 11]]),
    "Stable": ({}, [True, [f"{name}{i}" for name in "abc" for i in range(3)]]),
    "Approval": ({}, ["timeout", "first", "second"]),
    "Saga": ({}, ["declined", "released hold-1"]),
    "Cancelled": ({}, "cancelled"),
    "Rounds": ({"left": 5, "total": 0}, 15),
}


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

    def environment(self):
        urls = ",".join(http for _, http in self.addresses.values())
        return {"CLUSTERD_URL": urls, "CLUSTERD_TOKEN": self.line("a", "token")}


def kill(process):
    process.kill()
    process.wait()


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    cluster = Cluster(tmp_path_factory.mktemp("nodes"))
    try:
        for name in "abc":
            cluster.start(name)
        client = cluster.client = clusterd.Client(*cluster.environment().values(), retry_for=60)
        until(lambda: str(client.transport.request("GET", "/v1/members")).count("'seat': 'voter'") == 3)
        yield cluster
    finally:
        for process in cluster.nodes.values():
            kill(process)


class Run:
    def __init__(self, cluster, effects, cache):
        self.cluster, self.client, self.effects = cluster, cluster.client, effects
        self.environment = {**os.environ, **cluster.environment()}
        self.environment.update(SCENARIO_CACHE=str(cache), SCENARIO_EFFECTS=str(effects))
        self.recorded = {}  # For each recorded step, how many effects there were when it was first seen recorded.
        self.instances = []
        effects.touch()
        self.workers = [self.start_worker() for _ in range(2)]

    def start_worker(self):
        return subprocess.Popen(shlex.split(os.environ["SCENARIO_WORKER"]), env=self.environment)

    def lines(self):
        return [line.split() for line in self.effects.read_text().splitlines()]

    def observe(self):
        rows = self.client.sql("SELECT instance, ref FROM pi_call WHERE state = 'done' AND instance >= ?1", self.first)
        count = len(self.lines())
        for row in rows:
            self.recorded.setdefault((str(row["instance"]), str(row["ref"])), count)
        return count

    def start_set(self):
        for name, (arguments, _) in SCENARIOS.items():
            self.instances.append((name, self.client.start(name, arguments)))
        self.first = self.instances[0][1]
        for n in range(1, 6):
            self.client.signal(self.instances[-1][1], "add", n)

    def disturb(self, what, rng):
        """Starts more work, and strikes while its steps are running."""
        before = len(self.lines())
        self.start_set()
        enough = before + rng.randint(3, 15)
        until(lambda: self.observe() >= enough)
        if what == "leader":
            leader = until(lambda: self.client.transport.request("GET", "/v1/status")["leader"])
            kill(self.cluster.nodes[leader])
            self.observe()
            self.cluster.start(leader)
        for n in {"leader": [], "worker": [rng.randrange(2)], "workers": [0, 1]}[what]:
            kill(self.workers[n])
            self.observe()
            self.workers[n] = self.start_worker()

    def finish(self, name, instance):
        if name in ("Approval", "Cancelled"):
            until(lambda: self.client.published(instance) or self.client.instance(instance)["error"], 120)
            assert self.client.instance(instance)["error"] is None
        if name == "Approval":
            self.client.signal(instance, "answer", "first")
            self.client.signal(instance, "answer", "second")
        elif name == "Stable":
            self.client.signal(instance, "go")
        elif name == "Cancelled":
            self.client.cancel(instance)
        self.observe()
        try:
            result = self.client.wait(instance, 120)
        except clusterd.WorkflowError as error:
            result = error.state if error.state == "cancelled" else str(error)
        except TimeoutError:
            pytest.fail(f"{name} {instance} is stuck: {self.client.waiting(instance)}")
        return name, result, self.client.published(instance)

    def results(self, kills):
        seed = int(os.environ.get("SEED", time.time()))
        print("SEED", seed)
        rng = random.Random(seed)
        try:
            until(lambda: len(self.client.transport.request("GET", "/v1/definitions")["items"]) > len(SCENARIOS))
            self.start_set()
            for what in kills:
                self.disturb(what, rng)
            return [self.finish(name, instance) for name, instance in self.instances]
        finally:
            for worker in self.workers:
                worker.terminate()
            for worker in self.workers:
                try:
                    worker.wait(10)
                finally:
                    kill(worker)


@pytest.fixture(scope="module")
def undisturbed(cluster, tmp_path_factory):
    run = Run(cluster, tmp_path_factory.mktemp("calm") / "effects", 1000)
    return run.results([]), run.lines()


def test_undisturbed(undisturbed):
    results, effects = undisturbed
    assert [result[:2] for result in results] == [(name, expected) for name, (_, expected) in SCENARIOS.items()]
    assert (results[0][2], results[5][2]["released"]) == ({"done": 30}, "hold-2")
    assert len({(instance, ref) for instance, ref, _ in effects}) == len(effects)


@pytest.mark.parametrize("cache", [1000, 0])
def test_with_kills(cluster, undisturbed, tmp_path, cache):
    run = Run(cluster, tmp_path / "effects", cache)
    sets = len(KILLS) + 1
    assert run.results(KILLS) == undisturbed[0] * sets
    effects = run.lines()
    repeated = [line for n, line in enumerate(effects) if n >= run.recorded.get(tuple(line[:2]), len(effects))]
    assert repeated == []
    steps = {tuple(line) for line in effects}  # A step has the same ref in every attempt.
    assert len(steps) == len(undisturbed[1]) * sets
    assert len(run.recorded.keys() & {step[:2] for step in steps}) > len(steps) / 2
