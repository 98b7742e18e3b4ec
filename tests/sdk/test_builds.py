"""What a worker does as a task of a worker job: trials of instances, and the masking of secrets."""

import asyncio
import json
import os
import subprocess
import sys
from dataclasses import dataclass

import clusterd
import pydantic
import pytest
from clusterd import masking, sending
from clusterd.activations import Workflows
from clusterd.calls import Call
from clusterd.definitions import definition_of
from clusterd.testing import Node
from support import Journal, until


def trial(function, journal, after=None, forced=False):
    """Returns the reason for which the instance cannot move, or None. There is no runner, so no step can start."""
    until = max(entry.get("seq", 0) for entry in journal.entries)
    activation = {"after": until if after is None else after, "until": until, "check": True, "forced": forced}
    assignment = {"process": "W", "instance": 1, "ref": 0, "attempt": 2, "input": {"activation": activation}}

    async def serve():
        workflows = Workflows(None, None, lambda *_: (journal.entries, activation["after"]), 10)
        return await workflows.serve(definition_of(function, "workflow"), assignment, Call(assignment, None))

    answer = json.loads(asyncio.run(serve()))
    assert not answer.get("commands")
    return answer.get("blocked", {}).get("reason")


def test_a_trial_has_no_effect_and_finds_what_would_go_wrong():
    silent = []

    async def same(ctx, n: int):
        value = await ctx.signal("go", int)
        silent.append(ctx.replaying)
        ctx.stream("s").write(value)
        await ctx.run("work", pytest.fail)

    async def other_operation(ctx, n: int):
        await ctx.sleep(1)

    async def other_signal(ctx, n: int):
        await ctx.signal("go", str)

    async def other_argument(ctx, n: str):
        await ctx.signal("go")

    async def other_parameter(ctx, m: int):
        await ctx.signal("go")

    async def broken(ctx, n: int):
        await ctx.signal("go")
        raise KeyError("typo")

    journal = Journal({"n": 1}).operation("signal", "go").result(1, 5)
    assert (trial(same, journal, after=2), silent) == (None, [True])
    assert trial(other_operation, journal) == "mismatch"
    assert trial(other_signal, journal, after=2) == "error"
    assert [trial(each, Journal({"n": 1}), after=0) for each in (other_argument, other_parameter)] == ["error"] * 2
    assert [trial(broken, journal), trial(broken, journal, after=2)] == ["error", None]


@pytest.mark.parametrize("now, finished, forced, reason", [
    ({"a": 1, "b": [{"c": 2}]}, False, False, None),
    ({"a": 1}, False, False, None),
    ({"a": 1, "b": [{"c": 3}]}, True, False, "mismatch"),
    ({"a": 1, "b": []}, True, False, "mismatch"),
    ({"a": 1, "b": [{"c": 3}]}, True, True, None),
    ({"a": 1, "b": [{"c": 2, "new": 0}]}, True, False, None),
    ({"a": 1, "b": [{"c": 2, "new": 0}]}, False, False, "mismatch"),
    ({"a": 1, "b": [{"renamed": 2}]}, True, True, "mismatch"),
])
def test_a_trial_compares_the_arguments_of_a_call(now, finished, forced, reason):
    async def function(ctx):
        await ctx.call("Step", now)

    given = {"args": {"a": 1, "b": [{"c": 2}]}}
    journal = Journal({}).add(type="operation", ref=1, op="call", name="Step", given=given)
    assert trial(function, journal.result(1) if finished else journal, forced=forced) == reason


@dataclass
class Price:
    item: str
    amount: int = 0

    @property
    def cents(self):
        return self.amount


class PriceModel(pydantic.BaseModel):
    item: str = pydantic.Field(alias="sku")
    amount: int = 0


@pytest.mark.parametrize("kind, required", [(Price, {"item": "tea"}), (PriceModel, {"sku": "tea"})])
@pytest.mark.parametrize("members, reason", [
    ({"cents": 5}, "error"), ({"amount": 5}, None), ({}, None), ({"amount": 5, "removed": 1}, None),
])
def test_a_trial_refuses_a_renamed_field_but_not_a_new_or_removed_one(kind, required, members, reason):
    async def argument(ctx, prices: dict[str, list[kind]]):
        await ctx.signal("go")

    async def signal(ctx):
        await ctx.signal("go", kind)

    async def run(ctx):
        await ctx.run("look", pytest.fail)

    data = {**required, **members}
    tagged = {"$python": "tuple", "value": [{"$python": f"{__name__}:{kind.__name__}", "value": data}]}
    assert trial(argument, Journal({"prices": {"a": [data]}}).operation("signal", "go")) == reason
    assert trial(signal, Journal({}).operation("signal", "go").result(1, data)) == reason
    assert trial(run, Journal({}).operation("run", "look").result(1, tagged)) == reason


