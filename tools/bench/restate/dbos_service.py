"""The counterpart of `three` in clusterd_function.py. DBOS is a library, so this also serves the HTTP requests.

`wsgi` runs a synchronous workflow, and `asgi` an async one. Neither has a framework between the server and DBOS.
"""

import json
from typing import Any

from dbos import DBOS  # type: ignore[import]
from payloads import Value, pack, unpack

DBOS(config={"name": "three", "system_database_url": "postgresql://bench@127.0.0.1:5432/three", "log_level": "WARNING"})


@DBOS.step()
def add_one(n: int) -> Value:
    return pack(n + 1)


@DBOS.workflow()
def three(n: int) -> dict[str, int]:
    for _ in range(3):
        n = unpack(add_one(n))
    return {"n": n}


@DBOS.step()
async def add_one_async(n: int) -> Value:
    return pack(n + 1)


@DBOS.workflow()
async def three_async(n: int) -> dict[str, int]:
    for _ in range(3):
        n = unpack(await add_one_async(n))
    return {"n": n}


def wsgi(environment: dict[str, Any], start_response: Any) -> list[bytes]:
    result = three(**json.loads(environment["wsgi.input"].read()))
    start_response("200 OK", [])
    return [json.dumps(result).encode()]


async def asgi(scope: dict[str, Any], receive: Any, send: Any) -> None:
    body, message = b"", {"more_body": True}
    while message.get("more_body"):
        message = await receive()
        body += message.get("body", b"")
    result = await three_async(**json.loads(body))
    await send({"type": "http.response.start", "status": 200, "headers": []})
    await send({"type": "http.response.body", "body": json.dumps(result).encode()})


DBOS.launch()
