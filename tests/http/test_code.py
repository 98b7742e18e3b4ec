"""Workflows that are functions in a worker, with a worker that speaks the protocol by hand."""

import itertools
import json
import os
import unittest
from typing import Any

from harness import Node, NodeTest, leader_of, succeeded, until

names = (f"W{number}" for number in itertools.count())


class Worker:
    """Polls only when the test asks for something."""

    def __init__(self, node: Node, processes: list[Any], concurrency: int = 4, token: str | None = None) -> None:
        self.node, self.processes, self.concurrency = node, processes, concurrency
        self.headers = {"Authorization": f"Bearer {token}"} if token else {}
        self.id = os.urandom(8).hex()
        self.held: set[str] = set()
        self.calls: list[Any] = []
        self.responses: list[Any] = []
        self.answers = 0

    def poll(self, wait: str = "0s", **members: Any) -> None:
        body = {"worker": self.id, "processes": self.processes, "concurrency": self.concurrency, "wait": wait}
        response = self.node.ok("POST", "/v1/workers/poll", {**body, "held": list(self.held), **members}, self.headers)
        self.responses.append(response)
        self.calls += [call for call in response["calls"] if call["call"] not in self.held]
        self.held |= {call["call"] for call in response["calls"]}
        self.held -= {*response["taken"], *response["cancel"]}

    def told(self, member: str) -> list[Any]:
        def items() -> list[Any]:
            return [item for response in self.responses for item in response.get(member, [])]

        until(lambda: items() or self.poll("1s"))
        return items()

    def next(self) -> Any:
        until(lambda: self.calls or self.poll("1s"))
        return self.calls.pop(0)

    def report(self, call: Any, **result: Any) -> None:
        self.poll(results=[{"call": call["call"], **result}])
        until(lambda: call["call"] not in self.held or self.poll("1s"))

    def answer(self, call: Any, *commands: Any, **members: Any) -> None:
        self.answers += 1
        self.report(call, output={"token": f"{self.id}-{self.answers}", "commands": commands, **members})

    def turn(self, *commands: Any) -> list[Any]:
        """Answers the next activation, and returns its outcomes."""
        call = self.next()
        activation = call["input"]["activation"]
        entries = activation.get("entries") or [
            entry for entry in self.journal(call) if activation["after"] < entry["seq"] <= activation["until"]
        ]
        self.answer(call, *commands)
        return brief([entry for entry in entries if entry["type"] != "operation"])

    def journal(self, call: Any) -> list[Any]:
        entries: list[Any] = []
        page = {"next": 0, "more": True}
        while page["more"]:
            path = f"/v1/workers/journal?worker={self.id}&call={call['call']}&after={page['next']}"
            page = self.node.ok("GET", path, None, self.headers)
            entries += page["entries"]  # type: ignore[arg-type]
        return entries

    def leave(self) -> None:
        self.poll(leave=True)


def brief(entries: list[Any]) -> list[Any]:
    forms = {
        "start": lambda entry: ("start", entry["args"]),
        "result": lambda entry: (entry["ref"], entry["value"]),
        "failure": lambda entry: (entry["ref"], "failure", entry["error"]["cause"]),
        "operation": lambda entry: (entry["op"], entry["ref"], entry["name"]),
        "cancel": lambda entry: "cancel",
    }
    return [forms[entry["type"]](entry) for entry in entries]


def op(kind: str, ref: int | None = None, name: str | None = None, **members: Any) -> Any:
    return {"op": kind, **({"ref": ref} if ref else {}), **({"name": name} if name else {}), **members}


