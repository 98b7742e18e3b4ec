"""Checks that each acknowledged order is charged once, with the result that its build gives.

    check_orders.py DIRECTORY

DIRECTORY has the client's log `acknowledged`, the database's `rows`, which were read later, and these `events`:

    may PART RELEASE...     from now on, these releases of worker, web or quotes may serve too
    only PART RELEASE       a deployment has succeeded
    placed ITEM             the operator begins an order
    finished ITEM RESULT    and has seen its result, or "cancelled"
    moved ITEM              a retry may move it to the current build, after its first step
    lost_since TIME         the database returns to a backup that began at TIME

A result is "ID:A,B,C:D,E,F". A to C are the releases of the first step, the function and the last step in the Python
worker, and D to F those in the TypeScript worker.
"""

import sys
from collections import defaultdict
from pathlib import Path
from typing import Iterator, NamedTuple

from history import Line, clock, read


class Order(NamedTuple):
    began: float  # or earlier
    ended: float
    result: str
    web: str = ""


def acknowledged_orders(attempts: list[Line], events: list[Line]) -> dict[str, Order]:
    orders, began = {}, defaultdict[str, float](float)
    for time, (address, outcome, item, *answer) in attempts:
        if outcome == "ok":
            orders[item] = Order(began[address], time, *answer)
            began[address] = time
    for time, (kind, *words) in events:
        if kind == "placed":
            began[words[0]] = time
        elif kind == "finished":  # After a restore of the cluster, it can finish again.
            orders[words[0]] = Order(began[words[0]], time, words[1])
    return orders


def possible_releases(part: str, order: Order, deployments: list[Line]) -> set[str]:
    possible: set[str] = set()
    for time, (kind, subject, *releases) in deployments:
        if subject == part and time <= order.ended:
            possible = set(releases) | (set() if kind == "only" and time < order.began else possible)
    return possible


def check_builds(order: Order, is_moved: bool, deployments: list[Line]) -> Iterator[str]:
    _, worker, quotes = order.result.split(":")
    parts = {"worker": worker.split(","), "quotes": quotes.split(","), "web": order.web.split()}
    for part, releases in parts.items():
        if len(set(releases[is_moved and part == "worker":])) > 1:
            yield f"has mixed the releases {', '.join(releases)} of {part}"
        possible = possible_releases(part, order, deployments)
        if wrong := set(releases) - possible:
            yield f"was served by release {min(wrong)} of {part}, and not by {' or '.join(sorted(possible))}"


def find_faults(attempts: list[Line], events: list[Line], rows: list[str]) -> Iterator[str]:
    stored = defaultdict(list)
    for row in rows:
        number, item, text = row.replace("|", " ").split()
        stored[item].append(text if text == "cancelled" else f"{number}:{text}")
    yield from (f"{item} is stored more than once: {texts}" for item, texts in stored.items() if len(texts) > 1)

    deployments = [event for event in events if event.words[0] in ("may", "only")]
    moved = {words[1] for _, words in events if words[0] == "moved"}
    losses = [(float(words[1]), time) for time, words in events if words[0] == "lost_since"]
    for item, order in acknowledged_orders(attempts, events).items():
        name = f"{item}, acknowledged at {clock(order.ended)} as {order.result},"
        # A restored cluster may also run such an order again, with another result.
        may_be_lost = any(order.ended > backup and order.began < restore for backup, restore in losses)
        if order.result not in stored[item] and not may_be_lost:
            yield f"{name} is stored as {stored[item][0]}" if stored[item] else f"{name} is lost"
        if order.result != "cancelled":
            yield from (f"{name} {fault}" for fault in check_builds(order, item in moved, deployments))


if __name__ == "__main__":
    work = Path(sys.argv[1])
    faults = list(find_faults(
        list(read(work / "acknowledged")), list(read(work / "events")), (work / "rows").read_text().splitlines()
    ))
    if faults:
        sys.exit("\n".join(faults[:10]) + (f"\nand {len(faults) - 10} more" if len(faults) > 10 else ""))
