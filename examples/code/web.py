"""FastAPI handlers that start the workflow of agent.py and follow it. They keep no state, so any copy can serve them.

    python3 agent.py &
    python3 -m uvicorn web:app &
    curl -X PUT localhost:8000/questions/q1 --json '{"text": "How many people live in Oslo?"}'
    curl -N localhost:8000/questions/q1/progress
    curl localhost:8000/questions/q1
"""

import json
from typing import AsyncIterator

import clusterd
from agent import agent
from fastapi import Body, FastAPI, Request
from fastapi.responses import JSONResponse, StreamingResponse

app = FastAPI()
client = clusterd.AsyncClient()


def key_of(name: str) -> clusterd.Key:
    return clusterd.Key(f"question-{name}")


@app.exception_handler(clusterd.APIError)
async def refused(request: Request, error: clusterd.APIError) -> JSONResponse:
    return JSONResponse({"detail": error.code}, error.status if error.status in (404, 409) else 502)


@app.put("/questions/{name}", status_code=202)
async def ask(name: str, text: str = Body(embed=True)) -> dict[str, int]:
    """The key makes a repeated request start nothing new."""
    return {"id": await client.start(agent, text, key=key_of(name).key)}


@app.get("/questions/{name}")
async def show(name: str) -> dict[str, object]:
    row = await client.instance(key_of(name))
    return {"state": row["state"], "answer": row["result"], **await client.published(row["id"])}


@app.get("/questions/{name}/progress")
async def follow(name: str) -> StreamingResponse:
    """Server-Sent Events, from the first turn until the workflow ends."""
    row = await client.instance(key_of(name))

    async def messages() -> AsyncIterator[str]:
        async for event in client.events(row["id"]):
            if event["kind"] == "published":
                yield f"data: {json.dumps(event['detail']['value'])}\n\n"

    return StreamingResponse(messages(), media_type="text/event-stream")