class CodeTest(NodeTest):
    node: Node

    def declare(self, **members: Any) -> str:
        name = next(names)
        self.node.post("/v1/declarations", {"workflows": [{"name": name, **members}]})
        return name

    def worker(self, name: str, *more: Any, **options: Any) -> Worker:
        worker = Worker(self.node, [{"name": name, "workflow": True}, *more], **options)
        self.addCleanup(lambda: worker.node.process.poll() is None and worker.leave())
        return worker

    def begin(self, *more: Any, query: str = "", **options: Any) -> tuple[Worker, str]:
        """Starts an instance of a new workflow. Returns a worker for it, and its path."""
        self.name = self.declare()
        self.instance = self.node.post(f"/v1/workflows/{self.name}/start{query}", {"n": 1})["id"]
        return self.worker(self.name, *more, **options), f"/v1/instances/{self.instance}"

    def end(self, path: str) -> Any:
        instance = self.node.get(f"{path}?wait=30s")
        return instance["state"], instance["result"] if instance["error"] is None else instance["error"]

    def waiting(self, path: str) -> list[Any]:
        return [(call["ref"], call["reason"], call["message"]) for call in self.node.get(f"{path}/waiting")["calls"]]

    def events(self, path: str) -> list[str]:
        return [event["kind"] for event in self.node.get(f"{path}/history")["items"]]


