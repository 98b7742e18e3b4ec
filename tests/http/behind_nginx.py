"""A node behind nginx with its default settings, and with those of examples/proxy. `tools/check proxy` runs this."""

import http.client
import os
import subprocess
import sys
import unittest
from pathlib import Path

from harness import SLOWNESS, Node, NodeTest, receive
from nginx import PLAIN, RECIPE, Nginx

KEYS = ["..", "/a", "a/./b", "a//b", "a/b"]
CLIENT = f"""
import clusterd
client = clusterd.Client()
for key in {KEYS}:
    client.put(key, key)
    with client.lock("x/" + key + "/y"):
        pass
"""
WORKER = """
import clusterd, sys, threading
client, worker = clusterd.Client(), clusterd.Worker()

@worker.step(retries=0)
def double(n: int) -> int:
    return 2 * n

@worker.workflow
async def twice(ctx, n: int) -> int:
    return await ctx.call(double, await ctx.call(double, n))

threading.Thread(target=worker.run, daemon=True).start()
while not client.workers():
    threading.Event().wait(0.1)
assert [client.run(twice, n, timeout=30) for n in range(10)] == list(range(0, 40, 4))
assert client.upload(sys.argv[1])["size"] == 20 << 20
"""


class BehindNginx(NodeTest):
    node: Node

    def begin(self, settings: str) -> None:
        name = self.id().rsplit(".", 1)[1]
        self.node = self.start(name)
        self.node.await_ready()
        self.nginx = Nginx(settings, self.node.port, self.root / f"{name}.proxy")
        self.addCleanup(self.nginx.stop)

    def send(self, method: str, path: str, body: bytes | None = None) -> http.client.HTTPConnection:
        connection = http.client.HTTPConnection("127.0.0.1", self.nginx.port, timeout=30 * SLOWNESS)
        self.addCleanup(connection.close)
        connection.request(method, f"/clusterd{path}", body, self.node.authorization)
        return connection

    def python(self, *arguments: str) -> None:
        environment = {
            **os.environ,
            "PYTHONPATH": str(Path(__file__).parents[2] / "sdk" / "python"),
            "CLUSTERD_URL": f"http://127.0.0.1:{self.nginx.port}/clusterd",
            "CLUSTERD_TOKEN": self.node.line("token"),
        }
        subprocess.run([sys.executable, "-B", "-c", *arguments], env=environment, timeout=60 * SLOWNESS, check=True)

    def keys(self) -> list[str]:
        return [item["key"] for item in self.node.get("/v1/kv")["items"]]

    def test_events_are_not_held_back(self) -> None:
        self.begin(PLAIN)
        self.node.post("/v1/definitions", 'workflow Wait() -> Text { signal("go") as Text }')
        self.node.post("/v1/workflows/Wait/start")
        lines = self.send("GET", "/v1/events?instance=1").getresponse()
        self.assertIn(b'"instance":1', next(line for line in lines if line.startswith(b"data:")))

    def test_a_download_that_is_cut_short_fails(self) -> None:
        self.begin(PLAIN.replace("server {", "server { proxy_max_temp_file_size 0;"))  # nginx must not read ahead.
        file = self.node.post("/v1/files", bytes(16 << 20))
        response = self.send("GET", f"/v1/files/{file['sha256']}").getresponse()
        self.node.kill()
        self.assertRaises(http.client.IncompleteRead, response.read)

    def test_the_sdk_keeps_its_keys_under_a_prefix(self) -> None:
        self.begin(PLAIN)
        self.python(CLIENT)
        self.assertEqual(self.keys(), KEYS)

    def test_round_robin_over_three_nodes(self) -> None:
        self.node, *others = self.start_three()
        servers = "".join(f"server 127.0.0.1:{node.port}; " for node in others)
        settings = RECIPE.replace("keepalive 16;", f"{servers}keepalive 16;")
        self.nginx = Nginx(settings, self.node.port, self.root / "three")
        self.addCleanup(self.nginx.stop)
        (self.root / "large").write_bytes(bytes(20 << 20))
        self.python(WORKER, str(self.root / "large"))

    def test_the_recipe(self) -> None:
        self.begin(RECIPE)
        for key in ("a//b", "c%2F%2Fd"):
            self.assertEqual(receive(self.send("PUT", f"/v1/kv/{key}", b"")).status, 200)
        self.assertEqual(self.keys(), ["a//b", "c//d"])
        self.assertEqual(receive(self.send("POST", "/v1/files", bytes(16 << 20))).json["size"], 16 << 20)
        self.assertEqual(receive(self.send("GET", "")).headers["Location"], "/clusterd/")
        self.assertEqual(receive(self.send("GET", "/")).headers["Location"], "ui/")


if __name__ == "__main__":
    unittest.main()
