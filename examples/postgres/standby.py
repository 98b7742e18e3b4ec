"""Which primary a standby follows. It follows one only after it has compared their WAL.

The standby's last segment must be a prefix of the primary's. Timeline numbers cannot prove that, because they repeat
after a restore. A replica whose WAL differs never streams, so it acknowledges nothing and is not healthy. It is
rewound, or set aside if it is of an earlier lineage (volume.py), in which case it may have acknowledged commits.
"""

import hashlib
import logging
import os
import sys
import threading
import time
from contextlib import closing
from typing import NamedTuple, NoReturn

import psycopg2
from patroni.dcs import Cluster, Member
from patroni.dcs.clusterd import keys_of
from patroni.ha import Ha

import volume
import wal
from replica import NAME, connect_to_primary, query

# A new timeline begins with a copy of its parent's last segment, so the newest file of a number is the complete one.
COMPARISON = """
    SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8), min(right(name, 16)) > %s,
        encode(sha256(pg_read_binary_file('pg_wal/' || max(name) FILTER (WHERE right(name, 16) = %s), 0, %s, true)),
            'hex')
    FROM pg_ls_dir('pg_wal', false, false) name WHERE name ~ '^[0-9A-F]{24}$'"""
RETRY_SECONDS = 10  # without streaming, after which the standby compares again
logger = logging.getLogger(__name__)


class Source(NamedTuple):
    member: Member
    timeline: int


source: Source | None = None
trouble = "it has not found a primary"  # why there is no source
last_streamed = 0.0


def start_again(*arguments: str) -> NoReturn:
    os.execv(sys.executable, ["python3", "/opt/start.py", *arguments])


def repair(ha: Ha, primary: str, is_behind: bool) -> None:
    if not ha.state_handler.stop(checkpoint=False):
        return
    cause = "no longer has the WAL that this replica needs" if is_behind else "has another history than this replica"
    print(f"the primary {primary} {cause}", file=sys.stderr, flush=True)
    if not volume.has_lineage(keys_of(ha.dcs).entries):
        volume.set_aside()
    elif is_behind:
        volume.discard()
    else:
        start_again("--rewind", primary)
    start_again()


def compare(ha: Ha, primary: Member) -> str:
    """Sets `source`, or returns why it has not."""
    global source, last_streamed
    postgresql = ha.state_handler
    if not postgresql.is_running():
        return "PostgreSQL is not running"
    if not (position := wal.position_in_files() if postgresql.is_starting() else wal.final_position(postgresql)):
        return "it is replaying its WAL"
    if wal.unreached_histories():
        postgresql.stop(checkpoint=False)  # Patroni starts it again, without them.
        return "it is restarting, to leave an abandoned timeline"
    size = wal.segments()[-1].stat().st_size
    number = f"{(position.lsn - 1) >> 32:08X}{(position.lsn - 1) % 2 ** 32 // size:08X}"
    length = (position.lsn - 1) % size + 1
    own = [hashlib.sha256(file.read_bytes()[:length]).hexdigest() for file in wal.segments(number)[-1:]]
    with closing(connect_to_primary(primary.name)) as connection:
        if query(connection, "SELECT pg_is_in_recovery()")[0]:
            threading.Timer(0.2, ha.wakeup).start()
            return f"{primary.name} is being promoted"
        timeline, is_behind, digest = query(connection, COMPARISON, number, number, length)
    if own != [digest]:
        if position.is_replayed:
            repair(ha, primary.name, is_behind)
        return f"its WAL differs from that of {primary.name}"
    volume.record_lineage(keys_of(ha.dcs).entries)
    source, last_streamed = Source(primary, int(timeline, 16)), time.monotonic()
    return ""


def member_to_follow(ha: Ha, cluster: Cluster) -> Member | None:
    """Without a leader, the standby keeps its source until it votes (election.py)."""
    global source, trouble, last_streamed
    had_source = bool(source)
    if cluster.leader and not cluster.is_unlocked():
        leader = cluster.leader.member
        if source and ha.state_handler.state == "running" and ha.state_handler.replication_state() == "streaming":
            last_streamed = time.monotonic()
        if source and (source.member.name != leader.name or source.timeline < keys_of(ha.dcs).election().timeline
                       or time.monotonic() > last_streamed + RETRY_SECONDS):
            source, trouble = None, f"it does not receive WAL from {leader.name}"
        elif source:
            source = source._replace(member=leader)
        elif leader.name != NAME and leader.conn_url:
            try:
                found = compare(ha, leader)
            except psycopg2.Error as error:
                found = f"it cannot query {leader.name}: {error}"
            if found and found != trouble:
                logger.info("this replica does not follow the primary yet: %s", found)
            trouble = found
    member = source.member if source else None
    if ha.state_handler.is_starting() and bool(source) != had_source:  # Patroni would wait until it has started.
        ha.state_handler.follow(member, do_reload=True)
    return member


def leave_primary(ha: Ha) -> None:
    global source, trouble
    source, trouble = None, "there is no primary"
    if ha.state_handler.config.check_recovery_conf(None)[0]:
        ha.state_handler.follow(None, do_reload=True)
