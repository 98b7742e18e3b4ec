"""program.py [async] ACTION ARGUMENT...: uses the Python SDK and prints what it sees, until SIGINT. See program.js."""

import asyncio
import contextlib
import json
import signal
import sys
import threading

import clusterd


def show(value):
    if isinstance(value, clusterd.Changes):
        value = value._replace(values={key: data.hex() for key, data in value.values.items()})
    print(json.dumps(value._asdict() if isinstance(value, tuple) else value), flush=True)


def work(client, name):
    worker = clusterd.Worker(client)
    worker.process(name)(lambda: name)
    threading.Thread(target=worker.run, daemon=True).start()
    threading.Event().wait()


ACTIONS = {
    "lock": lambda client, name, ttl, timeout: client.lock(name, ttl=int(ttl), timeout=int(timeout)),
    "campaign": lambda client, name, value: client.campaign(name, value, ttl=600),
    "lease": lambda client, key, ttl: client.lease(ttl=int(ttl)),
    "prefix": lambda client, key, after=None: client.watch(key, prefix=True, after=after and int(after)),
    "key": lambda client, key: client.watch(key),
    "observe": lambda client, name: client.observe(name),
    "members": lambda client: client.watch_members(),
    "events": lambda client: client.events(),
    "leader": lambda client, name: client.leader(name),
    "topic": lambda client, name, wait: client.topic(name, wait=int(wait)),
    "poll": lambda client, path: client.transport.request("GET", f"{path}&wait=10m", wait=600),
    "work": work,
}


def blocking(client, action, *arguments):
    result = ACTIONS[action](client, *arguments)
    if isinstance(result, clusterd.Lease):
        with result:
            if action == "lease":
                client.put(arguments[0], "here", lease=result.id)
            print("held", getattr(result, "token", result.id), flush=True)
            result.wait_lost()
            print("still valid" if result.held else "lost", flush=True)
    else:
        for value in result if hasattr(result, "__next__") else [result]:
            show(value)


async def awaiting(client, action, *arguments):
    asyncio.get_running_loop().add_signal_handler(signal.SIGINT, asyncio.current_task().cancel)
    result = ACTIONS[action](client, *arguments)
    if isinstance(result, clusterd.Lease):
        async with result:
            if action == "lease":
                await client.put(arguments[0], "here", lease=result.id)
            print("held", getattr(result, "token", result.id), flush=True)
            await result.lost()
            print("still valid" if result.held else "lost", flush=True)
    elif hasattr(result, "__anext__"):
        async for value in result:
            show(value)
    else:
        show(await result)


signal.signal(signal.SIGINT, signal.default_int_handler)  # A shell ignores it for its background jobs.
with contextlib.suppress(KeyboardInterrupt, asyncio.CancelledError):
    if sys.argv[1] == "async":
        asyncio.run(awaiting(clusterd.AsyncClient(retry_for=3600), *sys.argv[2:]))
    else:
        blocking(clusterd.Client(retry_for=3600), *sys.argv[1:])
