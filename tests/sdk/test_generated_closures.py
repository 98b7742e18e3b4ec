"""Every attempt of a step sees what it would have seen at the call of `ctx.run`, in generated loops and closures.

A seed gives the source of a workflow function. The expected values come from running that source with a context that
calls each step at once. A real worker then runs it with few slots, failing attempts and crashes.
SEEDS=FIRST-LAST chooses other seeds, and runs each of them with every fan-out.
"""

import asyncio
import json
import os
import random
import runpy
import subprocess
import sys

import clusterd
import pytest
from clusterd.testing import Node, Simulation
from support import SLOWNESS

FAN_OUTS = 1, 60, 2000

PRELUDE = '''
import asyncio, contextvars, functools, json, os, random, time, uuid, clusterd

tenant = contextvars.ContextVar("tenant")
DIRECTORY = os.path.dirname(__file__)

def describe(*values):
    return values

def saw(step, *values):
    """Records the values. Then the attempt may fail, or end the worker."""
    if __name__ != "__main__":
        return [step, repr(values)]
    with open(f"{DIRECTORY}/seen", "a") as seen:
        seen.write(json.dumps([step, repr(values)]) + "\\n")
    if step in CRASHES and not os.path.exists(f"{DIRECTORY}/crashed-{step}"):
        open(f"{DIRECTORY}/crashed-{step}", "w").close()
        os._exit(9)
    if step % 7 == FAILING and clusterd.current_call().attempt == 1:
        raise OSError("the first attempt fails")
    return [step, repr(values)]
'''

# Each defines `step`, and perhaps `args`. VALUES stands for some of the function's variables.
CLOSURES = [
    "step = lambda: saw(number, VALUES)",
    "def step(): return saw(number, VALUES)",
    "async def step(): return saw(number, VALUES)",
    "step = lambda: saw(number, helper(), VALUES)",
    "step = lambda: saw(number, recursive(2))",
    "step = lambda: saw(number, [(VALUES, each) for each in 'ab'])",
    "step = lambda: saw(number, tenant.get(), VALUES)",
    "step = lambda fixed=rare: saw(number, fixed, VALUES)",
    "step = lambda read=helper: saw(number, read())",
    "step = lambda *, read=helper: saw(number, read())",
    "step = functools.partial(lambda read: saw(number, read()), helper)",
    "step = functools.wraps(describe)(lambda: saw(number, VALUES))",
    "wrapped = functools.wraps(describe)(lambda: (VALUES,)); step = lambda: saw(number, wrapped())",
    "step, args = (lambda items, read: saw(number, items.pop(), items, read())), (batch, helper)",
]
LOOPS = [
    ["for i in range(count):"],
    ["i = -1", "while (i := i + 1) < count:"],
    ["for i, _ in enumerate([None] * count):"],
    ["for outer in range(0, count, 8):", "    for i in range(outer, min(outer + 8, count)):"],
]
CHANGES = [
    "total += i", "text = f'{i}-{total}'", "tenant.set(i)", "batch[0] = i", "pair = (text, i)",
    "helper = lambda: (text, total, rare)", "total, text = -total, text[::-1]",
]


# Each statement, and what the error says about it.
FAULTS = {
    "now = time.time(); await ctx.run('fault', lambda: now)": "another value in the variable now",
    "key = (i, uuid.uuid4()); await ctx.run('fault', lambda: len(key))": "another value in the variable key",
    "await ctx.run('fault', describe, i, str(random.random()))": "another value in the argument 2",
    "await ctx.run('fault', functools.partial(describe, time.time_ns()))": "another value in the argument 1",
    "await ctx.run('fault', lambda: batch.append(i))": "the run fault changed batch",
    "await ctx.run('fault', batch.append, i)": "the run fault changed the object of list.append",
}


