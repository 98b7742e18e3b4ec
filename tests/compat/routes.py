#!/usr/bin/env python3
"""Compares what HTTP and clusterctl answer at every version of the state machine with the record in routes.txt.

    routes.py CLUSTERD CLUSTERCTL [--rewrite]

A line of the record that begins with ">" is an HTTP request or a clusterctl command. The indented lines below it have
its results, which --rewrite replaces. The lines run in order on one node, so a new line belongs at the end.
A line "> operation NAME" records the route, the native request and the roles that the OpenAPI document gives.
"""
from __future__ import annotations

import difflib
import http.client
import itertools
import json
import os
import re
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

RECORD = Path(__file__).with_name("routes.txt")
HEADER = (Path(__file__).parents[2] / "src/records/version.h").read_text()
OLDEST = int(re.findall(r"#define MACHINE_VERSION_OLDEST (\d+)", HEADER)[0])
VERSIONS = range(OLDEST, int(re.findall(r"#define MACHINE_VERSION (\d+)", HEADER)[0]) + 1)
TIMEOUT = 60 * int(os.environ.get("CLUSTERD_TEST_SLOWNESS") or 1)
FILES = {
    "definitions.flow": "process Work() -> Text {}\nworkflow One() -> Text { Work() }\n",
    "jobs.flow": 'job service { type = service  exec = ["true"]  nodes = ["absent"] }\n'
    'job yearly { type = periodic  schedule = "@yearly"  exec = ["true"] }\n'
    'job batch { exec = ["true"]  nodes = ["absent"] }\n',
    "applied.flow": "workflow Applied() -> Number { 1 }\n",
}


class Node:
    def __init__(self, clusterctl: str, directory: Path) -> None:
        self.command = [clusterctl, "--data-dir", str(directory / "data"), "--timeout", f"{TIMEOUT}s"]
        self.directory = directory
        assert self.run("status --wait") == "exit 0"
        port = int((directory / "data/http-endpoint").read_text().split()[0].rsplit(":", 1)[1])
        self.connection = http.client.HTTPConnection("127.0.0.1", port, timeout=TIMEOUT)
        self.headers = {"Authorization": "Bearer " + (directory / "data/token").read_text().strip()}
        self.audited = 0
        self.operations = {
            operation["operationId"]: (method.upper(), path, operation)
            for path, methods in self.send("GET", "/openapi.json")[1]["paths"].items()
            for method, operation in methods.items()
        }

    def send(self, method: str, path: str, body: str = "") -> tuple[int, Any]:
        self.connection.request(method, path, FILES.get(body, body), self.headers)
        response = self.connection.getresponse()
        return response.status, json.loads(response.read())

    def query(self, sql: str) -> list[Any]:
        status, answer = self.send("POST", "/v1/sql", json.dumps({"sql": sql}))
        assert status == 200, answer
        return [row[0] for row in answer["rows"]]

    def run(self, words: str) -> str:
        command = self.command + words.split()
        done = subprocess.run(command, cwd=self.directory, capture_output=True, text=True, check=False)
        return f"exit {done.returncode}" + (": " + done.stderr.splitlines()[0] if done.returncode else "")

    def result(self, line: str) -> str:
        first, rest = line.split(" ", 1)
        if first == "operation":
            method, path, operation = self.operations[rest]
            return " ".join([method, path, operation.get("x-native-request", "-"), *operation.get("x-roles", [])])
        if first == "clusterctl":
            text = self.run(rest)
        else:
            status, answer = self.send(first, *rest.split(" ", 1))
            text = " ".join(str(word) for word in (status, answer.get("detail") or answer.get("state")) if word)
        actions = self.query("SELECT action FROM audit ORDER BY id")
        text += "".join(f", audited as {action}" for action in actions[self.audited:])
        self.audited = len(actions)
        return re.sub(r"runs version \d+", "runs version V", text.splitlines()[0])


def try_version(clusterd: str, clusterctl: str, version: int, lines: list[str]) -> list[str]:
    """Returns the result of each line. The lines of the operations that have no record yet are appended first."""
    with tempfile.TemporaryDirectory() as name:
        directory = Path(name)
        for path, text in FILES.items():
            (directory / path).write_text(text)
        environment = {**os.environ, "CLUSTERD_TEST_MACHINE_VERSION": str(version), "XDG_CONFIG_HOME": name}
        options = ["--data-dir", f"{name}/data", "--name", "test", "--listen", "127.0.0.1:0", "--http", "127.0.0.1:0"]
        with subprocess.Popen([clusterd, *options], env=environment, stderr=subprocess.DEVNULL) as process:
            try:
                node = Node(clusterctl, directory)
                deadline = time.monotonic() + TIMEOUT
                while node.query("SELECT CAST(value AS INTEGER) FROM meta WHERE key = 'machine_version'") != [version]:
                    assert time.monotonic() < deadline, f"the node does not use version {version}"
                    time.sleep(0.02)
                lines += [line for name in node.operations if (line := f"> operation {name}") not in lines]
                return [node.result(line[2:]) if line.startswith(">") else "" for line in lines]
            finally:
                process.kill()


def describe(results: tuple[str, ...]) -> list[str]:
    """The last range is open, so a new version of the state machine changes no line by itself."""
    lines = []
    for text, group in itertools.groupby(zip(VERSIONS, results), lambda pair: pair[1]):
        versions = [version for version, _ in group]
        lines.append(f"  {versions[0]}-{versions[-1] if versions[-1] != VERSIONS[-1] else ''}: {text}")
    return lines if results[0] else []


def main(clusterd: str, clusterctl: str, *options: str) -> int:
    recorded = RECORD.read_text().splitlines()
    lines = [line for line in recorded if not line.startswith(" ")]
    columns = [try_version(clusterd, os.path.abspath(clusterctl), version, lines) for version in VERSIONS]
    found = [text for line, results in zip(lines, zip(*columns)) for text in [line, *describe(results)]]
    if options == ("--rewrite",):
        RECORD.write_text("\n".join(found) + "\n")
        return 0
    print("\n".join(difflib.unified_diff(recorded, found, "recorded", "found", lineterm="")))
    return int(found != recorded)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
