"""The commands that a function sends for requests, labels and streams, given a journal that is written by hand."""

import asyncio
import dataclasses

import clusterd
import pytest
from clusterd.definitions import definition_of
from clusterd.execution import replay
from clusterd.testing import Simulation
from support import Journal


def asked(value):
    return Journal().operation("signal", "ask").add(type="result", ref=1, value=value, request=77)


def brief(commands):
    return [[each["op"], each.get("request") or each.get("ref")] for each in commands]


async def doubling(ctx):
    request = await ctx.request("ask", int)
    request.reply(request.value * 2)
    await ctx.sleep(1)


def test_a_reply_is_sent_once():
    assert asked(4).replay(doubling)[0] == {"op": "reply", "request": 77, "value": 8}
    assert brief(asked(4).operation("sleep", "sleep").result(2).replay(doubling)) == [["return", None]]


def test_a_plain_signal_gets_no_reply():
    assert brief(Journal().operation("signal", "ask").result(1, 4).replay(doubling)) == [["sleep", 2]]


def test_a_value_of_another_type_is_refused_and_the_wait_continues():
    record, refusal, wait = asked("four").replay(doubling)
    assert record["output"]["refused"] == refusal["error"]
    assert (refusal["request"], refusal["type"], wait["op"]) == (77, "TypeError", "signal")
    assert "the request ask" in refusal["error"]


def test_a_wait_for_a_signal_replies_null():
    async def listening(ctx):
        return await ctx.signal("ask")

    assert asked(4).replay(listening) == [{"op": "reply", "request": 77, "value": None}, {"op": "return", "value": 4}]


def test_a_second_reply_is_an_error():
    async def twice(ctx):
        request = await ctx.request("ask")
        request.refuse("no")
        request.reply()

    refusal, failure = asked(4).replay(twice)
    assert (refusal["error"], failure["error"]) == ("no", "the request has been replied to or refused already")


def test_requests_that_the_function_never_received_are_released_at_its_end():
    async def leaving(ctx):
        ctx.request("ask"), ctx.request("other")
        await ctx.sleep(1)

    journal = Journal().operation("signal", "ask").operation("signal", "other").operation("sleep", "sleep")
    commands = journal.add(type="result", ref=1, value=4, request=77).result(3).replay(leaving)
    assert brief(commands) == [["cancel", 2], ["cancel", 1], ["return", None]]


def test_a_request_whose_wait_is_abandoned_returns_to_its_queue():
    async def fickle(ctx):
        wait = ctx.request("ask")
        await asyncio.wait([wait])
        wait.cancel()
        await ctx.sleep(1)

    assert brief(asked(4).replay(fickle)) == [["sleep", 2], ["unread", 1]]


def test_a_request_for_an_instance_that_is_ending_goes_to_the_next_one():
    async def once(ctx):
        (await ctx.request("who")).reply(ctx.instance)

    async def caller(ctx):
        return await asyncio.gather(*(ctx.ask(clusterd.Key("k"), "who", start=clusterd.Start(once)) for _ in range(2)))

    assert Simulation().run(caller) == [2, 3]


def test_a_replay_numbers_chunks_alike_and_repeats_none():
    async def writing(ctx):
        for _ in range(3):
            ctx.stream("a").write("x")
            ctx.stream("b").write("y")
            await ctx.sleep(1)

    journal = Journal().operation("sleep", "sleep").result(1).operation("sleep", "sleep").result(2)
    execution, outcomes = replay(definition_of(writing, "workflow"), 1, journal.entries, 1)
    for outcome in outcomes:
        execution.deliver(outcome)
    execution.drop()
    written = [(chunk.stream, chunk.seq, chunk.offset) for chunk in execution.chunks]
    assert written == [("a", 3, 0), ("b", 3, 1), ("a", 5, 0), ("b", 5, 1)]


@pytest.mark.parametrize("use, message", [
    (lambda ctx: ctx.label("a b", "c"), "cannot name a label"),
    (lambda ctx: ctx.label("a", 5), "must be text"),
    (lambda ctx: ctx.label("a", "é" * 129), "at most 256 bytes"),
    (lambda ctx: ctx.stream("s" * 129), "1 to 128 bytes"),
    (lambda ctx: ctx.stream("s").write("x" * (256 << 10)), "a chunk may have"),
    (lambda ctx: ctx.run("r", int, limit_by=1), "limit_by needs"),
    (lambda ctx: ctx.run("r", int, concurrency=0), "concurrency must be"),
    (lambda ctx: ctx.ask(5, "a", start=clusterd.Start("Other")), "name the instance by its key"),
    (lambda ctx: ctx.ask(clusterd.Key("k"), "a", start=clusterd.Start("Other", queue="q")), "takes no queue"),
    (lambda ctx: ctx.send(5, "a", redeliver=True), "redeliver needs"),
])
def test_bad_input_is_refused_at_once(use, message):
    async def wrong(ctx):
        use(ctx)

    [failure] = Journal().replay(wrong)
    assert message in failure["error"]


@dataclasses.dataclass
class Price:
    cents: int

    def __post_init__(self):
        self.cents *= 100


@pytest.mark.parametrize("op", ["send", "ask"])
def test_a_record_that_would_arrive_changed_is_refused_unless_it_was_sent_already(op):
    async def sender(ctx):
        await getattr(ctx, op)(7, "price", {"all": [Price(12)]})

    failure = Journal().replay(sender)[-1]
    assert failure["type"] == "TypeError"
    assert "price['all'][0].cents would arrive as 120000 instead of 1200" in failure["error"]
    assert brief(Journal().operation(op, "price").result(1).replay(sender)) == [["return", None]]


def test_a_reply_that_would_arrive_changed_is_refused():
    async def seller(ctx):
        request = await ctx.request("price")
        try:
            request.reply(Price(12))
        except TypeError as error:
            request.reply(str(error))

    assert "the reply.cents would arrive as 120000" in Simulation().start(seller).request("price")
