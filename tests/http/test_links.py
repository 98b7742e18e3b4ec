"""Links, used through an agent: what each kind opens, when it ends, and that a reader never finds a usable one."""

import base64
import http.client
import json
import re
import time
import unittest
from typing import Any

from harness import Node, Response, receive, until
from test_chunks import events, write
from test_code import CodeTest, Worker, op

FLOWS = """
process Mail(url: Text) -> Text { exec = ["sh", "-c", "echo $0 >&2; echo $0", url]  stdout = text }
workflow Hook(request: Json) -> Json { request }
job mailer { parameters = {url: Text}  exec = ["sh", "-c", "echo $0 >&2; echo $0 | tr a-z A-Z", url] }
process Shout(url: Text) -> Text { job = mailer  stdout = text }
workflow Post(url: Text) -> Text { Shout(url) }
workflow Plain(n: Number) -> Number { signal("go") as Number }
"""
SHOP = "https://shop.example.com"
OPEN_ROUTES = {
    "read": r"GET /v1/links/{link}(/published|/streams.*)?",
    "signal": r"(GET|POST) /v1/links/{link}",
    "start": r"(GET|POST) /v1/links/{link}",
}


def path_of(url: str) -> str:
    return "/v1/links/" + url.partition("/v1/links/")[2]


