"""Kills, restarts and scales the producers of a partitioned topic in a random order. SEEDS=FIRST-LAST chooses it.

Each producer numbers its lines, and logs each one before it prints it. A subscriber must have every line, unless a
marker or its own failure has told it of that gap.

It also restarts keepers while they load, and kills elected services. No reader may get a part of a state, and a standby
must serve.
"""

import os
import random
import signal
import time
import unittest
from pathlib import Path
from typing import Callable

from harness import CLUSTERCTL, SLOWNESS, until
from stream_clients import Client, ClientsTest

# SIGUSR1 ends a producer with success. At any other end it is in the middle of a line.
SCRIPT = """
if [ $# = 0 ]; then
    [ -z "$CLUSTERD_HOSTS" ] || "$ctl" allocation ready || exit
    exec "$ctl" topic publish $CLUSTERD_JOB_NAME --partition $CLUSTERD_TASK/$CLUSTERD_TASKS -- bash "$0" $$
fi
trap 'last=1' USR1
exec 3<> <(:)
echo "$$ $1" >"$0.$CLUSTERD_ALLOCATION.pids"
for ((n = 0; n < 20000 && !last; n++)); do
    echo $n >>"$0.$CLUSTERD_ALLOCATION.lines"
    printf '%s ' $CLUSTERD_ALLOCATION
    read -rt 0.03 -u 3
    echo $n
done
"""
ITEMS = 500
KEEPER = f"for part in 0 1 2 3 4; do seq -f +$$-$part-%g {ITEMS // 5}; sleep 0.1; done; echo .; exec cat"


