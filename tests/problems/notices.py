"""Notices and the heartbeat reach a web server on loopback."""

import http.server
import json
import os
import subprocess
import threading
import unittest
from typing import Any

from harness import CLUSTERCTL, Node, NodeTest, leader_of, until
from places import listed, need, run

TOKEN = "T0KEN-of-the-hook"
DEFINITIONS = """
process One() -> Number
process Two() -> Number
workflow Both() -> [Number] { [One(), Two()] }
workflow Shout() -> Number { fail "<!channel> & \\"quotes\\"" }
workflow Tell(notice: Json) -> Json { notice }
process Hang() -> () { exec = ["sleep", "600"] }
workflow Hog() -> () { Hang() }
"""


class Receiver(http.server.ThreadingHTTPServer):
    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.status = 200
        self.accepted: list[tuple[str, str | None, str]] = []  # the path, the content type and the body
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def bodies(self, path: str) -> list[str]:
        return [body for at, _, body in self.accepted if at == f"/{TOKEN}/{path}"]

    def told(self, part: str) -> list[list[str]]:
        return [[problem["subject"] for problem in json.loads(body)[part]] for body in self.bodies("hook")]


class Handler(http.server.BaseHTTPRequestHandler):
    server: Receiver

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        status = 200 if self.path.endswith("/beat") else self.server.status
        if body.startswith("{") and (len(json.loads(body)["text"]) > 2000 or "] job_failed poison" in body):
            status = 400
        if status == 200:
            self.server.accepted.append((self.path, self.headers.get_content_type(), body))
        self.send_response(status)
        self.end_headers()

    do_GET = do_POST

    def log_message(self, *_: Any) -> None:
        pass


