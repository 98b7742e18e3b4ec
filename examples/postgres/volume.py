"""The replica's volume. A database becomes /data/current by a rename, so an interruption leaves no partial one.

Two files record which keys the data belongs to. The generation ends when the keys are deleted or restored. The lineage
ends whenever a primary may be chosen that lacks acknowledged commits: after a restore, an import or a loss of volumes.
"""

import shlex
import shutil
import subprocess
import sys
import time
import uuid
from contextlib import suppress
from pathlib import Path

from patroni.dcs.clusterd import Entry, Keys

from replica import CURRENT, PASSWORD_FILE, REPLICATION_ROLE, connect_to_primary, status_of

RESTORED, PARTIAL = Path("/data/restored"), Path("/data/partial")
GENERATION, LINEAGE = Path("/data/generation"), Path("/data/lineage")


def run(*command: str | Path) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def system_id(directory: Path) -> str:
    return str(int.from_bytes((directory / "global/pg_control").read_bytes()[:8], sys.byteorder))


def identity(entries: dict[str, Entry], key: str) -> str:
    """A restore brings back the value of a key, but gives it a new version."""
    entry = entries.get(key, Entry())
    return f"{entry.value}/{entry.version}"


def own_generation() -> str | None:
    """The file names its own inode, so that the copy in a restored or imported volume does not count."""
    with suppress(FileNotFoundError):
        inode, _, generation = GENERATION.read_text().partition(" ")
        if inode == str(GENERATION.stat().st_ino):
            return generation
    return None


def record_generation(keys: Keys) -> None:
    keys.write({"generation": uuid.uuid4().hex}, {"generation": 0})
    generation = identity(keys.read(), "generation")
    if generation != own_generation():
        LINEAGE.unlink(missing_ok=True)
        with GENERATION.open("w") as file:
            file.write(f"{GENERATION.stat().st_ino} {generation}")
    run("sync", GENERATION, GENERATION.parent)


def has_lineage(entries: dict[str, Entry]) -> bool:
    return LINEAGE.exists() and LINEAGE.read_text() == identity(entries, "lineage")


def record_lineage(entries: dict[str, Entry]) -> None:
    """For a replica that has nothing that the primary lacks."""
    if not has_lineage(entries):
        LINEAGE.write_text(identity(entries, "lineage"))
        run("sync", LINEAGE, LINEAGE.parent)


def rename_to_current(directory: Path, keys: Keys) -> None:
    record_generation(keys)
    directory.rename(CURRENT)
    run("sync", CURRENT.parent)


def discard() -> None:
    shutil.rmtree(PARTIAL, ignore_errors=True)
    CURRENT.rename(PARTIAL)
    run("sync", CURRENT.parent)


def set_aside() -> None:
    CURRENT.rename(CURRENT.with_name(time.strftime("diverged-%Y%m%dT%H%M%SZ", time.gmtime())))


def set_aside_directories() -> list[Path]:
    return sorted(CURRENT.parent.glob("diverged-*"))


def create_database(keys: Keys) -> None:
    shutil.rmtree(PARTIAL, ignore_errors=True)
    run("initdb", "--data-checksums", "--locale=en_US.utf8", "--auth=scram-sha-256", f"--pwfile={PASSWORD_FILE}",
        PARTIAL)
    rename_to_current(PARTIAL, keys)


def finish_copy(primary: str, keys: Keys) -> None:
    """Runs the copy as a standby until it is consistent. Patroni would recover it as a crashed primary."""
    (PARTIAL / "standby.signal").touch()
    options = shlex.join([
        "--hot_standby=off",  # A hot standby would refuse limits that are lower than the primary's.
        "--listen_addresses=", f"--hba_file={PARTIAL}/pg_hba.conf", f"--ident_file={PARTIAL}/pg_ident.conf",
        f"--primary_conninfo=host={primary} user={REPLICATION_ROLE} application_name=copy", "--primary_slot_name=",
        "--logging_collector=off", "--log_destination=stderr", "--log_min_messages=warning", "--lc_messages=C",
    ])
    pg_ctl = ["pg_ctl", "--silent", "--timeout=86400", "-D", str(PARTIAL)]
    log = Path("/tmp/copy.log")  # Without hot_standby, nothing else tells that the copy is consistent.
    log.write_bytes(b"")
    try:
        run(*pg_ctl, "start", "-o", options, "-l", log)
        while b"consistent recovery state reached" not in log.read_bytes():
            run(*pg_ctl, "status")
            if not status_of(primary, "/primary"):
                raise subprocess.SubprocessError(f"{primary} is no longer the primary")
            time.sleep(0.2)
    finally:
        sys.stderr.write(log.read_text(errors="replace"))
        run(*pg_ctl, "stop")
    rename_to_current(PARTIAL, keys)


def copy_database(primary: str, keys: Keys) -> None:
    shutil.rmtree(PARTIAL, ignore_errors=True)
    connect_to_primary(primary).close()
    run("pg_basebackup", "-cfast", "-U", REPLICATION_ROLE, "--no-password", "-h", primary, "-D", PARTIAL)
    finish_copy(primary, keys)


def rewind_database(primary: str, keys: Keys) -> None:
    discard()
    run("pg_rewind", "-D", PARTIAL, f"--source-server=host={primary} user={REPLICATION_ROLE} dbname=postgres")
    if not (PARTIAL / "backup_label").exists():
        raise subprocess.SubprocessError("pg_rewind has not found where the histories differ")
    finish_copy(primary, keys)
