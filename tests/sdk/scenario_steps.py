"""The worker object and the steps that the parts of scenario_worker.py share.

SCENARIO_CACHE is the size of the worker's cache. Every step appends "INSTANCE REF LABEL" to the file SCENARIO_EFFECTS
and then takes 20 ms, so that a kill can find it running.
"""

import os
import time
from typing import Any

import clusterd

worker = clusterd.Worker(cache=int(os.environ["SCENARIO_CACHE"]))
PERSISTENT: dict[str, Any] = {"retries": 20, "backoff": 0.01}


def effect(label: str, result: Any = None) -> Any:
    call = clusterd.current_call()
    with open(os.environ["SCENARIO_EFFECTS"], "a") as effects:
        effects.write(f"{call.instance} {call.ref} {label}\n")
    time.sleep(0.02)
    return result


def step(ctx: clusterd.Context, label: str, result: Any = None) -> clusterd.Pending[Any]:
    return ctx.run(label, lambda: effect(label, result), **PERSISTENT)
