"""Requests, limits of runs and traceparents, from HTTP and clusterctl to a worker that speaks the protocol by hand.

tests/unit/coordinator/test_requests.c tests the rules of the state machine."""

import os
import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from harness import CLUSTERCTL, Node, leader_of, receive, succeeded, until
from test_code import CodeTest, Worker, op

TRACE = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
OTHER_TRACE = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"
FLOWS = """
process Trace() -> Text { exec = ["sh", "-c", "printf %s \\"$TRACEPARENT\\""]  stdout = text }
workflow Traced() -> Text { Trace() }
workflow Approve() -> Text { signal("answer") as Text }
"""


def reply(worker: Worker, *more: Any, **members: Any) -> Any:
    """Replies to the request in the next activation, and returns its outcome."""
    call = worker.next()
    entry = [entry for entry in worker.journal(call) if entry["type"] == "result"][-1]
    worker.answer(call, op("reply", request=entry["request"], **members), *more)
    return entry


class OneNode(CodeTest):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.node = cls.start("a")
        cls.node.await_ready()
        cls.node.post("/v1/definitions", FLOWS, "waits for the state machine version")

    def test_a_caller_waits_for_the_reply(self) -> None:
        worker, path = self.begin(query="?key=a/b")
        worker.turn(op("signal", 1, "add"))
        waiting = self.node.send("POST", "/v1/instances/key:a%2Fb/requests/add?wait=60s", '"lamp"')
        entry = reply(worker, op("signal", 2, "add"), value={"count": 1})
        replied = {"id": entry["request"], "instance": self.instance, "state": "replied", "value": {"count": 1}}
        self.assertEqual((entry["value"], receive(waiting).json), ("lamp", replied))

        # This wait is longer than the time for which the write and the wait are one native request.
        pending = self.node.post(f"{path}/requests/add?wait=700ms", '"dodo"')
        self.assertEqual(pending["state"], "pending")
        waiting = self.node.send("GET", f"/v1/requests/{pending['id']}?wait=60s")
        reply(worker, error="sold out", type="Stock", details=[1])
        error = {"message": "sold out", "type": "Stock", "details": [1]}
        self.assertEqual(receive(waiting).json, {**pending, "state": "refused", "error": error})
        self.assertEqual(self.node.get(f"/v1/requests/{entry['request']}"), replied)
        items = self.node.get(f"{path}/requests")["items"]
        self.assertEqual([(item["value"], item["error"]) for item in items], [({"count": 1}, None), (None, error)])
        self.assertEqual(self.node.get(f"{path}/requests?state=refused")["items"], items[1:])

    def test_a_start_is_repeated_for_what_was_not_received(self) -> None:
        name = self.declare()
        worker = self.worker(name)
        first = self.node.post(f"/v1/workflows/{name}/requests/add?key=cart", {"args": {"n": 1}, "value": 5}, "once")
        self.node.post(f"/v1/workflows/{name}/signals/add?key=cart&redeliver=true", {"value": 6})
        worker.turn(op("return"))
        self.assertEqual(worker.turn(op("signal", 1, "add")), [("start", {"n": 1})])
        reply(worker, op("signal", 2, "add"), value="ok")
        self.assertEqual(worker.turn(op("return")), [(2, 6)])
        again = self.node.post(f"/v1/workflows/{name}/requests/add?key=cart", {"args": {"n": 1}, "value": 5}, "once")
        self.assertEqual(again, {**first, "instance": first["instance"] + 1, "state": "replied", "value": "ok"})

    def test_clusterctl_prints_the_reply_or_why_there_is_none(self) -> None:
        name = self.declare()
        worker = self.worker(name)
        add = ["workflow", "request", "till", "add", "1"]
        with ThreadPoolExecutor() as pool:
            asked = pool.submit(self.node.ctl, *add, "--start", name, "--idempotency-key", "k")
            worker.turn(op("signal", 1, "add"))
            reply(worker, op("signal", 2, "add"), value=[1])
            self.assertEqual((asked.result().returncode, asked.result().stdout), (0, "[1]\n"))
            self.assertEqual(self.node.ctl(*add, "--start", name, "--idempotency-key", "k").stdout, "[1]\n")
            asked = pool.submit(self.node.ctl, *add)
            reply(worker, op("signal", 3, "add"), error="no \x1b[31mway")
            self.assertEqual(asked.result().returncode, 1)
            self.assertRegex(asked.result().stderr, "refused the request: no .*way")
            asked = pool.submit(self.node.ctl, *add)
            call = worker.next()
            late = self.node.ctl(*add, "--timeout", "2s")
            self.assertEqual(late.returncode, 4, late.stderr)
            shown = self.node.ctl("workflow", "show", "till").stdout
            self.assertRegex(shown, r"received without a reply +sent\n +\d+ +add .*\n(\n|$)")
            worker.answer(call, op("return"))
            self.assertEqual(asked.result().returncode, 1)
            self.assertIn("completed without replying", asked.result().stderr)
        metrics = self.node.request("GET", "/metrics").body.decode()
        self.assertIn('clusterd_workflow_requests_total{outcome="unanswered"} 2\n', metrics)
        for usage in (["7", "add", "--start", name], ["till", "add", "--args", "-"], ["till", ""]):
            self.assertEqual(self.node.ctl("workflow", "request", *usage).returncode, 2, usage)

    def test_bad_requests_are_refused(self) -> None:
        path = f"/v1/instances/{self.node.post('/v1/workflows/Approve/start')['id']}"
        for status, route, body in [
            (404, f"{path}/requests/other", '"x"'),
            (400, f"{path}/requests/answer", "1"),
            (400, f"{path}/requests/answer", "{"),
            (413, f"{path}/requests/answer", f'"{"x" * (1 << 20)}"'),
            (404, "/v1/instances/key:nobody/requests/answer", '"x"'),
            (400, "/v1/workflows/Approve/requests/answer", {"value": "x"}),
        ]:
            self.assertEqual(self.node.request("POST", route, body).status, status, route)
        self.assertEqual(self.node.request("GET", "/v1/requests/987654").status, 404)
        self.assertEqual(self.node.request("GET", f"{path}/requests?state=lost").status, 400)
        answer = self.node.post(f"{path}/requests/answer?wait=30s", '"yes"')
        self.assertEqual((answer["state"], answer["value"], self.end(path)), ("replied", None, ("completed", "yes")))
        self.assertEqual(self.node.request("POST", f"{path}/requests/answer", '"x"').status, 409)

    def test_scoped_tokens_reach_only_their_workflows(self) -> None:
        other = self.node.post("/v1/workflows/Approve/start?key=other")["id"]
        hidden = self.node.post("/v1/workflows/Approve/requests/answer?key=hidden", {"value": "x"})["id"]
        name = self.declare()
        app, work = (
            self.node.post("/v1/tokens", {"name": role, "role": role, "workflows": name})["token"]
            for role in ("app", "work")
        )
        headers = {"Authorization": f"Bearer {app}"}
        own = self.node.ok("POST", f"/v1/workflows/{name}/requests/add?key={name}-own", {}, headers)
        self.assertEqual(self.node.ok("GET", f"/v1/requests/{own['id']}", None, headers), own)
        self.assertEqual(len(self.node.ok("GET", f"/v1/instances/key:{name}-own/requests", None, headers)["items"]), 1)
        for status, method, route in [
            (404, "GET", f"/v1/requests/{hidden}"),
            (403, "POST", "/v1/workflows/Approve/requests/answer?key=new"),
            (403, "POST", f"/v1/workflows/{name}/requests/add?key=hidden"),
        ]:
            self.assertEqual(self.node.request(method, route, None, headers).status, status, route)
        worker = self.worker(name, token=work)
        worker.turn(
            op("ask", 1, "answer", instance=other, value="x"),
            op("send", 2, "answer", instance_key="other", value="x"),
            op("await", 3, instance_key="hidden"),
            op("ask", 4, "answer", instance_key="new", workflow="Approve", value="x"),
            op("ask", 5, "add", instance_key="hidden", workflow=name),
        )
        causes = ["not_found"] * 3 + ["error"] * 2
        self.assertEqual(worker.turn(op("return")), [(ref, "failure", causes[ref - 1]) for ref in range(1, 6)])
        self.assertEqual(self.events(f"/v1/instances/{other}"), ["start", "call"])

    def test_a_traceparent_reaches_children_steps_and_receivers(self) -> None:
        name = self.declare()
        worker = self.worker(name)
        instance = self.node.ok("POST", f"/v1/workflows/{name}/start", {}, {"traceparent": TRACE})["id"]
        self.node.ok("POST", f"/v1/instances/{instance}/signals/go", "1", {"traceparent": OTHER_TRACE})
        call = worker.next()
        self.assertEqual(call["traceparent"], TRACE)
        worker.answer(call, op("signal", 1, "go"))
        call = worker.next()
        self.assertEqual(call["input"]["activation"]["entries"][0]["traceparent"], OTHER_TRACE)
        worker.answer(call, op("start", 2, "Traced"))
        self.assertEqual(worker.turn(op("start", 3, "Traced", traceparent=OTHER_TRACE)), [(2, TRACE)])
        self.assertEqual(worker.turn(op("return")), [(3, OTHER_TRACE)])
        ignored = self.node.ok("POST", "/v1/workflows/Traced/start?wait=30s", {}, {"traceparent": "$(id)"})
        self.assertEqual(ignored["result"], "")
        command = [CLUSTERCTL, "--data-dir", str(self.node.directory), "workflow", "start", "Traced", "--wait"]
        self.assertIn(TRACE, subprocess.check_output(command, env={**os.environ, "TRACEPARENT": TRACE}, text=True))

    def test_runs_share_their_limits_across_instances(self) -> None:
        worker, path = self.begin()
        worker.turn(op("run", 1, "ask", concurrency=1, limit_by="a"))
        first = worker.next()
        path = f"/v1/instances/{self.node.post(f'/v1/workflows/{self.name}/start')['id']}"
        worker.turn(
            op("run", 1, "ask", concurrency=1, limit_by="a"),
            op("run", 2, "ask", concurrency=1, limit_by="b"),
            op("run", 3, "other", concurrency=1, limit_by="a"),
        )
        self.assertEqual({worker.next()["ref"], worker.next()["ref"]}, {2, 3})
        self.assertEqual([reason[:2] for reason in self.waiting(path)], [(1, "concurrency")])
        worker.report(first, output=1)
        self.assertEqual({tuple(worker.next()["input"]) for _ in range(2)}, {("run",), ("activation",)})

    def test_zz_every_operation_was_used(self) -> None:
        """test_api.py leaves these to this file."""
        self.assertLess({"sendRequest", "requestWithStart", "getRequest", "listRequests"}, succeeded)


