"""Workflow functions in clusterd.testing, which needs no node: the context, asyncio, types and replay."""

import asyncio
import collections
import dataclasses
import datetime
import decimal
import enum
import gc
import random
import uuid
import zoneinfo
from typing import Dict, Generic, List, Literal, NamedTuple, Optional, Set, Tuple, TypedDict, TypeVar, Union

import clusterd
import pydantic
import pytest
from clusterd.definitions import definition_of
from clusterd.execution import Blocked, replay
from clusterd.testing import Simulation

T = TypeVar("T")
DAY = datetime.timedelta(days=1)
worker = clusterd.Worker()


class Size(enum.Enum):
    SMALL = "s"
    LARGE = "l"


class Address(TypedDict):
    city: str
    since: datetime.date


class Point(NamedTuple):
    x: int
    y: float


@dataclasses.dataclass
class Page(Generic[T]):
    items: List[T]


@dataclasses.dataclass
class Order:
    id: uuid.UUID
    price: decimal.Decimal
    placed: datetime.datetime
    size: Size
    address: Address
    photo: bytes
    counts: Dict[int, Point]
    pair: Tuple[str, datetime.timedelta]
    tags: Set[str]
    either: Union[int, Point, Literal["none"]] = "none"
    parts: List["Order"] = dataclasses.field(default_factory=list)
    note: Optional[Page[Size]] = None


def an_order(**more):
    placed = datetime.datetime(2030, 1, 2, 3, 4, 5, 6, datetime.timezone(datetime.timedelta(hours=2)))
    return Order(
        uuid.UUID(int=7), decimal.Decimal("0.10"), placed, Size.LARGE, {"city": "Ü", "since": placed.date()}, b"\0\xff",
        {2 ** 70: Point(1, 2.0)}, ("a", datetime.timedelta(microseconds=1500)), {"x", "y"}, **more,
    )


@worker.step(retries=1)
def echo(order: Order) -> Order:
    assert isinstance(order.parts[0].either, Point)
    return order


@worker.workflow
async def round_trip(ctx, order: Order) -> Order:
    recorded = await ctx.run("record", lambda: (order, {"$python": 1}, {(1, 2): None}))
    assert recorded == (order, {"$python": 1}, {(1, 2): None}) and recorded[0] is not order
    assert await ctx.run("plain", lambda: order, type=Order) == order
    return await ctx.call(echo, recorded[0])


def test_types_survive_the_round_trip():
    order = an_order(parts=[an_order(either=Point(3, 4.5))], note=Page([Size.SMALL]))
    assert repr(Simulation().run(round_trip, order).price) == "Decimal('0.10')"
    assert Simulation().run(round_trip, order) == order


class Model(pydantic.BaseModel):
    when: datetime.datetime
    sizes: List[Size]


def test_pydantic_models_survive_the_round_trip():
    async def workflow(ctx, model: Model) -> Model:
        return await ctx.run("same", lambda: model)

    model = Model(when=datetime.datetime(2030, 1, 1), sizes=[Size.SMALL])
    assert Simulation().run(workflow, model) == model


def test_annotations_become_the_declaration():
    @dataclasses.dataclass
    class Line:
        size: Size
        cents: int = 0

    async def bill(ctx, lines: List[Line], note: str = None, rest=1) -> None:
        pass

    cents = {"name": "cents", "type": "number", "default": 0}
    line = {"record": [{"name": "size", "type": {"enum": ["s", "l"]}}, cents]}
    assert definition_of(bill, "workflow").declaration() == {"name": "Bill", "result": "json", "parameters": [
        {"name": "lines", "type": {"list": line}},
        {"name": "note", "type": {"optional": "text"}, "default": None},
        {"name": "rest", "type": "json", "default": 1},
    ]}

    def connect(socket: random.Random):
        pass

    with pytest.raises(TypeError, match="parameter socket of Connect: Random has no JSON form"):
        definition_of(connect, "step").declaration()


def test_mistakes_in_definitions_and_calls_are_explained():
    with pytest.raises(TypeError, match="must be an async function"):
        clusterd.Worker().workflow("Blocking")(lambda ctx: None)
    with pytest.raises(ValueError, match="not a valid name"):
        clusterd.Worker().step(lambda: None)
    with pytest.raises(TypeError, match="missing a required argument: 'order'"):
        Simulation().run(round_trip)
    with pytest.raises(clusterd.WorkflowError, match="the argument order lacks the field id of Order"):
        Simulation().run(round_trip, {})


async def checkout(ctx):
    hold = await ctx.run("reserve", lambda: "hold")
    try:
        if not await ctx.signal("approve", bool, timeout=DAY):
            raise clusterd.NonRetryableError("rejected")
        return await ctx.call("Charge", {"hold": hold})
    except (Exception, asyncio.CancelledError):
        ctx.publish("released", await ctx.run("release", lambda: hold))
        raise


