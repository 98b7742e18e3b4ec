"""Lets Patroni keep its state in clusterd's keys and leases. The image installs this as patroni.dcs.clusterd.

Each replica has one lease, which holds its member key and, on the primary, the leader key. Reads are linearizable.
A method raises DCSError only if the cluster has not answered, because a primary then goes on without the keys.
"""

import http.client
import json
import logging
import os
import threading
import time
import urllib.parse
from contextlib import closing, suppress
from typing import Any, Callable, Mapping, NamedTuple, cast

from patroni.dcs import (
    AbstractDCS, Cluster, ClusterConfig, Failover, Leader, Member, Status, SyncState, TimelineHistory,
)
from patroni.exceptions import DCSError, PatroniException

logger = logging.getLogger(__name__)
# Patroni logs the outcome of each cycle, once a second.
logging.getLogger("patroni.__main__").addFilter(lambda record: not str(record.msg).startswith("no action."))
# The lease may be short, because its end starts an election only if the primary does not commit (election.py).
LEASE_SECONDS = 8
# The recipe's own election and quorum rely on these, and replace the failsafe mode.
FIXED_SETTINGS = {
    "ttl": 20, "loop_wait": 1, "failsafe_mode": False,
    "synchronous_mode": "quorum", "synchronous_mode_strict": True, "synchronous_node_count": 1,
}


class Election(NamedTuple):
    """The key `election`: the last replica to have taken the leader key, and the last timeline to have been started."""

    leader: str = ""
    timeline: int = 0


class Entry(NamedTuple):
    value: str = ""
    version: int = 0  # of a key that does not exist
    lease: int | None = None


class Keys:
    """The keys below a prefix, through the HTTP API of the task's node."""

    def __init__(self, prefix: str, timeout: float) -> None:
        self.prefix, self.timeout = prefix, timeout
        self._address = urllib.parse.urlsplit(os.environ["CLUSTERD_URL"]).netloc
        self._headers = {"Authorization": f"Bearer {os.environ['CLUSTERD_TOKEN']}"}

    def request(self, method: str, path: str, body: object = None, wait: float = 0) -> Any:
        """Returns the response, or None for 404. It tries again until the timeout, as while a daemon restarts."""
        deadline, failure = time.monotonic() + self.timeout + wait, ""
        while (left := deadline - time.monotonic()) > 0:
            try:
                with closing(http.client.HTTPConnection(self._address, timeout=left)) as connection:
                    connection.request(method, f"/v1/{path}", None if body is None else json.dumps(body), self._headers)
                    response = connection.getresponse()
                    content = response.read()
                if response.status in (200, 404):
                    return json.loads(content) if response.status == 200 else None
                failure = content.decode()
            except (OSError, http.client.HTTPException) as error:
                failure = repr(error)
            time.sleep(0.2)
        logger.error("%s /v1/%s has failed: %s", method, path, failure)
        raise DCSError(failure)

    def read(self) -> dict[str, Entry]:
        items = self.request("GET", f"kv?limit=1000&prefix={urllib.parse.quote(self.prefix)}")["items"]
        return {i["key"].removeprefix(self.prefix): Entry(i["value"], i["version"], i["lease"]) for i in items}

    def write(
        self, values: dict[str, str | None], versions: Mapping[str, int | None] | None = None,
        lease: int | None = None,
    ) -> int:
        """Atomically writes the values, and deletes the keys with None, if each key has the given version.

        The first key gets the lease. Returns the new version, or 0 if a version differs or the lease has ended.
        """
        attached: dict[str, dict[str, Any]] = {next(iter(values)): {"lease": lease}} if lease else {}
        response = self.request("POST", "transactions", {
            "if": [{"key": self.prefix + key, "version": v} for key, v in (versions or {}).items() if v is not None],
            "then": [
                attached.get(key, {}) | {"key": self.prefix + key}
                | cast("dict[str, Any]", {"delete": True} if value is None else {"value": value})
                for key, value in values.items()
            ],
        })
        return int(response["version"]) if response and response["succeeded"] else 0


