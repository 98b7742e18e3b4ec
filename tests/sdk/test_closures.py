"""A run gets the variables and the context of its call, and the usual mistakes reach the instance's log."""

import asyncio
import collections
import contextvars
import dataclasses
import datetime
import functools
import pickle
import sys
import threading
import types
import typing
import zoneinfo

import clusterd
import pytest
from clusterd.execution import replay
from clusterd.testing import Node, Simulation

worker = clusterd.Worker()
tenant = contextvars.ContextVar("tenant")


def outcome(workflow, *arguments):
    instance = Simulation().start(workflow, *arguments)
    return instance.result(), instance.log


def test_a_closure_sees_its_variables_as_they_were_at_the_call():
    async def workflow(ctx):
        def shout(times):
            return shout(times - 1) if times else user.upper()

        async def later():
            return user

        runs = []
        for user in "ab":
            runs += [ctx.run("mail", each) for each in (lambda: user, later, functools.partial(shout, 2))]
            runs.append(ctx.run("mail", lambda: shout(0)))
        return "".join(await asyncio.gather(*runs, *[ctx.run("mail", lambda: name) for name in "xy"]))

    assert outcome(workflow) == ("aaAAbbBBxy", "")


def test_a_chain_of_closures_may_be_longer_than_the_stack():
    async def workflow(ctx):
        def link(previous):
            return lambda: previous or user

        def follow():
            found = chain
            while callable(found):
                found = found()
            return found

        user, chain = "a", None
        for _ in range(5000):
            chain = link(chain)
        run = ctx.run("follow", follow)
        user = "b"
        return await run

    assert outcome(workflow) == ("a", "")


def test_arguments_are_copied():
    async def workflow(ctx):
        batch, runs = {"items": []}, []
        for item in range(3):
            batch["items"].append(item)
            runs.append(ctx.run("send", lambda sent, n: len(sent["items"]) * n, batch, 10))
        return await asyncio.gather(*runs)

    assert outcome(workflow) == ([10, 20, 30], "")


Page = collections.namedtuple("Page", "rows")


def test_lists_in_partials_and_named_tuples_are_copied_for_each_attempt():
    def drain(rows):
        taken = [rows.pop() for _ in list(rows)]
        return taken if clusterd.current_call().attempt > 1 else 1 / 0

    async def workflow(ctx):
        batch, runs = [], []
        for item in range(2):
            batch[:] = [item]
            runs += [
                ctx.run("position", functools.partial(drain, batch)),
                ctx.run("name", functools.partial(drain, rows=batch)),
                ctx.run("argument", lambda send: send(), functools.partial(drain, batch)),
                ctx.run("tuple", lambda page: drain(page.rows), Page(batch)),
            ]
        return await asyncio.gather(*runs)

    assert outcome(workflow)[0] == [[0]] * 4 + [[1]] * 4


class Basket(dict):
    pass


class Rows(list):
    pass


@pytest.mark.parametrize("make", [collections.defaultdict, collections.Counter, collections.OrderedDict, Basket])
def test_arguments_of_subclasses_are_copied_and_keep_their_classes(make):
    async def workflow(ctx):
        def read(sent):
            return [len(sent), len(sent["rows"][0]), type(sent) is type(batch), type(sent["rows"]) is Rows]

        batch, runs = make(), []
        batch["rows"] = Rows([[]])
        for item in range(2):
            batch[item] = 1
            batch["rows"][0].append(item)
            runs.append(ctx.run("read", read, batch))
        return await asyncio.gather(*runs)

    assert outcome(workflow) == ([[2, 1, True, True], [3, 2, True, True]], "")


def test_an_argument_that_cannot_be_copied_is_shared_with_a_warning():
    class Frozen(dict):
        def __setitem__(self, key, value):
            raise TypeError("it is frozen")

    async def workflow(ctx):
        return await ctx.run("read", len, Frozen(a=1))

    result, log = outcome(workflow)
    assert result == 1 and "cannot copy the Frozen" in log


def test_functions_inside_arguments_see_their_variables_as_they_were_at_the_call():
    async def workflow(ctx):
        senders, runs = {"mail": [(lambda: user,)]}, []
        for user in "abc":
            runs.append(ctx.run("send", lambda table: table["mail"][0][0](), senders))
        return "".join(await asyncio.gather(*runs))

    assert outcome(workflow) == ("abc", "")


def test_a_variable_that_a_step_assigns_stays_shared_with_a_warning():
    async def workflow(ctx):
        attempts = 0

        def flaky():
            nonlocal attempts
            attempts += 1
            return 1 // (attempts - 1)

        return await ctx.run("flaky", flaky)

    result, log = outcome(workflow)
    assert result == 1 and "the step flaky assigns the variable attempts" in log