def test_scripted_signals_replaced_steps_and_virtual_time():
    test = Simulation()
    test.replace("Charge", lambda hold: f"paid {hold}")
    test.signal("approve", True, after=3600)
    assert test.run(checkout) == "paid hold"
    assert (test.steps, test.elapsed.total_seconds()) == (["reserve", "Charge"], 3600)
    with pytest.raises(clusterd.WorkflowError, match="approve did not arrive"):
        test.run(checkout)
    assert test.published == {"released": "hold"} and test.elapsed > DAY


def test_a_signal_of_the_wrong_type_does_not_extend_the_timeout():
    test = Simulation()
    test.signal("approve", "yes", after=3600)
    with pytest.raises(clusterd.WorkflowError, match="approve did not arrive"):
        test.run(checkout)
    assert test.elapsed == DAY


def test_a_running_step_delivers_its_result_before_the_cancellation():
    test = Simulation(seed=1)
    test.cancel(after=0.001)
    with pytest.raises(clusterd.WorkflowError, match="cancelled"):
        test.run(checkout)
    assert test.published == {"released": "hold"}


def test_a_step_error_has_the_original_exception():
    def broken():
        try:
            {}["key"]
        except KeyError as error:
            raise ValueError("no key") from error

    async def workflow(ctx):
        try:
            await ctx.run("broken", broken, retries=3)
        except clusterd.StepError as error:
            return [error.type, error.message, error.traceback]

    test = Simulation()
    kind, message, traceback = test.run(workflow)
    assert (kind, message, len(test.steps), test.elapsed.total_seconds()) == ("ValueError", "no key", 4, 1 + 2 + 4)
    assert "KeyError: 'key'" in traceback and "in broken" in traceback


def test_asyncio_timers_locks_and_queues():
    async def workflow(ctx):
        queue, limit, done = asyncio.Queue(), asyncio.Semaphore(2), []

        async def work(n):
            async with limit:
                await asyncio.sleep(60)
                await queue.put(await ctx.run("work", lambda: n))
                return n

        for next_one in asyncio.as_completed([work(n) for n in range(6)]):
            done.append(await next_one)
        _, (loser,) = await asyncio.wait([ctx.signal("late"), ctx.sleep(1)], return_when=asyncio.FIRST_COMPLETED)
        loser.cancel()
        try:
            await asyncio.wait_for(ctx.signal("late"), 30)
        except asyncio.TimeoutError:
            return [done, queue.qsize(), await asyncio.create_task(ctx.signal("late"))]

    test = Simulation()
    test.signal("late", "kept", after=DAY)
    assert test.run(workflow) == [list(range(6)), 6, "kept"]


def test_a_task_group_cancels_the_rest():
    async def workflow(ctx):
        try:
            async with asyncio.TaskGroup() as group:
                for _ in range(20):
                    group.create_task(ctx.sleep(DAY))
                group.create_task(ctx.run("fail", lambda: 1 / 0, retries=0))
        except Exception as errors:
            return [error.type for error in errors.exceptions]

    test = Simulation()
    assert test.run(workflow) == ["ZeroDivisionError"] and test.elapsed < DAY


def test_children_and_restart():
    async def child(ctx, base: int) -> int:
        return base + await ctx.signal("add", int)

    async def parent(ctx, left: int, total: int = 0) -> int:
        if not left:
            return total
        stopped, handle = ctx.start(child, 0), ctx.start(child, total)
        await asyncio.gather(handle.signal("add", left), stopped.stop())
        assert await handle.id() != ctx.instance
        with pytest.raises(clusterd.StepError, match="cancelled"):
            await stopped
        return await ctx.restart(left - 1, await handle)

    assert Simulation().run(parent, 4) == 10


def test_time_and_random_values_are_repeatable_and_distinct():
    async def workflow(ctx):
        values = [ctx.uuid(), ctx.uuid(), ctx.random()]
        await ctx.sleep_until(ctx.now() + DAY)
        return [*values, ctx.uuid(), ctx.random(), ctx.now()]

    result = Simulation().run(workflow)
    assert len(set(result)) == 6 and result[-1] == "2030-01-02T00:00:00+00:00"


def test_nondeterminism_is_exposed():
    async def names(ctx):
        await ctx.run(f"step-{random.random()}", lambda: 1)

    async def values(ctx):
        return random.random()

    for workflow in names, values:
        with pytest.raises(clusterd.NondeterminismError):
            Simulation().run(workflow)
        Simulation(replay=False).run(workflow)


def test_a_wait_that_never_ends_is_reported():
    async def workflow(ctx):
        await ctx.signal("never")

    with pytest.raises(clusterd.Error, match="it waits for: signal never"):
        Simulation().run(workflow)


