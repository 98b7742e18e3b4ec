"""Workflow functions on a real node: deployments, retries, logs, roles and bad input."""

import asyncio
import contextlib
import dataclasses
import logging
import os
import subprocess
import sys
import threading

import clusterd
import pytest
import test_property
import test_simulation
from clusterd.testing import Node
from support import SLOWNESS, until

pytest_plugins = ["clusterd.testing.fixtures"]


@pytest.fixture(scope="module")
def node():
    with Node() as node:
        yield node


@pytest.fixture
def client(node):
    return node.client


def worker_of(client, name=None, *functions, **options):
    worker = clusterd.Worker(client, **options)
    for function in functions:
        worker.workflow(name)(function)
    return worker


@contextlib.contextmanager
def serving(worker, register=True):
    if register:
        worker.register()
    thread = threading.Thread(target=worker.run)
    thread.start()
    try:
        yield
    finally:
        worker.stop()
        thread.join(10 * SLOWNESS)
        worker.stop()
        thread.join()


def park(client, workflow, *arguments):
    """Starts an instance and waits until it waits for a signal."""
    instance = client.start(workflow, *arguments)
    until(lambda: any(call["kind"] == "signal" for call in client.calls(instance)))
    return instance


def reason(client, instance, expected):
    return until(lambda: [each["message"] for each in client.waiting(instance) if each["reason"] == expected])[0]


def logs(client, instance):
    return "".join(each["text"] for each in client.logs(instance))


def test_the_fixture_serves_typed_functions(clusterd_node):
    clusterd_node.serve(test_simulation.worker)
    order = test_simulation.an_order(parts=[test_simulation.an_order(either=test_simulation.Point(3, 4.5))])
    assert clusterd_node.client.run(test_simulation.round_trip, order, key="a/b", timeout=60 * SLOWNESS) == order
    assert clusterd_node.client.wait(clusterd.Key("a/b"), type=test_simulation.Order) == order
    with pytest.raises(clusterd.APIError, match="order"):
        clusterd_node.client.start("RoundTrip", {"order": {"id": 5}})
    assert [each["pid"] for each in clusterd_node.client.workers()] == [os.getpid()]


@pytest.mark.parametrize("cache", [1000, 0])
def test_generated_functions(client, cache):
    worker = worker_of(client, None, test_property.generated, cache=cache)
    worker.step(test_property.double)
    with serving(worker):
        trees = [test_property.generate(test_property.random.Random(seed), 3) for seed in range(cache, cache + 20)]
        instances = [client.start("Generated", {"tree": tree}) for tree in trees]
        for n, instance in enumerate(instances):
            with contextlib.suppress(clusterd.APIError):  # It may have finished.
                for value in range(30):
                    client.signal(instance, "s", value)
                if n % 4 == 0:
                    client.cancel(instance)
        for instance in instances:
            try:
                client.wait(instance, 60)
            except clusterd.WorkflowError as error:
                assert error.state == "cancelled" or any(kind in str(error) for kind in ("ZeroDivision", "Timeout"))
            except TimeoutError:
                pytest.fail(str(client.waiting(instance)))


# Deployments


@dataclasses.dataclass
class Small:
    id: str


@dataclasses.dataclass
class Larger:
    id: str
    note: str = "none"


def test_a_signal_of_the_wrong_type_is_refused(client):
    async def approval(ctx):
        return await ctx.signal("go", bool, timeout=3600)

    with serving(worker_of(client, "Typed", approval)):
        instance = park(client, approval)
        with pytest.raises(clusterd.APIError, match="found a string, expected Bool"):
            client.signal(instance, "go", "yes")
    with serving(worker_of(client, "Typed", approval)):
        client.signal(instance, "go", True)
        assert client.wait(instance, 60) is True