def test_a_run_has_the_context_variables_of_its_call():
    async def read():
        return tenant.get()

    async def workflow(ctx):
        runs = []
        for name in "ab":
            tenant.set(name)
            runs += [ctx.run("read", tenant.get), ctx.run("read", read)]
        return "".join(await asyncio.gather(*runs))

    assert outcome(workflow) == ("aabb", "")


@worker.step
def charge(cents: int) -> int:
    return cents


@worker.step
async def refund(cents: int) -> int:
    return -cents


def test_calling_a_step_directly_blocks_only_new_outcomes():
    async def direct(ctx):
        await ctx.sleep(charge(1))
        try:
            await refund(3)
        except Exception:
            return None

    async def recorded(ctx):
        return [await ctx.call(charge, 1), await ctx.run("charge", charge, 2), await ctx.run("refund", refund, 3)]

    with pytest.raises(clusterd.NondeterminismError, match=r"step charge directly at .*ctx.call\(charge, "):
        outcome(direct)
    execution, (start, result) = replay(clusterd.definitions.definition_of(direct, "workflow"), 1, [
        {"type": "start", "seq": 1, "time_ms": 1, "args": {}, "first_ref": 1, "seed": ""},
        {"type": "operation", "ref": 1, "op": "sleep", "name": "sleep"},
        {"type": "result", "seq": 3, "time_ms": 2, "ref": 1, "value": None},
    ], after=1)
    execution.deliver(start)
    with pytest.raises(clusterd.errors.Blocked, match="step refund directly"):
        execution.deliver(result)
    execution.drop()
    assert outcome(recorded) == ([1, 2, -3], "")
    assert pickle.loads(pickle.dumps(charge)) is charge and pickle.loads(pickle.dumps(worker)).definitions


SHARED = {"rows": []}


@pytest.mark.parametrize("change, named", [
    ("rows.extend([1])", "rows"), ("index.update(a=2)", "index"), ("seen.add(1)", "seen"), ("add()", "rows"),
    ("index['inner'].append(1)", "index"), ("large.pop()", "large"), ("given.clear()", "given"),
    ("len(rows) + len(large)", None), ("index.update(a=1.0 * 1)", None), ("alias.append(1)", None),
    ("SHARED['rows'].append(1)", None), ("setattr(order, 'order', 2)", None), ("groups['a']", None),
    ("CACHE.update(made=object())", None),
])
def test_a_run_that_changes_a_container_of_the_function_fails_the_instance(monkeypatch, change, named):
    monkeypatch.setitem(sys.modules, "imported_late", types.SimpleNamespace(CACHE={}))
    source = f"""async def workflow(ctx, given):
        rows, index, seen, large = [], dict(a=1, inner=[]), set(), [0] * 5000
        alias, order, groups = SHARED["rows"], Refund(1), collections.defaultdict(list)
        from imported_late import CACHE
        add = lambda: rows.append(1)
        try:
            await ctx.run("fetch", lambda: [{change}, 7][1])
        except Exception:
            pass
        return "done"
    """
    exec(source, scope := dict(globals()))
    test = Simulation()
    if named:
        with pytest.raises(clusterd.WorkflowError, match=f"the run fetch changed {named}, which belongs"):
            test.run(scope["workflow"], [1])
    else:
        assert test.run(scope["workflow"], [1]) == "done"
    assert test.steps == ["fetch"]


def test_a_changed_container_on_a_node():
    began, changed, attempts, serving = threading.Event(), threading.Event(), [], clusterd.Worker()

    @serving.workflow
    async def careless(ctx):
        rows = []
        await ctx.run("fetch", lambda: attempts.append(rows.append(1)), type=None)

    @serving.workflow
    async def careful(ctx):
        rows = []
        run = ctx.run("read", lambda: (began.set(), changed.wait(60), len(rows))[2])
        rows.append(await ctx.signal("row"))
        changed.set()
        return await run

    with Node() as node:
        node.serve(serving)
        instance = node.client.start(careless)
        for _ in range(2):
            with pytest.raises(clusterd.WorkflowError, match="the run fetch changed rows"):
                node.client.wait(instance, 60)
            node.client.retry(instance)
        assert len(attempts) == 1
        instance = node.client.start(careful)
        assert began.wait(60)
        node.client.signal(instance, "row", 1)
        assert node.client.wait(instance, 60) == 1


def test_the_error_of_a_background_task_is_logged_at_once():
    async def workflow(ctx):
        async def handle():
            (await ctx.signal("item"))["sku"]

        asyncio.create_task(handle())
        await ctx.signal("checkout")

    test = Simulation()
    instance = test.start(workflow)
    instance.signal("item", {})
    test.advance()
    assert instance.state == "running" and instance.log.count("KeyError: 'sku'") == 1


