"""The shop's database. Run as a program, this creates the tables."""

from pathlib import Path
from typing import Any

import psycopg
from clusterd.postgres import Database


def connect() -> psycopg.Connection[Any]:
    """The name `db` leads to the primary."""
    return psycopg.connect(
        host="db", user="postgres", password=Path("/run/secrets/db_password").read_text(),
        connect_timeout=2, target_session_attrs="read-write",
    )


database = Database(connect)

if __name__ == "__main__":
    database.create_tables()
    with connect() as connection:
        connection.execute("CREATE TABLE IF NOT EXISTS orders (id bigserial PRIMARY KEY, item text NOT NULL)")