class GeneratedPartitions(ClientsTest):
    name: str
    count: int
    readers: list[Client]
    tasks: list[int]  # the allocation of each partition
    succeeded: set[int]

    def file(self, allocation: int, kind: str) -> Path:
        return self.root / f"{self.name}.sh.{allocation}.{kind}"

    def produced(self, allocation: int) -> int:
        return len(self.file(allocation, "lines").read_text().split())

    def subscribe(self) -> None:
        self.readers.append(self.spawn("topic", "subscribe", self.name, "--wait", "--from", "0", "--markers"))

    def await_publishers(self, gone: list[int]) -> None:
        def are_listed() -> bool:
            rows = self.node.sql(
                f"SELECT p.allocation FROM publication AS p, topic AS t WHERE p.topic = t.id AND name = '{self.name}'"
                f" AND partitions = {self.count} ORDER BY part"
            )
            self.tasks = [row[0] for row in rows if row[0] not in gone]
            return len(self.tasks) == self.count

        until(are_listed, 60)

    def await_readers(self) -> None:
        for reader in self.readers:
            until(lambda: {int(line.split()[0]) for line in reader.data()} >= set(self.tasks))

    def check_partition(self, reader: Client, part: int) -> None:
        source = 0  # the allocation whose lines arrive
        epoch = line = 0  # the next ones
        excused = False
        for record in (record for record in reader.records() if record.get("part") == part):
            if record.get("marker") == "restarted":
                self.assertEqual(record["from"], epoch)
                if source in self.succeeded:
                    self.assertEqual(line, self.produced(source))
                source, epoch, line, excused = 0, 0, 0, False
            elif record.get("marker") == "missed":
                self.assertEqual(record["from"], epoch)
                epoch, excused = record["to"], True
            else:
                allocation, number = map(int, record["data"].split())
                self.assertIn(source, (0, allocation))
                self.assertIn(record["time"], (epoch,) if excused else (epoch - 1, epoch))
                self.assertTrue(number > line if excused else number == line, (record, line))
                source, epoch, line, excused = allocation, record["time"] + 1, number + 1, False

    def check_readers(self) -> None:
        for reader in self.readers:
            for part in range(self.count):
                self.check_partition(reader, part)

    def scale(self, count: int) -> None:
        self.ctl("job", "scale", self.name, str(count))
        for reader in self.readers:
            reader.process.send_signal(signal.SIGCONT)
            self.assertEqual(reader.finish(), 1)
            self.assertIn(f"partitions has changed from {self.count} to {count}", reader.err.read_text())
        self.check_readers()
        self.count, self.readers = count, []

    def disturb(self, action: str, dice: random.Random, is_group: bool) -> None:
        victim = dice.choice(self.tasks)
        producer, publisher = map(int, self.file(victim, "pids").read_text().split())
        paused = dice.choice(self.readers).process
        self.addCleanup(paused.send_signal, signal.SIGCONT)
        if dice.random() < 0.5:
            paused.send_signal(signal.SIGSTOP)
        if action == "scale":
            self.scale(dice.choice([count for count in (2, 3, 4) if count != self.count]))
        elif action == "restart":
            self.ctl("job", "restart", self.name)
        elif action == "succeed":
            self.succeeded.add(victim)
            os.kill(producer, signal.SIGUSR1)
        else:
            os.kill(producer if action == "crash" else publisher, 15 if action == "interrupt" else 9)
        self.await_publishers(self.tasks if is_group else [victim])
        paused.send_signal(signal.SIGCONT)

    def play(self, seed: int, is_group: bool) -> None:
        dice = random.Random(seed * 2 + is_group)
        self.name, self.count, self.readers, self.succeeded = f"feed_{seed}_{is_group:d}", 3, [], set()
        self.run_service(self.name, "count = 3 backoff = 50ms backoff_max = 1s" + " group = restart" * is_group, SCRIPT)
        self.await_publishers([])
        actions = ["crash", "succeed", "interrupt"] + (["scale", "scale", "restart"] if is_group else ["kill"])
        for action in dice.sample(actions, len(actions)):
            self.subscribe()
            self.await_readers()
            self.disturb(action, dice, is_group)
        self.subscribe()
        self.await_readers()
        self.ctl("job", "stop", self.name, "--wait")
        self.check_readers()

    def restart_keepers(self, seed: int) -> None:
        dice, name = random.Random(seed), f"kept_{seed}"
        publish = "collection", "publish", name, "--keeper", "--epoch-line", ".", "--", "sh", "-c", KEEPER
        keepers = [self.spawn(*publish) for _ in range(dice.randint(1, 2))]
        readers = []
        for _ in range(6):
            readers.append(self.spawn("collection", "subscribe", name, "--keeper", "--wait", "--want", "state"))
            time.sleep(dice.random() * 0.7)
            keepers.pop(dice.randrange(len(keepers))).process.send_signal(dice.choice([9, 15]))
            keepers.append(self.spawn(*publish))
        for reader in readers:
            self.assertEqual(reader.finish(), 0)
            # An interrupted state is followed by another keeper's.
            owners = [line.split("-")[0] for line in reader.out.read_text().splitlines()]
            self.assertEqual(owners.count(owners[-1]), ITEMS)

    def kill_leaders(self, seed: int) -> None:
        dice, name = random.Random(seed), f"elected_{seed}"
        announce = CLUSTERCTL, "--data-dir", str(self.node.directory), "service", "announce", name, "--each", "--"
        candidates = {
            word: self.spawn("election", "campaign", name, "--ttl", f"{5 * SLOWNESS}s",
                             "--", *announce, "echo", word)
            for word in ("one", "two", "three")
        }

        def serving() -> str:
            """The command of a killed candidate may still answer for a moment."""
            word: str = self.node.ctl("service", "call", name, "1").stdout.strip()
            return word if word in candidates else ""

        for number in [*dice.sample([9, 15], 2), 15]:
            leader = until(serving, 60)
            candidates[leader].process.send_signal(number)
            candidates.pop(leader).finish()

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.node = cls.start("a")
        cls.node.await_ready()

    def for_each_seed(self, *plays: Callable[[int], None]) -> None:
        first, last = map(int, os.environ.get("SEEDS", "1-1").split("-"))
        for seed in range(first, last + 1):
            for number, play in enumerate(plays):
                with self.subTest(seed=seed, play=number):
                    play(seed)
                self.doCleanups()

    def test_each_subscriber_has_every_epoch_or_was_told(self) -> None:
        self.for_each_seed(lambda seed: self.play(seed, False), lambda seed: self.play(seed, True))

    def test_no_reader_gets_a_part_of_a_state(self) -> None:
        self.for_each_seed(self.restart_keepers)

    def test_a_standby_serves(self) -> None:
        self.for_each_seed(self.kill_leaders)


if __name__ == "__main__":
    unittest.main()