class OneNode(CodeTest):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.node = cls.start("n")
        cls.node.await_ready()

    def test_runs_that_end_within_an_answer_are_in_the_metrics(self) -> None:
        def counts() -> list[float]:
            lines = self.node.request("GET", "/metrics").body.decode().splitlines()
            prefixes = ("clusterd_call_attempts_total{", "clusterd_call_duration_seconds_count")
            return [float(line.split()[-1]) for line in lines if line.startswith(prefixes)]

        worker, path = self.begin()
        before = counts()
        worker.turn(
            op("run", 1, "a", output=1),
            op("run", 2, "b", output=2),
            op("run", 3, "c", error="no", retry=False),
            op("run", 4, "d", error="slow", timed_out=True, retry=False),
            op("run", 5, "e", output="x" * (2 << 20)),
            op("return"),
        )
        self.end(path)
        self.assertEqual([now - then for now, then in zip(counts(), before)], [2, 1, 1, 1, 5])

    def test_show_prints_a_traceback_on_its_own_lines(self) -> None:
        worker, path = self.begin()
        worker.turn(op("fail", error="no", type="Oops", traceback="first\n  second\x1b\n"))
        self.end(path)
        shown = self.node.ctl("workflow", "show", str(self.instance)).stdout
        self.assertRegex(shown, r"\nerror +Oops: no\n")
        self.assertIn("\n\n  first\n    second\ufffd\n\n", shown)

    def test_an_instance_that_has_begun_does_not_wait_for_a_burst_of_starts(self) -> None:
        worker, path = self.begin()
        worker.turn(op("signal", 1, "go"))
        worker.leave()
        for _ in range(10):
            self.node.post(f"/v1/workflows/{self.name}/start", {})
        self.node.post(f"{path}/signals/go", "1")
        worker = self.worker(self.name)
        self.assertIn(self.instance, [worker.next()["instance"] for _ in range(2)])

    def test_declaring(self) -> None:
        order = {"record": [{"name": "id", "type": "text"}, {"name": "n", "type": "number", "default": 1}]}
        first = {"name": "Charge", "parameters": [{"name": "in", "type": order}], "settings": {"rate": "9/s"}}
        second = {**first, "settings": {"retries": 7}}
        versions = [self.node.post("/v1/declarations", {"steps": [s]})["processes"][0] for s in (first, second, first)]
        self.assertEqual([(v["version"], v["is_new"]) for v in versions], [(1, True), (2, True), (1, False)])
        self.assertEqual(versions[0]["signature"], "(in: {id: Text, n: Number = 1}) -> Json")
        self.assertIn("retries = 7", self.node.get("/v1/definitions/Charge")["source"])
        self.node.post("/v1/definitions", "process Flow(x: Text) -> Text")
        for step, detail in [
            ({"name": "Flow"}, "of a .flow file"),
            ({"name": "lower"}, "not a valid name"),
            ({"name": "S", "parameters": [{"name": "x", "type": "int"}]}, "is not a type"),
            ({"name": "S", "parameters": [{"name": "x", "type": "text", "default": 1}]}, "its default"),
            ({"name": "S", "settings": {"rate": "fast"}}, "rate must be"),
            ({"name": "S", "parameters": [], "settings": {"limit_by": "x"}}, "limit_by must be"),
            ({"name": "S", "settings": {"retry": 1}}, 'unknown member "retry"'),
        ]:
            response = self.node.request("POST", "/v1/declarations", {"steps": [{"name": "Fine"}, step]})
            self.assertEqual(response.status, 400)
            self.assertIn(detail, response.json["detail"])
        self.assertEqual(self.node.request("GET", "/v1/definitions/Fine").status, 404)

    def test_a_flow_file_cannot_call_or_draw_a_function(self) -> None:
        name = self.declare(parameters=[{"name": "x", "type": {"optional": "text"}, "default": None}])
        response = self.node.request("POST", "/v1/definitions", f"workflow Outer() -> Json {{ {name}() }}")
        self.assertIn("is a function in a worker", response.json["detail"])
        self.assertEqual(self.node.request("GET", f"/v1/definitions/{name}/graph").status, 400)
        self.assertIn("has no term", self.node.ctl("process", "show", name, "--term").stderr)
        self.assertEqual(self.node.request("POST", f"/v1/workflows/{name}/start", {"x": 1}).problem[1], "type_mismatch")

    def test_a_quick_run_costs_one_log_entry(self) -> None:
        worker, path = self.begin()
        self.assertEqual(worker.turn(op("run", 1, "a", output=0)), [("start", {"n": 1})])
        index = "SELECT value FROM meta WHERE key = 'applied_index'"
        before = self.node.sql(index)[0][0]
        for ref in range(1, 21):
            self.assertEqual(worker.turn(op("run", ref + 1, "a", output=ref)), [(ref, ref - 1)])
        self.assertLess(self.node.sql(index)[0][0] - before, 30)
        worker.turn(op("publish", name="progress", value=[1]), op("return", value={"done": True}))
        self.assertEqual(self.end(path), ("completed", {"done": True}))
        calls = self.node.get(f"{path}/calls")["items"]
        self.assertEqual([(c["ref"], c["kind"], c["state"]) for c in calls], [(n, "run", "done") for n in range(1, 22)])
        self.assertEqual(
            [(v["name"], v["value"]) for v in self.node.get(f"{path}/published")["items"]], [("progress", [1])]
        )
        self.assertEqual(
            brief(self.node.get(f"{path}/journal")["entries"])[:3], [("start", {"n": 1}), ("run", 1, "a"), (1, 0)]
        )
        self.assertEqual(self.node.sql(f"SELECT count(*) FROM pi_checkpoint WHERE instance = {self.instance}"), [[0]])

    def test_slow_runs_stay_with_their_worker_and_hold_up_nothing(self) -> None:
        worker, path = self.begin(concurrency=1)
        call = worker.next()
        other = self.worker(self.name)
        other.poll()
        worker.answer(call, op("run", 1, "a", started=True), op("run", 2, "b", started=True), op("sleep", 3, ms=1))
        runs = [worker.next(), worker.next()]
        self.assertEqual(
            [(run["ref"], run["input"]) for run in runs], [(1, {"run": {"name": "a"}}), (2, {"run": {"name": "b"}})]
        )
        self.assertEqual(worker.turn(), [(3, None)])
        until(lambda: [c["state"] for c in self.node.get(f"{path}/calls")["items"]] == ["running", "running", "done"])
        worker.poll(logs=[{"call": runs[0]["call"], "text": "halfway\n"}])
        self.assertEqual([(i["ref"], i["text"]) for i in self.node.get(f"{path}/logs")["items"]], [(1, "halfway\n")])
        other.poll()
        self.assertEqual(other.calls, [])

    def test_lines_that_a_result_has_overtaken_are_logged(self) -> None:
        worker, path = self.begin()
        worker.answer(worker.next(), op("run", 1, "a"))
        run = worker.next()
        worker.report(run, output=1)
        worker.answer(worker.next(), op("return", value=1))
        self.end(path)
        worker.poll(logs=[{"call": run["call"], "text": "late\n"}, {"call": "999-1-1-0", "text": "unknown\n"}])
        self.assertEqual([(i["ref"], i["text"]) for i in self.node.get(f"{path}/logs")["items"]], [(1, "late\n")])

    def test_failures_are_retried_and_then_raised(self) -> None:
        worker, path = self.begin()
        worker.turn(op("run", 1, "a", error="'k'", type="KeyError", traceback="first", retries=1, backoff_ms=1))
        run = worker.next()
        self.assertEqual(run["attempt"], 2)
        worker.report(run, error="other code", type="Mismatch")
        worker.report(worker.next(), error="'k'", type="KeyError", traceback="second")
        call = worker.next()
        error = {"cause": "error", "message": "'k'", "type": "KeyError", "traceback": "second"}
        self.assertEqual(call["input"]["activation"]["entries"][0]["error"], error)
        self.assertEqual(worker.journal(call)[-1], call["input"]["activation"]["entries"][0])
        worker.answer(call, op("fail", error="a failed", type="StepError", traceback="third", settled=1))
        self.assertEqual(self.end(path), ("failed", "StepError: a failed\nthird"))
        self.assertEqual(
            [i["text"] for i in self.node.get(f"{path}/logs")["items"]], ["first\n", "second\n", "third\n"]
        )

    def test_retry_repeats_no_result(self) -> None:
        worker, path = self.begin()
        worker.turn(op("run", 1, "a", output=1), op("signal", 2, "s"), op("run", 3, "b", error="no", retry=False))
        worker.turn(op("cancel", 2), op("fail", error="no", settled=1))
        self.assertEqual(self.end(path)[0], "failed")
        self.node.post(f"{path}/retry")
        run, call = sorted([worker.next(), worker.next()], key=lambda call: call["ref"])
        self.assertEqual(run["ref"], 3)
        self.assertEqual(call["input"]["activation"].keys(), {"after", "until", "marks", "version", "retried"})
        self.assertEqual(
            brief(worker.journal(call)),
            [("start", {"n": 1}), ("run", 1, "a"), ("signal", 2, "s"), ("run", 3, "b"), (1, 1)],
        )
        worker.report(run, output=3)
        self.node.post(f"{path}/signals/s", "2")
        worker.answer(call)
        self.assertEqual(worker.turn(), [(3, 3)])
        self.assertEqual(worker.turn(op("fail", error="x", compensated=True)), [(2, 2)])
        self.assertIn("may have undone its work", self.node.request("POST", f"{path}/retry").json["detail"])
        self.assertIn("because it has failed", self.node.request("POST", f"{path}/signals/s", "3").json["detail"])

    def test_calls_of_steps(self) -> None:
        old = {"name": "Mail", "parameters": [{"name": "to", "type": "text"}], "result": "text"}
        new = {**old, "parameters": [{"name": "to", "type": "text"}, {"name": "lang", "type": "text"}]}
        for step in (old, new):
            self.node.post("/v1/declarations", {"steps": [step]})
        worker, path = self.begin({"name": "Mail", "parameters": old["parameters"]})
        arguments = [{"to": "a"}, {"to": "a", "lang": "en"}, {"to": 1}]
        worker.turn(*(op("call", n + 1, "Mail", args=a) for n, a in enumerate(arguments)), op("call", 4, "Nothing"))
        step = worker.next()
        self.assertEqual((step["version"], step["input"]), (1, {"to": "a"}))
        self.assertEqual(worker.turn(), [(3, "failure", "type"), (4, "failure", "not_found")])
        worker.report(step, output="sent")
        self.assertEqual(worker.turn(), [(1, "sent")])
        self.assertEqual(self.waiting(path), [(2, "no_worker", "no worker serves Mail")])
        self.assertIn("does not fit the newest version", worker.told("warnings")[0]["message"])

    def test_a_cancelled_wait_consumes_no_signal(self) -> None:
        worker, path = self.begin()
        worker.turn(op("signal", 1, "s", key=7), op("signal", 2, "never", timeout_ms=1))
        call = worker.next()
        for value in ("1", "2"):
            self.node.post(f"{path}/signals/s?key=7", value)
        worker.answer(call, op("cancel", 1), op("signal", 3, "s", key=7), op("signal", 4, "s", key=7))
        self.assertEqual(brief(call["input"]["activation"]["entries"]), [(2, "failure", "timeout")])
        journal = self.node.get(f"{path}/journal")["entries"]
        self.assertTrue(journal[1]["cancelled"])
        self.assertEqual([worker.turn(), worker.turn()], [[(3, 1)], [(4, 2)]])

    def test_by_key_and_idempotent_signals(self) -> None:
        worker, path = self.begin(query="?key=a%2Fb")
        for _ in range(2):
            self.node.post("/v1/instances/key:a%2Fb/signals/s", "1", key="once")
        self.assertEqual(self.events("/v1/instances/key:a%2Fb"), ["start", "signal"])
        self.assertEqual(self.node.request("GET", "/v1/instances/key:none").status, 404)

    def test_cancellation_follows_a_running_run(self) -> None:
        worker, path = self.begin()
        worker.turn(op("run", 1, "a", started=True), op("signal", 2, "s"))
        run = worker.next()
        self.node.post(f"{path}/cancel")
        self.node.post(f"{path}/signals/s", "2")
        self.assertEqual(self.node.get(path)["phase"], "cancelling")
        worker.report(run, output=1)
        self.assertEqual(worker.turn(op("run", 3, "undo", output=None)), [(1, 1), "cancel"])
        self.node.post(f"{path}/cancel")
        self.assertEqual(worker.turn(op("cancelled")), [(2, 2), (3, None)])
        self.assertEqual(self.end(path), ("cancelled", "cancelled"))

    def test_children(self) -> None:
        self.node.post("/v1/definitions", 'workflow Echo() -> Json { signal("go") }  workflow Now() -> Number { 5 }')
        worker, path = self.begin()
        worker.turn(*(op("start", n, "Echo", detached=n == 4) for n in (1, 2, 3, 4)), op("start", 5, "Now", key="now"))
        outcomes = worker.turn(
            op("send", 6, "go", child=1, value="hi"),
            op("stop", 7, child=2),
            op("identify", 8, child=3),
            op("start", 9, "Now", key="now"),
            op("send", 10, "wrong", child=3),
        )
        self.assertEqual(outcomes, [(5, 5)])
        children = range(self.instance + 1, self.instance + 6)
        self.assertCountEqual(
            worker.turn() + worker.turn(op("publish", name="n", value=[1]), op("return")),
            [
                (1, "hi"),
                (2, "failure", "cancelled"),
                (6, None),
                (7, None),
                (8, children[2]),
                (9, 5),
                (10, "failure", "not_found"),
            ],
        )
        listed = self.node.get(f"/v1/instances?parent={self.instance}")["items"][::-1]
        states = ["completed", "cancelled", "cancelled", "running", "completed"]
        self.assertEqual(
            [(c["id"], c["state"], c["parent"]) for c in listed],
            [(n, s, self.instance) for n, s in zip(children, states)],
        )
        [shown] = json.loads(self.node.ctl("workflow", "show", str(self.instance), "-o", "json").stdout)
        self.assertEqual([child["id"] for child in shown["children"]], [*children, children[4]])
        self.assertEqual(shown["published"], {"n": [1]})
        self.assertRegex(self.node.ctl("workflow", "show", str(children[0])).stdout, f"(?i)parent +{self.instance}")

    def test_retry_retries_a_failed_child(self) -> None:
        worker, path = self.begin()
        worker.turn(op("start", 1, self.name, args={"n": 2}))
        self.assertEqual(worker.turn(op("fail", error="bug")), [("start", {"n": 2})])
        self.assertEqual(worker.turn(op("fail", error="child", settled=1)), [(1, "failure", "error")])
        self.node.post(f"{path}/retry")
        child, parent = sorted([worker.next(), worker.next()], key=lambda call: -call["instance"])
        self.assertEqual(child["instance"], self.instance + 1)
        worker.answer(parent)
        worker.answer(child, op("return", value=2))
        self.assertEqual(worker.turn(op("return")), [(1, 2)])

    def test_restart_keeps_signals_and_references(self) -> None:
        worker, path = self.begin()
        self.node.post(f"{path}/signals/s", "1")
        worker.turn(op("sleep", 1, ms=10**7), op("restart", args={"n": 2}))
        call = worker.next()
        self.assertEqual(worker.journal(call), call["input"]["activation"]["entries"])
        start = call["input"]["activation"]["entries"][0]
        self.assertEqual((start["args"], start["first_ref"]), ({"n": 2}, 3))
        worker.answer(call, op("signal", 3, "s"))
        self.assertEqual(worker.turn(op("return")), [(3, 1)])

    def test_a_mismatch_waits_for_another_worker(self) -> None:
        worker, path = self.begin()
        worker.report(worker.next(), output={"blocked": {"reason": "mismatch", "message": "at 1"}})
        self.assertEqual(self.waiting(path), [(0, "mismatch", "at 1")])
        self.assertRegex(self.node.ctl("workflow", "show", str(self.instance)).stdout, "(?i)waiting +mismatch: at 1")
        other = self.worker(self.name)

        def refuse_until_offered_elsewhere() -> Any:
            worker.poll()
            while worker.calls:
                worker.report(worker.next(), output={"blocked": {"reason": "mismatch", "message": "at 1"}})
            other.poll()
            return other.calls

        until(refuse_until_offered_elsewhere)
        other.turn(op("return", value=1))
        self.assertEqual(self.events(path), ["start", "blocked", "result"])

    def test_a_worker_whose_connection_closes_gets_nothing_new(self) -> None:
        worker, path = self.begin()
        worker.turn(op("signal", 1, "s"))
        worker.concurrency = 5
        worker.poll(host=self.name, pid=1)  # The harness closes the connection after the response.
        until(
            lambda: [w["concurrency"] for w in self.node.get("/v1/workers")["items"] if w["host"] == self.name] != [5]
        )
        other = self.worker(self.name)
        other.poll()
        self.node.post(f"{path}/signals/s", "1")
        self.assertEqual(other.turn(op("return")), [(1, 1)])
        self.assertEqual(self.events(path), ["start", "call", "signal", "return", "result"])

    def test_the_third_loss_parks_an_instance(self) -> None:
        worker, path = self.begin()
        for _ in range(3):
            worker.next()
            worker.leave()
            worker = self.worker(self.name)
        until(lambda: worker.poll() or any("may never yield" in reason[2] for reason in self.waiting(path)))
        self.assertEqual(worker.calls, [])
        self.node.post(f"{path}/retry")
        worker.turn(op("return", value=1))
        self.assertEqual(self.end(path), ("completed", 1))

    def test_invalid_answers_change_nothing(self) -> None:
        worker, path = self.begin()
        first = op("run", 1, "a", output=1)
        for output, message in [
            (7, "expected an object"),
            ({"commands": [first, op("fly", 2)]}, 'command 2: unknown op "fly"'),
            ({"commands": [first, first]}, "ref must be 2, not 1"),
            ({"commands": [op("return"), first]}, "return must be the last"),
            ({"commands": [first, op("cancel", 2)]}, "operation 2 has not been issued"),
            ({"commands": [op("sleep", 1, ms=-1)]}, "ms must be an integer"),
            ({"commands": [op("run", 1, "a", output=1, started=True)]}, "only one of"),
            ({"commands": [op("changed", n + 1, "c") for n in range(2001)]}, "send at most 2000"),
            ({"commands": [], "token": '"'}, "token must have"),
        ]:
            worker.report(worker.next(), output=output)
            [(_, reason, text)] = self.waiting(path)
            self.assertEqual(reason, "invalid")
            self.assertIn(message, text)
            self.node.post(f"{path}/retry")
        self.assertEqual(self.node.get(f"{path}/calls")["items"], [])
        worker.turn(op("return", value=1))
        self.assertEqual(self.end(path), ("completed", 1))

    def test_only_the_first_answer_counts(self) -> None:
        worker, path = self.begin()
        call = worker.next()
        answers = [{"call": call["call"], "output": {"commands": [op("run", 1, "a", output=n)]}} for n in (1, 2)]
        worker.poll(results=answers)
        following = worker.next()
        worker.held.add(call["call"])
        worker.answer(call, op("return", value="late"))
        self.assertEqual(brief(worker.journal(following))[1:], [("run", 1, "a"), (1, 1)])
        worker.answer(following, op("return", value="first"))
        self.assertEqual(self.end(path), ("completed", "first"))

    def test_value_max_applies_to_each_value(self) -> None:
        worker, path = self.begin()
        large = "x" * 900_000
        worker.turn(*(op("run", n, "a", output=large) for n in (1, 2, 3, 4)), op("run", 5, "a", output=large * 2))
        outcomes = worker.turn(op("return", value=large * 2))
        self.assertTrue(outcomes == [(1, large), (2, large), (3, large), (4, large), (5, "failure", "limit")])
        self.assertIn("the result: 1800002 bytes", self.end(path)[1])

    def test_a_slow_run_with_too_large_a_result_is_not_retried_either(self) -> None:
        worker, _ = self.begin()
        worker.turn(op("run", 1, "a", started=True, backoff_ms=1))
        worker.report(worker.next(), output="x" * 1_800_000)
        self.assertEqual(worker.turn(op("return")), [(1, "failure", "limit")])

    def test_after_a_partial_answer_the_entries_have_the_new_outcomes_but_not_the_start(self) -> None:
        worker, _ = self.begin()
        worker.answer(worker.next(), op("run", 1, "a", output=5), more=True)
        call = worker.next()
        self.assertEqual(brief(call["input"]["activation"]["entries"]), [(1, 5)])
        self.assertEqual(brief(worker.journal(call)), [("start", {"n": 1}), ("run", 1, "a"), (1, 5)])
        worker.answer(call, op("run", 2, "b", output=6))
        self.assertEqual(worker.turn(op("return")), [(2, 6)])

    def test_the_limit_of_a_journal(self) -> None:
        worker, path = self.begin()
        for first in range(1, 100_001, 2000):
            worker.answer(worker.next(), *(op("changed", first + n, "c") for n in range(2000)), more=True)
        self.assertEqual(self.node.get(path)["state"], "running")
        worker.answer(worker.next(), op("sleep", 100_001, ms=1))
        self.assertIn("the journal is full", self.end(path)[1])
        warnings = f"SELECT count(*) FROM pi_history WHERE instance = {self.instance} AND kind = 'journal_warning'"
        self.assertEqual(self.node.sql(warnings), [[1]])

    def test_the_role_work(self) -> None:
        token = self.node.post("/v1/tokens", {"name": "worker", "role": "work"})["token"]
        worker, path = self.begin(token=token)
        call = worker.next()
        self.assertEqual(len(worker.journal(call)), 1)
        for method, target in [
            ("POST", "/v1/declarations"),
            ("GET", f"{path}/journal"),
            ("GET", f"/v1/workers/journal?worker=another&call={call['call']}"),
        ]:
            self.assertEqual(self.node.request(method, target, None, worker.headers).status, 403)

    def test_workers_are_warned_pinned_and_listed(self) -> None:
        self.node.post("/v1/definitions", "process Resize(a: Text) -> Text")
        worker = Worker(self.node, ["Resise", {"name": "Resize", "signature": ""}])
        self.addCleanup(worker.leave)
        worker.poll(host="web-3")
        self.assertEqual(worker.told("signatures"), [{"process": "Resize", "signature": "(a: Text) -> Text"}])
        self.assertIn("did you mean Resize?", worker.told("warnings")[0]["message"])
        worker.responses.clear()
        self.node.post("/v1/definitions", "process Resize(b: Text) -> Text  process Resise() -> Text")
        self.assertEqual([warning["process"] for warning in worker.told("warnings")], ["Resize"])
        [listed] = [item for item in self.node.get("/v1/workers")["items"] if item["host"] == "web-3"]
        self.assertEqual(
            [listed[k] for k in ("node", "pid", "processes", "running")], ["n", None, ["Resise", "Resize"], 0]
        )
        self.assertRegex(self.node.ctl("worker", "list").stdout, r"web-3 .* 0/4 +0 +Resise, Resize")
        self.assertIn(listed, json.loads(self.node.ctl("worker", "list", "-o", "json").stdout))

    def test_a_pause_holds_everything_but_a_run_that_has_started(self) -> None:
        worker, path = self.begin()
        call = worker.next()
        self.node.post(f"{path}/pause")
        worker.answer(call, op("run", 1, "a", started=True, backoff_ms=1), op("run", 2, "b", output=2))
        worker.report(worker.next(), error="once")
        until(lambda: sorted(reason[:2] for reason in self.waiting(path)) == [(0, "paused"), (1, "paused")])
        self.node.post(f"{path}/terminate")
        self.assertEqual((self.end(path), worker.calls), (("cancelled", "terminated"), []))

    def test_zz_every_operation_was_used(self) -> None:
        """test_api.py leaves these to this file."""
        self.assertLess({"declare", "listPublished", "readJournal", "readJournalOfCall", "listWorkers"}, succeeded)


