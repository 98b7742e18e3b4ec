"""The entry point of a replica. It starts Patroni only when the volume has the database.

Patroni by itself creates a database whenever its keys are missing, and waits forever when only its data is. Here a
replica without the database waits, and says so to the others on Patroni's port. Any replica that does not say so
may have the newest data, even if it is unreachable. A waiting replica does the first of these that applies:

1. If there is a primary, it copies that.
2. If another replica may have the data, it waits for a primary. If too few members of Patroni's quorum are left to
   elect one, it replaces the quorum with all replicas that may have the data, unless a backup replaced the others.
3. If a backup has been restored, the first replica that has it starts from it, with new keys.
4. If no key says that a database exists, replica 0 creates one.

A database becomes /data/current by a rename, so an interruption leaves no partial one.

The keys of a restored cluster are older than the volumes, so they must not choose the primary. Patroni starts only if
the key `cluster` has this cluster's id. Until then, the replicas wait for each other, and replace the keys with a
quorum of all that have the database. The most advanced of these becomes the primary (election.py).

A volume records the generation of the keys, which ends when they are deleted or restored. A volume that has missed
that is outdated. Its replica does not start, and rules 2 to 4 wait, until the user deletes or keeps it.
"""

import http.client
import json
import os
import shlex
import shutil
import subprocess
import sys
import threading
import time
import uuid
from contextlib import closing, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from tempfile import TemporaryDirectory

from patroni.dcs import SyncState
from patroni.dcs.clusterd import Entry, Keys
from patroni.exceptions import DCSError
from patroni.postgresql.config import ConfigHandler

CURRENT, RESTORED, PARTIAL = Path("/data/current"), Path("/data/restored"), Path("/data/partial")
PASSWORD_FILE = Path("/run/secrets/db_password")
GENERATION = Path("/data/generation")
PORT = 8008
JOB = os.environ["CLUSTERD_JOB_NAME"].replace("_", "-")
NAMES = [f"{JOB}-{task}" for task in range(int(os.environ["CLUSTERD_TASKS"]))]
NAME = f"{JOB}-{os.environ['CLUSTERD_TASK']}"
keys = Keys(os.environ["CLUSTERD_KEYS"], timeout=10)
SHARED_SETTINGS = {
    "ttl": 20, "loop_wait": 1, "retry_timeout": 9,
    "synchronous_mode": "quorum", "synchronous_mode_strict": True, "failsafe_mode": True,
    "maximum_lag_on_failover": 2 ** 62,  # The quorum decides, and restored data is older than the keys.
    "member_slots_ttl": "30d",
    "postgresql": {
        "use_pg_rewind": True,
        "parameters": {
            "max_slot_wal_keep_size": "8GB",
            # These end the transactions of a client whose machine has died.
            "tcp_keepalives_idle": 10, "tcp_keepalives_interval": 2, "tcp_keepalives_count": 5,
        },
    },
}


def own_settings() -> dict[str, str]:
    """Exits if DB_SETTINGS is invalid, which stops an update at its first replica. Patroni would skip such a value."""
    words = shlex.split(os.environ.get("DB_SETTINGS", ""))
    if not all("=" in word for word in words):
        sys.exit("DB_SETTINGS must be words of the form NAME=VALUE")
    settings = dict(word.split("=", 1) for word in words)
    with TemporaryDirectory() as directory:
        Path(directory, "PG_VERSION").write_text("17\n")
        Path(directory, "postgresql.conf").touch()
        Path(directory, "pg_notify").mkdir()
        if words and subprocess.run(["postgres", "--check", "-D", directory, *(f"-c{w}" for w in words)]).returncode:
            sys.exit("PostgreSQL cannot start with DB_SETTINGS; correct them, and run `clusterctl compose up`")
    for name, value in settings.items():
        if name in ConfigHandler.CMDLINE_OPTIONS and not ConfigHandler.CMDLINE_OPTIONS[name][1](value):
            sys.exit(f"Patroni does not allow {name}={value}; correct DB_SETTINGS, and run `clusterctl compose up`")
    return settings


