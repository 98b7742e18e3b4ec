"""Generates a workflow function from a seed, with the messages to send it and what it must then do.

A function is a tree, which the workflow Generated of each SDK executes. It has no race against a timer or a step, so
only the order of its messages decides what happens. For that, each concurrent branch and each child is a *lane* with
signal names of its own, and a cancellation is sent only once the function has reached a node that it cannot leave.

step      A run, or a call if `remote`. Its `outcome` is "ok", "flaky", "fail", or "stuck": retried until cancelled.
sleep     A timer.
first     Takes the first signal with one of the `names`.
loop      Repeats `first`, and then its part if it has one, until it takes the name `last`.
handlers  The same with a task for each name.
sequence  Its parts in turn.
parallel  Its parts at the same time, each as in `catch`.
child     Its part as a child instance, to which it sends the `signals`.
catch     Its part, whose failure it notes and ignores.
finally   Its first part, and in any case the second as in `catch`.
"""

import itertools
import random
from typing import Any

NAMES = "abcd"
STEPS = ["step", "step", "step", "sleep"]
WAITS = ["first", "loop", "loop", "handlers", "handlers"]
BRANCHES = ["sequence", "sequence", "parallel", "child", "catch", "finally", "finally"]


class Failed(Exception):
    pass


class Cancelled(Exception):
    pass


class Case:
    """`messages` has ["signal", NAME, VALUE], ["cancel"], and the conditions ["published", NAME] and ["effect", LABEL]
    for sending the rest. `expected` has the final `state`, what the function has `seen`, and each lane's `effects`."""

    def __init__(self, seed: int) -> None:
        self.name = f"s{seed}"
        self.random = random.Random(seed)
        self.ids = itertools.count(1)
        self.messages: list[list[str]] = []
        self.effects: dict[str, list[str]] = {}
        self.tree = self.node("sequence", *(self.generate(3, STEPS + WAITS) for _ in range(3)))
        lane = Lane(self, self.name, self.messages, cancellable=self.random.random() < 0.8)
        try:
            lane.visit(self.tree)
            state = "completed"
        except Failed:
            state = "failed"
        except Cancelled:
            state = "cancelled"
        self.expected = {"state": state, "seen": lane.seen, "effects": self.effects}

    def __str__(self) -> str:
        return f"{self.name}, which is {self.tree} with the messages {self.messages}"

    def node(self, kind: str, *parts: Any, **members: Any) -> dict[str, Any]:
        return {"id": next(self.ids), "kind": kind, "parts": parts, **members}

    def generate(self, depth: int, leaves: list[str]) -> dict[str, Any]:
        choose = self.random.choice
        kind = choose(BRANCHES if self.random.random() < depth * 0.27 else leaves)
        if kind == "step":
            return self.node(kind, outcome=choose(["ok"] * 5 + ["flaky", "flaky", "fail"]), remote=choose([0, 0, 1]))
        if kind == "sleep":
            return self.node(kind, ms=choose([0, 1, 30]))
        if kind in WAITS:
            names = "".join(self.random.sample(NAMES, choose([1, 2, 2, 3, 3])))
            body = [self.node("step", outcome="ok", remote=0)] if kind == "loop" and choose([0, 1]) else []
            return self.node(kind, *body, names=names, last=choose(names))
        if kind == "finally":
            return self.node(kind, self.generate(depth - 1, leaves), self.generate(depth - 1, STEPS))
        count = choose([2, 3]) if kind in ("sequence", "parallel") else 1
        return self.node(kind, *(self.generate(depth - 1, leaves) for _ in range(count)), signals=[])


class Lane:
    """Executes nodes as a worker must, and adds a message whenever the function would otherwise wait forever."""

    def __init__(self, case: Case, name: str, messages: list[list[str]], cancellable: bool = False) -> None:
        self.case, self.name, self.messages, self.cancellable = case, name, messages, cancellable
        self.random = case.random
        self.queued: list[str] = []
        self.seen: list[Any] = []

    def visit(self, node: Any) -> None:
        getattr(self, "do_" + node["kind"])(node, *node["parts"])

    def cancel(self) -> None:
        self.messages.append(["cancel"])
        self.cancellable = False
        raise Cancelled

    def first(self, names: str, may_cancel: bool = False) -> str:
        while not (found := [value for value in self.queued if value[0] in names]):
            if may_cancel and self.random.random() < 0.3:
                self.cancel()
            name = self.random.choice(NAMES)
            self.queued.append(f"{name}{len(self.messages)}")
            self.messages.append(["signal", f"{self.name}-{name}", self.queued[-1]])
        self.queued.remove(found[0])
        self.seen.append(found[0])
        return found[0]

    def do_step(self, node: Any) -> None:
        label = f"{self.name}/{node['id']}/{len(self.seen)}"
        self.case.effects.setdefault(self.name, []).append(label)
        if self.cancellable and not node["remote"] and not node.get("repeats") and self.random.random() < 0.15:
            node["outcome"] = "stuck"
            self.messages.append(["effect", label])
            self.cancel()
        if node["outcome"] == "fail":
            raise Failed
        self.seen.append(label)

    def do_sleep(self, node: Any) -> None:
        pass

    def do_first(self, node: Any) -> None:
        self.first(node["names"])

    def do_loop(self, node: Any, *body: Any) -> None:
        may_cancel = self.cancellable and not body
        if may_cancel:
            self.messages.append(["published", f"at-{node['id']}"])
        while self.first(node["names"], may_cancel)[0] != node["last"]:
            for part in body:
                self.visit({**part, "repeats": True})

    do_handlers = do_loop

    def do_sequence(self, node: Any, *parts: Any) -> None:
        for part in parts:
            self.visit(part)

    def do_parallel(self, node: Any, *parts: Any) -> None:
        lanes = [Lane(self.case, f"{self.name}.{part['id']}", self.messages) for part in parts]
        for lane, part in zip(lanes, parts):
            lane.do_catch(node, part)
        self.seen.append([lane.seen for lane in lanes])

    def do_child(self, node: Any, part: Any) -> None:
        child = Lane(self.case, f"{self.name}.{part['id']}", [])
        try:
            child.visit(part)
        finally:
            node["signals"] = [message[1:] for message in child.messages]
        self.seen.append(child.seen)

    def do_catch(self, node: Any, part: Any) -> None:
        try:
            self.visit(part)
        except Failed:
            self.seen.append("caught")

    def do_finally(self, node: Any, body: Any, cleanup: Any) -> None:
        try:
            self.visit(body)
        finally:
            self.do_catch(node, cleanup)