class ThreeNodes(CodeTest):
    def test_replies_rates_and_traces_outlive_the_leader(self) -> None:
        nodes = self.start_three()
        nodes[0].post("/v1/definitions", FLOWS, "waits for the state machine version")
        leader = leader_of(nodes)
        self.node, other = (node for node in nodes if node is not leader)
        name = self.declare()
        worker = self.worker(name)
        instance = self.node.ok("POST", f"/v1/workflows/{name}/start", {}, {"traceparent": TRACE})["id"]
        path = f"/v1/instances/{instance}"
        worker.turn(op("run", 1, "ask", rate="1/h"), op("signal", 2, "add"), op("signal", 3, "add"))
        worker.report(worker.next(), output=1)
        worker.turn()
        first = leader.post(f"{path}/requests/add", "1", "first")
        reply(worker, value="one")
        waiting = other.send("POST", f"{path}/requests/add?wait=60s", "2")
        until(lambda: len(self.node.get(f"{path}/requests")["items"]) == 2)
        leader.kill()
        survivor: Node = leader_of([self.node, other])
        add = f"{path}/requests/add"
        self.assertEqual(survivor.post(add, "1", "first"), {**first, "state": "replied", "value": "one"})
        self.assertEqual(survivor.request("POST", add, "9", {"Idempotency-Key": "first"}).status, 409)
        reply(worker, op("run", 4, "ask", rate="1/h"), op("start", 5, "Traced"), value="two")
        self.assertEqual(receive(waiting).json["value"], "two")
        self.assertEqual(worker.turn(), [(5, TRACE)])
        self.assertEqual([reason[:2] for reason in self.waiting(path)], [(4, "rate")])


if __name__ == "__main__":
    unittest.main()