def test_a_compatible_change(client, monkeypatch):
    ran = []

    async def old(ctx, order: Small):
        await ctx.run("first", lambda: ran.append("old"))
        return await ctx.signal("go")

    async def new(ctx, order: Larger, lang: str = "en"):
        await ctx.run("first", lambda: ran.append("new"))
        await ctx.signal("go")
        return await ctx.run("added", lambda: [order.id, order.note, lang])

    first, second = worker_of(client, "Compatible", old), worker_of(client, "Compatible", new)
    with serving(first):
        instance = park(client, old, Small("a"))
    assert "must be Larger, but is a Small" in second.check()[0].message
    monkeypatch.delitem(globals(), "Small")  # The class was renamed.
    assert second.check() == []
    with serving(second):
        client.signal(instance, "go")
        assert (client.wait(instance, 60), ran) == (["a", "none", "en"], ["old"])
    assert [(each["version"], each["is_new"]) for each in first.register()] == [(1, False)]
    assert client.transport.request("GET", "/v1/definitions/Compatible")["version"] == 2


def test_a_change_with_changed(client):
    async def old(ctx):
        return [await ctx.run("mail", lambda: "mail"), await ctx.signal("go")]

    async def new(ctx):
        how = "text" if ctx.changed("texts") else "mail"
        return [await ctx.run(how, lambda: how), await ctx.signal("go")]

    with serving(worker_of(client, "Guarded", old)):
        before = park(client, "Guarded")
    worker = worker_of(client, "Guarded", new, cache=0)
    assert worker.check() == []
    with serving(worker):
        after = park(client, "Guarded")
        for instance in before, after:
            client.signal(instance, "go", 1)
        assert [client.wait(instance, 60) for instance in (before, after)] == [["mail", 1], ["text", 1]]


PROGRAM = """import clusterd
worker = clusterd.Worker()

@worker.workflow
async def broken(ctx):
    await ctx.run("renamed", lambda: 1 / 0)
    return await ctx.signal("go")

worker.run()
"""


def command(node, *arguments):
    environment = {name: value for name, value in os.environ.items() if not name.startswith("CLUSTERD_")}
    environment["CLUSTERD_DATA_DIR"] = str(node.directory)
    return subprocess.Popen([sys.executable, *arguments], env=environment, stdout=subprocess.PIPE, text=True)


def test_an_incompatible_change_is_reported_loses_nothing_and_is_rolled_back(node, client, tmp_path):
    ran = []

    async def old(ctx):
        await ctx.run("original", lambda: ran.append(1))
        return await ctx.signal("go")

    program = tmp_path / "app.py"
    program.write_text(PROGRAM)
    with serving(worker_of(client, "Broken", old)):
        instance = park(client, "Broken")
    message = f'operation 1 is run "original", but the function issued run "renamed" at {program}:6'
    with command(node, "-m", "clusterd", "check", program) as check:
        assert (check.stdout.read(), check.wait()) == (f"Broken {instance}: {message}\n", 1)
    with command(node, program) as deployed:
        try:
            client.signal(instance, "go", "kept")
            assert message in reason(client, instance, "mismatch")
        finally:
            deployed.terminate()
    assert client.instance(instance)["state"] == "running"
    with serving(worker_of(client, "Broken", old)):
        assert (client.wait(instance, 90), ran) == ("kept", [1])
    with command(node, "-m", "clusterd", "check", program) as check:
        assert check.wait() == 0


def test_the_command_check_is_strict_unless_told_otherwise(node, client, tmp_path):
    (program := tmp_path / "app.py").write_text(
        "import clusterd, pydantic\nworker = clusterd.Worker()\n"
        "class Order(pydantic.BaseModel):\n    amount: int = 0\n"
        "@worker.task\ndef renamed(order: Order): pass\n"
    )
    with command(node, "-m", "clusterd", "register", program) as register:
        assert register.wait() == 0
    instance = client.start("Renamed", {"order": {"cents": 900}}, delay=3600)
    for options, status in ([], 1), (["--strict"], 1), (["--no-strict"], 0):
        with command(node, "-m", "clusterd", "check", *options, program) as check:
            assert check.wait() == status
    client.terminate(instance)


def test_register_lets_a_worker_run_with_the_role_work(node, client, tmp_path):
    (tmp_path / "app.py").write_text(PROGRAM.replace("broken", "limited"))
    with command(node, "-m", "clusterd", "register", tmp_path / "app.py") as register:
        assert (register.stdout.read(), register.wait()) == ("workflow Limited@1\n", 0)

    async def limited(ctx):
        return await ctx.run("a", lambda: 1) + await ctx.run("b", lambda: 2)

    token = client.transport.write("POST", "/v1/tokens", b'{"name":"worker","role":"work"}')["token"]
    with serving(worker_of(clusterd.Client(client.transport.node.url, token), None, limited, cache=0), register=False):
        assert client.run(limited, timeout=60 * SLOWNESS) == 3