def write_configuration() -> None:
    password = PASSWORD_FILE.read_text()
    account = {"username": "postgres", "password": password}
    api_account = {**account, "password": password.encode().hex()}  # Patroni's HTTP client is limited to ASCII.
    escaped = password.replace("\\", "\\\\").replace(":", "\\:")
    Path(os.environ["PGPASSFILE"]).write_text(f"*:*:*:postgres:{escaped}\n")
    Path(os.environ["PATRONICTL_CONFIG_FILE"]).write_text(json.dumps({
        "scope": JOB, "name": NAME, "clusterd": {"prefix": keys.prefix, "parameters": own_settings()},
        "watchdog": {"mode": "off"},
        "restapi": {"listen": f"0.0.0.0:{PORT}", "connect_address": f"{NAME}:{PORT}", "authentication": api_account},
        "postgresql": {
            "listen": "0.0.0.0:5432", "connect_address": f"{NAME}:5432", "data_dir": str(CURRENT),
            "use_unix_socket": True, "use_unix_socket_repl": True, "pgpass": "/tmp/patroni.pgpass",
            "authentication": {"superuser": account, "replication": account},
            "parameters": {"unix_socket_directories": "/tmp"},
            "pg_hba": [
                f"{kind} {database} all {rule}" for database in ("all", "replication")
                for kind, rule in (("local", "trust"), ("host", "all scram-sha-256"))
            ],
        },
    }, ensure_ascii=False))


def system_id(directory: Path) -> str:
    return str(int.from_bytes((directory / "global/pg_control").read_bytes()[:8], sys.byteorder))


def generation_of(entries: dict[str, Entry]) -> str:
    """A restore brings back the value of a key, but gives it a new version."""
    entry = entries.get("generation", Entry())
    return f"{entry.value}/{entry.version}"


def own_generation() -> str | None:
    """The file names its own inode, so that the copy in a restored or imported volume does not count."""
    with suppress(FileNotFoundError):
        inode, _, generation = GENERATION.read_text().partition(" ")
        if inode == str(GENERATION.stat().st_ino):
            return generation
    return None


def record_generation() -> None:
    keys.write({"generation": uuid.uuid4().hex}, {"generation": 0})
    generation = generation_of(keys.read())
    with GENERATION.open("w") as file:
        file.write(f"{GENERATION.stat().st_ino} {generation}")
    subprocess.run(["sync", GENERATION, GENERATION.parent], check=True)


def describe_outdated() -> str:
    job, task = os.environ["CLUSTERD_JOB_NAME"], os.environ["CLUSTERD_TASK"]
    project, _, service = job.rpartition("_")
    return ("this volume is outdated: the database or its keys were deleted or restored without it. If a restore was "
            "interrupted, repeat it. To delete the volume, run "
            f"`clusterctl compose stop`, `clusterctl volume delete {job} {project}_data --task {task}` and "
            "`clusterctl compose up`. To use its data, which undoes the deletion or restore, run "
            f"`clusterctl compose exec --task {task} {service} rm {GENERATION}`")


def own_state(entries: dict[str, Entry]) -> str:
    if not CURRENT.exists():
        return "restored" if RESTORED.exists() else "empty"
    if own_generation() not in (None, generation_of(entries)):
        return "outdated"
    # A volume that was imported, or saved while its task was stopped, may have another database than the keys describe.
    is_foreign = "initialize" in entries and entries["initialize"].value != system_id(CURRENT)
    return "restored" if is_foreign else "current"


def ask(name: str) -> http.client.HTTPResponse | None:
    with suppress(OSError, http.client.HTTPException), closing(http.client.HTTPConnection(name, PORT, 2)) as connection:
        connection.request("GET", "/primary")
        response = connection.getresponse()
        response.read()
        return response
    return None


def state_of(name: str) -> str:
    if not (response := ask(name)):
        return "current"
    return "primary" if response.status == 200 else response.getheader("Waiting", "current")


class Waiting(BaseHTTPRequestHandler):
    state = ""

    def do_GET(self) -> None:
        self.send_response(503)
        self.send_header("Waiting", self.state)
        if CURRENT.exists():
            self.send_header("Database", system_id(CURRENT))
        self.end_headers()

    def log_message(self, *_: object) -> None:
        pass


def rename_to_current(directory: Path) -> None:
    record_generation()
    directory.rename(CURRENT)
    subprocess.run(["sync", CURRENT.parent], check=True)


def create_database() -> None:
    shutil.rmtree(PARTIAL, ignore_errors=True)
    options = ["--data-checksums", "--auth=scram-sha-256", f"--pwfile={PASSWORD_FILE}", "--no-instructions"]
    subprocess.run(["initdb", *options, PARTIAL], check=True)
    rename_to_current(PARTIAL)


def copy_database(primary: str) -> None:
    shutil.rmtree(PARTIAL, ignore_errors=True)
    subprocess.run(["pg_basebackup", "-cfast", "-Upostgres", "--no-password", "-h", primary, "-D", PARTIAL], check=True)
    # Until it has run as a standby, Patroni takes the copy for a crashed primary, and recovers it as one.
    (PARTIAL / "standby.signal").touch()
    # A hot standby would refuse limits that are lower than those with which the primary is running.
    options = f"--hot_standby=off --listen_addresses= --hba_file={PARTIAL}/pg_hba.conf"
    options += f" --ident_file={PARTIAL}/pg_ident.conf"
    for action in "start", "stop":
        subprocess.run(["pg_ctl", action, "--silent", "--timeout=86400", "-D", PARTIAL, "-o", options], check=True)
    rename_to_current(PARTIAL)


