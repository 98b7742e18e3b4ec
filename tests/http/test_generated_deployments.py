"""Deploys generated changes while instances wait at every point of a workflow, in its runs, steps and children too.

Each instance must end with the result and the effects of one that ran on the same build without a deployment.
SEEDS=FIRST-LAST chooses the seeds.
"""

import copy
import os
import random
import shutil
import unittest
from typing import Any, NamedTuple

from harness import Node, NodeTest, until
from shop import HERE, PATIENCE, Shop

DEPLOYMENTS = 3
CHOICES: dict[str, list[Any]] = {
    "kind": ["run", "step", "child"],
    "name": ["reserve", "charge", "ship"],
    "form": ["number", "cents", "object", "list"],
    "constant": list(range(1, 100)),
    "turns": [1, 2],
}


class Waiting(NamedTuple):
    name: str
    instance: int
    expected: tuple[Any, str]


def new_stage(dice: random.Random) -> dict[str, Any]:
    return {member: dice.choice(choices) for member, choices in CHOICES.items()}


def change(dice: random.Random, before: dict[str, Any]) -> dict[str, Any]:
    program = copy.deepcopy(before)
    stages = program["stages"]
    for _ in range(dice.randint(1, 3)):
        what = dice.choice([*CHOICES, "form", "constant", "factor", "insert", "remove"])
        if what == "factor":
            program["factor"] += 1
        elif what == "insert":
            stages.insert(dice.randint(0, len(stages)), new_stage(dice))
        elif what == "remove" and len(stages) > 1:
            stages.pop(dice.randrange(len(stages)))
        elif what in CHOICES:
            stage = dice.choice(stages)
            stage[what] = dice.choice([other for other in CHOICES[what] if other != stage[what]])
    return program


class GeneratedDeployments(NodeTest):
    node: Node

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.node = cls.start("a")
        cls.node.await_ready()

    def outcome(self, shop: Shop, name: str, instance: int) -> tuple[Any, str]:
        return shop.result(instance), (shop.directory / f"{name}.effects").read_text()

    def signal_waits(self, name: str) -> list[list[int]]:
        waits: list[list[int]] = self.node.sql(
            f"SELECT instance FROM pi_call WHERE kind = 'signal' AND state = 'running' AND process = '{name}'"
        )
        return waits

    def start_everywhere(self, shop: Shop, label: str) -> list[Waiting]:
        expected = self.outcome(shop, label, shop.start("Main", name=label, stop=""))
        names = {f"{label}_at_{point}".replace(" ", "_"): point for point in expected[0]["points"]}
        started = [Waiting(name, shop.start("Main", name=name, stop=point), expected) for name, point in names.items()]
        for name in names:
            until(lambda: (shop.directory / f"{name}.held").exists() or self.signal_waits(name), PATIENCE)  # noqa: B023
        return started

    def finish(self, shop: Shop, waiting: list[Waiting]) -> None:
        for each in waiting:
            (shop.directory / f"{each.name}.released").touch()
            for [instance] in self.signal_waits(each.name):
                self.node.post(f"/v1/instances/{instance}/signals/{each.name}", "null")
        for each in waiting:
            self.assertEqual(self.outcome(shop, each.name, each.instance), each.expected, each.name)

    def check_seed(self, seed: int, shop: Shop) -> None:
        dice = random.Random(seed)
        stages = [{**new_stage(dice), "kind": kind} for kind in dice.sample(CHOICES["kind"], 3)]
        program = {"factor": 1, "stages": stages}
        waiting: list[Waiting] = []
        self.assertEqual(shop.deploy("first", **program)["state"], "completed")
        for number in range(1, DEPLOYMENTS + 1):
            waiting += self.start_everywhere(shop, f"seed{seed}_build{number}")
            program = change(dice, program)
            self.assertEqual(shop.deploy(f"after {number}", **program)["state"], "completed")
            dice.shuffle(waiting)
            kept = len(waiting) // 2 if number < DEPLOYMENTS else 0
            self.finish(shop, waiting[kept:])
            del waiting[kept:]

    def test_each_instance_ends_as_on_its_first_build(self) -> None:
        first, _, last = os.environ.get("SEEDS", "1-3").partition("-")
        for seed in range(int(first), int(last or first) + 1):
            shop = Shop(self.node, f"seed{seed}", "idle = 1s  stop_grace = 100ms")
            shutil.copy(HERE / "generated_worker.py", shop.directory / "shop_worker.py")
            with self.subTest(seed=seed):
                self.check_seed(seed, shop)
            self.node.ctl("job", "stop", shop.name)


if __name__ == "__main__":
    unittest.main()
