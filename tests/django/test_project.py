"""examples/django and the guide. tools/checks/django.sh installs the SDK, Django and PostgreSQL for this."""

import collections
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import psycopg
import pytest
from clusterd.testing import Node
from support import until

ROOT = Path(__file__).parents[2]
ORDERS, RESTARTS, HANGS, LEAKS, WORKERS, SLOTS = 1200, 3, 20, 12, 2, 8

CHARGED = "SELECT count(*) AS n FROM pi_instance WHERE process = 'Shop_Tasks_Charge' AND state = 'completed'"
BUY = """
from django.test import Client
for number in range({}):
    assert Client(HTTP_HOST="localhost").post("/buy", {{"customer": number}}).status_code == 200
"""


@pytest.fixture
def postgres(monkeypatch):
    """Yields a function that runs pg_ctl. The server listens only on a socket in its own directory."""
    user = "nobody" if os.getuid() == 0 else None
    with tempfile.TemporaryDirectory(dir="/tmp") as directory:  # That user cannot enter the TMPDIR of the test.
        if user:
            shutil.chown(directory, user)

        def run(*command):
            subprocess.run(command, check=True, user=user, cwd=directory, stdout=subprocess.DEVNULL)

        def control(*arguments):
            run("pg_ctl", "-D", "data", "-l", "log", "-o", f"-h '' -k {directory} -c fsync=off", *arguments)

        for name, value in {"PGHOST": directory, "PGUSER": "app", "PGDATABASE": "postgres"}.items():
            monkeypatch.setenv(name, value)
        run("initdb", "-N", "-U", "app", "-A", "trust", "-E", "UTF8", "data")
        control("start")
        try:
            yield control
        finally:
            control("stop", "-m", "immediate")


@pytest.fixture
def project(tmp_path):
    return shutil.copytree(ROOT / "examples/django", tmp_path / "project")


def test_the_guide():
    programs = [Path(os.environ[name]).parent for name in ("CLUSTERD_PROGRAM", "CLUSTERCTL")]
    command = [ROOT / "tests/docs/run_docs.sh", ROOT / "docs/guides/django.md", ROOT, *programs]
    subprocess.run(command, env={**os.environ, "RUN_DOCS_BY": "tests/django/test_project.py"}, check=True)


def test_the_tests_of_the_example_with_postgres(postgres, project):
    subprocess.run([sys.executable, "-m", "pytest", "-q"], cwd=project, check=True)


def test_a_queue_moves_to_a_job_of_its_own(project, monkeypatch):
    tasks, settings = project / "shop/tasks.py", project / "mysite/settings.py"
    tasks.write_text(tasks.read_text().replace(")\ndef notify", ', queue="mail")\ndef notify'))
    settings.write_text(settings.read_text() + 'CLUSTERD["CLIENT"] = {"token": os.environ.get("SITE_TOKEN")}\n')
    recipe = re.findall(r"^clusterctl deploy .*--queue.*", (ROOT / "docs/guides/django.md").read_text(), re.MULTILINE)
    options = f"--env SQLITE_PATH={project}/db.sqlite3 -- {sys.executable}"

    def run(command):
        subprocess.run(command.replace("-- python3", options), shell=True, cwd=project, check=True)

    with Node() as node:
        monkeypatch.setenv("CLUSTERD_DATA_DIR", str(node.directory))
        monkeypatch.setenv("PATH", f"{Path(os.environ['CLUSTERCTL']).parent}:{os.environ['PATH']}")
        run("python3 manage.py migrate")
        run("python3 manage.py shell -c 'from shop.models import Order; Order.objects.create(customer=\"ann\")'")
        try:
            run("clusterctl deploy --name site -- python3 manage.py clusterd worker")
            waiting = node.client.start("Shop_Tasks_Notify", {"order_id": 1}, delay=3600)
            for command in recipe:
                run(command)
            run("python3 manage.py shell -c 'from shop.tasks import charge; charge.delay(1, 5).get(60)'")
            started = next(node.client.instances(workflow="Shop_Tasks_Notify"))["id"]
            assert started != waiting and node.client.wait(started, 60) == "ann has paid 5.00"
            counts = node.client.sql("SELECT job, instances FROM worker_build WHERE instances > 0")
            assert counts == [{"job": "mail", "instances": 1}]
        finally:
            run("clusterctl job stop site --wait; clusterctl job stop mail --wait; true")