def test_the_settings_of_a_step_are_declared(client):
    worker = clusterd.Worker(client)
    worker.step("Tuned", retries=7, timeout=90, concurrency=2, rate="3/s", limit_by="user")(lambda user: None)
    worker.register()
    source = client.transport.request("GET", "/v1/definitions/Tuned")["source"]
    assert all(setting in source for setting in ("retries = 7", "90s", "concurrency = 2", "3/1000ms", "by = user"))


def test_a_name_of_a_flow_file_is_refused(client):
    async def taken(ctx):
        pass

    client.register("workflow Taken() -> Number { 1 }")
    with pytest.raises(clusterd.APIError, match="Taken"):
        worker_of(client, None, taken).run()


def test_a_worker_gets_only_calls_that_it_accepts_and_names_what_is_wrong(client, caplog):
    client.register('process Mail(user: Text, lang: Text) -> Text  workflow Welcome() -> Text { Mail("a", "en") }')
    old, new = clusterd.Worker(client), clusterd.Worker(client)
    old.process("Mail")(lambda user: "old")
    old.process("Nofity")(lambda: None)
    new.process("Mail")(lambda **arguments: "new")
    with serving(old):
        instance = client.start("Welcome")
        until(lambda: "Nofity" in caplog.text and "Mail" in caplog.text)
        with serving(new):
            assert client.wait(instance, 60) == "new"


# Failures


def test_a_run_that_crashes_its_worker_uses_up_its_retries(node, client, tmp_path):
    program = PROGRAM.replace("broken", "crashes").replace("lambda: 1 / 0", "lambda: os._exit(9), retries=0")
    (tmp_path / "app.py").write_text("import os\n" + program)
    with command(node, "-m", "clusterd", "register", tmp_path / "app.py") as register:
        register.stdout.read()
    instance = client.start("Crashes")
    with command(node, tmp_path / "app.py") as worker:
        assert worker.wait(60 * SLOWNESS) == 9
    until(lambda: [(call["process"], call["state"]) for call in client.calls(instance)] == [("renamed", "failed")], 30)
    client.terminate(instance)


def test_a_failed_child_has_the_type_of_its_exception(client):
    async def raises(ctx):
        raise ValueError("two\nlines")

    async def catches(ctx):
        found = []
        for _ in "started", "found by its key":
            try:
                await ctx.start(raises, key="raises")
            except clusterd.StepError as error:
                found.append([error.type, error.message, error.traceback.split()[0]])
        return found

    with serving(worker_of(client, None, raises, catches)):
        assert client.run(catches, timeout=60 * SLOWNESS) == [["ValueError", "two\nlines", "Traceback"]] * 2


def test_quick_runs_wait_for_a_slot_instead_of_becoming_calls(client, monkeypatch):
    async def quick(ctx):
        return await ctx.run("a", lambda: True)

    monkeypatch.setattr(clusterd.calls, "SLOT_WAIT_SECONDS", 10)
    monkeypatch.setattr(clusterd.activations, "INLINE_SECONDS", 10)
    worker = worker_of(client, None, quick, concurrency=1)
    worker.register()
    instances = [client.start(quick) for _ in range(20)]
    with serving(worker):
        assert all(client.wait(instance, 60) for instance in instances)
    assert [call["node"] for instance in instances for call in client.calls(instance)] == [None] * 20


def test_a_traceback_follows_the_logs_that_did_not_fit_into_a_poll(client, monkeypatch):
    monkeypatch.setattr(clusterd.logs, "POLL_CHARACTERS", 1)
    worker, together = clusterd.Worker(client, concurrency=8), threading.Barrier(8)

    @worker.step(retries=0)
    def complain():
        together.wait(60 * SLOWNESS)
        clusterd.current_call().logger.info("last words")
        raise ValueError("the end")

    @worker.workflow
    async def chorus(ctx):
        await asyncio.gather(*(ctx.call(complain) for _ in range(8)), return_exceptions=True)

    def texts():
        records = list(client.logs(instance))
        return ["".join(each["text"] for each in records if each["ref"] == ref) for ref in range(1, 9)]

    with serving(worker):
        client.wait(instance := client.start(chorus), 60)
        until(lambda: all("last words" in text and "Traceback" in text for text in texts()))
    assert [text for text in texts() if text.index("last words") > text.index("Traceback")] == []


