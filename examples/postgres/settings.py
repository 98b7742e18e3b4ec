"""The settings of Patroni and PostgreSQL: those that the replicas share through a key, and each replica's own."""

import json
import os
import shlex
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

from patroni.dcs.clusterd import FIXED_SETTINGS
from patroni.postgresql.config import ConfigHandler

from replica import CURRENT, JOB, NAME, PASSWORD_FILE, PORT, REPLICATION_ROLE

SHARED_SETTINGS = {
    **FIXED_SETTINGS, "retry_timeout": 9,
    "maximum_lag_on_failover": 2 ** 62,  # The quorum decides, and restored data is older than the keys.
    "member_slots_ttl": "30d",
    "postgresql": {
        "use_pg_rewind": True,  # for replicas that still have the recipe of release 0.5
        "parameters": {
            "max_slot_wal_keep_size": "8GB", "wal_retrieve_retry_interval": "1s",
            "superuser_reserved_connections": 4,  # Patroni and health.py take three.
            # These end the transactions of a client whose machine has died.
            "tcp_keepalives_idle": 10, "tcp_keepalives_interval": 2, "tcp_keepalives_count": 5,
        },
    },
}


def major_version() -> str:
    return subprocess.check_output(["postgres", "--version"], text=True).split()[2].partition(".")[0]


def own_settings() -> dict[str, str]:
    """Exits if DB_SETTINGS is invalid, which stops an update at its first replica. Patroni would skip such a value."""
    words = shlex.split(os.environ.get("DB_SETTINGS", ""))
    if not all("=" in word for word in words):
        sys.exit("DB_SETTINGS must be words of the form NAME=VALUE")
    settings = dict(word.split("=", 1) for word in words)
    with TemporaryDirectory() as directory:
        Path(directory, "PG_VERSION").write_text(f"{major_version()}\n")
        Path(directory, "postgresql.conf").touch()
        Path(directory, "pg_notify").mkdir()
        if words and subprocess.run(["postgres", "--check", "-D", directory, *(f"-c{w}" for w in words)]).returncode:
            sys.exit("PostgreSQL cannot start with DB_SETTINGS; correct them, and run `clusterctl compose up`")
    for name, value in settings.items():
        if name in ConfigHandler.CMDLINE_OPTIONS and not ConfigHandler.CMDLINE_OPTIONS[name][1](value):
            sys.exit(f"Patroni does not allow {name}={value}; correct DB_SETTINGS, and run `clusterctl compose up`")
    return settings


def write_configuration(prefix: str) -> None:
    password = PASSWORD_FILE.read_text()
    account = {"username": "postgres", "password": password}
    api_account = {**account, "password": password.encode().hex()}  # Patroni's HTTP client is limited to ASCII.
    escaped = password.replace("\\", "\\\\").replace(":", "\\:")
    Path(os.environ["PGPASSFILE"]).write_text(f"*:*:*:postgres:{escaped}\n*:*:*:{REPLICATION_ROLE}:{escaped}\n")
    Path(os.environ["PATRONICTL_CONFIG_FILE"]).write_text(json.dumps({
        "scope": JOB, "name": NAME, "clusterd": {"prefix": prefix, "parameters": own_settings()},
        "watchdog": {"mode": "off"},
        "restapi": {"listen": f"0.0.0.0:{PORT}", "connect_address": f"{NAME}:{PORT}", "authentication": api_account},
        "postgresql": {
            "listen": "0.0.0.0:5432", "connect_address": f"{NAME}:5432", "data_dir": str(CURRENT),
            "use_unix_socket": True, "use_unix_socket_repl": True, "pgpass": "/tmp/patroni.pgpass",
            "authentication": {"superuser": account, "replication": {**account, "username": REPLICATION_ROLE}},
            "pg_ctl_timeout": 10,  # Until then, Patroni lets no standby that is starting follow the primary.
            "use_pg_rewind": False,  # standby.py decides that.
            "parameters": {"unix_socket_directories": "/tmp"},
            "pg_hba": [  # `md5` uses SCRAM, except for an imported role that has only an MD5 password.
                f"{kind} {database} all {rule}" for database in ("all", "replication")
                for kind, rule in (("local", "trust"), ("host", "all md5"))
            ],
        },
    }, ensure_ascii=False))
