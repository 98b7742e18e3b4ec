"""Prints the plan of a seed, or searches for seeds.

    plan.py SEED [--episodes N] [--steady]
    plan.py SEED --episodes N --find PATTERN

A plan is a series of episodes, each of which leaves the shop whole. Fewer episodes give the start of the same plan.
--find prints the first seeds from SEED whose actions, joined by "; ", match a regular expression, the shortest first.
"""

import argparse
import random
import re
from typing import Iterator

NODES = ["a", "b", "c", "primary", "primary", "leader"]
PROGRAMS = ["postgres", "patroni", "worker", "web", "quotes", "caddy", "router", "supervisor"]
FLAWS = ["shop worker", "shop web", "shop migration", "shop step", "quotes worker", "quotes step"]


class Planner:
    """It uses only `random()`, whose sequence is the same in every version of Python."""

    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed).random
        self.has_backup = False
        self.open_orders = {"hold": 0, "decline": 0}

    def pick(self, *choices: str) -> str:
        return choices[int(self.random() * len(choices))]

    def sometimes(self, chance: float, *lines: str) -> list[str]:
        return list(lines) if self.random() < chance else []

    def command(self) -> str:
        """An action that may succeed or fail, whatever is wrong."""
        return self.pick(
            "release shop good", "release shop good", "release quotes good", "release quotes good", "change_token",
            "change " + self.pick("environment", "replicas", "services"), "change database", "back_up",
            "new_image " + self.pick("build", "pull"),
        )

    def order(self) -> str:
        kind = self.pick("hold", "hold", "decline")
        if self.open_orders[kind] and self.random() < 0.7:
            self.open_orders[kind] -= 1
            return self.pick("approve", "cancel") if kind == "hold" else "retry " + self.pick("current", "same")
        self.open_orders[kind] += 1
        return kind

    def machine_failure(self) -> str:
        kind = self.pick("switch_off", "switch_off", "cut_off", "lose_packets", "reboot", "crash_daemon",
                         "freeze_daemon", "block_tunnel", "fill_disk data", "fill_disk volumes")
        return f"{kind} {self.pick(*NODES)}"

    def small_failure(self) -> str:
        return self.pick(
            *[f"signal KILL {self.pick(*PROGRAMS)} {self.pick(*NODES)}"] * 3,
            f"signal STOP {self.pick('worker', 'quotes')} {self.pick(*NODES)}",
        )

    def registry_failure(self) -> str:
        return "break_registry " + self.pick("KILL", "STOP")

    def meanwhile(self, failure: str) -> str:
        return f"meanwhile {self.pick('0.5', '1', '2', '4', '8', '15')} {failure}"

    def interruption(self) -> str:
        return self.meanwhile("interrupt " + self.pick("INT", "KILL"))

    # --- Episodes

    def routine(self) -> list[str]:
        command = self.command()
        self.has_backup |= command == "back_up"
        lines = [self.order(), command]
        if command.startswith("release"):
            lines += self.sometimes(0.4, *self.sometimes(0.4, "restart_web"), "revert " + command.split()[1])
        return lines + [self.order(), "recover"]

    def broken_release(self) -> list[str]:
        flaw = self.pick(*FLAWS)
        again = [] if flaw.endswith("step") else self.sometimes(0.3, f"release {flaw.split()[0]} worker")
        return [f"release {flaw}", "notice", *again, *self.sometimes(0.3, self.small_failure()),
                *self.sometimes(0.4, "revert " + flaw.split()[0]), "recover"]

    def outage(self) -> list[str]:
        lines = [self.machine_failure(), *self.sometimes(0.3, self.small_failure()), self.pick("notice", "pause 10")]
        return lines + self.sometimes(0.5, self.command()) + self.sometimes(0.5, self.order()) + ["recover"]

    def crashes(self) -> list[str]:
        return self.sometimes(0.2, "crash_web_often", "notice", "recover") or [
            self.small_failure(), self.order(), self.small_failure(), "recover"]

    def disturbed_command(self) -> list[str]:
        failure = self.pick(self.machine_failure(), self.machine_failure(), self.small_failure(),
                            self.registry_failure(), "black_out")
        command = self.pick(self.command(), self.command(), self.command(), "release " + self.pick(*FLAWS))
        return [self.pick(self.meanwhile(failure), self.interruption()), command, "recover"]

    def dead_registry(self) -> list[str]:
        failure = self.pick("replace", "reboot") + " " + self.pick(*NODES)
        return [self.registry_failure(), self.pick(self.command(), failure), "pause 10", "recover"]

    def maintenance(self) -> list[str]:
        node = self.pick("a", "b", "c")
        return self.pick(
            f"drain {self.pick(*NODES)}; pause 35", f"drain {node}; reboot {node}", f"drain {node}; release shop good",
            f"{self.interruption()}; drain {node}", f"replace {self.pick(*NODES)}; notice", "black_out",
            f"replace {self.pick(*NODES)}; {self.command()}", "change_password",
            "restart_shop " + self.pick("stop", "down"),
        ).split("; ") + ["recover"]

    def restore(self) -> list[str]:
        lines = [] if self.has_backup else ["back_up"]
        self.has_backup = True
        restore = self.pick("restore_database", f"{self.interruption()}; restore_database", "restore_cluster")
        return lines + [self.order(), *restore.split("; "), "recover"]

    def earlier_state(self) -> list[str]:
        node = self.pick(*NODES)
        return self.pick(
            f"clone {node}", f"snapshot {node}; {self.command()}; recover; roll_back",
            f"retire {node}; recover; roll_back",
        ).split("; ") + ["notice", "recover"]

    def upgrade(self) -> list[str]:
        first, second, third = sorted("abc", key=lambda _: self.random())
        self.open_orders["hold"] = 1
        return ["begin last", "hold", "hold", *self.sometimes(0.5, "back_up"),
                f"upgrade {first}", f"upgrade {second}",
                *self.sometimes(0.5, f"signal KILL {self.pick('worker', 'quotes', 'web')} {first}"),
                f"upgrade {third}", "recover", "release " + self.pick("shop", "quotes") + " good", "approve", "recover"]

    def steady_episodes(self, count: int) -> Iterator[list[str]]:
        """The same commands come in turn, so that the thirds of a run are alike. Tasks crash, but no daemon does."""
        yield self.upgrade() + ["approve", "measure"]
        for number in range(count):
            crash = f"signal KILL {self.pick('worker', 'quotes', 'web', 'caddy')} {self.pick('a', 'b', 'c')}"
            action = ["release shop good", "back_up", "release quotes good", crash][number % 4]
            yield ["hold", action, "recover", "pause 130", self.pick("approve", "cancel")]

    def episodes(self, count: int) -> Iterator[list[str]]:
        yield self.upgrade() if self.random() < 0.25 else ["begin current"]
        kinds = ["routine"] * 3 + ["broken_release", "outage", "disturbed_command", "maintenance"] * 2
        for number in range(count):
            kind = self.pick(*kinds, "disturbed_command", "crashes", "dead_registry", "restore")
            yield self.earlier_state() if number % 6 == 2 else getattr(self, kind)()


def main() -> None:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("seed", type=int)
    parser.add_argument("--episodes", type=int, default=100)
    parser.add_argument("--steady", action="store_true")
    parser.add_argument("--find", type=re.compile)
    options = parser.parse_args()
    if not options.find:
        planner = Planner(options.seed)
        episodes = (planner.steady_episodes if options.steady else planner.episodes)(options.episodes)
        print(f"# The plan of seed {options.seed}", *("\n".join(lines) for lines in episodes), sep="\n\n")
        return
    found = []
    for seed in range(options.seed, options.seed + 20000):
        plan = "; ".join(line for lines in Planner(seed).episodes(options.episodes) for line in lines)
        if options.find.search(plan):
            found.append((plan.count(";"), seed, plan))
    print(*(f"{seed}: {plan}" for _, seed, plan in sorted(found)[:5]), sep="\n")


main()