def generate(seed, count, fault=None):
    choose = random.Random(seed)
    variables = ["i", "total", "text", "pair"]
    loop = choose.choice(LOOPS)
    body = [f"rare = 'USD' if i == {choose.randrange(count)} else 'EUR'", *choose.sample(CHANGES, 3)]
    for position, closure in enumerate(closures := choose.sample(CLOSURES, 4)):
        values = ", ".join(["rare", *choose.sample(variables, choose.randint(0, 3))])
        body += [f"if i % {len(closures)} == {position}:", "    args = ()", f"    {closure.replace('VALUES', values)}"]
    body += ["number = i", "runs.append(ctx.run('step', step, *args, retries=9, backoff=0.01))"]
    body += choose.sample(CHANGES, 2)
    if fault:
        body += [f"if i == {seed % count}:", "    await asyncio.gather(*runs)", f"    {fault}"]
    if choose.random() < 0.5:
        body.append(f"if i % {choose.randint(20, 900)} == 19: await runs[-1]")
    lines = [
        "total, text, pair, batch, runs = 0, '', (), [0, 1], []", "tenant.set(None)",
        "helper = lambda: (i, rare)", "recursive = lambda depth: recursive(depth - 1) if depth else (total, i)",
        *loop, *[" " * 4 * (loop[-1].count("    ") + 1) + line for line in body],
        "i = total = text = rare = number = helper = None", "return await asyncio.gather(*runs)",
    ]
    return "\n".join([
        PRELUDE, f"CRASHES, FAILING = {[choose.randrange(count)]}, {choose.randrange(7)}",
        "async def generated(ctx, count: int):", *["    " + line for line in lines],
        "if __name__ == '__main__':",
        f"    worker = clusterd.Worker(concurrency={choose.choice([2, 16])}, cache={choose.choice([1, 1000])})",
        f"    worker.workflow('Generated{seed}x{count}')(generated)", "    worker.run()",
    ])


class AtTheCall:
    """A context that runs each step, with a copy of its lists, before `run` returns."""

    def run(self, name, function, *args, **options):
        value = function(*[list(each) if isinstance(each, list) else each for each in args])
        if asyncio.iscoroutine(value):
            with pytest.raises(StopIteration) as end:
                value.send(None)
            value = end.value.value
        done = asyncio.get_running_loop().create_future()
        done.set_result(value)
        return done


def cases():
    if "SEEDS" not in os.environ:
        return [(1, 1), (2, 60), (3, 60), (4, 2000)]
    first, last = map(int, os.environ["SEEDS"].split("-"))
    return [(seed, count) for seed in range(first, last + 1) for count in FAN_OUTS]


@pytest.mark.parametrize("seed", sorted({seed for seed, _ in cases()}))
@pytest.mark.parametrize("fault", [None, *FAULTS])
def test_a_simulation_finds_a_planted_fault_and_nothing_else(tmp_path, seed, fault):
    (program := tmp_path / "program.py").write_text(generate(seed, 8, fault))
    function = runpy.run_path(str(program), run_name="program")["generated"]
    if fault:
        with pytest.raises(clusterd.Error, match=FAULTS[fault]):
            Simulation(seed=seed).run(function, 8)
    else:
        assert Simulation(seed=seed).run(function, 8) == asyncio.run(function(AtTheCall(), 8))


@pytest.fixture(scope="module")
def node():
    with Node() as node:
        yield node


@pytest.mark.parametrize("seed, count", cases())
def test_each_attempt_sees_the_variables_of_its_call(node, tmp_path, seed, count):
    program, name = tmp_path / "program.py", f"Generated{seed}x{count}"
    program.write_text(generate(seed, count))
    expected = asyncio.run(runpy.run_path(str(program))["generated"](AtTheCall(), count))
    environment = {name: value for name, value in os.environ.items() if not name.startswith("CLUSTERD_")}
    environment["CLUSTERD_DATA_DIR"] = str(node.directory)
    with open(tmp_path / "errors", "w") as errors:
        options = {"args": [sys.executable, program], "env": environment, "stderr": errors}
        with subprocess.Popen(**options) as first:
            try:
                while name not in str(node.client.workers()):
                    with pytest.raises(subprocess.TimeoutExpired):
                        first.wait(0.05)
                instance = node.client.start(name, {"count": count})
                assert first.wait(120 * SLOWNESS) == 9
            finally:
                first.kill()
        with subprocess.Popen(**options) as second:
            try:
                results = node.client.wait(instance, 240)
            finally:
                second.kill()
    seen = [json.loads(line) for line in (tmp_path / "seen").read_text().splitlines()]
    assert len(seen) > count
    assert [each for each in seen if each != expected[each[0]]][:3] == [], program.read_text()
    assert results == expected
