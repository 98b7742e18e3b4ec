"""Labels, the filter, bulk actions, forks, queue limits and activity, over HTTP and in clusterctl."""

import itertools
import json
import re
import unittest
from typing import Any
from urllib.parse import urlencode

from harness import Node, NodeTest, succeeded, until

SOURCE = """
process Unserved() -> () {}
process Exists(path: Text, flag: Text = "-e") -> () { exec = ["test", flag, path]  retries = 0 }
workflow Broken(why: Text) -> () { fail why }
workflow Waits() -> Text { signal("go") as Text }
workflow Twice() -> Text { first = signal("go") as Text  (signal("go") as Text) after first }
workflow Stalls() -> () { Unserved() }
workflow Naps() -> () { sleep(1h) }
"""


def query(**parameters: Any) -> str:
    return urlencode({k: json.dumps(v) if isinstance(v, dict) else v for k, v in parameters.items() if v is not None})


class Many(NodeTest):
    """Each test marks its instances with a label of its own."""

    node: Node

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.node = cls.start("a")
        cls.node.await_ready()
        (cls.root / "many.flow").write_text(SOURCE)
        registered = cls.node.ctl("process", "register", str(cls.root / "many.flow"))
        assert registered.returncode == 0, registered.stderr

    def setUp(self) -> None:
        self.own = {"test": self._testMethodName}
        self.label = f"--label=test={self._testMethodName}"

    def begin(self, name: str, args: Any = None, labels: Any = None, **options: Any) -> int:
        path = f"/v1/workflows/{name}/start?{query(labels={**self.own, **(labels or {})}, **options)}"
        return int(self.node.post(path, args or {})["id"])

    def ids(self, **filters: Any) -> list[int]:
        """Lists with both HTTP and clusterctl, which must agree. Returns the oldest first."""
        labels = {**self.own, **filters.pop("labels", {})}
        items = self.node.get(f"/v1/instances?{query(labels=labels, **filters)}")["items"]
        options = [f"--label={name}={value}" for name, value in labels.items()]
        options += [f"--{name.replace('_', '-')}={value}" for name, value in filters.items()]
        rows = json.loads(self.ctl("workflow", "list", "-o", "json", *options))
        self.assertEqual([(row["id"], row["labels"]) for row in rows], [(one["id"], one["labels"]) for one in items])
        return [item["id"] for item in reversed(items)]

    def ctl(self, *words: str) -> str:
        result = self.node.ctl(*words)
        self.assertEqual(result.returncode, 0, result.stderr)
        return result.stdout

    def bulk(self, action: str, body: Any = None, key: str | None = None, **filters: Any) -> Any:
        """Follows the pages, which end early on a slow machine. With `limit` it stops after the first."""
        page = self.node.post(f"/v1/bulk/{action}?{query(labels=self.own, **filters)}", body, key)
        if page["next"] is None or "limit" in filters:
            return page
        rest = self.bulk(action, body, key, **{**filters, "after": page["next"]})
        return {**rest, **{name: page[name] + rest[name] for name in ("done", "skipped", "refused")}}

    def test_filters(self) -> None:
        broken = [self.begin("Broken", {"why": why}) for why in ("order 17 [lost]?", "order 230 [lost]?", "HTTP 503")]
        waits = self.begin("Waits", labels={"customer": "é 47&11"})
        stalls, naps, later = self.begin("Stalls"), self.begin("Naps"), self.begin("Naps", delay="1h")
        self.assertEqual(self.ids(labels={"customer": "é 47&11"}), [waits])
        self.assertEqual(self.ids(error="order * [lost]?"), broken[:2])
        self.assertEqual(self.ids(error="HTTP 50?"), [])
        for reason, found in {"signal": waits, "signal:go": waits, "sleep": naps, "delayed": later}.items():
            self.assertEqual(self.ids(waiting=reason), [found])
        self.assertEqual(self.ids(waiting="no_worker"), [stalls])
        self.assertEqual(self.ids(waiting="rate"), [])
        counts = self.node.get(f"/v1/instance-counts?{query(labels=self.own, state='failed', by='error')}")
        self.assertEqual((counts["count"], [group["count"] for group in counts["groups"]]), (3, [2, 1]))
        self.assertEqual([self.ids(error=group["value"]) for group in counts["groups"]], [broken[:2], broken[2:]])
        self.assertIn("HTTP 503", counts["groups"][1]["value"])
        self.assertEqual(self.ctl("workflow", "count", self.label), "7\n")
        by_state = json.loads(self.ctl("workflow", "count", self.label, "--by=state", "-o", "json"))
        self.assertEqual(by_state, [{"count": 4, "state": "running"}, {"count": 3, "state": "failed"}])

    def test_a_bulk_action_goes_in_pages_and_can_be_repeated(self) -> None:
        old = [self.begin("Broken", {"why": "down"}) for _ in range(5)]
        first = self.bulk("fork", limit=1)
        self.assertEqual([one["id"] for one in first["done"]], old[:1])
        rest = self.bulk("fork", after=first["next"])
        self.assertEqual(([one["id"] for one in rest["done"]], rest["next"]), (old[1:], None))
        forks = [one["fork"] for one in first["done"] + rest["done"]]
        self.assertEqual(self.ids(forked_from=old[0]), forks[:1])
        counted = self.node.get(f"/v1/instance-counts?{query(labels=self.own, action='fork')}")
        self.assertEqual(counted["count"], 5)
        again = self.node.ctl("workflow", "fork", "--all", self.label)
        self.assertEqual([int(line.split()[0]) for line in again.stdout.splitlines()], forks)
        self.assertRegex(again.stderr, r"(?s)^5 failed workflows to fork\n.*forked 5 of 5 failed workflows\n$")
        self.assertEqual(len(self.bulk("retry")["refused"]), 15)
        self.assertEqual(self.node.ctl("workflow", "retry", "--all", self.label).returncode, 1)
        self.assertEqual(len(self.bulk("delete", after=counted["cursor"])["done"]), 10)
        self.assertEqual(len(self.bulk("delete", key="one key for all")["done"]), 5)
        self.assertEqual(self.ids(), [])

    def test_each_action_takes_those_that_need_it(self) -> None:
        finished = self.begin("Broken", {"why": "down"})
        running = [self.begin("Twice") for _ in range(3)]
        self.node.post(f"/v1/instances/{running[0]}/pause")
        self.assertEqual(self.ctl("workflow", "pause", "--all", self.label).split(), [str(n) for n in running[1:]])
        self.assertEqual(len(self.bulk("resume")["done"]), 3)
        self.bulk("signal", {"name": "go", "value": "a"}, "batch", limit=2)
        self.ctl("workflow", "signal", "--all", self.label, "go", '"a"', "--idempotency-key=batch")
        for instance in running:
            self.assertEqual(self.node.sql(f"SELECT count(*) FROM pi_call WHERE instance = {instance}"), [[2]])
        listed = self.ctl("workflow", "cancel", "--all", "--dry-run", self.label, "-o", "json")
        self.assertEqual(len(json.loads(listed)), 3)
        self.assertEqual(self.ids(state="running"), running)
        self.assertEqual(len(self.bulk("terminate", limit=1)["done"]), 1)
        self.assertEqual(len(self.ctl("workflow", "cancel", "--all", self.label).split()), 2)
        self.assertEqual((self.ids(state="cancelled"), self.ids(state="failed")), (running, [finished]))

    def test_cancellations_share_the_syncs_of_the_log(self) -> None:
        def syncs() -> int:
            metrics = self.node.request("GET", "/metrics").body.decode()
            return int(re.findall(r"^clusterd_raft_fsync\w*_count (\d+)", metrics, re.M)[0])

        for by_http in (True, False):
            started = self.node.post(f"/v1/workflows/Stalls/starts?{query(labels=self.own)}", [{}] * 300)["items"]
            before = syncs()
            if by_http:
                done = [one["id"] for one in self.bulk("cancel")["done"]]
            else:
                done = list(map(int, self.ctl("workflow", "cancel", "--all", self.label).split()))
            self.assertEqual((done, self.ids(state="running")), ([one["id"] for one in started], []))
            self.assertLess(syncs() - before, 300)

    def test_cancelling_a_queue_begins_nothing(self) -> None:
        for number, (named, limit) in enumerate(itertools.product((True, False), (0, 1, 3, 100))):
            queue = f"queue{number}"
            first, *waiting = [self.begin("Waits", queue=queue) for _ in range(4)]
            filters: dict[str, Any] = {"queue": queue if named else None, "limit": limit}
            if limit:
                pages = [self.bulk("cancel", **filters)]
                while pages[-1]["next"] is not None:
                    pages.append(self.bulk("cancel", **filters, after=pages[-1]["next"]))
                self.assertLessEqual(max(len(page["done"]) for page in pages), limit)
                done = [one["id"] for page in pages for one in page["done"]]
            else:
                chosen = f"--queue={queue}" if named else self.label
                done = list(map(int, self.ctl("workflow", "cancel", "--all", chosen).split()))
            self.assertEqual(done, [*waiting, first])
            begun = f"SELECT instance FROM pi_history WHERE kind = 'begin' AND instance >= {first}"
            self.assertEqual(self.node.sql(begun), [[first]])

    def test_a_fork_warns_of_a_newer_version(self) -> None:
        def register(hours: int) -> None:
            (self.root / "rests.flow").write_text(f"workflow Rests() -> () {{ sleep({hours}h) }}")
            self.ctl("process", "register", str(self.root / "rests.flow"))

        register(1)
        fork = f"/v1/instances/{self.begin('Rests')}/fork"
        register(2)
        self.assertIn("not the newest version 2", self.node.post(fork, {"from": 1})["warning"])
        (self.root / "rests.flow").write_text("workflow Rests(hours: Number) -> () { sleep(1h) }")
        self.ctl("process", "register", str(self.root / "rests.flow"))
        refused = self.node.request("POST", fork, {})
        self.assertRegex(refused.json["detail"], "does not accept.*hours.*--force.*version 2")
        self.assertEqual(self.node.get(f"/v1/instances/{self.node.post(fork, {'force': True})['id']}")["version"], 2)

    def test_fork_deadline_and_activity(self) -> None:
        old = int(self.ctl("workflow", "start", "Twice", self.label, "--deadline=1h"))
        self.ctl("workflow", "signal", str(old), "go", '"first"')
        new = self.node.post(f"/v1/instances/{old}/fork", {"from": 2})["id"]
        self.ctl("workflow", "signal", str(new), "go", '"second"')
        shown = self.node.get(f"/v1/instances/{new}?wait=30s")
        self.assertEqual((shown["result"], shown["forked_from"], shown["labels"]), ("second", old, self.own))
        self.assertEqual(shown["deadline_ms"] - shown["started_ms"], 3600000)
        self.assertEqual(self.node.request("POST", f"/v1/instances/{old}/fork", {"from": 9}).status, 404)
        self.assertEqual(self.ctl("workflow", "fork", str(old)), f"{new + 1}\n")
        late = self.begin("Stalls", deadline="1ms")
        self.assertEqual(self.node.get(f"/v1/instances/{late}?wait=30s")["error"], "deadline exceeded")
        periods = self.node.get("/v1/activity?process=Stalls&step=5m")["items"]
        open_now = self.node.get("/v1/instance-counts?process=Stalls&state=running")["count"]
        self.assertEqual((sum(one["failed"] for one in periods), periods[-1]["backlog"]), (1, open_now))
        self.begin("Waits")
        self.assertEqual({one["backlog"] for one in self.node.get("/v1/activity?backlog=false")["items"]}, {0})

    def test_queue_limits(self) -> None:
        ids = [self.begin("Waits", queue="wide/a") for _ in range(4)]
        queued = "/v1/instance-counts?queue=wide/a&phase=queued"
        self.node.ok("PUT", "/v1/queue-limits/wide%2F*", {"concurrency": 2})
        until(lambda: self.node.get(queued)["count"] == 2)
        self.ctl("queue", "limit", "wide/a", "3")
        until(lambda: self.node.get(queued)["count"] == 1)
        self.assertEqual(self.ids(phase="queued"), ids[3:])
        self.assertEqual([one["pattern"] for one in self.node.get("/v1/queue-limits")["items"]], ["wide/*", "wide/a"])
        listed = json.loads(self.ctl("queue", "list", "-o", "json"))
        self.assertIn({"queue": "wide/a", "concurrency": 3, "running": 3, "waiting": 1}, listed)
        self.node.ok("DELETE", "/v1/queue-limits/wide%2Fa")
        self.ctl("queue", "reset", "wide/*")
        self.assertEqual(self.node.get("/v1/queue-limits")["items"], [])

    def test_an_app_token_reaches_only_its_workflows(self) -> None:
        own, other = self.begin("Stalls"), self.begin("Waits")
        token = self.ctl("token", "create", "shop", "--role=app", "--workflows=Stalls").strip()
        hidden = self.ctl("token", "create", "other", "--role=app", "--workflows=Naps").strip()
        headers = {"Authorization": f"Bearer {token}"}
        counted = self.node.ok("GET", f"/v1/instance-counts?{query(labels=self.own)}", None, headers)
        self.assertEqual(counted["count"], 1)
        self.assertEqual(self.node.request("POST", f"/v1/instances/{other}/fork", {}, headers).status, 404)
        paused = self.node.ok("POST", f"/v1/bulk/pause?{query(labels=self.own)}", {}, headers)
        self.assertEqual((paused["done"], paused["refused"]), ([{"id": own}], []))
        for secret, expected in ((token, f"{own}\n"), (hidden, "")):
            (self.root / "token").write_text(secret)
            words = ("--address", self.node.line("endpoint"), "--token-file", str(self.root / "token"), "workflow")
            self.assertEqual(self.ctl(*words, "count", self.label, "--waiting=paused"), f"{len(expected.split())}\n")
            self.assertEqual(len(json.loads(self.ctl(*words, "list", self.label, "-o", "json"))), len(expected.split()))
            self.assertEqual(self.ctl(*words, "resume", "--all", self.label), expected)

    def test_bad_input_is_refused(self) -> None:
        many = {f"n{i}": "" for i in range(33)}
        for labels, status in (({"a": 1}, 400), ({"a b": ""}, 400), ("[", 400), ({"a": "x" * 257}, 413), (many, 413)):
            for method, path in (("POST", "workflows/Waits/start"), ("GET", "instances")):
                self.assertEqual(self.node.request(method, f"/v1/{path}?{query(labels=labels)}").status, status)
        for method, path, body in (
            ("POST", "workflows/Waits/start?deadline=0", None),
            ("GET", "instances?waiting=godot", None),
            ("GET", "instance-counts?by=colour", None),
            ("GET", "activity?step=90s", None),
            ("POST", "bulk/explode", None),
            ("POST", "bulk/delete?error=", None),
            ("POST", "bulk/delete?labels=%7B%7D", None),
            ("POST", "bulk/delete?state=running", None),
            ("POST", "bulk/delete?after=7", None),
            ("POST", "bulk/delete", {"force": True}),
            ("POST", "bulk/signal", {}),
            ("PUT", "queue-limits/q", {"concurrency": 0}),
            ("PUT", "queue-limits/q", {"concurrency": 1001}),
            ("PUT", "queue-limits/a*b", {"concurrency": 2}),
        ):
            self.assertEqual(self.node.request(method, f"/v1/{path}", body).status, 400, path)
        for words in ("delete", "delete 1 --all", "delete 1 --error=x", "delete --all --error=", "list --label=a"):
            self.assertEqual(self.node.ctl("workflow", *words.split()).returncode, 2, words)

    def test_labels_and_errors_stay_text_in_a_terminal(self) -> None:
        text = "\x1b]0;title\x07\u202e"
        instance = self.begin("Broken", {"why": text}, {"note": text})
        for words in (("list", self.label), ("show", str(instance)), ("count", self.label, "--by=error")):
            shown = self.ctl("workflow", *words)
            self.assertIn("]0;title" if words[0] == "count" else "note=", shown)
            self.assertNotRegex(shown, "[\x1b\x07\u202e]")

    def test_a_process_is_an_instance_by_itself(self) -> None:
        def ended(instance: int) -> Any:
            return self.node.get(f"/v1/instances/{instance}?wait=30s")["state"]

        self.assertEqual(ended(self.begin("Exists", {"path": "/"})), "completed")
        failed = self.begin("Exists", {"path": "/missing"})
        self.assertEqual(ended(failed), "failed")
        self.node.post(f"/v1/instances/{failed}/retry")
        self.assertEqual(ended(failed), "failed")
        self.assertEqual(ended(self.node.post(f"/v1/instances/{failed}/fork")["id"]), "failed")
        self.assertIn("Exists", self.ctl("workflow", "show", str(failed), "--state"))
        self.assertEqual(self.ctl("run", str(self.root / "many.flow"), "-p", "Exists", "/"), "null\n")
        waiting = self.begin("Unserved")
        self.node.post(f"/v1/instances/{waiting}/cancel")
        self.assertEqual(ended(waiting), "cancelled")
        token = self.node.post("/v1/tokens", {"name": "narrow", "role": "app", "workflows": "Ex*"})["token"]
        refused = self.node.request(
            "POST", "/v1/workflows/Exists/start", {"path": "/"}, {"Authorization": f"Bearer {token}"}
        )
        self.assertEqual((refused.status, b"starts only workflows" in refused.body), (403, True))

    def test_zz_every_route_was_used(self) -> None:
        routes = "countInstances bulkAction forkInstance listQueueLimits setQueueLimit deleteQueueLimit listActivity"
        self.assertEqual(set(routes.split()) - succeeded, set())


if __name__ == "__main__":
    unittest.main()
