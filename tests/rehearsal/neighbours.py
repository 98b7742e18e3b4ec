"""Runs the work that shares the cluster with the shop, and checks its record.

    neighbours.py run DIRECTORY PAUSE    until DIRECTORY/stop-neighbours exists; PAUSE is in seconds
    neighbours.py check DIRECTORY

Each round adds "END START KIND ok|failed|wrong DETAIL" to DIRECTORY/neighbours. A round may fail while the cluster is
disturbed, or while a daemon restarts for its upgrade. Its result must never be wrong.
"""

import itertools
import json
import random
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Callable, Iterator

from check_problems import periods
from history import clock, read

WORK = Path(sys.argv[2])
FLOW = Path(__file__).resolve().parent / "shop/neighbours.flow"
DASHBOARD = [
    "SELECT process, state, count(*), avg(finished_ms - started_ms) FROM pi_instance GROUP BY 1, 2",
    "SELECT j.name, a.node, count(*) FROM allocation a JOIN job j ON j.id = a.job GROUP BY 1, 2",
    "SELECT process, sum(completed), max(longest_ms) FROM workflow_activity GROUP BY 1",
]


class Failed(Exception):
    """The cluster has not done the work."""


class Wrong(Exception):
    """The cluster has reported success with a wrong result."""


def clusterctl(turn: int, *arguments: str) -> "subprocess.CompletedProcess[str]":
    command = [f"{WORK}/programs/operator/clusterctl", "--data-dir", f"{WORK}/{'abc'[turn % 3]}", *arguments]
    result = subprocess.run(["timeout", "-k", "5", "90", *command], stdin=subprocess.DEVNULL, capture_output=True,
                            text=True, cwd=WORK)
    if result.returncode != 0:
        raise Failed(f"`{' '.join(arguments[:2])}` has ended with {result.returncode}: {result.stderr}")
    return result


def as_lines(numbers: list[int]) -> str:
    return "".join(f"{number}\n" for number in numbers)


def pipeline(turn: int) -> None:
    """The second run has one new input, and must reuse the step of the other."""
    lists = [random.sample(range(10**9), 10000) for _ in range(3)]
    with tempfile.TemporaryDirectory() as directory:
        for index, numbers in enumerate(lists):
            Path(directory, str(index)).write_text(as_lines(numbers))
        for index in (1, 2):
            result = clusterctl(turn + index, "run", str(FLOW), "-p", "Pipeline", f"{directory}/0",
                                f"{directory}/{index}", "--resume", "--output-dir", f"{directory}/out{index}")
            if Path(directory, f"out{index}", "merged").read_text() != as_lines(sorted(lists[0] + lists[index])):
                raise Wrong("the merged file differs from the sorted inputs")
    if "1 of 3 steps" not in result.stderr:
        raise Failed(f"the second run has not reused one step: {result.stderr}")


def array(turn: int) -> None:
    clusterctl(turn, "job", "dispatch", "sweep", "--wait")


def topic(turn: int) -> None:
    name = f"prices{turn}"
    with ThreadPoolExecutor() as pool:
        subscriber = pool.submit(clusterctl, turn + 1, "topic", "subscribe", name, "--wait")
        clusterctl(turn, "topic", "publish", name, "--listen", "10.77.0.1:0", "--subscribers", "1", "--", "seq", "999")
    if subscriber.result().stdout != as_lines(list(range(1, 1000))):
        raise Wrong("the subscriber has not received each message once and in order")


def dashboard(turn: int) -> None:
    for query in DASHBOARD:
        if not json.loads(clusterctl(turn, "sql", query, "-o", "json").stdout):
            raise Failed(f"no rows for {query}")


def repeat(work: Callable[[int], None], pause: int) -> None:
    for turn in itertools.count():
        began, outcome = time.time(), "ok"
        try:
            work(turn)
        except Failed as error:
            outcome = f"failed {error}"
        except (Wrong, OSError, ValueError) as error:
            outcome = f"wrong {error}"
        with open(WORK / "neighbours", "a") as record:
            print(f"{time.time():.3f} {began:.3f}", work.__name__, *outcome[:500].split(), file=record)
        for _ in range(pause):
            if (WORK / "stop-neighbours").exists():
                return
            time.sleep(1)


def find_faults() -> Iterator[str]:
    events = list(read(WORK / "events"))
    calm = list(periods(events, ["recovered"], ["disturbed"]))
    restarts = list(periods(events, ["restarting"], ["restarted"]))
    for ended, (began, kind, outcome, *detail) in read(WORK / "neighbours"):
        if outcome == "wrong":
            yield f"the {kind} had a wrong result at {clock(ended)}: {' '.join(detail)}"
        elif any(first < ended and float(began) < last for first, last in restarts):
            continue
        elif outcome == "failed" and any(first < float(began) and ended < last for first, last in calm):
            yield f"all was well at {clock(ended)}, but the {kind} failed: {' '.join(detail)}"


def main() -> None:
    if sys.argv[1] == "check":
        sys.exit("\n".join(itertools.islice(find_faults(), 10)) or None)
    pause = int(sys.argv[3])
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(repeat, [pipeline, array, topic, dashboard], [pause, pause, pause, max(1, pause // 4)]))


main()
