"""Three servers and an agent: any node takes any request, and a repeat is safe across a leader change."""

import unittest
from typing import Any

from harness import Node, NodeTest, leader_of, receive, until

FLOWS = """
process Double(n: Number) -> Number { retries = 0 }
workflow Twice(n: Number) -> Number { Double(n) }
workflow Two() -> [Number] { [signal("n") as Number, signal("n") as Number] }
"""


def poll(node: Node, **members: Any) -> Any:
    return node.post("/v1/workers/poll", {"worker": "w", "processes": ["Double"], "concurrency": 1, **members})


class Cluster(NodeTest):
    def test_leader_is_killed(self) -> None:
        servers = self.start_three()
        agent = self.start("agent", "--role", "agent", "--join", servers[0].line("endpoint"))
        agent.await_ready()
        agent.post("/v1/definitions", FLOWS, "register")
        old = leader_of(servers)
        first, second = (node for node in servers if node is not old)
        until(lambda: len(first.get("/v1/cluster/info")["secondaries"]) == 3)
        self.assertEqual(first.get("/v1/cluster/info")["primaries"], [old.name])
        page = first.get("/v1/members?limit=3")
        self.assertEqual(len(page["items"] + first.get(f"/v1/members?after={page['next']}")["items"]), 4)

        login = old.post("/v1/login", {"code": old.post("/v1/login/codes")["code"]})["token"]
        instance = old.post("/v1/workflows/Two/start?key=", None, "start")["id"]
        writes = [
            (f"/v1/instances/{instance}/signals/n", "1", "signal"),
            ("/v1/leases", {"ttl": "1h"}, "lease"),
            ("/v1/transactions", {"if": [{"key": "k", "version": 0}], "then": [{"key": "k", "value": "v"}]}, "swap"),
        ]
        responses = [old.post(*write) for write in writes]
        result = first.send("POST", "/v1/workflows/Twice/start?wait=50s", {"n": 21})
        held = [poll(old, wait="30s")["calls"][0]["call"]]
        stream = agent.send("GET", f"/v1/events?instance={instance}")
        key = {"Idempotency-Key": "race"}
        racing = [node.send("POST", "/v1/leases", {"ttl": "2h"}, key) for node in (first, agent)]
        plain = [second.send("POST", "/v1/leases", {"ttl": "3h"}) for _ in range(20)]

        old.kill()

        self.assertTrue(poll(second, held=held, results=[{"call": held[0], "output": 42}])["reset"])
        self.assertEqual(receive(result).json.get("result"), 42, "the worker keeps its call on another node")
        self.assertEqual(len({receive(request).json["id"] for request in racing}), 1)
        self.assertEqual([receive(request).status for request in plain], [200] * 20)
        for node in (first, second, agent):
            self.assertEqual([node.post(*write) for write in writes], responses)
            repeat = node.post("/v1/workflows/Two/start?key=", None, "start")
            self.assertEqual(repeat, {"id": instance, "state": "running"})
            refused = node.request("POST", "/v1/leases", {"ttl": "5s"}, {"Idempotency-Key": "lease"})
            self.assertEqual(refused.problem, (409, "idempotency_conflict"))
            node.ok("GET", "/v1/status", None, {"Authorization": f"Bearer {login}"})
        self.assertEqual(agent.sql("SELECT count(*) FROM lease GROUP BY ttl_ms ORDER BY ttl_ms"), [[1], [1], [20]])
        agent.post(f"/v1/instances/{instance}/signals/n", "2")
        self.assertEqual(sorted(agent.get(f"/v1/instances/{instance}?wait=30s")["result"]), [1, 2])
        self.assertIn(b"event: end", receive(stream).body)

        until(lambda: first.request("DELETE", f"/v1/members/{old.name}").status == 200)
        second.kill()
        until(lambda: first.request("GET", "/v1/health").status == 503)
        self.assertEqual(first.get("/v1/cluster/info")["state"], "inactive")
        self.assertEqual(first.request("GET", "/v1/kv/k?consistency=local").body, b"v")
        self.assertIn(b"\nclusterd_raft_has_leader 0\n", first.request("GET", "/metrics").body)


class Agent(NodeTest):
    def test_it_has_the_protocol_of_its_servers_and_fetches_the_small_files_of_a_job(self) -> None:
        server = self.start("only")
        server.await_ready()
        agent = self.start("small", "--role", "agent", "--join", server.line("endpoint"))
        agent.await_ready()
        agent.post("/v1/definitions", FLOWS)
        self.assertEqual(poll(agent, wait="0s")["protocol"], poll(server, wait="0s")["protocol"])
        until(lambda: server.sql("SELECT 1 FROM node WHERE name = 'small' AND state = 'alive'"))
        job = 'job read { nodes = ["small"] count = 3 retries = 0 files = ["a", "b"] exec = ["cat", "a", "b"] }'
        attachments = [{"path": "a", "text": "one "}, {"path": "b", "text": "two"}]
        started = server.post("/v1/jobs", {"files": [{"path": "j.flow", "text": job}], "attachments": attachments})
        ended = server.get(f"/v1/jobs/{started['jobs'][0]['id']}?wait=30s")
        self.assertEqual((ended["state"], ended["error"]), ("completed", None))
        self.assertEqual(server.get("/v1/allocations/1/logs")["text"], "one two")


if __name__ == "__main__":
    unittest.main()
