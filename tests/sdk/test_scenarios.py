"""One set of scenarios for every SDK, on three nodes, while workers and the leader are killed.

SCENARIO_WORKER is the command of a worker like scenario_worker.py. The set first runs undisturbed. It then runs with
kills, with and without the workers' cache, and must give the same results without repeating a recorded step.
The other scenarios run once. operations.txt says which scenario uses which operation.
"""

import contextlib
import json
import os
import random
import re
import shutil
import signal
import threading
import time
from collections import Counter

import pytest
from proxy import Proxy
from scenario_support import WorkerProcess, log_of, result_of
from support import SLOWNESS, until

pytest_plugins = ["scenario_cluster"]

KILLS = ["worker", "leader", "workers"]
SCENARIOS = {
    "Chain": ({"n": 30}, 2 ** 30 - 31),
    "Fan": ({"n": 5}, [[0, 1, 4, 9, 16], [0, 0, 1, 4, 11]]),
    "Stable": ({}, [True, [f"{name}{i}" for name in "abc" for i in range(3)]]),
    "Approval": ({}, ["timeout", "first", "second"]),
    "Saga": ({}, ["declined", "released hold-1"]),
    "Cancelled": ({}, "cancelled"),
    "Handled": ({}, ["Doomed", "DoomedTask"]),
    "Flowing": ({}, [[0, 2, 1], [1, 1], ["cancelled", 2], [2, 2], [1, 1]]),
    "Rejecting": ({}, [[1, 1, 1], [1, "error", "error"]]),
    "Announced": ({}, [1, 2, [2030, 2030], ["order.paid", 2030]]),
    "Batched": ({}, [[[2030, 2031], [2032, 2033], [2034], []], [2035]]),
    "Looping": ({}, [[1, 0, 0, 0], [0, 1, 2, 3]]),
    "Rounds": ({"left": 5, "total": 0}, 15),
}
WORKFLOWS = {
    "Family": [["tea"], "cancelled", True, True],
    "Details": [
        [step, "NonRetryableError", "declined", {"code": 51}, True] for step in ("Decline", "Decline", "Failing")
    ],
}
PROGRAMS = {
    "Instances": {
        "started": [True, True], "waiting": ["signal"], "result": ["tea", "jam"], "listed": True, "history": True,
        "calls": ["add", "checkout"], "log": "items: 2\n", "workers": True, "run": 1,
    },
    "Control": [["paused", "running"], True, "cancelled", True, "conflict", 404, "not_found", True],
    "Storage": [True, "precondition_failed", ["shop/a"], [True, True], False, "QUIET", [{"n": 2}]],
    "Jobs": ["completed", ["hi\n"], [], [["idle", 2]], "stopped"],
    "Deployment": [[["Wait"], ["Wait"]], {"doubled": 4}, 0, [True]],
    "Emitting": [{"started": 0, "woken": 0}] * 2,
    "Kit": ["replaced", [60, 60], ["ask"], ["a", "b", "c"], "items: 3\n", True, "cancelled", {"items": ["d"]}, True],
}


class Run:
    def __init__(self, cluster, effects, cache):
        self.cluster, self.client, self.effects = cluster, cluster.client, effects
        self.cache = cache
        self.recorded = {}  # For each recorded step, how many effects there were when it was first seen recorded.
        self.instances = []
        self.workers = [self.start_worker() for _ in range(2)]

    def start_worker(self):
        return WorkerProcess(self.client, self.cluster.environment(), self.effects).start(self.cache)

    def lines(self):
        return self.workers[0].lines()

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
            leader = self.cluster.kill_leader()
            self.observe()
            self.cluster.start(leader)
        for n in {"leader": [], "worker": [rng.randrange(2)], "workers": [0, 1]}[what]:
            self.workers[n].kill()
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
        return name, result_of(self.client, instance), self.client.published(instance)

    def results(self, kills):
        seed = int(os.environ.get("SEED", 1))
        print("SEED", seed)
        rng = random.Random(seed)
        try:
            until(lambda: len(self.client.transport.request("GET", "/v1/definitions")["items"]) > len(SCENARIOS))
            self.start_set()
            for what in kills:
                self.disturb(what, rng)
            return [self.finish(name, instance) for name, instance in self.instances]
        finally:
            with self.workers[0], self.workers[1]:
                for worker in self.workers:
                    worker.stop()