def quorum_of(names: list[str]) -> str:
    return json.dumps({"leader": "none", "sync_standby": ",".join(names), "quorum": len(names) - 1})


def require(names: list[str], entries: dict[str, Entry]) -> None:
    """Makes Patroni compare all of these replicas before it promotes one, unless there is a leader."""
    versions: dict[str, int | None] = {"leader": 0, "sync": entries.get("sync", Entry()).version}
    keys.write({"sync": quorum_of(names), "failsafe": None}, versions)


def compare_replicas(entries: dict[str, Entry], cluster: str) -> str:
    """Replaces the keys of another cluster once every replica has answered, and returns what has happened."""
    answers = {name: answer.headers for name in NAMES if (answer := ask(name))}
    if absent := [name for name in NAMES if name not in answers or answers[name]["Waiting"] in (None, "outdated")]:
        return (f"waiting to compare the data with {', '.join(absent)}, because the cluster is new or restored; if a "
                "disk is lost, replace it and run `clusterctl volume forget`")
    holders = [name for name in NAMES if answers[name]["Database"] == system_id(CURRENT)]
    values = {"cluster": cluster, "initialize": system_id(CURRENT), "sync": quorum_of(holders)}
    versions: dict[str, int | None] = {key: entries.get(key, Entry()).version for key in values}
    keys.write({**dict.fromkeys(entries.keys() - {"generation"}), **values}, versions)
    return f"the database is on {', '.join(holders)}; the most advanced becomes the primary"


def advance(entries: dict[str, Entry]) -> str:
    """Applies the rules above once, and returns what has happened."""
    states = {name: Waiting.state if name == NAME else state_of(name) for name in NAMES}
    primary, current, restored = ([n for n in NAMES if states[n] == s] for s in ("primary", "current", "restored"))
    if primary:
        if CURRENT.exists():
            sys.exit(f"this volume has another database than the primary {primary[0]}; restore all replicas or none")
        copy_database(primary[0])
        return f"copied the database from {primary[0]}"
    if outdated := [name for name in NAMES if states[name] == "outdated"]:
        return f"waiting until you delete or keep the volume of {', '.join(outdated)}, whose log says how"
    if current:
        sync = SyncState.from_node(0, entries.get("sync", Entry()).value)
        if len(set(sync.members) & set(current)) <= sync.quorum:
            if restored:
                return f"the backup is only on {', '.join(restored)}; restore all replicas, or delete those volumes"
            require(current, entries)
        return f"waiting for a primary; the data may be on {', '.join(current)}"
    if restored[:1] == [NAME]:
        directory = CURRENT if CURRENT.exists() else RESTORED
        keys.write({**dict.fromkeys(entries), "initialize": system_id(directory)})
        rename_to_current(directory)
        return "starting from the restored backup"
    if restored:
        return f"waiting for {restored[0]} to start from the restored backup"
    if "initialize" in entries:
        return ("every replica has lost its data; restore a backup, or run `clusterctl compose down --volumes` to "
                "start with an empty database")
    if NAME != NAMES[0]:
        return f"waiting for {NAMES[0]} to create the database"
    create_database()
    return "created an empty database"


def wait_for_data() -> None:
    server, last = None, ""
    while True:
        try:
            entries, cluster = keys.read(), keys.request("GET", "status")["cluster"]
            state, is_compared = own_state(entries), entries.get("cluster", Entry()).value == cluster
            if state == "current" and not own_generation():
                require(NAMES, entries)  # An imported volume may be older than the quorum assumes.
                record_generation()
            if state == "current" and is_compared:
                keys.write({"config": json.dumps(SHARED_SETTINGS)})
                if "sync" not in entries:
                    require(NAMES, entries)
                return
            Waiting.state = state
            if not server:
                server = ThreadingHTTPServer(("", PORT), Waiting)
                threading.Thread(target=server.serve_forever, daemon=True).start()
            if state == "outdated":
                report = describe_outdated()
            elif state != "current":
                report = advance(entries)
            else:
                report = compare_replicas(entries, cluster)
        except (DCSError, subprocess.CalledProcessError) as error:
            report = f"trying again: {error}"
        if report != last:
            print(last := report, file=sys.stderr, flush=True)
        time.sleep(0.5)


def main() -> None:
    if len(NAMES) < 3:
        sys.exit("the database needs at least three replicas")
    os.umask(0o077)
    write_configuration()
    wait_for_data()
    shutil.rmtree(RESTORED, ignore_errors=True)
    os.execvp("python3", ["python3", "/opt/election.py", os.environ["PATRONICTL_CONFIG_FILE"]])


main()
