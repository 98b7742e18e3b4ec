"""Runs Patroni with a stricter rule for which replica may become the primary.

The key `sync` lists members and a number `quorum`: of any `quorum` + 1 members, one has every acknowledged commit. The
new primary must be the most advanced of that many. Patroni's own rule differs in three ways, which can lose commits:

- It ignores timelines, although a former primary may have gone further on one that was abandoned.
- It takes the position of a standby that has restarted, and is still replaying its WAL.
- It exempts the leader that the key names, which is still the former one during the first commits after a failover.
"""

import logging
import os
from collections.abc import Collection
from contextlib import suppress

from patroni.__main__ import main
from patroni.postgresql import Postgresql  # Patroni's circular imports must start here.
from patroni.api import RestApiHandler
from patroni.dcs import Member
from patroni.exceptions import PostgresException
from patroni.ha import Ha
from patroni.psycopg import Error

# A standby asks for more WAL, or waits for a source of it, only when it has replayed its own.
POSITION = """
    SELECT (SELECT max(left(name, 8)) FROM pg_ls_waldir() WHERE name ~ '^[0-9A-F]{24}$'),
        (greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn()) - '0/0')::bigint
    WHERE pg_last_wal_receive_lsn() IS NOT NULL
        OR EXISTS (SELECT FROM pg_stat_activity WHERE wait_event = 'RecoveryRetrieveRetryInterval')"""
logger = logging.getLogger(__name__)
plain_status = RestApiHandler.get_postgresql_status


def status_with_position(handler: RestApiHandler, retry: bool = False) -> dict[str, object]:
    status = plain_status(handler, retry)
    if handler.path == "/patroni" and "xlog" in status:
        with suppress(Error, PostgresException):
            status["position"] = handler.query(POSITION)
    return status


def may_be_promoted(ha: Ha, members: Collection[Member], **_: object) -> bool:
    sync, statuses = ha.cluster.sync, ha.fetch_nodes_statuses([member for member in members if member.api_url])
    if any(status.in_recovery is False for status in statuses):
        return False
    votes = {s.member.name: p for s in statuses if s.member.name in sync.members for p in s.data.get("position", [])}
    logger.info("an election needs %d of %s; timelines and positions: %s", sync.quorum + 1, sync.members, votes)
    return len(votes) > sync.quorum and votes.get(ha.state_handler.name) == max(votes.values())


def discard_and_exit(postgresql: Postgresql) -> None:
    """`patronictl reinit` would delete and copy in place. start.py does both so that an interruption is harmless."""
    os.rename(postgresql.data_dir, "/data/partial")
    os.write(2, b"restarting, to copy the primary again\n")
    os._exit(0)


if __name__ == "__main__":
    RestApiHandler.get_postgresql_status = status_with_position
    Ha._is_healthiest_node = may_be_promoted
    Postgresql.remove_data_directory = discard_and_exit
    main()