@pytest.fixture(scope="module")
def undisturbed(cluster, tmp_path_factory):
    term = cluster.term()
    run = Run(cluster, tmp_path_factory.mktemp("calm") / "effects", 1000)
    results = run.results([])
    retried = cluster.client.sql("SELECT * FROM pi_call WHERE attempts > 1 AND instance >= ?1", run.first)
    assert (cluster.term(), retried) == (term, []), "a leader or a worker was lost without a fault"
    return results, run.lines()


def test_undisturbed(undisturbed):
    results, effects = undisturbed
    assert [result[:2] for result in results] == [(name, expected) for name, (_, expected) in SCENARIOS.items()]
    assert (results[0][2], results[5][2]["released"]) == ({"done": 30}, "hold-2")
    runs = Counter((instance, ref) for instance, ref, _ in effects)
    assert [line for line in effects if runs[line[0], line[1]] > 1] == []


@pytest.mark.parametrize("cache", [1000, 0] if os.environ.get("LONG") else [1000])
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


@pytest.mark.parametrize("name", WORKFLOWS)
def test_workflow(worker, name):
    assert result_of(worker.client, worker.client.start(name)) == WORKFLOWS[name]


@pytest.mark.parametrize("name", PROGRAMS)
def test_program(worker, name):
    assert json.loads(worker.run_program(name)) == PROGRAMS[name]


def test_signals_and_a_cancellation_keep_their_order_without_a_worker(worker):
    client = worker.client
    bought, dropped = client.start("Cart"), client.start("Cart")
    until(lambda: client.published(bought) and client.published(dropped))
    worker.stop()
    unbegun = client.start("Cart")
    for instance in bought, dropped, unbegun:
        for item in "abcd":
            client.signal(instance, "add", item)
    client.cancel(dropped)
    for instance in bought, unbegun:
        client.signal(instance, "checkout")
        client.signal(instance, "add", "too late")
    worker.connect()
    assert [result_of(client, each) for each in (bought, unbegun, dropped)] == [list("abcd"), list("abcd"), "cancelled"]
    assert client.published(dropped) == {"items": list("abcd")}


def test_defaults_are_filled_in_once(worker):
    client = worker.client
    instance = client.start("Defaults", {"order": {}})
    client.signal(instance, "order", {})
    until(lambda: client.published(instance))
    worker.stop()
    client.signal(instance, "go")
    assert result_of(worker.connect().client, instance) is True


def test_a_run_gets_the_variables_and_the_context_of_its_call(worker):
    worker.stop()
    instances = {name: worker.client.start("Closures", {"name": name}) for name in "xyz"}
    worker.connect()
    for name, instance in instances.items():
        expected = [[f"{name}:ann", f"{name}:bob", f"{name}:cy"], ["ANN", "BOB", "CY"]]
        assert result_of(worker.client, instance) == expected


def test_the_error_of_a_background_task_is_logged(worker):
    instance = worker.client.start("Background")
    until(lambda: "the handler is broken" in log_of(worker.client, instance))


def test_bad_functions_harm_no_other_instance(worker):
    client = worker.client
    innocent = client.start("Innocent")
    until(lambda: "hold-began" in worker.labels(innocent))
    for instance in [client.start("AwaitsClient") for _ in range(3)]:
        assert "ctx.run" in result_of(client, instance)
    spins = client.start("Spins")
    until(lambda: "stalled" in [each["reason"] for each in client.waiting(spins)])
    client.terminate(spins)
    worker.release()
    assert result_of(client, innocent) == "unharmed"
    assert result_of(client, client.start("Chain", {"n": 2})) == 1


