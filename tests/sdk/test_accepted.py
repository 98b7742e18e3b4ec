"""Whatever the cluster accepts is done or reported, however carelessly a function treats its operations.

A generated function has rounds of actions, with a restart between them. An action begins an operation of one of the
KINDS, which may fail, and then does one of the USES with it. Meanwhile clients send signals, and the worker is killed.
Seeds are chosen as in test_generated.py.
"""

import contextlib
import random
import time
from collections import Counter
from typing import Any

import pytest
from clusterd import APIError, Client, Signal
from scenario_support import WorkerProcess, result_of
from support import until
from test_generated import seeds, worker  # noqa: F401

BATCH = 40
KINDS = (
    "step", "step", "child", "wait", "wait", "wait", "send",
    "detached",  # It fails by naming no workflow.
    "keyed",  # A detached start with a key that is in use. It fails by having other arguments.
)
USES = ("await", "race", "cancel", "forget", "task")  # The last awaits it in a task that nothing awaits.
UNSEEN = ("forget", "task")


class Case:
    def __init__(self, seed: int) -> None:
        rng = random.Random(seed)
        self.name, self.id = f"case{seed}", 0
        self.accepted: list[Any] = []
        self.rounds = [[{
            "kind": rng.choice(KINDS), "use": rng.choice(USES), "fails": rng.random() < 0.25,
            "label": f"{self.name}/{number}/{position}", "sink": f"sink{seed % 3}", "checks": rng.random() < 0.5,
        } for position in range(rng.randint(1, 5))] for number in range(rng.randint(1, 2))]

    def labels(self, kinds: tuple[str, ...], uses: tuple[str, ...], fails: bool) -> list[str]:
        return [
            each["label"] for actions in self.rounds for each in actions
            if each["kind"] in kinds and each["use"] in uses and each["fails"] == fails
        ]

    def signal(self, client: Client, rng: random.Random) -> None:
        value = f"{self.name}-{len(self.accepted)}" if rng.random() < 0.8 else len(self.accepted)
        with contextlib.suppress(APIError):  # It has ended, or its wait has another type.
            client.signal(self.id, "item", value)
            self.accepted.append(value)

    def __str__(self) -> str:
        return f"{self.name} (workflow {self.id}): {self.rounds}"


def unhandled(client: Client, instance: int) -> int:
    return len(client.sql("SELECT 1 FROM pi_history WHERE instance = ?1 AND kind = 'signal_unhandled'", instance))


def faults_of(case: Case, process: WorkerProcess, errands: Counter[str], sunk: Counter[str]) -> list[str]:
    client, result = process.client, result_of(process.client, case.id)
    if case.labels(("step", "child", "detached", "keyed"), UNSEEN, True):
        return [] if " failed: " in str(result) else ["it has completed after a failure that it did not see"]
    if not isinstance(result, list):
        return [f"it has failed: {result}"]
    steps = set(case.labels(("step",), ("await", *UNSEEN), False))
    last = {each["label"] for each in case.rounds[-1]}  # There, a task has a second step.
    steps.update(f"{each}/next" for each in last.intersection(case.labels(("step",), ("task",), False)))
    faults = [f"{each} was cut off" for each in steps.difference(process.labels(case.id))]
    for counts, kinds in (errands, ("detached", "keyed")), (sunk, ("send",)):
        faults += [f"{each} came {counts[each]} times" for each in case.labels(kinds, USES, False) if counts[each] != 1]
    if Counter(result) - Counter(case.accepted):
        faults.append(f"it has received {result} of {case.accepted}")
    missing = len(case.accepted) - len(result) + len(case.labels(("send",), UNSEEN, True))
    reported = unhandled(client, case.id)
    if not missing <= reported <= missing + len(case.labels(("send",), ("cancel", "race"), True)):
        faults.append(f"{reported} signals are reported instead of {missing}; it got {result} of {case.accepted}")
    return faults


@pytest.mark.parametrize("first", seeds(BATCH)[::BATCH])
def test_what_is_accepted_is_handled_once_or_reported(worker: WorkerProcess, first: int) -> None:  # noqa: F811
    cases, rng = [Case(seed) for seed in seeds(BATCH) if first <= seed < first + BATCH], random.Random(first)
    client, items = worker.connect().client, []
    for number, case in enumerate(cases):
        case.id = client.start("Careless", {"rounds": case.rounds, "received": []})
        for each in [case, case, *cases[max(number - 3, 0):number]]:
            each.signal(client, rng)
        items.append(f"item{number}")
        client.signal_with_start("Sink", key=f"sink{number % 3}", signal=Signal("item", items[-1]))
        time.sleep(rng.random() * 0.05)
        if number == len(cases) // 2:
            worker.kill()
            worker.connect(cache=rng.choice([0, 3]))
    until(lambda: not client.count(state="running"), 120)

    errands = Counter(each["args"]["label"] for each in client.instances(workflow="Errand"))
    sunk = Counter(item for each in client.instances(workflow="Sink") for item in each["result"])
    faults = [f"{item} came {sunk[item]} times" for item in items if sunk[item] != 1]
    faults += [f"{fault}, in {case}" for case in cases for fault in faults_of(case, worker, errands, sunk)]
    assert not faults, "\n".join(faults)
    assert len(cases) < BATCH or {"completed", "failed"} <= {client.instance(case.id)["state"] for case in cases}
