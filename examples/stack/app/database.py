"""The shop's database. Run as a program, this creates the tables, and the role `shop` with which the workers log in."""

from pathlib import Path
from typing import Any

import psycopg
from clusterd.postgres import Database
from psycopg import sql

SECRETS = Path("/run/secrets")


def connect(user: str = "shop", secret: str = "shop_db_password") -> psycopg.Connection[Any]:
    """The name `db` leads to the primary."""
    return psycopg.connect(
        host="db", dbname="postgres", user=user, password=(SECRETS / secret).read_text(),
        connect_timeout=2, target_session_attrs="read-write",
    )


database = Database(connect)

if __name__ == "__main__":
    Database(lambda: connect("postgres", "db_password")).create_tables()
    with connect("postgres", "db_password") as connection:
        connection.execute("CREATE TABLE IF NOT EXISTS orders (id bigserial PRIMARY KEY, item text NOT NULL)")
        if not connection.execute("SELECT 1 FROM pg_roles WHERE rolname = 'shop'").fetchone():
            connection.execute("CREATE ROLE shop LOGIN")
        connection.execute(sql.SQL("ALTER ROLE shop PASSWORD {}").format((SECRETS / "shop_db_password").read_text()))
        connection.execute("GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA public TO shop")
        connection.execute("GRANT USAGE ON ALL SEQUENCES IN SCHEMA public TO shop")
