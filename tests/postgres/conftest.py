"""A PostgreSQL server and three nodes for each SDK, and the programs that a test runs against them."""

import contextlib
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import uuid
from pathlib import Path

import clusterd
import psycopg
import pytest
from scenario_cluster import Cluster, kill
from support import until

PROGRAMS = {"python": [sys.executable, Path(__file__).with_name("program.py")], "typescript": ["node", "program.js"]}


@pytest.fixture(scope="session")
def server():
    """Yields the variables for its clients. It listens only on a socket in its own directory."""
    user = "nobody" if os.getuid() == 0 else None
    with tempfile.TemporaryDirectory(dir="/tmp") as directory:  # That user cannot enter the TMPDIR of the test.
        if user:
            shutil.chown(directory, user)
        options = {"user": user, "cwd": directory, "stdout": subprocess.DEVNULL}
        subprocess.run(["initdb", "-N", "-U", "app", "-A", "trust", "-E", "UTF8", "data"], check=True, **options)
        command = ["postgres", "-D", "data", "-h", "", "-k", directory, "-c", "fsync=off"]
        with subprocess.Popen(command, stderr=subprocess.DEVNULL, **options) as process:
            try:
                until(lambda: subprocess.run(["pg_isready", "-q", "-h", directory]).returncode == 0)
                yield {"PGHOST": directory, "PGUSER": "app", "PGDATABASE": "postgres"}
            finally:
                process.send_signal(signal.SIGQUIT)


@pytest.fixture(scope="session", params=PROGRAMS)
def cluster(request, tmp_path_factory):
    cluster = Cluster(tmp_path_factory.mktemp("nodes"))
    cluster.program = PROGRAMS[request.param]
    try:
        for name in "abc":
            cluster.start(name)
        client = cluster.client = clusterd.Client(*cluster.environment().values(), retry_for=120)
        until(lambda: str(client.transport.request("GET", "/v1/members")).count("'seat': 'voter'") == 3)
        yield cluster
    finally:
        for process in cluster.nodes.values():
            kill(process)


class System:
    def __init__(self, server, cluster, stack):
        self.cluster, self.client, self.stack, self.server = cluster, cluster.client, stack, server
        self.environment = {**os.environ, **server, **cluster.environment(), "PGAPPNAME": "program"}
        self.connection = self.connect(autocommit=True)

    def connect(self, **options):
        local = "-c synchronous_commit=local"
        opened = psycopg.connect(host=self.server["PGHOST"], user="app", dbname="postgres", options=local, **options)
        return self.stack.enter_context(opened)

    def column(self, query, *parameters):
        return [row[0] for row in self.connection.execute(query, parameters)]

    def token(self, **members):
        body = json.dumps({"name": f"t{uuid.uuid4().hex}", **members}).encode()
        return self.client.transport.request("POST", "/v1/tokens", body)["token"]

    def relay_token(self):
        return self.token(role="app", workflows="Transfer,Notes,Missing", keys="outbox/")

    def run(self, *arguments, **variables):
        command = [*self.cluster.program, *map(str, arguments)]
        return subprocess.check_output(command, env={**self.environment, **variables}, text=True, timeout=300)

    def start(self, command, log=None, **variables):
        process = subprocess.Popen([*self.cluster.program, command], env={**self.environment, **variables}, stderr=log)
        self.stack.callback(kill, process)
        return process

    def start_worker(self, **variables):
        process = self.start("worker", **variables)
        until(lambda: process.poll() is not None or process.pid in [each.get("pid") for each in self.client.workers()])
        return process


@pytest.fixture
def system(server, cluster):
    """The database is empty except for the tables."""
    with contextlib.ExitStack() as stack:
        system = System(server, cluster, stack)
        system.connection.execute("""
            DROP SCHEMA public CASCADE; CREATE SCHEMA public; CREATE TABLE ledger (id serial, n int);
            CREATE TABLE account AS SELECT generate_series(0, 11) AS id, 0 AS cents""")
        system.run("tables")
        yield system
