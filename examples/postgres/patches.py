"""Runs Patroni 4.0 or 4.1 with some of its methods replaced. Each replacement gets the original as its first argument.

Python would accept a replacement for a method that Patroni no longer has, and never call it, so this checks them all.
"""

import os
import sys
from collections.abc import Callable
from typing import Any

from patroni.__main__ import main
from patroni.postgresql import Postgresql  # Patroni's circular imports must start here.
from patroni.api import RestApiHandler
from patroni.dcs import Cluster, Member
from patroni.ha import Ha
from patroni.version import __version__

import election
import health
import quorum
import standby
import volume
import wal

Original = Callable[..., Any]


def start_health_checks(original: Original, ha: Ha, *arguments: Any) -> None:
    original(ha, *arguments)
    health.start(ha)


def hold_election(original: Original, ha: Ha) -> bool:
    if ha.is_paused():
        return bool(ha.state_handler.is_primary() and original(ha))
    return election.may_be_promoted(ha)


def prepare_promotion(_: Original, ha: Ha) -> bool:
    return election.prepare_promotion(ha)


def choose_standbys(_: Original, ha: Ha) -> None:
    election.finish_promotion(ha)
    quorum.adjust(ha)


def choose_primary(_: Original, ha: Ha, cluster: Cluster) -> Member | None:
    if not cluster.is_unlocked():
        election.withdraw_vote()
    return standby.member_to_follow(ha, cluster)


def lead_without_keys(original: Original, ha: Ha) -> str:
    """While a standby confirms its commits, no other primary can have been elected."""
    if ha.state_handler.is_running() and ha.state_handler.is_primary() and not health.commit_trouble():
        ha.set_is_leader(True)
        return "the keys are not accessible, but this primary still commits"
    return str(original(ha))


def start_on_reached_timeline(original: Original, postgresql: Postgresql, *arguments: Any, **options: Any) -> Any:
    for file in wal.unreached_histories():
        file.unlink()
    return original(postgresql, *arguments, **options)


def discard_by_rename(_: Original, postgresql: Postgresql) -> None:
    """`patronictl reinit` would delete and copy in place. start.py does both so that an interruption is harmless."""
    volume.discard()
    os.write(2, b"restarting, to copy the primary again\n")
    os._exit(0)


def add_to_status(original: Original, handler: RestApiHandler, *arguments: Any, **options: Any) -> dict[str, Any]:
    status = original(handler, *arguments, **options)
    return {**status, **election.published_vote(), "commits": not health.commit_trouble()}


def answer_health_check(original: Original, handler: RestApiHandler, *arguments: Any, **options: Any) -> None:
    if handler.path != "/healthy":
        original(handler, *arguments, **options)
        return
    cause = health.own_trouble() or health.trouble(handler.server.patroni.ha, handler.get_postgresql_status())
    handler.write_response(503 if cause else 200, " ".join(cause.split()) + "\n", content_type="text/plain")


PATCHES: list[tuple[type, str, Callable[..., Any]]] = [
    (Ha, "__init__", start_health_checks),
    (Ha, "is_healthiest_node", hold_election),
    (Ha, "process_sync_replication_prepromote", prepare_promotion),
    (Ha, "process_sync_replication", choose_standbys),
    (Ha, "_get_node_to_follow", choose_primary),
    (Ha, "_handle_dcs_error", lead_without_keys),
    (Postgresql, "start", start_on_reached_timeline),
    (Postgresql, "remove_data_directory", discard_by_rename),
    (RestApiHandler, "get_postgresql_status", add_to_status),
    (RestApiHandler, "do_GET", answer_health_check),
]


def as_method(replacement: Callable[..., Any], original: Original) -> Callable[..., Any]:
    return lambda *arguments, **options: replacement(original, *arguments, **options)


def apply_patches() -> None:
    if not __version__.startswith(("4.0.", "4.1.")):
        sys.exit(f"this recipe needs Patroni 4.0 or 4.1, not {__version__}; install one of those in the Dockerfile")
    for owner, name, replacement in PATCHES:
        if name not in vars(owner):
            sys.exit(f"Patroni {__version__} lacks {owner.__name__}.{name}, which this recipe must replace to keep "
                     "commits safe; install an earlier version in the Dockerfile")
        setattr(owner, name, as_method(replacement, vars(owner)[name]))


if __name__ == "__main__":
    apply_patches()
    main()