def test_a_worker_stops_although_a_step_that_timed_out_still_runs(worker):
    assert result_of(worker.client, worker.client.start("Overruns")) == "timeout"
    worker.stop()


def test_a_crash_of_its_worker_fails_a_run_without_retries(worker):
    instance = worker.client.start("Crashes")
    worker.process.wait(60 * SLOWNESS)
    assert "the connection to its worker was lost" in result_of(worker.connect().client, instance)
    assert worker.labels(instance) == ["crash"]


def hold_without_retries(worker):
    instance = worker.client.start("Innocent")
    until(lambda: worker.labels(instance))
    return instance


def assert_repeated(worker, instance):
    worker.release()
    assert result_of(worker.connect().client, instance) == "unharmed"
    assert worker.labels(instance) == ["hold-began", "hold-began", "hold-ended"]


@contextlib.contextmanager
def behind_proxies(cluster, worker, *routes):
    """Replaces the worker. Each route is the name of a node, and the function that interferes with requests to it."""
    worker.stop()
    with contextlib.ExitStack() as stack:
        proxies = [stack.enter_context(Proxy(interfere, cluster.addresses[name][1:])) for name, interfere in routes]
        urls = {"CLUSTERD_URL": ",".join(f"127.0.0.1:{proxy.server_port}" for proxy in proxies)}
        with WorkerProcess(worker.client, {**cluster.environment(), **urls}, worker.effects).connect() as replacement:
            yield replacement
            replacement.stop()


def leader_and_followers(cluster):
    leader = until(lambda: cluster.client.transport.request("GET", "/v1/status")["leader"])
    return [leader, *(name for name in cluster.addresses if name != leader)]


def is_poll(path, body):
    return path == "/v1/workers/poll" and b'"leave"' not in body


def test_a_moving_worker_is_always_known_to_the_cluster(cluster, worker):
    """Otherwise a run that it has begun, and that is dispatched during the move, goes to another worker as well."""
    begun, left, stayed = threading.Event(), threading.Event(), []

    def to_follower(path, body):
        if b'"leave"' in body:
            left.set()

    def to_leader(path, body):
        if not begun.is_set():
            return 503
        if is_poll(path, body) and not stayed:
            stayed.append(not left.wait(0.5))

    leader, follower, _ = leader_and_followers(cluster)
    with behind_proxies(cluster, worker, (follower, to_follower), (leader, to_leader)):
        instance = hold_without_retries(worker)
        begun.set()
        until(lambda: stayed and left.is_set())
        worker.release()
        assert result_of(worker.client, instance) == "unharmed"
    assert (stayed, worker.labels(instance)) == ([True], ["hold-began", "hold-ended"])


@pytest.mark.parametrize("next_node", ["another", "the same"])
def test_a_worker_whose_move_fails_stays_on_exactly_one_node(cluster, worker, next_node):
    begun, refused, polls, leaves = threading.Event(), threading.Event(), [], []

    def to_old(path, body):
        if b'"leave"' in body:
            leaves.append(body)

    def to_leader(path, body):
        if path == "/v1/health" and begun.is_set():
            return None  # Otherwise the monitor may act first, and it takes any node that responds.
        if begun.is_set() and is_poll(path, body):
            refused.set()
        return 503 if refused.is_set() or not begun.is_set() else None

    def to_next(path, body):
        if is_poll(path, body):
            polls.append(body)

    leader, old, other = leader_and_followers(cluster)
    routes = (old, to_old), (leader, to_leader), (other if next_node == "another" else old, to_next)
    with behind_proxies(cluster, worker, *routes):
        instance = hold_without_retries(worker)
        begun.set()
        until(lambda: polls)
        worker.release()
        assert result_of(worker.client, instance) == "unharmed"
        until(lambda: leaves or next_node == "the same")
        assert len(leaves) == (next_node == "another")
    assert worker.labels(instance) == ["hold-began", "hold-ended"]