def test_a_task_that_is_created_just_before_the_return_runs():
    done = []

    async def workflow(ctx):
        async def receipt():
            await ctx.run("mail", lambda: done.append("mail"))
            await ctx.run("file", lambda: done.append("file"))

        asyncio.create_task(receipt())

    assert (outcome(workflow)[1], done) == ("", ["mail", "file"])


def test_a_step_that_a_task_reaches_after_the_end_is_reported():
    async def workflow(ctx):
        async def hold():
            try:
                await ctx.signal("never")
            finally:
                await ctx.run("release", int)

        asyncio.create_task(hold())
        await ctx.sleep(1)

    assert outcome(workflow)[1].count("release did not run") == 1


def test_the_clean_up_of_an_abandoned_generator_runs():
    async def workflow(ctx):
        async def pages():
            try:
                while True:
                    yield await ctx.run("page", int)
            finally:
                await ctx.run("close", int)

        async for _ in pages():
            break
        return await ctx.run("after", lambda: "done")

    test = Simulation()
    instance = test.start(workflow)
    assert (instance.result(), test.steps) == ("done", ["page", "after", "close"])
    assert "the generator pages was left unfinished" in instance.log


def test_each_attempt_gets_its_own_arguments():
    def drain(items):
        taken = [items.pop() for _ in list(items)]
        return taken if clusterd.current_call().attempt > 1 else 1 / 0

    async def workflow(ctx):
        return await ctx.run("drain", drain, [1, 2])

    assert outcome(workflow) == ([2, 1], "")


class Row(typing.TypedDict):
    id: int


@dataclasses.dataclass
class Refund:
    order: int


@worker.step
def load_rows() -> list[Row]:
    return [{"id": 1, "email": "a"}]


@worker.step
def load_label() -> typing.Union[datetime.date, str]:
    return "2030-01-01"


def test_values_keep_their_declared_fields_their_zone_and_their_type():
    nine, got = datetime.time(9, tzinfo=zoneinfo.ZoneInfo("Europe/Berlin")), []

    async def workflow(ctx):
        rows, label = await asyncio.gather(ctx.call(load_rows), ctx.call(load_label))
        refund = await ctx.signal("refund", Refund)
        got[:] = rows[0]["id"], label, refund, (await ctx.run("time", lambda: nine)).tzinfo

    instance = Simulation().start(workflow)
    instance.signal("refund", {"order": 1, "cents": 5})
    instance.result()
    assert got == [1, "2030-01-01", Refund(1), nine.tzinfo] and "refund.cents is not a field" in instance.log


def test_each_simulated_run_gets_its_own_default():
    async def typed(ctx, items: list[str] = []):  # noqa: B006
        items.append("tea")
        await ctx.sleep(1)
        return items

    async def plain(ctx, items=[]):  # noqa: B006
        return await typed(ctx, items)

    assert [outcome(each)[0] for each in (typed, typed, plain, plain)] == [["tea"]] * 4


@pytest.mark.parametrize("error", [SystemExit, asyncio.CancelledError])
def test_an_exit_fails_only_its_simulated_step(error):
    def plain():
        raise error

    async def direct():
        plain()

    async def in_task():
        await asyncio.gather(direct())

    async def workflow(ctx):
        runs = [ctx.run("exit", each, retries=0) for each in (plain, direct, in_task)]
        return [type(each).__name__ for each in await asyncio.gather(*runs, return_exceptions=True)]

    assert outcome(workflow)[0] == ["StepError"] * 3


def count(counts, series):
    counts[series] = counts.get(series, 0) + 1
    return counts[series]


async def count_later(counts, series):
    return count(counts, series)


@pytest.mark.parametrize("given, named", [
    ((count, collections.Counter(), "a"), "Counter in its argument counts"),
    ((count_later, collections.OrderedDict(), "a"), "OrderedDict in its argument counts"),
    ((lambda shop: count_later(shop["sold"], "a"), Basket(sold={})), "dict in its argument shop"),
    ((lambda page: count(page.rows, "a"), Page({})), "dict in its argument page"),
    ((functools.partial(count, {}), "a"), "dict in its argument counts"),
    ((functools.partial(count, series="a", counts={}),), "dict in its argument counts"),
])
def test_a_run_that_changes_an_unexpected_copy_warns_once(given, named):
    async def workflow(ctx):
        return [await ctx.run("number", *given) for _ in range(3)]

    result, log = outcome(workflow)
    assert (result, log.count("warning")) == ([1, 1, 1], 1)
    assert f"the run number changed a copy of the {named}," in log


def test_a_failed_attempt_that_changes_a_copy_warns_too():
    async def workflow(ctx):
        await asyncio.gather(ctx.run("send", lambda todo: todo.pop() / 0, Rows([1])), return_exceptions=True)

    assert outcome(workflow)[1].count("the run send changed a copy of the Rows in its argument todo") == 1