def test_logs_and_tracebacks_reach_the_cluster(client):
    worker = clusterd.Worker(client, cache=0)

    @worker.step(retries=0)
    def lookup():
        logging.getLogger("shop").warning("looking up %s", "key")
        try:
            return {}["key"]
        except KeyError as error:
            raise ValueError("no such customer") from error

    async def forgotten():
        raise OSError("in the background")

    @worker.workflow
    async def noisy(ctx):
        logging.getLogger("shop").warning("once only")
        asyncio.create_task(forgotten())
        await ctx.run("quick", lambda: clusterd.current_call().logger.debug("quick line"))
        await ctx.run("slow", lambda: clusterd.current_call().logger.info("slow line") or proceed.wait(60 * SLOWNESS))
        await ctx.call(lookup)

    proceed = threading.Event()
    with serving(worker):
        instance = client.start(noisy)
        until(lambda: "slow line" in logs(client, instance))
        until(lambda: [call["state"] for call in client.calls(instance)] == ["done", "running"])
        proceed.set()
        with pytest.raises(clusterd.WorkflowError, match="Lookup failed: ValueError: no such customer"):
            client.wait(instance, 60)
    until(lambda: "in noisy" in logs(client, instance))
    text = logs(client, instance)
    assert [text.count(line) for line in ("once only", "quick line", "slow line", "looking up key")] == [1] * 4
    assert "KeyError: 'key'" in text and "direct cause" in text and "OSError: in the background" in text


def test_retry_repeats_only_the_failed_step_and_is_refused_after_compensation(client):
    ran = []

    def step(name, works=True):
        ran.append(name)
        return name if works else 1 / 0

    async def repaired(ctx, undo: bool):
        await ctx.run("a", lambda: step("a"))
        try:
            return await asyncio.wait_for(ctx.run("b", lambda: step("b", "b" in ran), retries=0), 600)
        finally:
            if undo:
                await ctx.run("undo", lambda: step("undo"))

    with serving(worker_of(client, None, repaired)):
        with pytest.raises(clusterd.WorkflowError, match="ZeroDivisionError") as error:
            client.run(repaired, False, timeout=60 * SLOWNESS)
        client.retry(error.value.instance)
        assert (client.wait(error.value.instance, 60), ran) == ("b", ["a", "b", "b"])
        ran.clear()
        with pytest.raises(clusterd.WorkflowError) as error:
            client.run(repaired, True, timeout=60 * SLOWNESS)
        with pytest.raises(clusterd.APIError) as refusal:
            client.retry(error.value.instance)
        assert refusal.value.code == "conflict"