def test_log_lines_keep_their_order_when_a_poll_is_overtaken(cluster, worker):
    def interfere(path, body):
        if b"first line" in body:
            worker.release()
            until(lambda: "hold-ended" in worker.labels())
            worker.client.start("Cart")  # This ends the other open poll, so the worker may send one more.
            time.sleep(1)

    with behind_proxies(cluster, worker, (leader_and_followers(cluster)[0], interfere)):
        instance = worker.client.start("Talks")
        assert result_of(worker.client, instance) is None
        until(lambda: log_of(worker.client, instance).count(" line\n") == 2)
    assert re.findall(r"(\w+) line\n", log_of(worker.client, instance)) == ["first", "second"]


def test_a_run_without_retries_is_repeated_after_the_loss_of_its_node(cluster, worker):
    instance = hold_without_retries(worker)
    worker.process.send_signal(signal.SIGSTOP)  # It must neither move to another node nor be missed by its own.
    [node] = [each["node"] for each in worker.client.workers() if each.get("pid") == worker.process.pid]
    cluster.kill(node)
    worker.kill()
    cluster.start(node)
    assert_repeated(worker, instance)


def test_a_run_without_retries_is_repeated_after_a_planned_stop(worker):
    worker.stop()
    command = [shutil.which(worker.command[0]), *worker.command[1:]]
    names = ["CLUSTERD_URL", "CLUSTERD_TOKEN", "SCENARIO_EFFECTS", "PYTHONPATH", "PYTHONDONTWRITEBYTECODE"]
    variables = "".join(f"{name}: {json.dumps(worker.environment.get(name, ''))}, " for name in names)
    settings = f'exec = {json.dumps(command)}  env = {{{variables}SCENARIO_CACHE: "1000"}}  stop_grace = 100ms'
    worker.client.run_jobs(f"job planned {{ type = service  {settings} }}")
    try:
        instance = hold_without_retries(worker)
    finally:
        worker.client.stop_job("planned")
        until(lambda: not worker.client.sql("SELECT 1 FROM allocation WHERE state IN ('placed', 'running')"))
    assert_repeated(worker, instance)


def book(worker, how):
    instance = worker.client.start("Booking", {"how": how})
    until(lambda: worker.labels(instance) and any(call["attempts"] for call in worker.client.calls(instance)))
    return instance


@pytest.mark.parametrize("how, ending", [("run", ["reserve-ended"]), ("call", ["undo-began", "undo-ended"])])
def test_clean_up_waits_for_a_running_attempt(worker, how, ending):
    instance = book(worker, how)
    worker.client.cancel(instance)
    time.sleep(0.5)  # A clean-up that does not wait begins in this time.
    worker.release()
    assert result_of(worker.client, instance) == "cancelled"
    assert worker.labels(instance) == ["reserve-began", *ending, "release"]


def test_no_attempt_starts_after_a_cancellation(worker):
    client = worker.client
    instance = book(worker, "backoff")
    worker.stop()
    before = worker.labels(instance)
    client.cancel(instance)
    until(lambda: any(call["state"] == "ready" for call in client.calls(instance)))  # The retry is now due.
    worker.connect()
    assert result_of(client, instance) == "cancelled"
    worker.stop()
    assert worker.labels(instance) == [*before, "release"]
    assert client.published(instance) == {"interrupted": ["Reserve"]}


def test_a_function_learns_of_a_step_whose_worker_died_during_the_cancellation(worker):
    instance = book(worker, "run")
    worker.client.cancel(instance)
    worker.kill()
    assert result_of(worker.connect().client, instance) == "cancelled"
    assert worker.labels(instance) == ["reserve-began", "release"]
    assert worker.client.published(instance) == {"interrupted": ["Reserve"]}
