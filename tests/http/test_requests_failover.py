"""A keyed function that ends after 100 ms without a request loses none that come at about that interval, while its
Python workers and the leader are killed. CLUSTERD_TEST_REQUESTS is the number of requests."""

import os
import random
import subprocess
import sys
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "sdk" / "python"))

import clusterd  # noqa: E402
from harness import SLOWNESS, Node, NodeTest, leader_of, until  # noqa: E402

COUNT = int(os.environ.get("CLUSTERD_TEST_REQUESTS", "40"))
IDLE_SECONDS = 0.1
REQUESTS_PER_WORKER_KILL = 16
REQUESTS_PER_LEADER_KILL = max(COUNT // 6, 25)
worker = clusterd.Worker()


@worker.workflow
async def till(ctx: clusterd.Context) -> list[int]:
    seen: list[int] = []
    while True:
        try:
            request = await ctx.request("add", int, timeout=IDLE_SECONDS)
        except TimeoutError:
            return seen
        seen.append(request.value)
        # A run between a request and its reply may be lost with its worker.
        request.reply(await ctx.run("negate", int.__neg__, request.value, retries=20, backoff=0.01))


class Failover(NodeTest):
    def start_worker(self, environment: dict[str, str]) -> subprocess.Popen[bytes]:
        process = subprocess.Popen([sys.executable, "-B", __file__, "--worker"], env=environment)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def restart_leader(self, nodes: list[Node]) -> None:
        leader = leader_of(nodes)
        addresses = ["--listen", leader.line("endpoint"), "--http", f"127.0.0.1:{leader.port}"]
        leader.kill()
        index = nodes.index(leader)
        nodes[index] = self.start(leader.name, *addresses, "--join", nodes[index - 1].line("endpoint"))

    def test_every_request_gets_one_reply(self) -> None:
        nodes = self.start_three()
        urls, token = [node.line("http-endpoint") for node in nodes], nodes[0].line("token")
        environment = {**os.environ, "CLUSTERD_URL": ",".join(urls), "CLUSTERD_TOKEN": token}
        workers = [self.start_worker(environment) for _ in range(2)]
        clients = [clusterd.Client(urls[first:] + urls[:first], token, retry_for=120) for first in range(3)]
        until(lambda: len(clients[0].workers()) == 2)

        def ask(number: int) -> object:
            client = clients[number % 3]
            return client.request(
                clusterd.Key("till"), "add", number, start=clusterd.Start(till), timeout=150 * SLOWNESS
            )

        pauses = random.Random(COUNT)
        with ThreadPoolExecutor(200) as pool:
            replies = []
            for number in range(1, COUNT + 1):
                replies.append(pool.submit(ask, number))
                if number % REQUESTS_PER_WORKER_KILL == 0:
                    workers.pop(0).kill()
                    workers.append(self.start_worker(environment))
                if number % REQUESTS_PER_LEADER_KILL == 0:
                    self.restart_leader(nodes)
                # With a backlog the function would never be idle, so the pause mostly begins with the reply.
                if number % 4 != 0:
                    replies[-1].result()
                time.sleep(IDLE_SECONDS * pauses.uniform(0.85, 1.1))
            self.assertEqual([reply.result() for reply in replies], [-number for number in range(1, COUNT + 1)])

        client = clients[0]
        instances = [row["id"] for row in client.sql("SELECT id FROM pi_instance")]
        seen = [number for instance in instances for number in client.wait(instance, 60)]
        self.assertEqual(sorted(seen), list(range(1, COUNT + 1)))
        events = {row["kind"]: row["n"] for row in client.sql("SELECT kind, count(*) AS n FROM pi_history GROUP BY 1")}
        print(f"{COUNT} requests, {len(instances)} instances, {events.get('redelivered', 0)} redelivered")
        self.assertEqual([events.get(kind) for kind in ("replied", "refused", "unanswered")], [COUNT, None, None])
        if COUNT >= 1000:
            self.assertIn("redelivered", events, "no request met the end of an instance")


if __name__ == "__main__":
    if sys.argv[1:] == ["--worker"]:
        worker.run()
    else:
        unittest.main()