def drive(function, journal, after):
    """Replays a journal of run steps, given by their names. Returns the commands."""
    entries = [{"type": "start", "args": {}, "first_ref": 1, "seed": ""}]
    for ref, name in enumerate(journal, 1):
        op = "changed" if name.startswith("v") else "run"
        entries.append({"type": "operation", "ref": ref, "op": op, "name": name.rstrip("!")})
        if op == "run":
            failure = {"type": "failure", "error": {"cause": "error", "message": "no"}}
            entries.append({"ref": ref, **(failure if name.endswith("!") else {"type": "result"})})
    entries = [{**entry, "seq": seq, "time_ms": 1} for seq, entry in enumerate(entries, 1)]
    execution, outcomes = replay(definition_of(function, "workflow"), 1, entries, after)
    try:
        for outcome in outcomes:
            execution.deliver(outcome)
        execution.conclude()
        return b" ".join(command.text for command in execution.commands).decode()
    finally:
        execution.drop()


def test_a_run_keeps_time_zones_and_kinds_of_dictionary():
    before_summer = datetime.datetime(2024, 3, 30, 9, tzinfo=zoneinfo.ZoneInfo("Europe/Berlin"))
    repeated_hour = before_summer.replace(month=10, day=27, hour=2, fold=1)
    values = [before_summer, repeated_hour, collections.Counter("aab"), collections.OrderedDict(b=1, a=2),
              collections.defaultdict(list, {1: [2]})]

    async def keeps(ctx):
        with pytest.raises(clusterd.StepError, match="factory"):
            await ctx.run("closure", lambda: collections.defaultdict(lambda: 1))
        return repr(await ctx.run("values", lambda: values))

    assert Simulation().run(clusterd.Worker().workflow(keeps)) == repr(values)


def test_random_values_do_not_depend_on_the_positions_of_outcomes():
    """A restored cluster records the same outcomes at other positions."""
    async def draws(ctx):
        await ctx.sleep(1)
        return ctx.uuid()

    def result(seq):
        start = {"type": "start", "seq": 1, "time_ms": 1, "args": {}, "first_ref": 1, "seed": "s"}
        entries = [start, {"type": "result", "ref": 1, "seq": seq, "time_ms": seq}]
        execution, outcomes = replay(definition_of(draws, "workflow"), 1, entries, 0)
        for outcome in outcomes:
            execution.deliver(outcome)
        execution.drop()
        return execution.commands[-1].text

    clusterd.Worker().workflow(draws)
    assert result(5) == result(1 << 40) and b'"return"' in result(5)


def test_changed_and_its_removal():
    async def guarded(ctx):
        await ctx.run("a", int)
        await ctx.run("new" if ctx.changed("v2") else "old", int)
        return ctx.changed("v2")

    async def cleaned(ctx):
        await ctx.run("a", int)
        await ctx.run("new", int)

    assert '"changed"' in drive(guarded, ["a"], 1)
    assert '"value":false' in drive(guarded, ["a", "old"], 3)
    assert '"value":true' in drive(guarded, ["a", "v2", "new"], 3)
    assert '"value":true' in drive(guarded, ["a", "v1", "v2", "new"], 3)
    assert '"return"' in drive(cleaned, ["a", "v2", "new"], 3)
    with pytest.raises(Blocked, match=r'operation 2 is run "old", but .* issued run "new" at .*test_simulation.py:\d+'):
        drive(cleaned, ["a", "old"], 3)
    with pytest.raises(Blocked, match='operation 3 is run "more", but .* did not issue it, and ended'):
        drive(cleaned, ["a", "new", "more"], 5)


def test_a_failure_says_whether_the_function_compensated():
    async def plain(ctx):
        await ctx.run("a", int)

    async def undoing(ctx):
        try:
            await ctx.run("a", int)
            raise KeyError("bug")
        finally:
            await ctx.run("undo", int)

    assert '"settled":1,"compensated":false' in drive(plain, ["a!"], 1)
    assert '"compensated":true' in drive(undoing, ["a!", "undo"], 3)
    assert '"compensated":true' in drive(undoing, ["a", "undo"], 3)
    assert '"settled":3,"compensated":false' in drive(undoing, ["a!", "undo!"], 3)  # The undo can be retried.


@pytest.mark.filterwarnings("error")
def test_dropping_a_function_has_no_effect(capfd):
    ran = []

    async def workflow(ctx):
        try:
            await ctx.run("a", int)
        finally:
            ctx.publish("x", 1)
            try:
                await ctx.run("undo", lambda: ran.append("undo"))
            finally:
                await asyncio.sleep(1)

    assert drive(workflow, [], 0) == '{"ref":1,"op":"run","name":"a"}'
    gc.collect()
    assert (ran, capfd.readouterr().err) == ([], "")
