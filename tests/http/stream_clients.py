"""Runs publishers, subscribers and lock holders in the background, and reads what they have printed."""

import json
import subprocess
import tempfile
from pathlib import Path
from typing import Any

from harness import CLUSTERCTL, SLOWNESS, Node, NodeTest


class Client:
    def __init__(self, node: Node, words: tuple[str, ...]) -> None:
        directory = Path(tempfile.mkdtemp(dir=node.directory.parent))
        self.out, self.err = directory / "out", directory / "err"
        with self.out.open("w") as out, self.err.open("w") as err:
            command = [CLUSTERCTL, "--data-dir", str(node.directory), *words]
            self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=out, stderr=err)

    def records(self) -> list[Any]:
        return [json.loads(line) for line in self.out.read_text().split("\n")[:-1]]

    def data(self) -> list[str]:
        return [record["data"] for record in self.records() if "data" in record]

    def finish(self) -> int:
        """Closes its input, and returns its exit code."""
        assert self.process.stdin
        self.process.stdin.close()
        return self.process.wait(30 * SLOWNESS)


class ClientsTest(NodeTest):
    node: Node

    def spawn(self, *words: str) -> Client:
        client = Client(self.node, words)
        self.addCleanup(client.finish)
        self.addCleanup(client.process.terminate)
        return client

    def ctl(self, *words: str) -> str:
        result = self.node.ctl("--timeout", f"{30 * SLOWNESS}s", *words)
        self.assertEqual(result.returncode, 0, result.stderr)
        return result.stdout

    def run_service(self, name: str, settings: str, script: str) -> None:
        """In the script, $ctl is clusterctl."""
        path = self.root / f"{name}.flow"
        path.with_suffix(".sh").write_text(f'ctl="{CLUSTERCTL}"\n{script}')
        path.write_text(f'job {name} {{ type = service {settings} exec = ["bash", "{path.with_suffix(".sh")}"] }}')
        self.ctl("job", "run", str(path))