@pytest.mark.parametrize("build, reason", [("1", "error"), ("3", None)])
def test_only_a_newer_build_drops_a_recorded_field(monkeypatch, build, reason):
    async def argument(ctx, price: Price):
        await ctx.signal("go")

    async def signal(ctx):
        await ctx.signal("go", Price)

    async def run(ctx):
        await ctx.run("look", pytest.fail)

    monkeypatch.setenv("CLUSTERD_BUILD", build)
    data = {"item": "tea", "amount": 5, "discount": 3}
    types = [{"is": "record", "class": f"{__name__}:Price", "members": dict.fromkeys(data)}]
    assert trial(argument, Journal({"price": data}, build=2), after=0) == reason
    sent = Journal(build=2).operation("signal", "go").add(type="result", ref=1, value=data, types=types)
    assert [trial(signal, sent), trial(signal, sent, after=2)] == [reason] * 2
    joined = {sending.TAG: sending.EXACT, "value": data, "types": types}
    assert trial(run, Journal(build=2).operation("run", "look").result(1, joined)) == reason


def test_a_trial_refuses_what_check_fails_for():
    async def hook(ctx, price: Price):
        await ctx.signal("go")

    journal = Journal({"price": {"item": "tea"}}).operation("run", "clusterd:defaults")
    journal.operation("signal", "go").result(1, {"for": "start", "filled": [[[0], "amount", "free"]]})
    assert trial(hook, journal) == "error"


def test_a_default_that_the_first_build_filled_in_is_not_a_renamed_field():
    async def hook(ctx, price: Price):
        await ctx.signal("go")

    journal = Journal({"price": {"item": "tea", "ignored": 1}}).operation("run", "clusterd:defaults")
    journal.operation("signal", "go").result(1, {"for": "start", "filled": [[[0], "amount", 0]]})
    assert trial(hook, journal) is None


@pytest.mark.parametrize("text, masked", [
    ("a hunter2 b", "a *** b"),
    ("hunter2222 hunter2hunter2", "*** ******"),
    (json.dumps("it's \"é\""), '"***"'),
    (repr("it's \"é\""), "'***'"),
    ("the first long line, end", "the ***, end"),
    ("public", "public"),
])
def test_masking(monkeypatch, text, masked):
    secrets = {"A": "hunter2", "B": "r2222", "C": "it's \"é\"", "D": " first long line\r\nend", "E": ""}
    environment = {**secrets, "OTHER": "public", "CLUSTERD_SECRET_VARIABLES": ",".join([*secrets, "UNSET"])}
    monkeypatch.setattr(masking, "_forms", masking.forms_of(environment))
    assert masking.mask(text) == masked


SHOP = """
import clusterd, pydantic
worker = clusterd.Worker()

async def steady(ctx):
    await ctx.signal("go")
    return await ctx.run("build", lambda: BUILD)

async def fickle(ctx):
    await ctx.run(f"only in {BUILD}", int)
    return await steady(ctx)

@worker.step
def echo(who: str) -> str:
    return who

@worker.workflow
async def swapped(ctx):
    for who in "ab" if BUILD == 1 else "ba":
        await ctx.call(echo, who)
    return await steady(ctx)

@worker.workflow
async def draws(ctx):
    for _ in range(BUILD):
        ctx.uuid()
    return await steady(ctx)

class Note(pydantic.BaseModel):
    text: int if BUILD == 1 else list

@worker.workflow
async def noted(ctx, note: Note):
    return BUILD

@worker.workflow
async def plain(ctx, n: int, m: int = 0):
    return BUILD

@worker.workflow
async def parent(ctx):
    return [await fickle(ctx), await ctx.start(noted, Note(text=1)), await ctx.start(plain, 1)]

@worker.workflow
async def unchanged(ctx):
    await ctx.call("Echo", who=str(ctx.uuid()))
    await ctx.start("Plain", {"n": 1}, key="plain")
    await ctx.wait(clusterd.Key("plain"))
    await ctx.call(echo, await ctx.link("go"))
    return await steady(ctx)

@worker.workflow
async def retried(ctx):
    await ctx.call(echo, str(BUILD))
    return await ctx.run("divide", lambda: 2 // (BUILD - 1), retries=0)

worker.workflow("Moves")(steady)
worker.workflow("Pinned", pinned=True)(steady)
worker.workflow("Stays")(fickle)
worker.run()
"""
JOB = """job shop {
  type = worker  exec = [%s, "-B", "shop.py"]  files = ["shop.py"]  env = {PYTHONPATH: %s}  update = {min_healthy: 10ms}
  move = automatic
}""" % (json.dumps(sys.executable), json.dumps(os.environ["PYTHONPATH"]))


