"""Tests every second whether this replica can do its work, and makes a primary that cannot commit give way.

Every replica writes to its disk and queries PostgreSQL. The primary also commits a WAL record, and must see a standby
confirm more WAL than before. Progress counts, not latency, so load alone causes no failover. The tests may hang
together with the disk, so other threads judge them, by the time of their last success.
"""

import json
import os
import signal
import subprocess
import sys
import threading
import time
from contextlib import suppress
from typing import Any

import psycopg2
import psycopg2.errors
from patroni.dcs import SyncState
from patroni.dcs.clusterd import Entry, keys_of
from patroni.exceptions import DCSError
from patroni.ha import Ha

import quorum
import standby
from replica import CURRENT, NAME, NAMES, ask, connect, query

STALL_SECONDS = 10
WAL_SEGMENT_BYTES = 16 * 2 ** 20
# A standby that is catching up will acknowledge soon.
CONFIRMED = """
    SELECT json_object_agg(application_name, flush_lsn) FROM pg_stat_replication
    WHERE application_name = ANY (%s) AND flush_lsn IS NOT NULL AND (sync_priority > 0 OR state = 'catchup')"""


class Check:
    """A condition that counts as failed when it has not held for STALL_SECONDS."""

    def __init__(self) -> None:
        self.passed, self.cause = time.monotonic(), ""

    def record_success(self) -> None:
        self.passed = time.monotonic()

    def failure(self, seconds: float = STALL_SECONDS) -> str:
        return self.cause if time.monotonic() > self.passed + seconds else ""


local, progress = Check(), Check()  # of the disk and PostgreSQL; of replication or, before a promotion, replay


def own_trouble() -> str:
    return local.failure()


def commit_trouble(seconds: float = STALL_SECONDS) -> str:
    return local.failure(seconds) or progress.failure(seconds)


def check_disk() -> None:
    space = os.statvfs(CURRENT.parent)
    if space.f_bavail * space.f_frsize < WAL_SEGMENT_BYTES or space.f_files and not space.f_favail:
        raise OSError("the disk is full")
    with open(os.open(CURRENT.with_name("disk-check"), os.O_WRONLY | os.O_CREAT | os.O_DSYNC, 0o600), "wb", 0) as file:
        file.write(b"\n")


def check_postgresql(connection: psycopg2.extensions.connection) -> dict[str, str]:
    """Returns the positions that should advance."""
    if subprocess.run(["pg_isready", "-q", "-h/tmp", "-Upostgres", f"-t{STALL_SECONDS}"]).returncode:
        raise OSError("PostgreSQL does not accept connections")
    is_standby, replayed = query(connection, "SELECT pg_is_in_recovery(), pg_last_wal_replay_lsn()", seconds=60)
    if is_standby:
        progress.cause = "its promotion does not finish"
        return {NAME: replayed}
    progress.cause = "no standby confirms its commits"
    # Near the wraparound of transaction ids every replica would refuse this, and a failover would interrupt VACUUM.
    with suppress(psycopg2.errors.ProgramLimitExceeded):
        query(connection, "SELECT pg_logical_emit_message(true, 'clusterd', '')", seconds=60)
        return dict(query(connection, CONFIRMED, NAMES, seconds=60)[0] or {})
    progress.record_success()
    return {}


def run_checks() -> None:
    connection, earlier = None, dict[str, str]()
    while True:
        try:
            local.cause = "the disk does not answer"
            check_disk()
            local.cause = "PostgreSQL does not answer"
            connection = connection or connect("/tmp", "postgres", application_name="health check")
            positions = check_postgresql(connection)
            local.record_success()
            if positions.items() - earlier.items():
                progress.record_success()
            earlier = positions
        except OSError as error:
            local.cause = str(error)
        except psycopg2.Error as error:
            connection, local.cause = None, f"PostgreSQL fails: {error}"
        time.sleep(1)


def report_readiness(ha: Ha) -> None:
    """Tells the primary, through the keys, with which replicas this one could go on without it."""
    while True:
        peers = [name for name in NAMES if name != NAME and ask(name, "/liveness")]
        keys_of(ha.dcs).member_fields = {"ready_with": [] if local.failure(3) else peers}
        time.sleep(2)


def others_could_commit(entries: dict[str, Entry]) -> bool:
    """Whether one of them can be elected, and has a standby."""
    peers = {
        name: set(json.loads(entries.get(f"members/{name}", Entry("{}")).value).get("ready_with", []))
        for name in NAMES if name != NAME
    }
    sync = SyncState.from_node(0, entries.get("sync", Entry()).value)
    members = quorum.members_of(sync)
    for name in members - {NAME}:
        group = {name} | {peer for peer in peers[name] if name in peers.get(peer, ())}
        if len(group) > 1 and len(group & members) > sync.quorum:
            return True
    return False


def give_way(ha: Ha, cause: str) -> None:
    """Waits for nothing that needs the disk. The task starts again as a standby."""
    if postmaster := ha.state_handler.is_running():
        with suppress(ProcessLookupError):
            os.kill(postmaster.pid, signal.SIGQUIT)
    keys_of(ha.dcs).revoke_lease()
    os.set_blocking(sys.stderr.fileno(), False)
    with suppress(OSError):
        os.write(sys.stderr.fileno(), f"restarting, so that another replica becomes the primary: {cause}\n".encode())
    os._exit(1)


def watch_primary(ha: Ha) -> None:
    """The others must have been ready for the whole time, or they might be about to connect."""
    no_alternative = Check()
    while True:
        time.sleep(0.5)
        no_alternative.cause = commit_trouble(2)
        with suppress(DCSError):
            if no_alternative.cause and ha.is_leader() and not ha.is_paused():
                if others_could_commit(keys_of(ha.dcs).read_keys()):
                    if cause := no_alternative.failure(STALL_SECONDS - 2):
                        give_way(ha, cause)
                    continue
        no_alternative.record_success()


def start(ha: Ha) -> None:
    threading.Thread(target=run_checks, daemon=True).start()
    for function in report_readiness, watch_primary:
        threading.Thread(target=function, args=[ha], daemon=True).start()


def trouble(ha: Ha, status: dict[str, Any]) -> str:
    """Why the replica is not healthy. A primary without standbys is, so that it can be backed up; they are not."""
    if cause := own_trouble():
        return cause
    if status["state"] != "running":
        return f"the state of PostgreSQL is {status['state']}"
    if status["role"] == "primary":
        return "" if ha.is_leader() else "it is no longer the leader"
    if not (source := standby.source):
        return f"it follows no primary, because {standby.trouble}"
    if status.get("replication_state") != "streaming":
        return f"it does not receive WAL from {source.member.name}"
    return "" if status.get("quorum_standby") else f"it is catching up with {source.member.name}"
