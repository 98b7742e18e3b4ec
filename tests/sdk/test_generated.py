"""Property tests for every SDK, on a real node. SEED or SEEDS=FIRST-LAST chooses the seeds."""

import itertools
import os
import random
import re
import time
from pathlib import Path
from typing import Any, Iterator

import pytest
from clusterd.testing import Node
from scenario_model import Case
from scenario_support import PATIENCE, WorkerProcess, log_of, result_of

BATCH = 40
VALUE_BATCH = 240
ABSENCES = 4


def seeds(count: int) -> range:
    seed = int(os.environ.get("SEED", 1))
    first, last = map(int, os.environ.get("SEEDS", f"{seed}-{seed + count - 1}").split("-"))
    return range(first, last + 1)


@pytest.fixture
def worker(tmp_path: Path) -> Iterator[WorkerProcess]:
    with Node() as node:
        with WorkerProcess(node.client, {"CLUSTERD_DATA_DIR": str(node.directory)}, tmp_path / "effects") as worker:
            yield worker


class Instance:
    """One execution of a case."""

    def __init__(self, worker: WorkerProcess, case: Case) -> None:
        self.worker, self.client, self.case = worker, worker.client, case
        self.unsent = list(case.messages)
        self.id = self.client.start("Generated", {"name": case.name, "tree": case.tree})

    def send(self, count: int) -> None:
        """Sends at most this many messages, as far as their conditions allow."""
        for kind, *rest in self.unsent[:count]:
            if self.client.instance(self.id)["state"] != "running":
                return self.unsent.clear()  # It has ended too early, which the comparison shows.
            if kind == "published" and rest[0] not in self.client.published(self.id):
                return
            if kind == "effect" and rest[0] not in self.worker.labels(self.id):
                return
            if kind in ("signal", "cancel"):
                getattr(self.client, kind)(self.id, *rest)
            del self.unsent[0]

    def observed(self) -> dict[str, Any]:
        result = result_of(self.client, self.id)
        state, seen = self.client.instance(self.id)["state"], self.client.published(self.id).get("seen")
        assert state != "completed" or result == seen
        effects: dict[str, list[str]] = {}
        for label in self.worker.labels():
            lane = label.split("/")[0]
            if lane.split(".")[0] == self.case.name:
                effects.setdefault(lane, []).append(label)
        # Repeated attempts count once, unless a later step has begun between them.
        effects = {lane: [label for label, _ in itertools.groupby(labels)] for lane, labels in effects.items()}
        return {"state": state, "seen": seen, "effects": effects}


def execute(worker: WorkerProcess, cases: list[Case], absences: int, rng: random.Random) -> list[dict[str, Any]]:
    worker.effects.write_text("")
    instances = [Instance(worker, case) for case in cases]
    crash = rng.randrange(ABSENCES)  # Only one, because the node takes seconds to give a worker up.
    for absence in range(absences):
        for instance in instances:
            instance.send(rng.randrange(3))
        time.sleep(rng.random() * 0.3)
        worker.kill() if absence == crash else worker.stop()
        for instance in instances:
            instance.send(rng.choice([0, 2, 8, 30]))
        worker.connect(cache=rng.choice([0, 3, 1000]))

    deadline = time.monotonic() + PATIENCE
    while waiting := [instance for instance in instances if instance.unsent]:
        for instance in waiting:
            instance.send(1)
        assert time.monotonic() < deadline, f"stuck before {waiting[0].unsent[:1]}: {waiting[0].case}"
        time.sleep(0.01)
    return [instance.observed() for instance in instances]


@pytest.mark.parametrize("first", seeds(40)[::BATCH])
def test_functions_do_the_same_whether_or_not_the_worker_is_there(worker: WorkerProcess, first: int) -> None:
    cases = [Case(seed) for seed in seeds(40) if first <= seed < first + BATCH]
    rng = random.Random(first)
    worker.connect()
    present, away = execute(worker, cases, 0, rng), execute(worker, cases, ABSENCES, rng)
    for case, one, other in zip(cases, present, away):
        assert one == other, f"the absence of the worker changes {case}"
        assert one == case.expected, f"the model expects something else of {case}"
    assert len(cases) < BATCH or {"completed", "cancelled"} <= {case.expected["state"] for case in cases}


def as_built_in(shown: str) -> str:
    """Removes what the manual does not count as data: a subclass without members, and a symbol as a key."""
    shown = re.sub(r"\b(defaultdict|Counter)\(", "dict(", shown.replace("Tag(", "str("))
    return re.sub(r"Rows\(2\) |Deadline | Symbol\(tag\): 1 ", "", shown)


@pytest.mark.parametrize("first", seeds(240)[::VALUE_BATCH])
def test_a_value_arrives_equal_or_is_refused(worker: WorkerProcess, first: int) -> None:
    batch = [seed for seed in seeds(240) if first <= seed < first + VALUE_BATCH]
    worker.environment["SCENARIO_VALUES"] = f"{batch[0]}-{batch[-1]}"
    client = worker.connect().client
    faults, refusals = [], 0
    for seed, instance in [(seed, client.start("Value", {"seed": seed})) for seed in batch]:
        report = result_of(client, instance)
        if isinstance(report, str):
            faults.append(f"seed {seed}: {report}")
        elif "refused" in report:
            refusals += 1
            if report["ordinary"] or not report["refused"] or len(worker.labels(instance)) > 1:
                faults.append(f"seed {seed} was refused after {len(worker.labels(instance))} attempts: {report}")
        elif report["got"] != report["sent"]:
            if not (report["tolerable"] and as_built_in(report["got"]) == as_built_in(report["sent"])):
                faults.append(f"seed {seed} was changed: {report} {log_of(client, instance)}")
    assert not faults, "\n".join(faults)
    assert len(batch) < VALUE_BATCH or 0 < refusals < len(batch) / 2
