"""Links belong to one cluster and one token, and what they can cause is bounded."""

import html
import json
import re
import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from urllib.parse import quote

from harness import CLUSTERCTL, Node, Response
from test_code import CodeTest, op

FLOWS = """
workflow Gate() -> Json { signal("go") as Json }
workflow Hook(request: Json) -> Json { request }
"""


def use(node: Node, method: str, url: str, body: Any = None, **headers: str) -> Response:
    path = "/v1/links/" + url.partition("/v1/links/")[2]
    return node.request(method, path, body, {"Authorization": None, **headers})


class Clusters(CodeTest):
    """All nodes of a class have the same secret."""

    def cluster(self, name: str) -> Node:
        node = self.start(name)
        node.await_ready()
        node.post("/v1/definitions", FLOWS, "waits for the state machine version")
        return node

    def restored(self, node: Node, name: str) -> Node:
        backup = str(self.root / f"{name}.db")
        self.assertEqual(node.ctl("snapshot", "save", backup).returncode, 0)
        restore = [CLUSTERCTL, "snapshot", "restore", backup, "--data-dir", str(self.root / name)]
        subprocess.run(restore, check=True, capture_output=True)
        return self.cluster(name)

    def test_a_link_works_only_in_its_cluster_and_those_restored_from_it(self) -> None:
        production, staging = self.cluster("production"), self.cluster("staging")
        self.assertEqual([node.post("/v1/workflows/Gate/start")["id"] for node in (production, staging)], [1, 1])
        read = production.post("/v1/instances/1/links")["url"]
        signal = production.post("/v1/instances/1/links", {"signal": "go"})["url"]
        start = production.post("/v1/workflows/Hook/links")["url"]
        for method, url in (("GET", read), ("POST", signal), ("POST", start)):
            refusal = use(staging, method, url)
            self.assertEqual(refusal.status, 401)
            self.assertIn("another cluster", refusal.json["detail"])
        self.assertEqual(staging.sql("SELECT id, state FROM pi_instance"), [[1, "running"]])

        second = self.restored(self.restored(production, "first"), "second")
        self.assertEqual([use(second, "POST", url, "7").status for url in (signal, start)], [200, 200])
        second.get("/v1/instances/1?wait=30s")
        self.assertEqual(use(second, "GET", read).json["result"], 7)
        self.assertEqual(use(staging, "GET", second.post("/v1/instances/1/links")["url"]).status, 401)


