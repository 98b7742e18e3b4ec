"""Checks that `problems` names a cause whenever orders fail for a minute, and none while all is well.

    check_problems.py DIRECTORY

DIRECTORY has the client's log `orders`, the answers in `problems`, and these `events`:

    recovered, disturbed            all is well; something is about to go wrong
    closed ADDRESS, open ADDRESS    the operator stops serving there on purpose; and has started again

A cluster without a leader gives no answer. That tells the operator as much as a cause does.
"""

import json
import math
import sys
from pathlib import Path
from typing import Iterator, NamedTuple, Optional

from history import Line, clock, read

MINUTE = 60
# These cannot be why orders fail.
HARMLESS = {"backup_failed", "backup_overdue", "repository_damaged", "volume_unprotected", "snapshot_failing",
            "disk_low", "node_repaired", "node_refused", "log_forwarding", "notices_failing", "replicas_together"}
Period = tuple[float, float]


class Answer(NamedTuple):
    asked: float
    answered: float
    problems: Optional[list[dict[str, str]]]

    def explains(self) -> bool:
        return self.problems is None or any(problem["kind"] not in HARMLESS for problem in self.problems)


def periods(events: list[Line], begin: list[str], end: list[str]) -> Iterator[Period]:
    since = None
    for time, words in [*events, Line(math.inf, end)]:
        if words == begin and since is None:
            since = time
        elif words == end and since is not None:
            yield since, time
            since = None


def unexplained_outages(attempts: list[Line], events: list[Line], answers: list[Answer]) -> Iterator[str]:
    explained = [answer.answered for answer in answers if answer.explains()]
    for address in sorted({words[0] for _, words in attempts}):
        closed = list(periods(events, ["closed", address], ["open", address]))
        marks = [(time, words[1] == "failed") for time, words in attempts if words[0] == address]
        since = None  # the first of the failures since the last success or explanation
        for time, has_failed in sorted(marks + [(time, False) for time in explained]):
            if not has_failed or any(first <= time <= last for first, last in closed):
                since = None
            elif since is None:
                since = time
            elif time - since >= MINUTE:
                yield f"orders through {address} failed from {clock(since)} to {clock(time)}, and it named no cause"
                break


def false_alarms(events: list[Line], answers: list[Answer]) -> Iterator[str]:
    for first, last in periods(events, ["recovered"], ["disturbed"]):
        for answer in answers:
            # Replicas that share a node after a recovery become a problem only when problem_after has passed.
            alarms = [problem for problem in answer.problems or [] if problem["kind"] != "replicas_together"]
            if alarms and first < answer.asked and answer.answered < last:
                listed = "; ".join("{kind} {subject}: {cause}".format(**problem) for problem in alarms)
                yield f"all was well at {clock(answer.asked)}, but it listed {listed}"
                break


if __name__ == "__main__":
    work = Path(sys.argv[1])
    events = list(read(work / "events"))
    answers = [
        Answer(asked, float(answered), json.loads(" ".join(text)) if text else None)
        for asked, (answered, *text) in read(work / "problems")
    ]
    faults = [*unexplained_outages(list(read(work / "orders")), events, answers), *false_alarms(events, answers)]
    sys.exit("\n".join(faults) or None)
