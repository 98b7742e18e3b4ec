"""A chat agent whose tokens stream to a browser page through a link, with an approval and a "stop" button.

    clusterd --http-origins http://127.0.0.1:8000 &
    python3 agent.py

The program is the worker and a small web server. The page holds no token: it reads through one link, and finds the
links for its buttons in the stream.
"""

import asyncio
import http.server
import json
import os
import threading
from pathlib import Path
from typing import AsyncIterator

import clusterd

PAGES = {"/": ("page.html", "text/html"), "/page.js": ("page.js", "text/javascript")}
BODY_BYTES = 10_000

worker = clusterd.Worker()


async def model(text: str) -> AsyncIterator[str]:
    """Stands in for a language model."""
    for word in text.split():
        await asyncio.sleep(int(os.environ.get("TOKEN_MS", 50)) / 1000)
        yield f"{word} "


async def say(text: str) -> None:
    stream = clusterd.current_call().stream("chat")
    async for token in model(text):
        stream.write(token)


async def converse(ctx: clusterd.Context, question: str) -> str:
    await ctx.run("plan", say, f"You asked: {question} I would like to look that up.", interruptible=True)
    ctx.stream("chat").write({"approve": await ctx.link("approve"), "text": "May I search the library?"})
    approved = await ctx.signal("approve") is True
    ctx.stream("chat").write({"approved": approved})
    if not approved:
        return "declined"
    await ctx.run("answer", say, "The library has 3 books about that.", interruptible=True)
    return "answered"


@worker.workflow
async def chat(ctx: clusterd.Context, question: str) -> str:
    async def stopped() -> str:
        await ctx.signal("stop")
        return "stopped"

    ctx.stream("chat").write({"stop": await ctx.link("stop")})
    return str(await ctx.race(converse(ctx, question), stopped()))


class Handler(http.server.BaseHTTPRequestHandler):
    client: clusterd.Client

    def do_GET(self) -> None:
        path = self.path.partition("?")[0]
        if path not in PAGES:
            return self.send_error(404)
        name, kind = PAGES[path]
        self.respond(kind, Path(__file__).with_name(name).read_bytes())

    def do_POST(self) -> None:
        if self.path != "/chats":
            return self.send_error(404)
        try:
            length = min(max(int(self.headers["Content-Length"]), 0), BODY_BYTES)
            question = str(json.loads(self.rfile.read(length))["question"])
        except (ValueError, TypeError, KeyError):
            return self.send_error(400, 'send {"question": TEXT}')
        link = self.client.link(self.client.start(chat, question))
        self.respond("application/json", json.dumps({"link": link}).encode())

    def respond(self, kind: str, body: bytes) -> None:
        self.send_response(200)
        self.send_header("Content-Type", f"{kind}; charset=utf-8")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


if __name__ == "__main__":
    worker.register()
    Handler.client = clusterd.Client()
    server = http.server.ThreadingHTTPServer(("127.0.0.1", int(os.environ.get("PORT", 8000))), Handler)
    print(f"http://127.0.0.1:{server.server_port}", flush=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    worker.run()
