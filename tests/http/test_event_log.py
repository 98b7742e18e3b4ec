"""The log of events over HTTP and with clusterctl: filters, receipts, emitting again, and who sees what."""

import json
import unittest
from typing import Any
from urllib.parse import quote

from harness import Node, NodeTest
from test_code import Worker, op


class EventLog(NodeTest):
    node: Node

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.node = cls.start("a")
        cls.node.await_ready()

    def token(self, name: str, role: str, **scope: str) -> dict[str, str]:
        token = self.node.post("/v1/tokens", {"name": name, "role": role, **scope})["token"]
        return {"Authorization": f"Bearer {token}"}

    def events(self, query: str, headers: Any = None) -> Any:
        return self.node.ok("GET", f"/v1/event-log?{query}", None, headers)["items"]

    def ctl(self, *arguments: str) -> Any:
        result = self.node.ctl(*arguments, "-o", "json")
        self.assertEqual(result.returncode, 0, result.stderr)
        return json.loads(result.stdout)

    def test_filters(self) -> None:
        for value, key in enumerate(["\u00e9", 1, "\u00e9"]):
            self.node.post("/v1/events/filtered", {"key": key, "value": value})
        self.node.post("/v1/events/other", {"key": 1})
        newest, *_, oldest = self.events("name=filtered")
        for query, values in {
            "key=%22%5Cu00e9%22": [2, 0],
            "key=1": [1],
            f"after={newest['id']}": [1, 0],
            f"since={newest['time_ms'] + 1}": [],
            f"until={oldest['time_ms']}": [],
            f"since={oldest['time_ms']}&until={newest['time_ms'] + 1}": [2, 1, 0],
        }.items():
            self.assertEqual([event["value"] for event in self.events(f"name=filtered&{query}")], values, query)
        self.assertEqual(self.node.request("GET", "/v1/event-log?key=text").status, 400)
        listed = self.ctl("workflow", "events", "filtered", "--key", "\u00e9", "--since", "1h", "--limit", "1")
        self.assertEqual([event["id"] for event in listed], [newest["id"]])
        self.assertEqual(self.ctl("workflow", "events", "--until", "1h"), [])
        metric = f"clusterd_events_emitted_total {self.events('')[0]['id']}\n"
        self.assertIn(metric.encode(), self.node.request("GET", "/metrics").body)

    def test_a_key_is_found_by_its_value(self) -> None:
        self.node.post("/v1/events/keyed", {"key": {"a": 1, "b": 2}})
        key = '{"b":2,"a":1.0}'
        self.assertEqual(len(self.events(f"key={quote(key)}")), 1)
        self.assertEqual(len(self.ctl("workflow", "events", "--json-key", key)), 1)

    def test_an_instance_shows_its_events(self) -> None:
        self.node.post("/v1/declarations", {"workflows": [{"name": "Remind", "on": ["created"]}]})
        self.node.post("/v1/events/created", {"key": "r"})
        self.assertEqual(self.node.post("/v1/events/deleted", {"key": "r", "value": 5}), {"started": 0, "woken": 0})
        instance = self.events("name=created")[0]["receipts"][0]["instance"]
        worker = Worker(self.node, [{"name": "Remind", "workflow": True}])
        self.addCleanup(worker.leave)
        call = worker.next()
        self.assertGreaterEqual(call["input"]["activation"]["version"], 13)
        worker.answer(call, op("signal", 1, "clusterd:event:deleted", key="r", since_ms=0))
        self.assertEqual(worker.next()["input"]["activation"]["entries"][0]["value"], 5)
        self.assertEqual(
            [(event["name"], event["started"], event["woken"]) for event in self.events(f"instance={instance}")],
            [("deleted", 0, 1), ("created", 1, 0)],
        )
        shown = self.ctl("workflow", "show", str(instance))[0]["events"]
        self.assertEqual([(event["key"], event["role"]) for event in shown], [("r", "started"), ("r", "received")])
        listed = self.ctl("workflow", "events", "--instance", str(instance))
        self.assertEqual([event["woken"] for event in listed], [str(instance), None])

    def test_emitting_again(self) -> None:
        self.node.post("/v1/events/twice", {"key": "k", "value": 1, "types": "duration"})
        first = self.events("name=twice")[0]["id"]
        self.assertEqual(self.node.ctl("workflow", "emit", "twice", "--again", str(first)).returncode, 0)
        listed = [(event["key"], event["value"], event["types"]) for event in self.events("name=twice")]
        self.assertEqual(listed, [("k", 1, "duration")] * 2)
        for name, body, status in ("else", {}, 404), ("twice", {"value": 2}, 400), ("twice", {"again": 0}, 400):
            self.assertEqual(self.node.request("POST", f"/v1/events/{name}", {"again": first, **body}).status, status)

    def test_a_token_sees_only_what_its_role_and_patterns_allow(self) -> None:
        app = self.token("shop", "app", workflows="shop/order.*")
        self.node.ok("POST", "/v1/events/shop%2Forder.paid", {"key": "k", "value": 1}, app)
        self.node.post("/v1/events/shop%2Forders")
        self.assertEqual(self.node.request("POST", "/v1/events/shop%2Forders", None, app).status, 403)
        self.assertEqual([(e["name"], e["sender"]) for e in self.events("", app)], [("shop/order.paid", "shop")])
        seen = self.events("name=shop/order.paid", self.token("viewer", "view"))
        self.assertEqual([(event["key"], event["value"]) for event in seen], [(None, None)])

    def test_events_stay_in_their_namespace_and_go_with_it(self) -> None:
        self.assertEqual(self.node.ctl("--namespace", "team", "workflow", "emit", "inside", "1").returncode, 0)
        self.node.post("/v1/events/inside", {"value": 2})
        (event,) = self.ctl("--namespace", "team", "workflow", "events")
        self.assertEqual((event["name"], event["value"]), ("inside", "1"))
        self.assertEqual(self.node.request("POST", "/v1/events/inside", {"again": event["id"]}).status, 404)
        self.assertEqual(self.node.ctl("namespace", "delete", "team").returncode, 0)
        self.assertEqual([event["value"] for event in self.events("") if "inside" in event["name"]], [2])


if __name__ == "__main__":
    unittest.main()
