"""The extension gives what the SDK gives without it, or None. speedups.sh builds it. SEEDS=FIRST-LAST."""

import gc
import json
import os
import random
import struct
import sys

import clusterd_speedups as speedups
import pytest
from clusterd import json_text

LEVELS, SIZE = json_text.VALUE_DEPTH, json_text.VALUE_BYTES


class Key(str):
    def __eq__(self, other):
        raise AssertionError("the walk ran Python code")

    __hash__ = str.__hash__


def text(chance):
    limit = chance.choice([0x30, 0x80, 0x800, 0xd800, 0x110000])
    return "".join(chr(chance.randrange(1, limit)) for _ in range(chance.choice([0, 1, 5, 40])))


def generate(chance, depth):
    if depth and chance.random() < 0.7:
        items = [generate(chance, depth - 1) for _ in range(chance.randrange(5))]
        return items if chance.random() < 0.5 else {text(chance): item for item in items}
    return chance.choice([
        None, True, False, text(chance), chance.getrandbits(chance.randrange(1, 64)) * chance.choice([1, -1]),
        struct.unpack("d", chance.randbytes(8))[0], chance.randrange(1000) * 10.0 ** chance.randrange(-9, 20),
    ])


def containers(value):
    items = value.values() if type(value) is dict else value if type(value) is list else None
    return [] if items is None else [value, *(each for item in items for each in containers(item))]


def test_the_sdk_uses_it():
    assert json_text.speedups is speedups


def test_generated_values_get_the_same_text_and_a_copy_of_their_own(monkeypatch):
    monkeypatch.setattr(json_text, "speedups", None)
    first, last = map(int, os.environ.get("SEEDS", "1-3000").split("-"))
    for seed in range(first, last + 1):
        value = generate(random.Random(seed), 4)
        expected, got = json_text.encode_plain(value), speedups.encode_and_copy(value, LEVELS, SIZE)
        assert ascii(got) == ascii(expected), seed
        assert speedups.encode(value, LEVELS, SIZE) == (expected and expected[0]), seed
        assert not got or set(map(id, containers(got[1]))).isdisjoint(map(id, containers(value))), seed


@pytest.mark.parametrize("value", [-2 ** 63, 2 ** 63 - 1, 0, -0.0, 5e-324, "", [], {}, "a\n" * 2000])
def test_a_text_fits_exactly_its_own_size(value):
    expected = json.dumps(value).encode()
    assert speedups.encode(value, 1, len(expected)) == expected
    assert [speedups.encode(value, 1, size) for size in (len(expected) - 1, 0, -1)] == [None] * 3


def test_it_gives_up_on_anything_unusual():
    loop, wide = [], [0]
    loop.append(loop)
    for _ in range(60):
        wide = [wide, wide]
    for part in 2 ** 63, float("inf"), "\0", "\ud800", {"\ud800": 1}, (1,), Key("a"), {Key("a"): 1}, {1: 1}, loop, wide:
        for function in speedups.encode, speedups.encode_and_copy:
            assert function([[1], {"a": [part]}], 10 ** 9, 1 << 20) is None
    assert speedups.encode_and_copy([{"$python": 1}], LEVELS, SIZE) is None
    assert speedups.encode([{"$python": 1}], LEVELS, SIZE) == b'[{"$python":1}]'
    assert [speedups.encode([[]], levels, SIZE) for levels in (1, 2)] == [None, b"[[]]"]


def test_a_finalizer_cannot_change_a_value_during_the_walk():
    rows = [[each] for each in range(5000)]

    class Garbage:
        def __del__(self):
            rows.clear()

    expected = json.dumps(rows, separators=(",", ":")).encode()
    gc.collect()
    garbage = Garbage()
    garbage.itself = garbage
    del garbage
    written, copy = speedups.encode_and_copy(rows, LEVELS, SIZE)
    assert (written, copy) == (expected, json.loads(expected))
    gc.collect()
    assert rows == []


@pytest.mark.parametrize("switch", [gc.disable, gc.enable])
def test_the_collector_is_left_as_it_was(switch):
    switch()
    try:
        for value in [1], [object()]:
            speedups.encode_and_copy(value, LEVELS, SIZE)
            assert gc.isenabled() == (switch is gc.enable)
    finally:
        gc.enable()


def test_no_reference_is_lost_or_leaked():
    leaf = "".join(["a", "b"])
    values = [leaf, [{leaf: [leaf]}], [{leaf: [leaf]}, {leaf: [[leaf], object()]}]]
    before = sys.getrefcount(leaf)
    assert [bool(speedups.encode_and_copy(each, LEVELS, SIZE)) for each in values] == [True, True, False]
    assert sys.getrefcount(leaf) == before