@pytest.mark.parametrize("options", [{"move": True}, {"move": "always"}, {"move": "automatic", "pinned": True}])
def test_the_option_move_is_checked(options):
    with pytest.raises(ValueError, match="move must be"):
        clusterd.Worker().workflow(**options)


def test_instances_move_to_a_new_build_unless_they_are_pinned_or_do_not_match(tmp_path):
    def deploy(build):
        (tmp_path / "shop.py").write_text(f"BUILD = {build}{SHOP}")
        client.run_jobs(JOB, files={"shop.py": tmp_path / "shop.py"})
        until(lambda: client.sql("SELECT 1 FROM worker_build WHERE build = ?1 AND state = 'current'", build))

    with Node() as node:
        client = node.client
        try:
            deploy(1)
            names = "Moves", "Moves", "Pinned", "Stays", "Swapped", "Draws", "Parent", "Unchanged"
            instances = [client.start(name) for name in names]
            until(lambda: client.count(waiting="signal:go") == len(instances))
            failed = client.start("Retried")
            until(lambda: client.count(state="failed"))
            deploy(2)
            client.retry(failed)
            assert client.wait(failed, 60) == 2
            client.move(instances[0])
            until(lambda: client.sql("SELECT 1 FROM pi_instance WHERE id = ?1 AND build = 2", instances[0]))
            assert [row["id"] for row in client.instances(build="shop@2", state="running")] == instances[:1]
            for instance in instances:
                client.signal(instance, "go")
            assert [client.wait(instance, 60) for instance in instances] == [2, 2, 1, 1, 1, 1, [1, 1, 1], 2]
        finally:
            client.stop_job("shop")  # Tasks outlive their node.
            until(lambda: not client.sql("SELECT 1 FROM allocation WHERE state IN ('placed', 'running')"))


LEAKY = """
import logging, os, clusterd
worker = clusterd.Worker()
password = os.environ.pop("PASSWORD")

def connect():
    logging.warning("x" * 7995 + password + "x" * 20000)
    raise clusterd.NonRetryableError(password, details={password: [password]}) from OSError(password)

@worker.workflow
async def leaky(ctx):
    ctx.log(password)
    try:
        await ctx.run("connect", connect)
    except clusterd.StepError as error:
        raise ValueError(f"{password} {error.details} {error.__cause__.message}")

worker.run()
"""


def test_no_part_of_a_secret_reaches_the_cluster():
    with Node() as node:
        environment = {"CLUSTERD_DATA_DIR": str(node.directory), "PYTHONPATH": os.environ["PYTHONPATH"]}
        environment.update(PASSWORD="Zq7examplePassw0rd", CLUSTERD_SECRET_VARIABLES="PASSWORD")
        command = [sys.executable, "-B", "-c", LEAKY]
        with subprocess.Popen(command, env=environment, stderr=subprocess.DEVNULL) as program:
            try:
                until(node.client.workers)
                instance = node.client.start("Leaky")
                with pytest.raises(clusterd.WorkflowError) as failed:
                    node.client.wait(instance, 60)
                until(lambda: len({each["ref"] for each in node.client.logs(instance)}) == 2)
            finally:
                program.terminate()
        assert "*** {'***': ['***']} ***" in str(failed.value)
        assert "Zq7" not in str([*node.client.logs(instance), *node.client.history(instance)])
