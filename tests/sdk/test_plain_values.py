"""Plain data takes a shorter path than other values. Generated values must arrive equal. SEEDS=FIRST-LAST."""

import collections
import dataclasses
import datetime
import decimal
import enum
import itertools
import json
import math
import os
import random
import struct
import threading
from typing import Any

import clusterd
import pytest
from clusterd.json_text import PlainText, encode, encode_value, parse_json
from clusterd.sending import pack, unpack_exact
from clusterd.testing import Node
from released_sdk import fate, record, released  # noqa: F401
from support import until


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
        yield seed, value


def test_every_program_sees_the_same_json_as_before(released):  # noqa: F811
    for seed, value in generated():
        before = fate(lambda: released.json_text.encode_value(released.roundtrip.to_checked_message(value, "it")))
        now = fate(lambda: encode_value(pack(value, "it").data))
        assert now == before or type(now) is type(before) is type, seed


def test_the_result_of_a_run_arrives_equal_whichever_release_has_recorded_it(released):  # noqa: F811
    plain = 0
    for seed, value in generated():
        texts = [fate(lambda: record(sdk, value)[0]) for sdk in (released, clusterd)]
        if isinstance(texts[0], bytes) and seed % 10:
            assert isinstance(texts[1], bytes), seed
        for text in [each for each in texts if isinstance(each, bytes)]:
            assert unpack_exact(parse_json(text), {}) == value, seed
        if type(texts[1]) is PlainText:
            plain += 1
            assert repr(texts[1].read()) == repr(value) and texts[1] == texts[0], seed
    assert plain > 0


def test_msgspec_writes_and_reads_every_number_and_character_as_json_does():
    chance = random.Random(1)
    floats = [struct.unpack("d", chance.randbytes(8))[0] for _ in range(3000)]
    floats += [chance.uniform(-1, 1) * 10 ** chance.randrange(-6, 18) for _ in range(3000)]
    floats += [math.nextafter(10.0 ** power, side) for power in range(-323, 309) for side in (0, math.inf)]
    integers = [sign * 2 ** power + near for power in range(200) for sign in (1, -1) for near in (-1, 0, 1)]
    text = "".join(map(chr, [*range(0xd800), *range(0xe000, 0x10100), 0x10ffff]))
    for value in [*filter(math.isfinite, floats), *integers, text, {text: floats[3000:]}]:
        written = encode(value)
        assert written.decode() == json.dumps(value, ensure_ascii=False, separators=(",", ":"))
        assert repr(parse_json(written)) == repr(parse_json(json.dumps(value))) == repr(value)
    numbers = [f"{chance.getrandbits(90)}.{chance.getrandbits(90)}e{chance.randrange(-360, 300)}" for _ in range(3000)]
    for written in [*numbers, "1e400", "-0", "-0.0", "1E2", r'"\ud800"', r'"\/\u00E9"', '{"a":1,"b":2,"a":3}']:
        overflows = (expected := json.loads(written)) in (math.inf, -math.inf)
        assert repr(parse_json(written)) == repr(decimal.Decimal(written) if overflows else expected)


@pytest.mark.parametrize("filler", [1, "a", 0.5])
def test_an_item_has_the_same_fate_in_a_long_list(filler):
    def received(items):
        packed = pack(items, "it")
        return parse_json(encode_value(packed.data))[-1], packed.types is None

    def restored(items):
        return unpack_exact(parse_json(record(clusterd, items)[0]), {})[-1]

    for item, way in itertools.product([*PLAIN, *OTHERS], [received, restored]):
        short, long = (fate(lambda: way([filler] * count + [item])) for count in (1, 100))
        assert type(long) is type(short) and long == short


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
    assert [each & {"kept", "value"} for each in entries] == ([{"kept"}] * 3 if cache else [])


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
