"""A site is what one scale runs on: a node, its workers, the baseline's server, and a directory for files."""

import http.client
import json
import os
import random
import shutil
import sqlite3
import subprocess
import sys
from contextlib import ExitStack, closing
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from .processes import TIMEOUT_SECONDS, Failure, start, wait_until

DRIVERS = Path(__file__).resolve().parent / "drivers"
ROOT = DRIVERS.parents[3]
LETTERS = bytes(ord("a") + byte % 26 for byte in range(256))


@dataclass(frozen=True)
class Programs:
    clusterd: Path
    clusterctl: Path
    native: Path
    sqlite_server: Path


class Site:
    def __init__(self, stack: ExitStack, programs: Programs, parent: Path, scale: int, seed: int) -> None:
        self.stack = stack
        self.programs = programs
        self.scale = scale
        self.random = random.Random(f"{seed}/{scale}")
        self.directory = parent / str(scale)
        self.directory.mkdir()
        self.variables: dict[str, object] = {"scale": scale, "directory": self.directory, "python": sys.executable,
                                             "sdk": ROOT / "sdk/python"}
        self.environment = {
            "PATH": f"{parent}/bin:{os.environ['PATH']}", "HOME": str(self.directory), "LANG": "C.UTF-8",
            "TMPDIR": str(self.directory), "CLUSTERD_DATA_DIR": str(self.directory / "data"),
            "PYTHONPATH": str(ROOT / "sdk/python"), "PYTHONPYCACHEPREFIX": str(parent / "pycache"),
            "NODE_PATH": str(parent / "node_modules"), "CLUSTERD_PROGRAM": str(programs.clusterd),
        }
        self.start_baseline()
        self.start_node()

    def letters(self, count: int) -> str:
        return self.random.randbytes(count).translate(LETTERS).decode()

    def background(self, *command: str | Path) -> subprocess.Popen[bytes]:
        with (self.directory / "log").open("ab") as log:
            return start(self.stack, command, self.directory, self.environment, stdin=subprocess.DEVNULL, stdout=log,
                         stderr=log)

    def shell(self, command: str) -> str:
        done = subprocess.run(["sh", "-ec", command], cwd=self.directory, env=self.environment, capture_output=True,
                              stdin=subprocess.DEVNULL, text=True, errors="replace", timeout=TIMEOUT_SECONDS)
        if done.returncode != 0:
            raise Failure(f"`{command[:200]}` has failed: {(done.stderr or done.stdout)[-600:].strip()}")
        return done.stdout.strip()

    def api(self, method: str, path: str, body: object = "") -> Any:
        with closing(http.client.HTTPConnection(self.environment["BENCH_NODE"], timeout=TIMEOUT_SECONDS)) as connection:
            connection.request(method, path, body if isinstance(body, str) else json.dumps(body),
                               {"Authorization": f"Bearer {self.environment['BENCH_TOKEN']}"})
            response = connection.getresponse()
            if response.status != 200:
                raise Failure(f"{method} {path} has failed: {response.read()[:600].decode()}")
            return json.load(response)

    def start_baseline(self) -> None:
        with closing(sqlite3.connect(self.directory / "baseline.db")) as database, database:
            database.executescript("""
                PRAGMA journal_mode = WAL;
                CREATE TABLE record (id INTEGER PRIMARY KEY, name, state, started_ms, ended_ms, body);
                CREATE TABLE value (body);
                CREATE TABLE written (id INTEGER PRIMARY KEY, name, body);
                CREATE INDEX written_by_name ON written (name)""")
            database.executemany("INSERT INTO record VALUES (NULL, ?, ?, ?, ?, ?)", (
                (self.letters(16), self.random.choice(("completed", "cancelled")), 10**12 + n, 10**12 + 2 * n,
                 self.letters(72)) for n in range(1000 * self.scale)))
            database.execute("INSERT INTO value VALUES (?)", (self.letters(2000 * self.scale),))
        server = start(self.stack, [self.programs.sqlite_server, "baseline.db"], self.directory, self.environment,
                       stdout=subprocess.PIPE)
        assert server.stdout
        self.environment["BENCH_SQLITE_PORT"] = server.stdout.readline().decode().strip()

    def start_node(self) -> None:
        self.node = self.background(self.programs.clusterd, "--name", "bench", "--listen", "127.0.0.1:0",
                                    "--http", "127.0.0.1:0")
        self.shell("clusterctl status --wait --timeout 120s")
        self.stack.callback(self.stop_jobs)
        endpoint = self.directory / "data/http-endpoint"
        wait_until("the node serves HTTP", endpoint.exists)
        self.environment["BENCH_NODE"] = endpoint.read_text().strip().removeprefix("http://")
        self.environment["BENCH_TOKEN"] = (self.directory / "data/token").read_text().strip()

    def stop_jobs(self) -> None:
        """Tasks outlive their node, so they must end first."""
        self.shell("clusterctl job stop --all --wait --timeout 120s || true")

    def start_workers(self, typescript: bool) -> None:
        self.shell(f"{sys.executable} -m clusterd register {DRIVERS}/worker.py")
        self.background(sys.executable, DRIVERS / "worker.py")
        if typescript:
            self.shell(f"node {DRIVERS}/worker.mjs register")
            self.background("node", DRIVERS / "worker.mjs")
        wait_until("the workers poll", lambda: len(self.api("GET", "/v1/workers")["items"]) == 1 + typescript)


def install(programs: Programs, parent: Path, typescript: bool) -> None:
    """Puts the commands and the TypeScript SDK where all sites, and the users of their tasks, find them."""
    (parent / "bin").mkdir()
    clusterctl = shutil.copy(programs.clusterctl, parent / "bin/clusterctl")
    subprocess.run([clusterctl, "slurm", "install", parent / "bin"], check=True, capture_output=True)
    if typescript:
        package = parent / "node_modules/clusterd"
        subprocess.run([ROOT / "node_modules/.bin/tsc", "--noCheck", "--project", ROOT / "sdk/typescript", "--outDir",
                        package / "dist"], check=True)
        shutil.copy(ROOT / "sdk/typescript/package.json", package)
