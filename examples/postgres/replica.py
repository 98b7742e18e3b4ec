"""What all parts of a replica share: its name, its files, and how it talks to the other replicas."""

import http.client
import json
import os
import select
import time
from contextlib import closing, suppress
from pathlib import Path
from typing import Any

import psycopg2
import psycopg2.extensions

JOB = os.environ["CLUSTERD_JOB_NAME"].replace("_", "-")
NAMES = [f"{JOB}-{task}" for task in range(int(os.environ["CLUSTERD_TASKS"]))]
NAME = f"{JOB}-{os.environ['CLUSTERD_TASK']}"
PORT = 8008
CURRENT = Path("/data/current")
PASSWORD_FILE = Path("/run/secrets/db_password")
REPLICATION_ROLE = "clusterd_replication"
TIMEOUT = 2  # seconds


def ask(name: str, path: str) -> tuple[http.client.HTTPResponse, bytes] | None:
    with suppress(OSError, http.client.HTTPException):
        with closing(http.client.HTTPConnection(name, PORT, TIMEOUT)) as connection:
            connection.request("GET", path)
            response = connection.getresponse()
            return response, response.read()
    return None


def status_of(name: str, path: str) -> dict[str, Any]:
    """What Patroni answers with status 200, or nothing."""
    answer = ask(name, path)
    return dict(json.loads(answer[1])) if answer and answer[0].status == 200 else {}


def wait_for(connection: psycopg2.extensions.connection, seconds: float) -> None:
    """The client keeps the time, because a server whose disk hangs does not."""
    deadline = time.monotonic() + seconds
    while (state := connection.poll()) != psycopg2.extensions.POLL_OK:
        lists = ([connection], []) if state == psycopg2.extensions.POLL_READ else ([], [connection])
        if not any(select.select(*lists, [], max(0, deadline - time.monotonic()))):
            raise psycopg2.OperationalError(f"PostgreSQL has not answered within {seconds} s")


def connect(host: str, user: str, **more: Any) -> psycopg2.extensions.connection:
    connection: psycopg2.extensions.connection = psycopg2.connect(
        host=host, user=user, password=PASSWORD_FILE.read_text(), dbname="postgres", async_=True, **more,
        options="-c synchronous_commit=local -c default_transaction_read_only=off -c statement_timeout=0")
    wait_for(connection, TIMEOUT)
    return connection


def query(connection: psycopg2.extensions.connection, sql: str, *values: object, seconds: float = 5) -> Any:
    """Returns the first row, if there is one."""
    cursor = connection.cursor()
    cursor.execute(sql, values or None)
    wait_for(connection, seconds)
    return cursor.fetchone() if cursor.description else None


def define_replication_role(host: str) -> None:
    """Gives the role DB_PASSWORD, and the functions that pg_rewind calls."""
    with closing(connect(host, "postgres")) as connection:
        query(connection, "SET log_statement = none; SET log_min_error_statement = panic")  # for the password's hash
        query(connection, "SELECT pg_advisory_lock(hashtext(%s), 0)", REPLICATION_ROLE)  # Other replicas do this too.
        exists = query(connection, "SELECT 1 FROM pg_roles WHERE rolname = %s", REPLICATION_ROLE)
        secret = psycopg2.extensions.encrypt_password(
            PASSWORD_FILE.read_text(), REPLICATION_ROLE, connection, "scram-sha-256")
        query(connection, f"""
            {"ALTER" if exists else "CREATE"} ROLE {REPLICATION_ROLE} LOGIN REPLICATION PASSWORD %s;
            GRANT CONNECT ON DATABASE postgres TO {REPLICATION_ROLE};
            GRANT EXECUTE ON FUNCTION pg_ls_dir(text, boolean, boolean), pg_stat_file(text, boolean),
                pg_read_binary_file(text), pg_read_binary_file(text, bigint, bigint, boolean)
            TO {REPLICATION_ROLE}""", secret)


def connect_to_primary(name: str) -> psycopg2.extensions.connection:
    """This is a replication connection, so it succeeds when the application has taken all others.

    During an update the primary may have an earlier DB_PASSWORD, or a recipe that lacked the role. An import may have
    replaced the database in which the role had its privileges.
    """
    try:
        connection = connect(name, REPLICATION_ROLE, replication="database")
        if query(connection, "SELECT has_function_privilege('pg_ls_dir(text, boolean, boolean)', 'execute')")[0]:
            return connection
        connection.close()
    except psycopg2.OperationalError as error:
        if REPLICATION_ROLE not in str(error):
            raise
    define_replication_role(name)
    return connect(name, REPLICATION_ROLE, replication="database")
