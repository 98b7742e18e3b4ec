"""Leases, watches, elections and topics of both SDKs, on three nodes. SEED chooses other writes and faults."""

import contextlib
import itertools
import json
import os
import random
import signal
import subprocess

import pytest
import scenario_cluster
from programs import SDKS, Program
from proxy import Proxy
from support import SLOWNESS, until

cluster = scenario_cluster.cluster


@pytest.fixture
def stack():
    with contextlib.ExitStack() as stack:
        yield stack


@pytest.fixture
def start(cluster, stack):
    """Starts an action in each SDK, whose name replaces {} in the arguments."""
    return lambda *arguments, **environment: [
        stack.enter_context(
            Program(command + [str(each).format(sdk) for each in arguments], {**cluster.environment(), **environment})
        )
        for sdk, command in SDKS.items()
    ]


def ctl(cluster, *arguments):
    return [os.environ["CLUSTERCTL"], "--data-dir", cluster.root / "a", *arguments]


def transact(cluster, values, deleted=()):
    writes = [{"key": key, "value": value} for key, value in values.items()]
    body = json.dumps({"then": writes + [{"key": key, "delete": True} for key in deleted]}).encode()
    return cluster.client.transport.write("POST", "/v1/transactions", body)["version"]


def stored(cluster, prefix):
    return {entry.key: entry.value.hex() for entry in cluster.client.entries(prefix)}


def fold(program):
    state = {}
    for changes in program.values():
        kept = {key: value for key, value in state.items() if not changes["reset"] and key not in changes["deleted"]}
        state = {**kept, **changes["values"]}
    return state


def test_the_keys_of_a_lease_end_with_it(cluster, start):
    released, revoked = start("lease", "released/{}", 600), start("lease", "revoked/{}", 6)
    assert all(program.token() for program in released + revoked) and len(stored(cluster, "re")) == 6
    for one, other in zip(released, revoked):
        one.send_signal(signal.SIGINT)
        cluster.client.transport.write("DELETE", f"/v1/leases/{other.token()}")
        other.says("lost")
        one.finish()
    assert stored(cluster, "re") == {}


def test_the_sdks_and_clusterctl_share_an_election(cluster, start):
    cluster.client.put("election/shard/1/deeper/1", "of another election")
    observers, leaders = start("observe", "shard/1"), []
    assert [program.values() for program in observers] == [[None]] * 3
    candidates = dict(zip(SDKS, start("campaign", "shard/1", "{}")))
    until(lambda: len(stored(cluster, "election/shard/1/")) == 4)
    first = [program.values() for program in start("leader", "shard/1")]
    for _ in SDKS:
        shown = subprocess.check_output(ctl(cluster, "election", "observe", "shard/1", "--once", "-o", "jsonl"))
        leaders.append(leader := json.loads(shown))
        assert candidates[leader["value"]].token() == leader["token"]
        subprocess.check_call(ctl(cluster, "election", "resign", "shard/1"))
        candidates[leader["value"]].says("lost")
    assert first == [leaders[:1]] * 3
    assert [program.values(5) for program in observers] == [[None, *leaders, None]] * 3


def test_a_topic_is_looked_up_and_awaited(cluster, start, stack):
    waiting = start("topic", "echo", 600)
    assert [program.values() for program in start("topic", "echo", 1)] == [[None]] * 3
    stack.enter_context(Program(ctl(cluster, "service", "announce", "echo", "--each", "--", "cat"), {}))
    topic = json.loads(subprocess.check_output(ctl(cluster, "topic", "lookup", "echo", "--wait", "-o", "json")))
    assert [program.values() for program in waiting] == [[topic]] * 3


def test_a_watch_of_one_key_ignores_longer_keys_and_can_be_cancelled(cluster, start):
    cluster.client.put("one2", "")
    programs = start("key", "one")
    assert [fold(program) for program in programs] == [{}] * 3
    cluster.client.put("one3", "")
    version = cluster.client.put("one", b"\xff\0")
    for program in programs:
        assert program.values(2)[1] == {"version": version, "reset": False, "values": {"one": "ff00"}, "deleted": []}
        program.send_signal(signal.SIGINT)
        assert program.wait(60 * SLOWNESS) == 0


def test_the_first_state_has_one_version_although_it_has_several_pages(cluster, start):
    numbers = itertools.count()

    def write_between_pages(path, _):
        if "after=" in path:
            transact(cluster, dict.fromkeys(["many/0000", "many/1049"], str(next(numbers))))

    for first in range(0, 1050, 50):
        transact(cluster, {f"many/{n:04}": "" for n in range(first, first + 50)})
    with Proxy(write_between_pages, [cluster.addresses["a"][1]]) as proxy:
        for program in start("prefix", "many/", CLUSTERD_URL=f"127.0.0.1:{proxy.server_port}"):
            values = program.values()[0]["values"]
            assert len(values) == 1050 and values["many/0000"] == values["many/1049"] != ""


def test_watches_have_the_true_state_after_faults(cluster, start):
    def states(members):
        return {member["name"]: member["state"] for member in members}

    def oldest():
        query = "SELECT created AS token, CAST(value AS TEXT) AS value FROM kv WHERE key LIKE 'election/f/%' ORDER BY 1"
        return cluster.client.sql(query)[0]

    choose, versions = random.Random(os.environ.get("SEED", "1")), []
    keys, observers, members = start("prefix", "election/f/"), start("observe", "f"), start("members")
    assert all(program.values() for program in keys + observers + members)
    for fault in choose.sample([signal.SIGKILL, signal.SIGSTOP], 2):
        victim = until(lambda: cluster.client.transport.request("GET", "/v1/status")["leader"])
        moment = choose.randrange(20)
        for step in range(20):
            if step == moment:
                cluster.nodes[victim].send_signal(fault)
            *written, deleted = (f"election/f/{n}" for n in choose.sample(range(8), 3))
            versions.append(transact(cluster, dict.fromkeys(written, str(choose.random())), [deleted]))
        for program in keys:
            assert [changes["version"] for changes in program.values(1 + len(versions))[1:]] == versions
            assert fold(program) == stored(cluster, "election/f/")
        until(lambda: all(program.values()[-1] == oldest() for program in observers))
        until(lambda: all(states(program.values()[-1])[victim] != "alive" for program in members))
        cluster.kill(victim)
        cluster.start(victim)
        until(lambda: all(states(program.values()[-1]) == dict.fromkeys("abc", "alive") for program in members))


def test_a_watch_continues_after_a_version_or_reports_the_gap(cluster, start):
    first, second = transact(cluster, {"gap/a": "", "gap/b": ""}), transact(cluster, {}, ["gap/a"])
    for program in start("prefix", "gap/", first):
        assert program.values() == [{"version": second, "reset": False, "values": {}, "deleted": ["gap/a"]}]
    cluster.client.transport.write("PUT", "/v1/settings/changes_kept", b'{"value":"100"}')
    for _ in range(40):
        transact(cluster, {f"other/{n}": "" for n in range(50)})
    for program in start("prefix", "gap/", first):
        assert program.values()[0]["reset"] and fold(program) == {"gap/b": ""}