class Recovery(CodeTest):
    def test_a_restart_and_retention_keep_the_journal(self) -> None:
        self.node = self.start("alone")
        self.node.await_ready()
        worker, path = self.begin()
        worker.turn(op("run", 1, "old", output=1), op("restart"))
        worker.turn(
            op("run", 3, "a", output=3), op("signal", 4, "s"), op("start", 5, self.name), op("publish", name="p")
        )
        self.assertEqual(self.node.ctl("setting", "set", "retention", "1s").returncode, 0)
        until(lambda: self.events(path)[:2] == ["start", "restarted"], 60)
        self.node.kill()
        (self.node.directory / "http-endpoint").unlink()
        self.node = self.start("alone")
        self.node.await_ready()
        worker = self.worker(self.name)
        parent, child = sorted([worker.next(), worker.next()], key=lambda call: call["instance"])
        self.assertEqual(
            brief(worker.journal(parent)),
            [("start", {}), ("run", 3, "a"), ("signal", 4, "s"), ("start", 5, self.name), (3, 3)],
        )
        worker.answer(child, op("return", value=5))
        self.node.post(f"{path}/signals/s", "4")
        worker.answer(parent)
        self.assertEqual([worker.turn(), worker.turn(op("return"))], [[(5, 5)], [(4, 4)]])
        tables = ["pi_instance", "pi_call", "pi_checkpoint", "instance_parent", "published"]
        until(lambda: not any(self.node.sql(f"SELECT 1 FROM {table}") for table in tables), 60)

    def test_a_checkpoint_lists_few_of_many_open_calls_and_a_restart_finds_all(self) -> None:
        self.node = self.start("wide")
        self.node.await_ready()
        worker, path = self.begin()
        worker.turn(*(op("signal", ref, f"s{ref}") for ref in range(1, 1501)), op("cancel", 1200))
        listed = "SELECT json_array_length(open_refs) AS n FROM pi_checkpoint"
        self.assertIn("1000", str(until(lambda: self.node.sql(listed))))
        self.node.process.terminate()
        self.node.process.wait()
        (self.node.directory / "http-endpoint").unlink()
        self.node = self.start("wide")
        self.node.await_ready()
        refs = [1, 1000, 1001, 1002, 1500]
        for ref in 1200, *refs:
            self.node.post(f"{path}/signals/s{ref}", str(ref))
        worker = self.worker(self.name)
        self.assertEqual([worker.turn() for _ in refs], [[(ref, ref)] for ref in refs])

    def test_the_leader_dies(self) -> None:
        nodes = self.start_three()
        leader = leader_of(nodes)
        self.node = next(node for node in nodes if node is not leader)
        worker, path = self.begin()
        worker.turn(op("run", 1, "a", started=True), op("run", 2, "b", output=2))
        run, call = worker.next(), worker.next()
        leader.kill()
        worker.answer(call, op("sleep", 3, ms=1))
        self.assertEqual(worker.turn(), [(3, None)])
        worker.report(run, output=1)
        self.assertEqual(worker.turn(op("return", value=0)), [(1, 1)])
        self.assertEqual(self.end(path), ("completed", 0))


if __name__ == "__main__":
    unittest.main()
