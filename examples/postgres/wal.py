"""How far a standby's WAL goes, and the files that decide which timeline PostgreSQL follows and starts.

PostgreSQL starts the first timeline for which it has no history file, so two primaries that never heard of each other
would take the same number. Each election therefore assigns the number, and empty history files stand for those that
the replica has missed.
"""

import re
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

from patroni.postgresql import Postgresql

from replica import CURRENT

DIRECTORY = CURRENT / "pg_wal"
# A standby asks for more WAL, or waits for a source of it, only when it has replayed its own.
POSITION = """
    SELECT (CASE WHEN idle THEN replayed ELSE greatest(received, replayed) END - '0/0')::bigint, idle
    FROM pg_last_wal_receive_lsn() received, pg_last_wal_replay_lsn() replayed,
        (SELECT EXISTS (SELECT FROM pg_stat_activity WHERE wait_event = 'RecoveryRetrieveRetryInterval') idle) startup
    WHERE (idle OR received IS NOT NULL)
        AND current_setting('primary_conninfo') = '' AND NOT EXISTS (SELECT FROM pg_stat_wal_receiver)"""


class Position(NamedTuple):
    timeline: int
    lsn: int
    is_replayed: bool  # Otherwise `lsn` may include the start of a record whose end is missing.


def timeline_of(file: Path) -> int:
    return int(file.name[:8], 16)


def segments(number: str = "?" * 16) -> list[Path]:
    """From the oldest timeline to the newest."""
    return sorted(DIRECTORY.glob("[0-9A-F]" * 8 + number))


def histories() -> list[Path]:
    return sorted(DIRECTORY.glob("????????.history"))


def final_position(postgresql: Postgresql) -> Position | None:
    """Nothing while the standby is connected to a primary, or has not found the end of its WAL since it started."""
    rows = postgresql.query(POSITION)
    return Position(timeline_of(segments()[-1]), *rows[0]) if rows else None


def position_in_files() -> Position | None:
    """For a standby that cannot be asked. It may accept no connections until it has received more WAL."""
    for file in reversed(segments()):
        start = (int(file.name[8:16], 16) << 32) + int(file.name[16:], 16) * file.stat().st_size
        with file.open("rb") as content:
            if int.from_bytes(content.read(16)[8:], sys.byteorder) != start:  # It is kept for future use.
                continue
        listing = subprocess.run(["pg_waldump", file], capture_output=True).stdout
        if records := re.findall(rb"^rmgr: .*? len \(rec/tot\): *\d+/ *(\d+), .*? lsn: (\w+)/(\w+),", listing, re.M):
            length, high, low = records[-1]
            return Position(timeline_of(file), (int(high, 16) << 32) + int(low, 16) + int(length), True)
    return None


def newest_timeline() -> int:
    return max(map(timeline_of, segments() + histories()))


def skip_timelines_before(timeline: int) -> None:
    for skipped in range(2, timeline):
        (DIRECTORY / f"{skipped:08X}.history").touch()


def unreached_histories() -> list[Path]:
    """A standby aims for its newest timeline. It would wait forever, or fail to start, if that was abandoned."""
    files, reached = histories(), timeline_of(segments()[-1])
    unreached = []
    while files and (timeline_of(files[-1]) > reached or not files[-1].stat().st_size):
        unreached.append(files.pop())
    return unreached