class Links(CodeTest):
    server: Node
    tokens: dict[str, str]

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.server = cls.start("server", "--http-link-url", "https://example.com/flows/")
        cls.node = cls.start("agent", "--role", "agent", "--join", cls.server.line("endpoint"), "--http-origins", SHOP)
        cls.node.await_ready()
        cls.node.post("/v1/definitions", FLOWS, "waits for the state machine version")
        roles = {"read": {}, "app": {"workflows": "W*,Hook"}, "work": {"workflows": "W*,Mail"}}
        cls.tokens = {
            role: cls.node.post("/v1/tokens", {"name": role, "role": role, **scope})["token"]
            for role, scope in roles.items()
        }

    def use(self, method: str, url: str, body: Any = None, **headers: str) -> Response:
        named = {name.replace("_", "-"): value for name, value in headers.items()}
        return self.node.request(method, path_of(url), body, {"Authorization": None, **named})

    def by(self, role: str, method: str, path: str, body: Any = None) -> Response:
        return self.node.request(method, path, body, {"Authorization": f"Bearer {self.tokens[role]}"})

    def link(self, path: str, **members: Any) -> str:
        return str(self.node.post(f"{path}/links", members)["url"])

    def plain(self) -> str:
        return f"/v1/instances/{self.node.post('/v1/workflows/Plain/start', {'n': 1})['id']}"

    def link_of_call(self, worker: Worker, call: Any) -> str:
        body = {"worker": worker.id, "call": call["call"], "signal": "approve"}
        return str(self.node.ok("POST", "/v1/workers/links", body, worker.headers)["url"])

    def test_every_route_is_closed_to_a_link_unless_it_is_listed(self) -> None:
        _, path = self.begin()
        links = {
            "read": self.link(path),
            "signal": self.link(path, signal="go"),
            "start": self.link("/v1/workflows/Hook"),
        }
        for pattern, methods in self.node.get("/openapi.json")["paths"].items():
            for method, operation in methods.items():
                route = f"{method.upper()} {pattern}"
                if operation.get("security") == [] and "{link}" not in pattern:
                    continue
                for kind, url in links.items():
                    link = url.rsplit("/", 1)[1]
                    is_open = bool(re.fullmatch(OPEN_ROUTES[kind], route))
                    self.assertEqual(kind in operation.get("x-links", []), is_open, (route, kind))
                    target = re.sub(r"{\w+}", str(self.instance), pattern.replace("{link}", link))
                    connection = self.node.send(method.upper(), target, None, {"Authorization": f"Bearer {link}"})
                    expected = 200 if is_open else 403 if "{link}" in pattern else 401
                    self.assertEqual(connection.getresponse().status, expected, (route, kind))
                    connection.close()

    def test_a_signal_link(self) -> None:
        worker, path = self.begin()
        url = self.link(path, signal="<paid>", key={"n": 1})
        self.assertEqual(self.use("GET", url).json["name"], "<paid>")
        page = self.use("GET", f"{url}?value=%22<b>%22&utm_source=mail", Accept="text/html").body.decode()
        self.assertEqual(("<form" in page, "<paid>" in page, "<b>" in page), (True, False, False))
        self.assertEqual(self.node.get(f"{path}/signals")["items"], [])
        self.assertIn(b"has been sent", self.use("POST", f"{url}?value=true", Accept="text/html").body)
        for body, key in (({"a": 1}, "once"), ({"a": 1}, "once"), ("id=tr_7", "form"), (None, "empty")):
            self.assertEqual(self.use("POST", url, body, Idempotency_Key=key).status, 200)
        self.assertEqual(self.use("POST", url, "{", Content_Type="application/json").status, 400)
        self.assertEqual(self.use("POST", url, json.dumps("x" * 2**20)).status, 413)
        file = self.node.post("/v1/files", "not for links")
        self.assertEqual(self.use("POST", url, file).status, 403)
        signals = [(s["name"], s["key"], s["value"]) for s in self.node.get(f"{path}/signals")["items"]]
        self.assertEqual(signals, [("<paid>", {"n": 1}, value) for value in (True, {"a": 1}, "id=tr_7", None)])
        self.assertEqual(self.node.request("POST", f"{self.plain()}/links", {"signal": "stop"}).status, 404)

    def test_a_start_link_passes_on_the_request(self) -> None:
        def passed(url: str, body: bytes) -> Any:
            headers = {"X_Signature": "abc", "Authorization": "Basic eA==", "Cookie": "a=b"}
            instance = self.use("POST", f"{url}?event=ping", body, **headers).json["id"]
            return self.node.get(f"/v1/instances/{instance}?wait=30s")["result"]

        url = self.node.ctl("link", "create", "--start", "Hook").stdout.strip()
        body = f'{{ "hook":  "{url}", "é": 1.0 }}\n'
        request = passed(url, body.encode())
        self.assertEqual((request["body"], request["base64"], request["query"]), (body, False, "event=ping"))
        self.assertEqual(request["headers"]["x-signature"], "abc")
        self.assertEqual(self.use("POST", f"{url}?value=1&value=caf%E9", b"x").status, 200)
        self.assertEqual({"authorization", "cookie"} & request["headers"].keys(), set())
        request = passed(self.link("/v1/workflows/Hook", credentials=True), b"\xff\0")
        self.assertEqual((base64.b64decode(request["body"]), request["base64"]), (b"\xff\0", True))
        self.assertEqual((request["headers"]["authorization"], request["headers"]["cookie"]), ("Basic eA==", "a=b"))
        self.assertIn("`request`", self.node.request("POST", "/v1/workflows/Plain/links").json["detail"])

    def test_who_can_create_and_revoke(self) -> None:
        worker, path = self.begin(token=self.tokens["work"])
        self.assertEqual(self.by("app", "POST", f"{path}/links").status, 200)
        self.assertEqual(self.by("app", "POST", f"{self.plain()}/links").status, 404)
        self.assertEqual(self.by("read", "POST", f"{path}/links").status, 403)
        body = {"worker": "another", "call": worker.next()["call"], "signal": "approve"}
        self.assertEqual(self.by("work", "POST", "/v1/workers/links", body).status, 403)
        for members in ({"ttl": "0"}, {"ttl": "3651d"}, {"signal": ""}, {"key": 1}):
            self.assertEqual(self.node.request("POST", f"{path}/links", members).status, 400, members)
        self.assertEqual(self.node.request("POST", f"{path}/links", {"signal": "s" * 256}).status, 413)
        for members in ({}, {"all": True, "instance": 1}, {"link": "nonsense"}):
            self.assertEqual(self.node.request("POST", "/v1/links/revoke", members).status, 400, members)
        self.assertEqual(self.node.request("POST", "/v1/links/revoke", {"instance": 987654}).status, 404)
        self.assertTrue(self.server.post(f"{path}/links")["url"].startswith("https://example.com/flows/v1/links/cdl_"))

    def test_altered_and_expired_links(self) -> None:
        path = self.plain()
        url = self.link(path)
        for at in range(url.index("cdl_"), len(url), 7):
            altered = list(url)
            altered[at] = "1" if url[at] == "0" else "0"
            self.assertEqual(self.use("GET", "".join(altered)).status, 401)
        self.assertEqual([self.use("GET", each).status for each in (url, url[:-1], url + "0")], [200, 401, 401])
        brief = self.node.post(f"{path}/links", {"ttl": "2s"})
        with self.assertRaises(http.client.IncompleteRead):
            receive(self.node.send("GET", f"{path_of(brief['url'])}/streams/tokens"))
        self.assertGreaterEqual(time.time() * 1000, brief["expires_ms"])
        self.assertEqual(self.use("GET", brief["url"]).json["detail"], "the link has expired")

    def test_only_a_read_link_expires_without_a_ttl(self) -> None:
        path, year_9999 = self.plain(), 253402300799000
        self.assertLess(self.node.post(f"{path}/links")["expires_ms"], (time.time() + 86401) * 1000)
        for link in self.node.post(f"{path}/links", {"signal": "go"}), self.node.post("/v1/workflows/Hook/links"):
            self.assertEqual(link["expires_ms"], year_9999)
            self.assertEqual(self.use("GET", link["url"]).json["expires_ms"], year_9999)

    def test_revoking(self) -> None:
        worker, path = self.begin()
        one = self.node.post(f"{path}/links")
        urls = [one["url"], self.link(path, signal="a"), self.link(path, signal="b")]
        urls += [self.link("/v1/workflows/Hook"), self.link(self.plain())]
        reader = events(self.node.send("GET", f"{path_of(urls[0])}/streams/tokens"))
        call = worker.next()
        write(worker, call, 0, "before", seq=1)
        self.assertIn("before", next(reader)["data"])
        targets = [[one["id"]], [urls[1]], ["--instance", str(self.instance)], ["--start", "Hook"], ["--all"]]
        for count, target in enumerate(targets, 1):
            self.assertEqual(self.node.ctl("link", "revoke", *target).returncode, 0)
            self.assertEqual([self.use("GET", url).status for url in urls], [401] * count + [200] * (5 - count))
        self.assertEqual([self.use("POST", url).status for url in urls], [401] * 5)
        write(worker, call, 1, "after", seq=1)
        self.assertEqual(list(reader), [])
        self.assertEqual(self.use("GET", self.link(path)).status, 200)
        self.node.post("/v1/links/revoke", {"instance": self.instance})
        objects = self.node.sql("SELECT object FROM audit WHERE action = 'link revoke' ORDER BY id")
        self.assertEqual(objects[0], [f"link {one['id']}"])

    def test_only_listed_origins(self) -> None:
        path = self.plain()
        url = self.link(path, signal="go")
        self.assertEqual(self.use("GET", url, Origin=SHOP).headers["Access-Control-Allow-Origin"], SHOP)
        self.assertEqual(self.use("GET", url + "0", Origin=SHOP).headers["Access-Control-Allow-Origin"], SHOP)
        preflight = receive(self.node.send("OPTIONS", path_of(url), None, {"Origin": SHOP, "Authorization": None}))
        self.assertEqual((preflight.status, preflight.headers["Access-Control-Allow-Origin"]), (200, SHOP))
        self.assertEqual(self.use("POST", url, "1", Origin="https://other.example.com").status, 403)
        self.assertEqual(self.node.request("GET", path, None, {"Origin": SHOP}).status, 403)
        self.assertEqual(self.node.get(path)["state"], "running")

    def test_a_task_gets_the_link_and_its_log_does_not(self) -> None:
        url = self.link(self.plain())
        outcome = self.node.post("/v1/workflows/Post/start?wait=30s", {"url": url})
        self.assertEqual(outcome["result"], url.upper())
        logs = until(lambda: self.node.get(f"/v1/instances/{outcome['id']}/logs")["items"])
        self.assertEqual(logs[0]["text"], url[:-32] + "*" * 32 + "\n")

    def test_a_reply_has_the_link(self) -> None:
        worker, path = self.begin()
        url = self.link(path, signal="pay")
        worker.turn(op("signal", 1, "where"))
        request = self.by("app", "POST", f"{path}/requests/where").json["id"]
        worker.turn(op("reply", request=request, value=url))
        replies = [self.by(role, "GET", f"/v1/requests/{request}").json["value"] for role in ("app", "read")]
        self.assertEqual([reply == url for reply in replies], [True, False])

    def test_a_reader_finds_no_usable_link(self) -> None:
        worker, path = self.begin(token=self.tokens["work"])
        call = worker.next()
        url = self.link_of_call(worker, call)
        foreign = self.link(self.plain())
        write(worker, call, 0, url, foreign, seq=1)
        worker.poll(logs=[{"call": call["call"], "text": text} for text in (url[:-40], url[-40:] + "\n")])
        worker.answer(
            call,
            op("run", 1, "link", output=url),
            op("run", 2, "fails", error=url, traceback=url, details=url, retry=False),
            op("publish", name="approve", value=url),
        )
        self.assertEqual(worker.turn(op("call", 3, "Mail", args={"url": url}))[0], (1, url))
        call = worker.next()
        self.assertEqual([entry["value"] for entry in worker.journal(call) if "value" in entry], [url, url])
        worker.answer(call, op("signal", 4, "approve"))
        self.assertEqual(self.use("POST", url, json.dumps(url)).status, 200)
        self.assertEqual(worker.turn(op("return", value=url)), [(4, url)])

        signature = url[-32:].encode()
        parts = ["", "/journal", "/calls", "/history", "/published", "/logs", "/streams/tokens"]
        for part in [path + part for part in parts] + [f"/v1/events?instance={self.instance}"]:
            body = self.by("read", "GET", part).body
            self.assertEqual((signature in body, url[-90:-60].encode() in body), (False, True), part)
        self.assertNotIn(signature, self.server.request("GET", "/v1/snapshot").body)
        for file in self.root.rglob("*"):
            self.assertFalse(file.is_file() and signature in file.read_bytes(), file)

        sealed = self.by("read", "GET", path).json["result"]
        self.assertEqual(self.use("GET", sealed).status, 401)
        self.assertEqual(self.use("GET", sealed.replace("cds_", "cdl_")).status, 401)
        echoed = self.node.post("/v1/workflows/Hook/start?wait=30s", {"request": sealed})
        self.assertEqual(echoed["result"], sealed)

        reading = self.link(path)
        self.assertEqual(self.use("GET", reading).json["result"], url)
        self.assertEqual(self.use("GET", f"{reading}/published").json["items"][0]["value"], url)
        self.assertEqual(self.use("GET", f"{reading}/streams").json["items"][0]["name"], "tokens")
        for chunks in (
            self.use("GET", f"{reading}/streams/tokens/chunks"),
            self.by("app", "GET", f"{path}/streams/tokens/chunks"),
        ):
            own, other = (chunk["value"] for chunk in chunks.json["items"])
            self.assertEqual((own, self.use("GET", other).status), (url, 401))
        self.assertIn(url.encode(), self.use("GET", f"{reading}/streams/tokens").body)


if __name__ == "__main__":
    unittest.main()