def test_retry_uses_the_current_code_and_reopens_what_the_failure_cancelled(client):
    ran = []

    async def fixed(ctx):
        tasks = [ctx.signal("go"), ctx.run("flaky", lambda: ran.append(1) or 1 // (len(ran) - 1), retries=0)]
        try:
            values = await asyncio.gather(*tasks)
        finally:
            tasks[0].cancel()
        return values[index]

    index = 5
    with serving(worker_of(client, None, fixed)):
        instance = client.start(fixed)
        with pytest.raises(clusterd.WorkflowError, match="ZeroDivisionError"):
            client.wait(instance, 60)
        client.retry(instance)
        client.signal(instance, "go", "signal")
        with pytest.raises(clusterd.WorkflowError, match="IndexError"):
            client.wait(instance, 60)
        index = 0
        client.retry(instance)
        assert (client.wait(instance, 60), len(ran)) == ("signal", 2)


def test_a_stopping_worker_finishes_its_run_although_the_function_has_left_the_cache(client):
    started, proceed = threading.Event(), threading.Event()

    async def evicted(ctx):
        resource = ["open"]
        try:
            return await ctx.run("use", lambda: started.set() or proceed.wait(60 * SLOWNESS) and resource[0], retries=0)
        finally:
            resource[0] = "closed"

    first = worker_of(client, None, evicted, cache=0)
    with serving(first):
        instance = client.start(evicted)
        until(lambda: started.is_set() and list(client.calls(instance)))
        first.stop()
        proceed.set()
        until(lambda: [call["state"] for call in client.calls(instance)] == ["done"])
    with serving(worker_of(client, None, evicted)):
        assert client.wait(instance, 60) == "open"


def test_check_accepts_instances_that_have_not_begun_or_are_paused(client):
    async def idle(ctx, n: int):
        await ctx.signal("go")

    async def renamed(ctx, m: int):
        await ctx.signal("go")

    worker = worker_of(client, None, idle)
    with serving(worker):
        paused = park(client, idle, 1)
    client.pause(paused)
    client.start(idle, 2, delay=3600)
    unserved = client.start(idle, 3)
    assert worker.check() == []
    assert [each.instance for each in worker_of(client, "Idle", renamed).check()] == [paused, paused + 1, unserved]


def test_a_slow_run_holds_up_no_timer_times_out_and_precedes_a_cancellation(client):
    proceed = threading.Event()

    async def slow(ctx):
        try:
            await ctx.run(
                "stuck", lambda: clusterd.current_call().cancelled.wait(60 * SLOWNESS), timeout=0.1, retries=0
            )
        except clusterd.StepError as error:
            ctx.publish("cause", error.cause)
        hold = ctx.run("hold", lambda: proceed.wait(60 * SLOWNESS) and "held")
        await ctx.sleep(0.05)
        ctx.publish("slept", True)
        held = await hold
        try:
            await ctx.signal("never")
        finally:
            ctx.publish("released", await ctx.run("release", lambda: held))

    with serving(worker_of(client, None, slow)):
        instance = client.start(slow)
        until(lambda: "slept" in client.published(instance))
        client.cancel(instance)
        proceed.set()
        with pytest.raises(clusterd.WorkflowError, match="cancelled"):
            client.wait(instance, 60)
    assert client.published(instance) == {"cause": "timeout", "slept": True, "released": "held"}


def test_more_commands_and_bytes_than_one_answer_holds(client):
    async def wide(ctx):
        large = await asyncio.gather(*(ctx.run("large", lambda: "x" * 900_000) for _ in range(6)))
        small = await asyncio.gather(*(ctx.run("small", lambda n=n: n) for n in range(2100)))
        return [sum(map(len, large)), sum(small)]

    with serving(worker_of(client, None, wide, concurrency=64)):
        assert client.run(wide, timeout=120 * SLOWNESS) == [5_400_000, sum(range(2100))]


def test_a_function_calls_a_process_with_resources(client):
    client.register("""process Share(n: Number) -> Text {
        exec = ["sh", "-c", "[ $CLUSTERD_ATTEMPT = 2 ] && echo $0 $CLUSTERD_CPUS $CLUSTERD_MEMORY_MB", n]
        stdout = text  cpu = 0.1  memory = [32M, 48M]  backoff = 1ms }""")

    async def shares(ctx):
        return await asyncio.gather(*(ctx.call("Share", {"n": n}) for n in range(10)))

    with serving(worker_of(client, None, shares)):
        assert client.run(shares, timeout=60 * SLOWNESS) == [f"{n} 1 48" for n in range(10)]


def test_children_are_linked_signalled_and_cancelled_with_their_parent(client):
    client.register("workflow Flow(n: Number) -> Number { n + 1 }")

    async def kid(ctx):
        return await ctx.signal("go")

    async def parent(ctx):
        told, owned, free = ctx.start(kid), ctx.start(kid), ctx.start(kid, detached=True)
        await told.signal("go", await ctx.start("Flow", {"n": 1}))
        return [await told, await owned.id(), await free.id()]

    with serving(worker_of(client, None, kid, parent)):
        instance = client.start(parent)
        result, owned, free = client.wait(instance, 60)
        assert result == 2 and len(list(client.instances(parent=instance))) == 4
        with pytest.raises(clusterd.WorkflowError, match="cancelled"):
            client.wait(owned, 60)
        client.signal(free, "go", "alive")
        assert client.wait(free, 60) == "alive"
