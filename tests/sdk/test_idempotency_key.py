"""The idempotency key is the same in all attempts of a step, and differs between steps, forks and clusters."""

import hashlib
import sys
from pathlib import Path

import clusterd
from clusterd.testing import Node, Simulation

worker = clusterd.Worker()
seen: list[tuple[str, str]] = []


def fail_once() -> None:
    call = clusterd.current_call()
    seen.append((call.process, call.idempotency_key))
    if call.attempt == 1:
        raise OSError("try again")


@worker.step(backoff=0.001)
def charge() -> None:
    fail_once()


@worker.workflow
async def order(ctx: clusterd.Context) -> None:
    for _ in range(2):
        await ctx.run("é", fail_once, backoff=0.001)  # The first attempt begins before the cluster knows of it.
    await ctx.call(charge)


def take_keys() -> set[str]:
    attempts, seen[:] = seen[:], []
    assert attempts[::2] == attempts[1::2]
    assert [name for name, _ in attempts[::2]] == ["é", "é", "Charge"]
    return {key for _, key in attempts}


def test_keys_differ_between_steps_forks_and_clusters() -> None:
    keys: set[str] = set()
    for _ in range(2):
        with Node() as node:
            node.serve(worker)
            node.client.wait(instance := node.client.start(order))
            keys |= take_keys()
            node.client.wait(node.client.fork(instance))
            keys |= take_keys()
    Simulation().run(order)
    assert len(keys | take_keys()) == 15


def test_workers_pools_and_programs_use_the_documented_formula(tmp_path: Path) -> None:
    program = tmp_path / "pool.py"
    program.write_text(
        f"import sys; sys.path.insert(0, {str(Path(clusterd.__file__).parent.parent)!r})\n"
        "import clusterd; worker = clusterd.Worker()\n"
        "worker.process('Pool')(lambda: clusterd.current_call().idempotency_key); worker.run()\n"
    )
    served = clusterd.Worker()
    served.process("Served")(lambda: clusterd.current_call().idempotency_key)
    with Node() as node:
        node.client.register(f"""
            process Exec() -> Text {{ exec = ["printenv", "CLUSTERD_IDEMPOTENCY_KEY"]  stdout = text }}
            process Pool() -> Text {{ pool = ["{sys.executable}", "-B", "{program}"] }}
            process Served() -> Text {{ }}
            workflow Main() -> [Text] {{ [Exec(), Pool(), Served()] }}""")
        node.serve(served)
        node.client.wait(instance := node.client.start("Main"))
        lineage = node.client.transport.request("GET", "/v1/status")["cluster"]
        calls = list(node.client.calls(instance))
    texts = [f"{lineage} {instance} {call['ref']} {call['process']}" for call in calls]
    assert len(calls) == 3
    assert [call["result"] for call in calls] == [hashlib.sha256(text.encode()).hexdigest()[:32] for text in texts]
