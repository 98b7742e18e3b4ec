"""A run gets the variables and the context of its call, and the usual mistakes reach the instance's log."""

import asyncio
import contextvars
import dataclasses
import functools
import pickle
import threading

import clusterd
from clusterd.testing import Simulation

worker = clusterd.Worker()
tenant = contextvars.ContextVar("tenant")
request = threading.local()
current = None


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


def test_arguments_are_copied():
    async def workflow(ctx):
        batch, runs = {"items": []}, []
        for item in range(3):
            batch["items"].append(item)
            runs.append(ctx.run("send", lambda sent, n: len(sent["items"]) * n, batch, 10))
        return await asyncio.gather(*runs)

    assert outcome(workflow) == ([10, 20, 30], "")


@dataclasses.dataclass
class Mail:
    to: str = ""


def test_an_object_that_changes_after_the_call_gives_one_warning():
    async def workflow(ctx):
        mail, sent, runs = Mail(), [], []
        for mail.to in "abc":
            runs.append(ctx.run("mail", lambda: mail.to))
        await asyncio.gather(*runs)
        for _ in range(2):
            await ctx.run("in turn", lambda: sent.append(1))
            sent.append(2)

    log = outcome(workflow)[1]
    assert log.startswith('warning: mail was changed after ctx.run("mail"') and log.count("warning") == 1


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


def test_global_and_thread_local_variables_give_a_warning():
    async def workflow(ctx):
        global current
        current = request.user = "ada"
        await ctx.run("read", lambda: [current, request.user])

    assert sorted(line.split()[1] for line in outcome(workflow)[1].splitlines()) == ["current", "request"]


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


def test_calling_a_step_directly_warns_once():
    async def direct(ctx):
        return [charge(1), await ctx.sleep(1), charge(2), await refund(3)]

    async def recorded(ctx):
        return [await ctx.call(charge, 1), await ctx.run("charge", charge, 2), await ctx.run("refund", refund, 3)]

    result, log = outcome(direct)
    assert result == [1, None, 2, -3] and [line.split()[3] for line in log.splitlines()] == ["charge", "refund"]
    assert outcome(recorded) == ([1, 2, -3], "")
    assert pickle.loads(pickle.dumps(charge)) is charge and pickle.loads(pickle.dumps(worker)).definitions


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


def test_steps_that_nothing_awaits_are_reported():
    async def workflow(ctx):
        async def hold():
            try:
                await ctx.signal("never")
            finally:
                await ctx.run("release", int)

        asyncio.create_task(hold())
        ctx.run("broken", lambda: 1 / 0, retries=0)
        await ctx.sleep(1)
        ctx.run("forgotten", int)

    log = outcome(workflow)[1]
    for text in "nothing awaited broken", "without awaiting the step forgotten", "release did not run":
        assert log.count(text) == 1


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
