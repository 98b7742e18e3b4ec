"""Which replica may become the primary. The rule is stricter than Patroni's, and does not rely on clocks.

When the leader key is gone and the primary does not say that it commits, each standby disconnects from it and then
votes with its timeline and position. A vote is for one version of the key `election`, which every new leader changes.
The new primary is at least as advanced as `quorum` + 1 members of the key `sync` (quorum.py), so it has every
acknowledged commit, and the former primary can get no more acknowledged.

Patroni's own rule can lose commits. It ignores timelines, although a former primary may have gone further on one that
was abandoned. It takes the position of a standby that is still replaying its WAL or still receiving more, and it
exempts the former leader and the candidate of a manual failover.
"""

import logging
import time
from concurrent.futures import ThreadPoolExecutor, as_completed, wait
from typing import Any, NamedTuple

import psycopg2
from patroni.dcs.clusterd import keys_of
from patroni.ha import Ha

import health
import quorum
import standby
import volume
import wal
from replica import NAME, NAMES, TIMEOUT, define_replication_role, status_of

logger = logging.getLogger(__name__)
pool = ThreadPoolExecutor(4 * len(NAMES))


class Vote(NamedTuple):
    position: tuple[int, int]
    can_lead: bool


own_vote: tuple[int, wal.Position, float] | None = None  # the version of `election`, and when it was last confirmed
has_defined_role = False


def published_vote() -> dict[str, Any]:
    """The fields of this replica's status. `position` has the form that the recipe of release 0.5 reads."""
    if not (vote := own_vote):
        return {"election": None}
    version, position, confirmed = vote
    can_lead = not health.own_trouble() and time.monotonic() < confirmed + health.STALL_SECONDS
    return {"election": version, "position": [[f"{position.timeline:08X}", position.lsn]], "can_lead": can_lead}


def vote_of(name: str, version: int) -> Vote | None:
    deadline = time.monotonic() + TIMEOUT
    while True:
        status = published_vote() if name == NAME else status_of(name, "/patroni")
        if status.get("position") and status.get("election", version) == version:
            timeline, lsn = status["position"][0]
            return Vote((int(timeline, 16), lsn), status.get("can_lead", True))
        if time.monotonic() > deadline:
            return None
        time.sleep(0.1)


def collect_votes(members: set[str], needed: int, version: int) -> dict[str, Vote]:
    futures = {pool.submit(vote_of, name, version): name for name in members}
    count = 0
    for future in as_completed(futures):
        if (count := count + bool(future.result())) >= needed:
            break
    # If another is further, electing it saves a rewind.
    return {futures[future]: vote for future in wait(futures, 0.3).done if (vote := future.result())}


def winners(votes: dict[str, Vote], needed: int, candidate: str | None, former: str | None) -> set[str]:
    """The best replicas that have every acknowledged commit. A switchover names a candidate or the former leader."""
    ranks = {
        name: (vote.can_lead, name == candidate, name != former, vote.position) for name, vote in votes.items()
        if sum(other.position <= vote.position for other in votes.values()) >= needed
    }
    return {name for name, rank in ranks.items() if rank == max(ranks.values())}


def withdraw_vote() -> None:
    global own_vote
    own_vote = None


def primary_commits(ha: Ha) -> bool:
    """A primary's lease ends while its daemon is down, which is no reason to replace it."""
    if not standby.source:
        return False
    primary = standby.source.member
    if any(member.session == primary.session for member in ha.cluster.members):
        return False  # It has its lease, so it has given up the key.
    status = status_of(primary.name, "/primary")
    return bool(status and status.get("commits", True))


def may_be_promoted(ha: Ha) -> bool:
    global own_vote
    if ha.state_handler.is_primary():
        return bool(keys_of(ha.dcs).election().leader == NAME)
    if ha.state_handler.is_starting() or primary_commits(ha):
        return False
    standby.leave_primary(ha)
    for _ in range(10):
        if position := wal.final_position(ha.state_handler):
            break
        time.sleep(0.1)
    else:
        withdraw_vote()
        return False
    version, sync, request = keys_of(ha.dcs).election_version(), ha.cluster.sync, ha.cluster.failover
    own_vote = version, position, time.monotonic()
    members, needed = quorum.members_of(sync), sync.quorum + 1
    votes = collect_votes(members, needed, version)
    logger.info("an election needs %d of %s; timelines and positions: %s", needed, sorted(members),
                {name: vote.position for name, vote in votes.items()})
    return NAME in winners(votes, needed, request and request.candidate, request and request.leader)


def prepare_promotion(ha: Ha) -> bool:
    global has_defined_role
    has_defined_role = False
    withdraw_vote()
    if not quorum.begin(ha):
        return False
    timeline = max(keys_of(ha.dcs).election().timeline, wal.newest_timeline()) + 1
    if not keys_of(ha.dcs).claim_timeline(timeline):
        return False
    wal.skip_timelines_before(timeline)
    volume.record_lineage(keys_of(ha.dcs).entries)
    return True


def finish_promotion(ha: Ha) -> None:
    """An import may have changed the role of replication."""
    global has_defined_role
    if not has_defined_role and ha.state_handler.is_primary():
        try:
            define_replication_role("/tmp")
            has_defined_role = True
        except psycopg2.Error as error:
            logger.error("cannot define the role of replication: %s", error)
