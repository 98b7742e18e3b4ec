"""Plain data takes a shorter path than other values. Generated values must fare as in 0.10. SEEDS=FIRST-LAST."""

import collections
import dataclasses
import datetime
import enum
import json
import os
import random
import threading
from typing import Any, Dict, List, Optional

import clusterd
import pytest
from clusterd.json_text import PlainText
from clusterd.testing import Node
from released_sdk import fate, import_release, record
from support import until

RELEASE = "4c2ff201af19692556f42860ecdcc59acea81658"


class Level(enum.IntEnum):
    LOW = 1


class Name(str):
    pass


@dataclasses.dataclass
class Row:
    a: Any = 0


PLAIN = [None, True, 0, -7, 2 ** 70, 1.5, -0.0, 1e300, "", "é😀", 'a"]}', "[{", "\\", "\\u0000", "$python", " \t "]
PLAIN += [1e-4, 9.9e-5, 9999999999999998.0, 1e16, "\x1f\x7f\u2028"]  # Encoders may differ in these.
OTHERS = [
    float("nan"), float("inf"), "\0", "\ud800", 10 ** 5000, (1,), {1}, b"a", Level.LOW, Name("a"), Row(), object(),
    datetime.date(2030, 1, 1), collections.OrderedDict(a=1), {1: 2}, {None: 1}, {Name("a"): 1}, {"\0": 1},
    {"$python": "set", "value": []},
]
HINTS = [
    Any, object, dict, list, Dict[str, Any], List[Any], List[dict], Optional[dict], Dict[str, list], Row, List[Row],
]


def generate(chance, depth):
    if depth == 0 or chance.random() < 0.2:
        return chance.choice(OTHERS if chance.random() < 0.05 else PLAIN)
    items = [generate(chance, depth - 1) for _ in range(chance.randrange(4))]
    return items if chance.random() < 0.5 else {chance.choice(["a", "b", '"', "]", "é"]): item for item in items}


def generated():
    first, last = map(int, os.environ.get("SEEDS", "1-2000").split("-"))
    for seed in range(first, last + 1):
        chance = random.Random(seed)
        value = generate(chance, 3)
        for _ in range(chance.randrange(96, 102) if seed % 10 == 0 else 0):  # Around the limit of 100 levels.
            value = chance.choice([[value], {"]": value}, ['"]\\', value]])
        yield seed, value, chance.choice(HINTS)


@pytest.fixture(scope="module")
def released(tmp_path_factory):
    return import_release(RELEASE, tmp_path_factory.mktemp("sdk"))


def test_values_are_written_refused_and_warned_about_as_before(released):
    for seed, value, hint in generated():
        for action in (
            lambda sdk: record(sdk, value)[0],
            lambda sdk: record(sdk, value, hint)[0],
            lambda sdk: sdk.json_text.encode_value(sdk.roundtrip.to_checked_json(value, hint, "the value")),
            lambda sdk: sdk.json_text.encode_value(sdk.roundtrip.to_checked_message(value, "the signal")),
        ):
            assert fate(clusterd, action) == fate(released, action), seed


def test_what_the_release_has_recorded_is_decoded_as_before(released):
    copies = 0
    for seed, value, hint in generated():
        text, _ = fate(released, lambda sdk: record(sdk, value)[0])
        if not isinstance(text, bytes):
            continue
        for action in (
            lambda sdk: repr(sdk.values.from_json(sdk.json_text.parse_json(text), hint)),
            lambda sdk: repr(sdk.values.from_tagged(sdk.json_text.parse_json(text), {})),
        ):
            assert fate(clusterd, action) == fate(released, action), seed
        for copy in fate(clusterd, lambda sdk: record(sdk, value)[1]._kept)[0]:
            copies += 1
            copy = copy.read() if type(copy) is PlainText else copy
            assert repr(copy) == repr(released.values.from_tagged(json.loads(text), {})), seed
    assert copies > 0


def test_each_start_of_many_has_the_arguments_that_were_yielded():
    def reusing():
        rows = []
        for number in range(3):
            rows.append(number)
            yield {"rows": rows}

    with Node() as node:
        worker = clusterd.Worker(node.client)
        worker.task("Count")(lambda rows: len(rows))
        worker.register()
        ids = node.client.start_many("Count", reusing())
        assert [node.client.instance(each)["args"]["rows"] for each in ids] == [[0], [0, 1], [0, 1, 2]]


@pytest.mark.parametrize("cache", [0, 100])
def test_a_function_gets_its_own_copy_of_a_result_and_a_replay_gets_the_same(cache, monkeypatch):
    entries, shared = [], {"rows": [[1]] * 2}
    has_kept = clusterd.activations._has_kept

    def watch(execution, outcomes):
        entries.extend(map(set, outcomes or ()))
        return has_kept(execution, outcomes)

    async def main(ctx):
        got = await ctx.run("read", lambda: shared)
        got["rows"][0].append(2)
        day = await ctx.run("day", lambda: [datetime.date(2030, 1, 1)])
        return [got, day[0].year, len(await ctx.run("set", lambda: {1}))]

    monkeypatch.setattr(clusterd.activations, "_has_kept", watch)
    monkeypatch.setattr(clusterd.activations, "INLINE_SECONDS", 30)
    with Node() as node:
        worker = clusterd.Worker(node.client, cache=cache)
        worker.workflow(main)
        thread = threading.Thread(target=worker.run)
        thread.start()
        try:
            until(node.client.workers)
            assert node.client.run("Main", timeout=60) == [{"rows": [[1, 2], [1]]}, 2030, 1]
        finally:
            worker.stop()
            thread.join()
    assert shared == {"rows": [[1], [1]]}
    assert [each & {"kept", "value"} for each in entries] == ([{"kept"}, {"kept"}, {"value"}] if cache else [])


@pytest.mark.parametrize("key", ["$encoded", r"\u0024encoded", r"$\u0065ncoded"])
def test_an_encoded_argument_is_decoded_however_its_key_is_spelled(key):
    with Node() as node:
        worker = clusterd.Worker(node.client)

        @worker.task(name="Echo")
        def echo(n: int) -> int:
            return n

        thread = threading.Thread(target=worker.run)
        thread.start()
        try:
            until(node.client.workers)
            body = ('{"n":{"' + key + '":[7]}}').encode()
            headers = {"Content-Type": "application/json"}
            outcome = node.client.transport.write("POST", "/v1/workflows/Echo/start?wait=10s", body, headers, wait=10)
            assert outcome.get("result") == 7, outcome
        finally:
            worker.stop()
            thread.join()