class Notices(NodeTest):
    def prepare(self, node: Node, after: str) -> Receiver:
        receiver = Receiver()
        self.addCleanup(receiver.server_close)
        self.addCleanup(receiver.shutdown)
        for name in ("hook", "ntfy", "beat"):
            node.ok("PUT", f"/v1/secrets/{name}", f"http://127.0.0.1:{receiver.server_port}/{TOKEN}/{name}")
        node.post("/v1/definitions", DEFINITIONS)
        run(node, "setting", "set", "problem_after", after)
        return receiver

    def test_grouped_retried_and_not_repeated_by_a_new_leader(self) -> None:
        nodes = self.start_three()
        leader = leader_of(nodes)
        nodes.remove(leader)
        node = nodes[0]
        receiver = self.prepare(node, "600ms")
        run(node, "notices", "enable", "--url-secret", "hook")
        receiver.status = 503
        both = run(node, "workflow", "start", "Both")
        until(lambda: "HTTP status 503" in run(node, "notices", "status"))
        receiver.status = 200
        until(lambda: json.loads(run(node, "notices", "status", "-o", "json"))[0]["delivered_ms"])
        self.assertEqual(receiver.told("began")[0], ["One", "Two"])
        self.assertEqual(receiver.accepted[0][1], "application/json")
        self.assertIn("[critical] no_worker One: 1 call waits", json.loads(receiver.accepted[0][2])["text"])

        since = listed(node)["no_worker", "One"]["since_ms"]
        leader.kill()
        until(lambda: leader.name in sum(receiver.told("began"), []), 60)
        self.assertEqual(listed(node)["no_worker", "One"]["since_ms"], since)
        self.assertNotIn("One", sum(receiver.told("ended"), []))
        run(node, "workflow", "cancel", both)
        until(lambda: "Two" in sum(receiver.told("ended"), []))
        for part in ("began", "ended"):
            self.assertEqual([name for name in sum(receiver.told(part), []) if name in ("One", "Two")], ["One", "Two"])
        for path in self.root.rglob("*"):
            self.assertFalse(path.is_file() and TOKEN.encode() in path.read_bytes(), path)

    def test_a_busy_cluster_and_a_choosy_receiver(self) -> None:
        node = self.start("busy", "--exec-slots", "1")
        node.await_ready()
        receiver = self.prepare(node, "0s")
        run(node, "notices", "enable", "--url-secret", "hook")
        hogs = [run(node, "workflow", "start", "Hog") for _ in range(2)]
        until(lambda: node.get("/v1/status")["calls_running"] == 1)
        self.assertEqual(run(node, "notices", "test"), "The notice was delivered.")

        def fail(*names: str) -> None:
            command = json.dumps(["sh", "-c", f"echo '{'<' * 100}' >&2; exit 1"])
            node.post("/v1/jobs", "\n".join(f"job {name} {{ retries = 0  exec = {command} }}" for name in names))

        def told(part: str = "began") -> list[str]:
            return sum(receiver.told(part), [])

        names = [f"import_{i}" for i in range(8)]
        fail(*names)
        until(lambda: set(names) <= set(told()))
        fail("poison")
        until(lambda: "notices" in told("ended"))
        self.assertRegex("".join(receiver.bodies("hook")), "a notice was refused.*status 400")
        self.assertEqual(node.sql("SELECT count(*) FROM pi_call WHERE process = 'Hang' AND state = 'running'"), [[1]])
        for name in ["poison", *names]:
            node.post("/v1/jobs", f'job {name} {{ exec = ["true"] }}')
        for hog in hogs:
            run(node, "workflow", "terminate", hog)
        until(lambda: not listed(node))

        # A receiver that refuses everything silences the heartbeat.
        run(node, "heartbeat", "enable", "--url-secret", "beat", "--schedule", "@every 1s")
        until(lambda: receiver.bodies("beat"))
        receiver.status = 404
        node.post("/v1/jobs", 'job db { type = service  retries = 0  exec = ["false"] }')
        until(lambda: ("service_failed", "db") in listed(node) and "suspended" in run(node, "notices", "status"))
        beat = "FROM job WHERE name = 'clusterd_heartbeat' AND parent IS NULL"
        until(lambda: node.sql(f"SELECT 1 {beat} AND next_ms < strftime('%s') * 1000 - 2000"))
        receiver.status = 200
        beats = len(receiver.bodies("beat"))
        run(node, "notices", "resend")
        until(lambda: "db" in told() and len(receiver.bodies("beat")) > beats + 1)
        run(node, "heartbeat", "disable")

        # The failed service is repeated until it is acknowledged, and outlasts the other jobs.
        run(node, "setting", "set", "problem_repeat", "1s")
        until(lambda: "[still critical] service_failed db" in receiver.bodies("hook")[-1])
        until(lambda: sorted(listed(node)) == [("job_failed", "db"), ("service_failed", "db")])
        self.assertEqual(run(node, "problems").count("] "), 1)
        self.assertIn(b"\nclusterd_problems 1\n", node.request("GET", "/metrics").body)
        self.assertEqual(node.get("/v1/jobs/db")["problem"], "service_failed")
        notice = json.loads(next(body for body in receiver.bodies("hook") if "service_failed" in body))
        self.assertNotIn("job_failed db", notice["text"])
        self.assertEqual([one["kind"] for one in notice["began"] if one["subject"] == "db"],
                         ["service_failed", "job_failed"])
        self.assertIn("there is no problem", node.ctl("problems", "acknowledge", "service_failed", "web").stderr)
        self.assertEqual(node.ctl("problems", "--check").returncode, 1)
        run(node, "problems", "acknowledge", "job_failed", "db", "--for", "1h")
        self.assertIn("acknowledged until", run(node, "problems", "--check"))
        self.assertIn(b'_acknowledged_until_seconds{kind="service_failed"', node.request("GET", "/metrics").body)
        run(node, "setting", "set", "problem_quiet", "1s")
        run(node, "setting", "set", "retention", "1s")
        until(lambda: node.sql("SELECT name FROM job") == [["db"]], 90)
        node.post("/v1/problems/acknowledge", {"kind": "service_failed", "subject": "db", "duration": "0s"})
        self.assertEqual(node.ctl("problems", "--check").returncode, 1)
        run(node, "job", "stop", "db")
        until(lambda: "db" in told("ended") and not node.sql("SELECT 1 FROM job"), 90)

    def test_receivers(self) -> None:
        node = self.start("alone")
        node.await_ready()
        receiver = self.prepare(node, "0s")
        for words, message in [
            (["notices", "test"], "not enabled"),
            (["notices", "enable"], "either"),
            (["notices", "enable", "--url-secret", f"https://example.com/{TOKEN}"], "must name a secret"),
            (["heartbeat", "enable", "--url-secret", "missing"], "must name a secret"),
            (["notices", "enable", "--workflow", "Nothing"], "there is no workflow Nothing"),
            (["notices", "enable", "--workflow", "Both"], "the one parameter `notice`"),
        ]:
            result = node.ctl(*words)
            self.assertTrue(result.returncode != 0 and message in result.stderr and TOKEN not in result.stderr, result)

        run(node, "heartbeat", "enable", "--url-secret", "beat", "--schedule", "@every 1s")
        run(node, "workflow", "start", "Shout")
        until(lambda: listed(node))
        # Each new receiver hears of the problem that is already there.
        run(node, "notices", "enable", "--url-secret", "hook")
        self.assertIn('&lt;!channel&gt; &amp; "quotes"', json.loads(until(lambda: receiver.bodies("hook"))[0])["text"])
        # The role write changes nothing, by the command or by registering the names.
        token = self.root / "write.token"
        token.write_text(run(node, "token", "create", "writer", "--role", "write"))
        (self.root / "post.flow").write_text('process ClusterdPostNotice() -> () { exec = ["true"] }')
        (self.root / "notice.flow").write_text("workflow ClusterdNotice(notice: Json) -> Json { notice }")
        before = run(node, "process", "list")
        for words in (
            ["notices", "enable", "--url-secret", "ntfy"],
            *(["process", "register", str(self.root / name)] for name in ("post.flow", "notice.flow")),
        ):
            command = [CLUSTERCTL, "--address", node.line("endpoint"), "--token-file", str(token), *words]
            self.assertIn("needs admin", subprocess.run(command, capture_output=True, text=True).stderr)
            self.assertEqual(run(node, "process", "list"), before)
        run(node, "notices", "enable", "--url-secret", "ntfy", "--format", "text")
        self.assertRegex(until(lambda: receiver.bodies("ntfy"))[0], '(?s)^clusterd has .*Shout.*<!channel> & "quotes"')
        self.assertEqual(run(node, "notices", "test"), "The notice was delivered.")
        until(lambda: len(receiver.bodies("beat")) >= 2)
        run(node, "heartbeat", "disable")

        node.ok("PUT", "/v1/secrets/ntfy", f"file:///{TOKEN}")
        result = node.ctl("notices", "test")
        self.assertTrue(result.returncode == 1 and "is not a URL" in result.stderr, result)
        run(node, "notices", "enable", "--url-secret", "ntfy")
        self.assertIn("is not a URL", until(lambda: listed(node).get(("notices_failing", "notices")))["cause"])
        # The notice that is stuck does not hold up the next receiver.
        run(node, "notices", "enable", "--workflow", "Tell")
        told = until(lambda: node.sql("SELECT result FROM pi_instance WHERE process = 'Tell' AND state = 'completed'"))
        self.assertIn("Shout", [problem["subject"] for problem in json.loads(told[0][0])["began"]])
        run(node, "notices", "disable")
        self.assertIn("none", run(node, "notices", "status"))


if __name__ == "__main__":
    need("curl")
    os.environ["no_proxy"] = "127.0.0.1"
    unittest.main()