class Clusterd(AbstractDCS):
    def __init__(self, config: dict[str, Any], mpp: Any) -> None:
        super().__init__(config, mpp)
        self._keys = Keys(config["prefix"], config.get("retry_timeout", 10))
        self._ttl, self._parameters = config.get("ttl", 30), config["parameters"]
        self._lease: int | None = None
        self.entries: dict[str, Entry] = {}  # from which Patroni has its present view of the cluster
        self.member_fields: dict[str, Any] = {}  # added to this replica's member key
        if not self._ctl:
            threading.Thread(target=self._watch_leader, daemon=True).start()

    @property
    def ttl(self) -> int:
        return int(self._ttl)

    def set_ttl(self, ttl: int) -> None:
        self._ttl = ttl

    def set_retry_timeout(self, retry_timeout: int) -> None:
        self._keys.timeout = retry_timeout

    def _load_cluster(self, path: str, loader: Callable[[str], Any]) -> Any:
        return loader(path)

    def _mpp_cluster_loader(self, path: str) -> dict[int, Cluster]:
        raise NotImplementedError("Citus is not supported")

    def _postgresql_cluster_loader(self, path: str) -> Cluster:
        keys = self._keys.read()
        if threading.current_thread() is threading.main_thread():  # A vote must not see the keys change under it.
            self.entries = keys
        members = {
            name: Member.from_node(entry.version, name, entry.lease, entry.value)
            for key, entry in keys.items() if (name := key.removeprefix("members/")) != key
        }

        def parse(key: str, function: Callable[[int, str], Any], default: Any = None) -> Any:
            return function(keys[key].version, keys[key].value) if key in keys else default

        def parse_leader(version: int, name: str) -> Leader:
            return Leader(version, keys["leader"].lease, members.get(name, Member(-1, name, None, {})))

        def parse_config(version: int, value: str) -> ClusterConfig:
            """Patroni takes settings such as max_connections only from this key, but each replica has its own."""
            config = ClusterConfig.from_node(version, value)
            if not self._ctl:
                config.data.setdefault("postgresql", {}).setdefault("parameters", {}).update(self._parameters)
            return config

        return Cluster(
            initialize=parse("initialize", lambda _, value: value),
            config=parse("config", parse_config),
            leader=parse("leader", parse_leader),
            status=parse("status", lambda _, value: Status.from_node(value), Status.empty()),
            members=list(members.values()),
            failover=parse("failover", Failover.from_node),
            sync=parse("sync", SyncState.from_node, SyncState.empty(0)),
            history=parse("history", TimelineHistory.from_node),
            failsafe=parse("failsafe", lambda _, value: json.loads(value)),
        )

    def read_keys(self) -> dict[str, Entry]:
        return self._keys.read()

    def _entry(self, key: str) -> Entry:
        return self.entries.get(key, Entry())

    def election(self) -> Election:
        return Election(**json.loads(self._entry("election").value or "{}"))

    def election_version(self) -> int:
        return self._entry("election").version

    def _renew(self) -> int:
        """Returns this replica's lease with its whole TTL, or a new one if it has ended."""
        if not self._lease or not self._keys.request("POST", f"leases/{self._lease}/renew"):
            self._lease = self._keys.request("POST", "leases", {"ttl": f"{LEASE_SECONDS}s", "owner": self._name})["id"]
        return cast(int, self._lease)

    def _put(self, key: str, value: str | None, version: int | None = None) -> int:
        """For the writes that Patroni repeats in its next cycle if they fail."""
        with suppress(DCSError):
            return self._keys.write({key: value}, {key: version})
        return 0

    def touch_member(self, data: dict[str, Any]) -> bool:
        with suppress(DCSError):
            lease, cluster, data = self._renew(), self.cluster, {**data, **self.member_fields}
            member = cluster and cluster.get_member(self._name, fallback_to_leader=False)
            if member and member.session == lease and member.data == data:
                return True
            return bool(self._keys.write({f"members/{self._name}": json.dumps(data)}, lease=lease))
        return False

    def attempt_to_acquire_leader(self) -> bool:
        """Fails if there has been another leader or quorum since the keys were read, which voids the votes."""
        election = json.dumps(self.election()._replace(leader=self._name)._asdict())
        versions = {"leader": 0, "election": self.election_version(), "sync": self._entry("sync").version}
        return bool(self._keys.write({"leader": self._name, "election": election}, versions, self._renew()))

    def claim_timeline(self, timeline: int) -> bool:
        election = json.dumps(Election(self._name, timeline)._asdict())
        return bool(self._keys.write({"election": election}, {"leader": self._entry("leader").version}))

    def revoke_lease(self) -> None:
        with suppress(DCSError):
            self._keys.request("DELETE", f"leases/{self._lease}")

    def take_leader(self) -> bool:
        return self.attempt_to_acquire_leader()

    def _update_leader(self, leader: Leader) -> bool:
        lease = self._renew()
        if leader.session == lease:
            return True
        # The key has the lease of this replica's previous process, or has just expired.
        is_taken_over = self._keys.write({"leader": self._name}, {"leader": int(leader.version)}, lease)
        return bool(is_taken_over) or self.attempt_to_acquire_leader()

    def _delete_leader(self, leader: Leader) -> bool:
        with suppress(DCSError):
            entry = self._keys.read().get("leader", Entry())
            return entry.value == self._name and bool(self._put("leader", None, entry.version))
        return False

    def initialize(self, create_new: bool = True, sysid: str = "") -> bool:
        """This key says that a database exists. start.py relies on it, so Patroni must not go on without it."""
        return bool(self._keys.write({"initialize": sysid}, {"initialize": 0 if create_new else None}))

    def cancel_initialization(self) -> bool:
        return False  # Only start.py creates a database.

    def delete_cluster(self) -> bool:
        raise NotImplementedError("`clusterctl compose down --volumes` removes the keys together with the data")

    def set_config_value(self, value: str, version: int | None = None) -> bool:
        if changed := [name for name, fixed in FIXED_SETTINGS.items() if json.loads(value).get(name) != fixed]:
            raise PatroniException(f"the recipe does not allow a change of {', '.join(changed)}")
        return bool(self._put("config", value, version))

    def set_failover_value(self, value: str, version: int | None = None) -> bool:
        return bool(self._put("failover", value, version))

    def set_history_value(self, value: str) -> bool:
        return value == self._entry("history").value or bool(self._put("history", value))

    def set_sync_state_value(self, value: str, version: int | None = None) -> int | bool:
        return self._put("sync", value, version) or False

    def delete_sync_state(self, version: int | None = None) -> bool:
        return bool(self._put("sync", None, version))

    def _write_status(self, value: str) -> bool:
        return bool(self._put("status", value))

    def _write_failsafe(self, value: str) -> bool:
        return bool(self._put("failsafe", value))

    def _write_leader_optime(self, last_lsn: str) -> bool:
        return True  # Only Patroni before 2.1 reads it.

    def _watch_leader(self) -> None:
        """Starts Patroni's next cycle early when the leader changes. A change that it misses costs one cycle."""
        path, start = f"watch?wait=30s&key={urllib.parse.quote(self._keys.prefix)}leader", ""
        while True:
            try:
                changes = self._keys.request("GET", path + start, wait=30)
            except DCSError:
                start = ""
                continue
            start = f"&from={changes['next']}"
            if changes["items"]:
                self.event.set()

    def watch(self, leader_version: int | None, timeout: float) -> bool:
        is_woken = self.event.wait(timeout)
        self.event.clear()
        return is_woken


def keys_of(dcs: AbstractDCS) -> Clusterd:
    assert isinstance(dcs, Clusterd)
    return dcs