class OneCluster(CodeTest):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.node = cls.start("n")
        cls.node.await_ready()
        cls.node.post("/v1/definitions", FLOWS, "waits for the state machine version")

    def token(self, name: str, role: str = "app") -> dict[str, str]:
        token = self.node.post("/v1/tokens", {"name": name, "role": role, "workflows": "W*"})["token"]
        return {"Authorization": f"Bearer {token}"}

    def link(self, path: str, headers: Any = None, **members: Any) -> str:
        return str(self.node.ok("POST", f"{path}/links", members, headers)["url"])

    def statuses(self, *urls: str) -> list[int]:
        return [use(self.node, "GET", url).status for url in urls]

    def shown(self, url: str) -> Any:
        return json.loads(self.node.ctl("link", "show", url, "-o", "json").stdout)

    def queued(self, path: str) -> list[Any]:
        return [signal["value"] for signal in self.node.get(f"{path}/signals")["items"]]

    def test_revoking_a_token_can_end_its_links(self) -> None:
        _, path = self.begin()
        leaked, retired = self.token("leaked"), self.token("retired")
        urls = [self.link(path, leaked), self.link(path, leaked, signal="go")]
        urls += [self.link(path, retired), self.link(path)]
        self.assertEqual([self.shown(url)["issuer"] for url in urls], ["leaked", "leaked", "retired", "cluster"])

        self.assertIn("link revoke --issuer retired", self.node.ctl("token", "revoke", "retired").stderr)
        self.assertEqual(self.statuses(*urls), [200, 200, 200, 200])
        self.assertIn("revoked the links", self.node.ctl("token", "revoke", "leaked", "--links").stderr)
        self.assertEqual(self.statuses(*urls), [401, 401, 200, 200])
        self.assertEqual(self.node.ctl("link", "revoke", "--issuer", "retired").returncode, 0)
        self.assertEqual(self.statuses(*urls), [401, 401, 401, 200])

        self.assertEqual(self.statuses(self.link(path, self.token("leaked")), urls[0]), [200, 401])
        audited = self.node.sql("SELECT object FROM audit WHERE action = 'link revoke' ORDER BY id")
        self.assertEqual(audited, [["issuer leaked"], ["issuer retired"]])
        for members in ({"issuer": "n" * 65}, {"issuer": "leaked", "all": True}):
            self.assertEqual(self.node.request("POST", "/v1/links/revoke", members).status, 400, members)
        self.assertEqual(self.node.ctl("link", "show", urls[0][:-1]).returncode, 2)

    def test_the_issuer_of_a_functions_link_is_the_workers_token(self) -> None:
        worker, _ = self.begin()
        worker.headers = self.token("fleet", "work")
        body = {"worker": worker.id, "call": worker.next()["call"], "signal": "approve"}
        shown = self.shown(self.node.ok("POST", "/v1/workers/links", body, worker.headers)["url"])
        self.assertEqual((shown["issuer"], shown["name"], shown["instance"]), ("fleet", "approve", self.instance))

    def form_of(self, url: str, value: Any) -> str:
        """Returns the URL to which a browser submits the confirmation page."""
        page = use(self.node, "GET", f"{url}?value={quote(json.dumps(value))}", Accept="text/html").body.decode()
        [action] = re.findall(r'<form method="post" action="([^"]*)"', page)
        return url + html.unescape(action)

    def test_each_confirmation_page_signals_once(self) -> None:
        _, path = self.begin()
        url, value = self.link(path, signal="approve"), 'a+b &"c"=%20 <é>#'
        first, second = self.form_of(url, value), self.form_of(url, value)
        with ThreadPoolExecutor() as pool:
            pages = list(pool.map(lambda _: use(self.node, "POST", first, Accept="text/html").body, range(3)))
        self.assertEqual((self.queued(path), [b"has been sent" in page for page in pages]), ([value], [True] * 3))
        use(self.node, "POST", second, Accept="text/html")
        self.assertEqual(self.queued(path), [value, value])
        self.assertEqual(use(self.node, "POST", f"{url}?idempotency_key=%01").status, 400)

    def test_a_page_that_ended_the_instance_can_be_submitted_again(self) -> None:
        path = f"/v1/instances/{self.node.post('/v1/workflows/Gate/start')['id']}"
        form = self.form_of(self.link(path, signal="go"), True)
        for _ in range(2):
            self.assertIn(b"has been sent", use(self.node, "POST", form, Accept="text/html").body)
            self.assertEqual(self.end(path), ("completed", True))

    def flood(self, url: str, body: str, count: int) -> list[int]:
        """Returns the sorted statuses. Some of the requests are in flight together."""
        with ThreadPoolExecutor(6) as pool:
            return sorted(pool.map(lambda _: use(self.node, "POST", url, body).status, range(count)))

    def test_a_link_queues_a_limited_number_of_signals(self) -> None:
        worker, path = self.begin()
        url = self.link(path, signal="tick", key=1.0)
        self.assertEqual(self.flood(url, "1", 1010), [200] * 1000 + [413] * 10)
        self.assertIn("at most 1000 signals and 8 MiB", use(self.node, "POST", url).json["detail"])
        self.assertEqual(use(self.node, "POST", self.link(path, signal="tick", key=2)).status, 200)
        worker.turn(op("signal", 1, "tick", key=1))
        worker.next()
        self.assertEqual(self.flood(url, "1", 2), [200, 413])
        self.node.post(f"{path}/signals/tick?key=1", "1")  # A token has no such limit.

    def test_a_link_queues_a_limited_number_of_bytes(self) -> None:
        _, path = self.begin()
        mebibyte = json.dumps("x" * (2**20 - 2))
        self.assertEqual(self.flood(self.link(path, signal="blob"), mebibyte, 11), [200] * 8 + [413] * 3)

    def test_a_fork_warns_if_it_reuses_a_link(self) -> None:
        worker, path = self.begin()
        url, origin = self.link(path, signal="paid"), self.instance
        worker.turn(
            op("run", 1, "hook", output=["cds_not a link", self.link("/v1/workflows/Hook")]),
            op("run", 2, "link", output={"text": f"Pay at {url}."}),
            op("run", 3, "mail", error="down", retry=False),
            op("fail", error="down", settled=0),
        )
        self.assertEqual(self.end(path)[0], "failed")
        for members in ({"force": True}, {"from": 2, "force": True}):
            self.assertNotIn("a link", self.node.post(f"{path}/fork", members)["warning"])
        expected = f"link from operation 2 (link), which leads to workflow {origin} "
        self.assertIn(expected, self.node.post(f"{path}/fork", {"from": 3, "force": True})["warning"])
        forked = self.node.ctl("workflow", "fork", str(origin), "--from", "3", "--force")
        self.assertIn(expected, forked.stderr)

        fork = f"/v1/instances/{int(forked.stdout)}"
        while (call := worker.next())["instance"] != int(forked.stdout):
            worker.answer(call, op("return"))
        worker.answer(call, op("run", 3, "mail", output=None), op("fail", error="late", settled=0))
        self.assertEqual(self.end(fork)[0], "failed")
        bulk = self.node.post(f"/v1/bulk/fork?forked_from={origin}", {"from": 3})
        self.assertEqual([expected in each["warning"] for each in bulk["done"]], [True])


if __name__ == "__main__":
    unittest.main()
