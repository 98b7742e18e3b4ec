"""Which standbys may acknowledge a commit. This replaces Patroni's management of the key `sync`.

The key lists members and a number `quorum`: of any `quorum` + 1 members, one has every acknowledged commit. Only its
members acknowledge, and only they are elected. A standby enters the key before it may acknowledge. It leaves when it
no longer may, and another standby has all that it had. The last standby never leaves, so commits wait for it.

Patroni instead empties the key and lets any connection acknowledge, even that of pg_basebackup.
"""

import logging
import time

from patroni.dcs import SyncState
from patroni.ha import Ha
from patroni.postgresql import Postgresql

from replica import NAME, NAMES

SENDERS = """
    SELECT application_name, state = 'streaming', sync_priority > 0, (flush_lsn - '0/0')::bigint
    FROM pg_stat_replication"""
logger = logging.getLogger(__name__)
# Since this position, only these standbys have acknowledged commits.
barrier: tuple[set[str], int] | None = None


def members_of(sync: SyncState) -> set[str]:
    return set(sync.members) & set(NAMES)


def allow(postgresql: Postgresql, standbys: set[str]) -> bool:
    """Lets only these acknowledge, and returns whether that is in effect."""
    value = "ANY 1 ({})".format(",".join(f'"{name}"' for name in sorted(standbys) or ["no standby"]))
    is_in_effect = [(value,)]
    if postgresql.query("SHOW synchronous_standby_names") == is_in_effect:
        return True
    if not postgresql.config.set_synchronous_standby_names(value):  # An earlier attempt has failed.
        postgresql.config.write_postgresql_conf()
        postgresql.reload()
    time.sleep(0.1)
    return bool(postgresql.query("SHOW synchronous_standby_names") == is_in_effect)


def write(ha: Ha, sync: SyncState, members: set[str], quorum: int) -> SyncState | None:
    logger.info("an election now needs %d of %s", quorum + 1, ", ".join(sorted(members)))
    return ha.dcs.write_sync_state(NAME, members - {NAME}, quorum, version=sync.version)


def extend(ha: Ha, sync: SyncState, names: set[str]) -> SyncState | None:
    """The new members may have nothing, so each raises the quorum. A commit is on no more than two members."""
    members = members_of(sync) | names
    return write(ha, sync, members, max(sync.quorum + len(members - members_of(sync)), len(members) - 2))


def begin(ha: Ha) -> bool:
    """Before a promotion. The write also keeps the former primary from changing the key."""
    global barrier
    barrier = None
    sync = extend(ha, ha.cluster.sync, {NAME})
    return sync is not None and allow(ha.state_handler, members_of(sync) - {NAME})


def adjust(ha: Ha) -> None:
    global barrier
    postgresql, sync, earlier = ha.state_handler, ha.cluster.sync, barrier
    barrier = None
    if not postgresql.is_primary():
        return
    standbys = {name for name, streams, _, _ in postgresql.query(SENDERS) if streams and name in NAMES}
    wanted = standbys | {NAME}
    if not wanted <= members_of(sync):
        if not (extended := extend(ha, sync, wanted)):
            return
        sync = extended
    if not allow(postgresql, standbys or members_of(sync) - {NAME}) or not standbys:
        return
    if (members_of(sync), sync.quorum) == (wanted, len(wanted) - 2):
        return
    acknowledging = [(name, lsn or 0) for name, _, counts, lsn in postgresql.query(SENDERS) if counts]
    if any(name not in standbys for name, _ in acknowledging):
        return
    if not earlier or earlier[0] != standbys:
        barrier = standbys, postgresql.query("SELECT (pg_current_wal_flush_lsn() - '0/0')::bigint")[0][0]
    elif any(lsn >= earlier[1] for _, lsn in acknowledging):
        write(ha, sync, wanted, len(wanted) - 2)
    else:
        barrier = earlier
