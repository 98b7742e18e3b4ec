"""Under `clusterctl dev`, a worker finds a random argument before it is recorded, and corrected code goes on."""

import contextlib
import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

from clusterd.testing import Node
from support import until

PROGRAM = '''
import clusterd, dataclasses, sys, uuid

worker = clusterd.Worker()

@dataclasses.dataclass
class Order:
    id: uuid.UUID = dataclasses.field(default_factory=uuid.uuid4)

@worker.step
def charge(key: str) -> str:
    return key

@worker.workflow
async def pay(ctx, by_run: bool, order: Order):
    await ctx.call(charge, str(order.id))
    key = str(uuid.uuid4() if sys.argv[1] == "careless" else ctx.uuid())
    return len(await (ctx.run("charge", lambda: key) if by_run else ctx.call(charge, key)))

worker.run()
'''


@contextlib.contextmanager
def serving(node: Node, program: Path, version: str) -> Iterator[None]:
    environment = {name: value for name, value in os.environ.items() if not name.startswith("CLUSTERD_")}
    environment.update(CLUSTERD_DATA_DIR=str(node.directory), CLUSTERD_DEV="1")
    with subprocess.Popen([sys.executable, program, version], env=environment) as worker:
        try:
            until(lambda: "Pay" in str(node.client.workers()))
            yield
        finally:
            worker.terminate()


def test_a_random_argument_blocks_the_first_run(tmp_path: Path) -> None:
    (program := tmp_path / "program.py").write_text(PROGRAM)
    with Node() as node:
        with serving(node, program, "careless"):
            run, call = [node.client.start("Pay", {"by_run": each, "order": {}}) for each in (True, False)]
            until(lambda: "another value in the variable key" in str(node.client.waiting(run)))
            until(lambda: "another args.key" in str(node.client.waiting(call)))
        with serving(node, program, "corrected"):
            assert [node.client.wait(each, 120) for each in (run, call)] == [36, 36]
