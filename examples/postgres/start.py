"""The entry point of a replica. It starts Patroni only when the volume has the database.

Patroni by itself creates a database whenever its keys are missing, and waits forever when only its data is. Here a
replica without the database waits, and says so to the others on Patroni's port. Any replica that does not say so
may have the newest data, even if it is unreachable. A waiting replica does the first of these that applies:

1. If there is a primary, it copies that.
2. If another replica may have the data, it waits for a primary. If too few members of Patroni's quorum are left to
   elect one, it replaces the quorum with all replicas that may have the data, unless a backup replaced the others.
3. If a backup has been restored, the first replica that has it starts from it, with new keys.
4. If no key says that a database exists, replica 0 creates one.

The keys of a restored cluster are older than the volumes, so they must not choose the primary. Patroni starts only if
the key `cluster` has this cluster's id. Until then, the replicas wait for each other, and replace the keys with a
quorum of all that have the database. The most advanced of these becomes the primary (election.py).

A volume records the generation of the keys, which ends when they are deleted or restored. A volume that has missed
that is outdated. Its replica does not start, and rules 2 to 4 wait, until the user deletes or keeps it.
"""

import json
import os
import shutil
import subprocess
import sys
import threading
import time
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import psycopg2
from patroni.dcs import SyncState
from patroni.dcs.clusterd import Entry, Keys
from patroni.exceptions import DCSError

import volume
from replica import CURRENT, NAME, NAMES, PORT, ask
from settings import SHARED_SETTINGS, major_version, write_configuration
from volume import GENERATION, RESTORED, own_generation, system_id

keys = Keys(os.environ["CLUSTERD_KEYS"], timeout=10)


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
    if own_generation() not in (None, volume.identity(entries, "generation")):
        return "outdated"
    # A volume that was imported, or saved while its task was stopped, may have another database than the keys describe.
    is_foreign = "initialize" in entries and entries["initialize"].value != system_id(CURRENT)
    return "restored" if is_foreign else "current"


def state_of(name: str) -> str:
    if not (answer := ask(name, "/primary")):
        return "current"
    return "primary" if answer[0].status == 200 else answer[0].getheader("Waiting", "current")


class Waiting(BaseHTTPRequestHandler):
    state = report = ""

    def do_GET(self) -> None:
        self.send_response(503)
        self.send_header("Waiting", self.state)
        if CURRENT.exists():
            self.send_header("Database", system_id(CURRENT))
        self.send_header("Content-Type", "text/plain")
        self.end_headers()
        self.wfile.write(f"{self.report}\n".encode())

    def log_message(self, *_: object) -> None:
        pass


def report(text: str) -> None:
    """To the log, and to the health check."""
    if text != Waiting.report:
        print(text, file=sys.stderr, flush=True)
    Waiting.report = text


def quorum_of(names: list[str]) -> str:
    return json.dumps({"leader": "none", "sync_standby": ",".join(names), "quorum": len(names) - 1})


def require(names: list[str], entries: dict[str, Entry]) -> None:
    """Makes Patroni compare all of these replicas before it promotes one, unless there is a leader."""
    versions: dict[str, int | None] = {"leader": 0, "sync": entries.get("sync", Entry()).version}
    keys.write({"sync": quorum_of(names), "failsafe": None, "lineage": uuid.uuid4().hex}, versions)


def compare_replicas(entries: dict[str, Entry], cluster: str) -> str:
    """Replaces the keys of another cluster once every replica has answered, and returns what has happened."""
    answers = {name: answer[0].headers for name in NAMES if (answer := ask(name, "/primary"))}
    if absent := [name for name in NAMES if name not in answers or answers[name]["Waiting"] in (None, "outdated")]:
        return (f"waiting to compare the data with {', '.join(absent)}, because the cluster is new or restored; if a "
                "disk is lost, replace it and run `clusterctl volume forget`")
    holders = [name for name in NAMES if answers[name]["Database"] == system_id(CURRENT)]
    values = {"cluster": cluster, "initialize": system_id(CURRENT), "sync": quorum_of(holders), "lineage": cluster}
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
        report(f"copying the database from {primary[0]}")
        volume.copy_database(primary[0], keys)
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
        keys.write(dict(dict.fromkeys(entries), initialize=system_id(directory)))
        volume.rename_to_current(directory, keys)
        return "starting from the restored backup"
    if restored:
        return f"waiting for {restored[0]} to start from the restored backup"
    if "initialize" in entries:
        return ("every replica has lost its data; restore a backup, or run `clusterctl compose down --volumes` to "
                "start with an empty database")
    if NAME != NAMES[0]:
        return f"waiting for {NAMES[0]} to create the database"
    volume.create_database(keys)
    return "created an empty database"


def wait_for_data() -> None:
    server = None
    while True:
        try:
            entries, cluster = keys.read(), keys.request("GET", "status")["cluster"]
            state, is_compared = own_state(entries), entries.get("cluster", Entry()).value == cluster
            if state == "current" and not own_generation():
                require(NAMES, entries)  # An imported volume may be older than the quorum assumes.
                volume.record_generation(keys)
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
                report(describe_outdated())
            elif state != "current":
                report(advance(entries))
            else:
                report(compare_replicas(entries, cluster))
        except (DCSError, subprocess.SubprocessError, psycopg2.Error) as error:
            report(f"trying again: {error}")
        time.sleep(0.5)


def rewind(primary: str) -> None:
    """standby.py asks for this. If it fails, the replica has no database, and copies the primary."""
    try:
        volume.rewind_database(primary, keys)
        report(f"rewound the database to that of {primary}")
    except (DCSError, subprocess.SubprocessError) as error:
        report(f"cannot rewind the database: {error}")


def main() -> None:
    if len(NAMES) < 3:
        sys.exit("the database needs at least three replicas")
    for file in CURRENT / "PG_VERSION", RESTORED / "PG_VERSION":
        if file.exists() and (version := file.read_text().strip()) != major_version():
            sys.exit(f"PostgreSQL {major_version()} cannot read this database of version {version}; return to that "
                     "version in the Dockerfile, and upgrade with a dump")
    os.umask(0o077)
    write_configuration(keys.prefix)
    if sys.argv[1:2] == ["--rewind"]:
        rewind(sys.argv[2])
    for directory in volume.set_aside_directories():
        report(f"{directory} is a former database of this replica, and may have acknowledged commits that the primary "
               "lacks; recover them or delete it")
    wait_for_data()
    shutil.rmtree(RESTORED, ignore_errors=True)
    (CURRENT / "patroni.dynamic.json").unlink(missing_ok=True)  # a copy of the key `config`, which Patroni never syncs
    os.execvp("python3", ["python3", "/opt/patches.py", os.environ["PATRONICTL_CONFIG_FILE"]])


main()
