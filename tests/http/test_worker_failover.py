"""Builds of a worker job while nodes fail. CLUSTERD_TEST_STEP_SECONDS is the duration of the slow steps."""

import os
import shutil
import threading
import time
import unittest
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from harness import Node, NodeTest, end_tasks, leader_of, until
from shop import PATIENCE, Shop

STEP_SECONDS = float(os.environ.get("CLUSTERD_TEST_STEP_SECONDS", "2"))
BUILDS: list[dict[str, Any]] = [
    {"label": "one"},
    {"label": "two"},
    {"label": "three", "first": "hold"},
    {"label": "four", "dies": True},
    {"label": "five", "first": "lock"},
]


class Restarts(NodeTest):
    def restart(self, node: Node, endpoint: str) -> Node:
        for name in ("endpoint", "http-endpoint"):
            (node.directory / name).unlink(missing_ok=True)
        return self.start(node.name, "--listen", endpoint)


class FiveBuilds(Restarts):
    def setUp(self) -> None:
        self.interrupted: list[str] = []  # the attempts that may have been lost with their node

    def add_load(self, shop: Shop, done: threading.Event) -> list[int]:
        started: list[int] = []
        while not done.wait(0.1):
            name = f"load {len(started)}"
            try:
                path = "/v1/workflows/ShopOrder/start"
                started.append(shop.node.post(path, {"name": name, "wait": False}, key=name)["id"])
            except (AssertionError, OSError):
                pass  # The next start has the same key.
        return started

    def kill_leader(self, nodes: list[Node], shop: Shop) -> None:
        leader = leader_of(nodes)
        endpoint = leader.line("endpoint")
        nodes.remove(leader)
        shop.node = nodes[0]
        since = time.time() - STEP_SECONDS - 2
        leader.kill()
        leader_of(nodes)
        self.interrupted += [what for what, node, at in shop.journal_entries() if node == leader.name and at > since]
        nodes.append(self.restart(leader, endpoint))
        nodes[-1].await_ready()

    def deploy_all(self, nodes: list[Node], shop: Shop) -> tuple[dict[int, str], list[int]]:
        """Returns the waiting instances with the build that must finish each, and the slow ones."""
        waiting, slow = {}, []
        for build in BUILDS:
            label = build["label"]
            rollout = shop.deploy(**build)
            self.assertEqual(rollout["state"], "failed" if build.get("dies") else "completed", rollout)
            waiting[shop.start_waiting(name=f"waiting {label}")] = "three" if build.get("dies") else label
            slow += [shop.start("Order", name=f"slow {label} {n}", seconds=STEP_SECONDS, wait=False) for n in range(3)]
            until(lambda: f"slow {label} 2 first" in shop.attempts(), PATIENCE)  # noqa: B023
            if label in ("two", "four"):
                self.kill_leader(nodes, shop)
        return waiting, slow

    def test_no_instance_fails_and_no_deploy_repeats_a_step(self) -> None:
        nodes = self.start_three()
        shop = Shop(nodes[0], "shop", "count = {min: 3, max: 4}  idle = 1s  placement = spread  stop_grace = 1s")
        shop.move = "automatic"
        done = threading.Event()
        with ThreadPoolExecutor() as pool:
            load = pool.submit(self.add_load, shop, done)
            try:
                waiting, slow = self.deploy_all(nodes, shop)
            finally:
                done.set()
        self.assertGreater(len(load.result()), 10)
        for instance in slow + load.result():
            shop.result(instance, PATIENCE + 2 * STEP_SECONDS)
        for instance, label in waiting.items():
            self.assertEqual(shop.finish(instance), [label] * 3)
        repeated = Counter(shop.attempts()) - Counter(set(shop.attempts()))
        self.assertEqual(repeated - Counter(self.interrupted), Counter())
        shop.await_column("state", {1: "old", 2: "old", 3: "old", 4: "released", 5: "current"})
        shop.await_column("tasks", {1: 0, 2: 0, 3: 0, 4: 0, 5: 3})
        self.assertEqual(shop.stored_labels(), {"one", "two", "three", "five"})


class Drains(NodeTest):
    def test_a_drained_task_finishes_its_call(self) -> None:
        shop = Shop(self.start_three()[0], "shop", "stop_grace = 100ms")
        shop.deploy("one")
        first = shop.hold("a first")
        instance = shop.start("Order", name="a", wait=False)
        [[_, drained, _]] = until(shop.journal_entries, PATIENCE)
        shop.ctl("node", "drain", drained, "--detach")
        shop.await_stopping_task()
        first.unlink()
        shop.result(instance)
        self.assertEqual(shop.attempts(), ["a first", "a second", "a third"])
        self.assertNotEqual(shop.journal_entries()[-1][1], drained)


class OldBuilds(Restarts):
    def test_an_instance_wakes_its_build_after_a_restart_and_after_a_restore(self) -> None:
        nodes = self.start_three()
        shop = Shop(nodes[0], "shop", "count = {min: 0, max: 1}  idle = 200ms")
        shop.deploy("one")
        restarted, restored = shop.start_waiting(name="restarted"), shop.start_waiting(name="restored")
        shop.deploy("two", first="hold")
        shop.deploy("three", first="lock")
        shop.await_column("tasks", {1: 0, 2: 0, 3: 0})

        endpoints = [node.line("endpoint") for node in nodes]
        for node in nodes:
            node.kill()
        nodes = [self.restart(node, endpoint) for node, endpoint in zip(nodes, endpoints)]
        shop.node = nodes[0]
        shop.node.await_ready()
        self.assertEqual(shop.finish(restarted), ["one"] * 3)

        backup = str(self.root / "backup.db")
        shop.ctl("snapshot", "save", backup, "--with-files")
        for node in nodes:
            node.kill()
        end_tasks(self.root)
        for node in nodes:
            shutil.rmtree(node.directory, ignore_errors=True)
        for name in ("shop_worker.py", "build.json"):
            (shop.directory / name).unlink()
        shop.ctl("snapshot", "restore", backup, "--data-dir", str(self.root / "new"))
        shop.node = self.start("new")
        shop.node.await_ready()
        self.assertEqual(shop.finish(restored), ["one"] * 3)


if __name__ == "__main__":
    unittest.main()
