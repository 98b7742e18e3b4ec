"""Streams that Python workers write, read through an agent and through the servers while a worker and the leader are
killed."""

import os
import subprocess
import sys
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "sdk" / "python"))

import clusterd  # noqa: E402
from harness import SLOWNESS, NodeTest, leader_of, until  # noqa: E402

INSTANCES = 6
TURNS = 3
TOKENS = 40
worker = clusterd.Worker()


def generate() -> str:
    attempt = os.urandom(4).hex()
    for number in range(TOKENS):
        clusterd.current_call().stream("tokens").write([attempt, number])
        time.sleep(0.02)
    return attempt


@worker.workflow
async def talk(ctx: clusterd.Context) -> list[str]:
    attempts = []
    for turn in range(TURNS):
        ctx.stream("tokens").write(turn)
        attempts.append(await ctx.run("generate", generate, retries=20, backoff=0.01))
    return attempts


class Failover(NodeTest):
    def start_worker(self, environment: dict[str, str]) -> subprocess.Popen[bytes]:
        process = subprocess.Popen([sys.executable, "-B", __file__, "--worker"], env=environment)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def test_each_successful_attempt_has_its_chunks_once_and_in_order(self) -> None:
        nodes = self.start_three()
        agent = self.start("agent", "--role", "agent", "--join", nodes[0].line("endpoint"))
        agent.await_ready()
        leader = leader_of(nodes)
        urls, token = [node.line("http-endpoint") for node in (leader, *nodes)], agent.line("token")
        environment = {**os.environ, "CLUSTERD_URL": ",".join(urls), "CLUSTERD_TOKEN": token}
        first = self.start_worker(environment)
        clients = [clusterd.Client(each, token, retry_for=120) for each in ([agent.line("http-endpoint")], urls)]
        until(lambda: clients[0].workers())
        instances = [clients[0].start(talk) for _ in range(INSTANCES)]
        read: list[list[clusterd.Chunk]] = [[] for _ in instances]

        def follow(index: int) -> None:
            for chunk in clients[index % 2].stream(instances[index], "tokens"):
                read[index].append(chunk)

        pool = ThreadPoolExecutor(INSTANCES)
        self.addCleanup(pool.shutdown, wait=False)
        readers = [pool.submit(follow, index) for index in range(INSTANCES)]
        until(lambda: len(read[0]) > 5)
        first.kill()
        self.start_worker(environment)
        until(lambda: any(chunk.attempt > 1 for chunk in read[0]), 60)
        leader.kill()
        for instance, reader, chunks in zip(instances, readers, read):
            reader.result(120 * SLOWNESS)
            self.assertEqual([chunk.position for chunk in chunks], list(range(1, len(chunks) + 1)))
            last = {chunk.ref: chunk.attempt for chunk in chunks}
            expected: list[object] = []
            for turn, attempt in enumerate(clients[0].wait(instance)):
                expected += [turn, *([attempt, number] for number in range(TOKENS))]
            self.assertEqual([chunk.value for chunk in chunks if chunk.attempt == last[chunk.ref]], expected)


if __name__ == "__main__":
    if sys.argv[1:] == ["--worker"]:
        worker.run()
    else:
        unittest.main()
