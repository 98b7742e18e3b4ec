"""Sends the value of each case through the Python SDK beside this file, and writes down what arrives on each route.

The modules of python_values.py import all their names from here.
"""

import asyncio
import dataclasses
import importlib
import importlib.util
import json
import os
import subprocess
import sys
import tempfile
import threading
from dataclasses import dataclass  # noqa: F401
from datetime import date, datetime, time, timedelta, timezone  # noqa: F401
from decimal import Decimal  # noqa: F401
from enum import Enum
from pathlib import Path
from typing import Any, Literal, NamedTuple, Optional, TypedDict, Union  # noqa: F401
from uuid import UUID  # noqa: F401
from zoneinfo import ZoneInfo  # noqa: F401

import clusterd
import sqlalchemy
from clusterd import File
from pydantic import BaseModel
from sqlalchemy import orm

if importlib.util.find_spec("sqlmodel"):
    from sqlmodel import Field, SQLModel  # noqa: F401

TIMEOUT = 20 * int(os.environ.get("CLUSTERD_TEST_SLOWNESS", "1"))
client = clusterd.Client()
sessions = []


class Color(Enum):
    RED = "red"
    BLUE = "blue"


def upload(content):
    with tempfile.NamedTemporaryFile("w") as file:
        print(content, end="", file=file, flush=True)
        os.chmod(file.name, 0o644)
        return client.upload(file.name, "upload.txt")


def mapped(kind):
    registry = orm.registry()
    columns = [sqlalchemy.Column(name, sqlalchemy.String) for name in ("owner", "secret")]
    key = sqlalchemy.Column("id", sqlalchemy.Integer, primary_key=True)
    registry.map_imperatively(kind, sqlalchemy.Table("rows", registry.metadata, key, *columns))
    return kind


def fetch(kind, query, steps):
    engine = sqlalchemy.create_engine("sqlite://", poolclass=sqlalchemy.pool.StaticPool,
                                      connect_args={"check_same_thread": False})
    sqlalchemy.inspect(kind).local_table.create(engine)
    with orm.Session(engine) as session:
        session.add(kind(owner="ann", secret="hidden"))
        session.commit()
    sessions.append(session := orm.Session(engine))
    options = {"whole": [], "load_only": [orm.load_only(kind.id, kind.owner)], "defer": [orm.defer(kind.secret)]}[query]
    row = session.query(kind).options(*options).one()
    actions = {"read": lambda: row.secret, "commit": session.commit, "refresh": lambda: session.refresh(row),
               "close": session.close}
    for step in steps:
        actions[step]()
    return row


def describe_field(record, name):
    try:
        return f"{name}={describe(getattr(record, name))}"
    except Exception:
        return f"{name}=<unreadable>"


def describe(value):
    """Like `repr`, but it survives an unreadable field, and the order in a set or a dictionary does not count."""
    if isinstance(value, BaseModel) or dataclasses.is_dataclass(value):
        parts = [describe_field(value, name) for name in type(value).__annotations__]
    elif isinstance(value, dict):
        parts = sorted(f"{describe(key)}: {describe(item)}" for key, item in value.items())
    elif isinstance(value, (list, tuple, set)):
        parts = (sorted if isinstance(value, set) else list)(map(describe, value))
    else:
        return ascii(value)
    return f"{type(value).__name__}({', '.join(parts)})"


def outcome_of(action):
    try:
        return {"result": action()}
    except Exception as error:
        return {"refused": f"{type(error).__name__}: {error}"}


def define(worker, name, module):
    kind, make = module.Kind, module.make

    @worker.step(f"{name}Make", retries=0)
    def produce() -> kind:
        return make()

    @worker.step(f"{name}Take", retries=0)
    def consume(value: kind) -> str:
        return describe(value)

    @worker.workflow(f"{name}Argument")
    async def argument(ctx, value: kind) -> str:
        return describe(value)

    @worker.workflow(f"{name}Echo")
    async def echo(ctx, value: kind) -> kind:
        return value

    @worker.workflow(f"{name}Inner")
    async def inner(ctx, route: str) -> dict:
        try:
            if route == "run":
                return {"result": describe(await ctx.run("make", make, retries=0))}
            if route == "signal":
                return {"result": describe(await ctx.signal("value", type=kind, timeout=0.2))}
            value = await ctx.call(produce)
            return {"result": describe(value) if route == "result" else await ctx.call(consume, value)}
        except Exception as error:
            return {"refused": f"{type(error).__name__}: {error}"}

    return argument, echo, inner


def through_clusterctl(name, *arguments):
    def ctl(*words):
        done = subprocess.run([Path("clusterctl").absolute(), "--data-dir", os.environ["CLUSTERD_DATA_DIR"], *words],
                              cwd=name, capture_output=True, text=True, timeout=TIMEOUT)
        if done.returncode:
            raise RuntimeError(done.stderr)
        return done.stdout.strip()

    result = ctl("workflow", "wait", ctl("workflow", "start", f"{name}Echo", *arguments[:2]), *arguments[2:])
    downloads = {path.name: path.read_text() for path in Path(name).glob("out/*")}
    return json.dumps([json.loads(result or "null"), downloads], sort_keys=True)


def observe(name):
    worker = clusterd.Worker(client)
    try:
        module = importlib.import_module(f"{name}.value")
        argument, echo, inner = define(worker, name, module)
        worker.register()
    except Exception as error:
        return {"declaration": {"refused": f"{type(error).__name__}: {error}"}}
    make = module.make
    thread = threading.Thread(target=lambda: asyncio.run(worker.serve()), daemon=True)
    thread.start()

    def in_flow(suffix, kind):
        imports = "import File\n" * ("File" in kind)
        client.register(f"{imports}workflow {name}{suffix}(value: {kind}) -> Json {{ value }}")
        return json.dumps(client.run(name + suffix, {"value": make()}, timeout=TIMEOUT), sort_keys=True)

    def signalled():
        started = client.signal_with_start(inner, "signal", key=name, signal=clusterd.Signal("value", make()))
        return client.wait(started.id, TIMEOUT)

    def as_json():
        Path(name, "args.json").write_text(json.dumps({"value": json.loads(outcomes["json"]["result"])}))
        return through_clusterctl(name, "--args", "args.json")

    outcomes = {
        "argument": outcome_of(lambda: client.run(argument, make(), timeout=TIMEOUT)),
        "echo": outcome_of(lambda: describe(client.run(echo, make(), timeout=TIMEOUT))),
        "json": outcome_of(lambda: in_flow("Json", "Json")),
        "flow": outcome_of(lambda: in_flow("Flow", module.FLOW)),
    }
    outcomes["clusterctl"] = outcome_of(as_json) if "result" in outcomes["json"] else outcomes["json"]
    if module.Kind is File:
        outcomes["path"] = outcome_of(lambda: through_clusterctl(name, "--", "value.py", "--output-dir", "out"))
    for route in "result", "call", "run", "signal":
        outcome = outcome_of(signalled if route == "signal" else lambda: client.run(inner, route, timeout=TIMEOUT))
        outcomes[route] = outcome.get("result", outcome)
    worker.stop()
    thread.join()
    sessions.clear()
    if "SQLModel" in globals():
        SQLModel.metadata.clear()
    return outcomes


if __name__ == "__main__":
    sys.modules["run_values"] = sys.modules["__main__"]
    for case in sys.argv[1:]:
        Path(case, "outcomes.json").write_text(json.dumps(observe(case)))