def receipts():
    with psycopg.connect() as connection:
        return connection.execute("SELECT count(*) FROM shop_order WHERE receipt LIKE '% has paid 4.50'").fetchone()[0]


def test_faults_fail_only_the_guilty_tasks(postgres, project, tmp_path, monkeypatch):
    shutil.copy(Path(__file__).with_name("faults.py"), project)
    with open(project / "mysite/settings.py", "a") as settings:
        settings.write('CLUSTERD["IMPORTS"] = ["faults"]\n')

    def run(*command):
        return subprocess.check_output(command, cwd=project, text=True)

    with Node() as node:
        client = node.client
        monkeypatch.setenv("CLUSTERD_DATA_DIR", str(node.directory))
        run(sys.executable, "manage.py", "migrate")
        variables = [f"--env={name}={os.environ[name]}" for name in ("PGHOST", "PGUSER", "PGDATABASE")]
        worker = [sys.executable, "manage.py", "clusterd", "worker"]
        run(os.environ["CLUSTERCTL"], "deploy", "--name", "site", "--count", str(WORKERS), *variables, "--", *worker)
        try:
            began = time.monotonic()
            rounds = RESTARTS + 1
            for number in range(rounds):
                # The tasks of a round wait until all are there, so that its fault meets a busy worker.
                blockers = occupy(client, tmp_path / f"round{number}", WORKERS * SLOTS + 1)
                run(sys.executable, "manage.py", "shell", "-c", BUY.format(ORDERS // rounds // 2))
                client.start_many("Faults_Hang", [{}] * (HANGS // rounds))
                client.start_many("Faults_Leak", [{}] * (LEAKS // rounds))
                if number == RESTARTS:
                    client.start("Faults_Crash")
                run(sys.executable, "manage.py", "shell", "-c", BUY.format(ORDERS // rounds // 2))
                before = receipts()
                (blockers / "go").touch()
                if number < RESTARTS:
                    until(lambda: client.sql(CHARGED)[0]["n"] > before + 20, 300)
                    postgres("restart", "-m", "fast")
                until(lambda: not list(client.instances(state="running", limit=1)), 300)
            seconds = time.monotonic() - began

            occupy(client, tmp_path / "end", WORKERS * SLOTS)
            client.wait(client.start_many("Faults_Count", [{}] * 100)[-1])
            postgres("restart", "-m", "immediate")
            assert {client.wait(each) for each in client.start_many("Faults_Count", [{}] * 100)} == {ORDERS}
            until(lambda: not list(client.instances(state="running", limit=1)), 300)

            rows = list(client.instances())
            failed = collections.Counter(row["process"] for row in rows if row["state"] != "completed")
            errors = client.sql("SELECT process, error FROM pi_event WHERE kind = 'attempt_failed'")
            retried = collections.Counter(f"{each['process']} {each['error'][:24]}" for each in errors)
            print(f"\n{len(rows)} tasks, {seconds:.0f} s; failed: {dict(failed)}; retried: {json.dumps(retried)}")
            assert failed == {"Faults_Crash": 1, "Faults_Hang": HANGS}
            assert receipts() == ORDERS and len(rows) > 2000
            assert any("OperationalError" in each for each in retried)
            leaks = collections.Counter(row["result"] for row in rows if row["process"] == "Faults_Leak")
            assert max(leaks.values()) <= 2 + LEAKS // rounds  # The third exceeds max_memory.
        finally:
            run(os.environ["CLUSTERCTL"], "job", "stop", "site")
            until(lambda: not client.workers())


def occupy(client, directory, total):
    """Returns when every slot of every worker runs a task. Those end when the directory has `total` files."""
    until(lambda: [each["concurrency"] for each in client.workers()] == [SLOTS] * WORKERS)
    directory.mkdir()
    slots = range(WORKERS * SLOTS)
    client.start_many("Faults_Meet", [{"directory": str(directory), "number": each, "total": total} for each in slots])
    until(lambda: len(os.listdir(directory)) == len(slots), 120)
    return directory
