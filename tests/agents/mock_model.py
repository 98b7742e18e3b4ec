"""A model on loopback with OpenAI's Chat Completions and Responses routes, which also stands for the tools' systems.

The model follows the script in the user's first message: turns divided by ";", each with names of tools divided by ",",
and then the final text. Each call of the model or of a tool has a label. A test can hold or fail the call with a label.
Like some providers, it uses the same ids for tool calls in every turn.
"""

import collections
import http.server
import json
import socket
import threading
import time
from typing import Any, Iterator

ARGUMENTS = {"ask": '{"input": "search"}', "delegate": '{"input": "pay"}'}  # For the tools that are agents.


class MockModel(http.server.ThreadingHTTPServer):
    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.reset()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def reset(self) -> None:
        self.calls: collections.Counter[str] = collections.Counter()
        self.results: list[str] = []  # Of the tools, in the model's latest request.
        self.holds: set[str] = set()  # The first call with such a label stops halfway until its client has gone.
        self.failures: dict[str, int] = {}  # The status of every call with this label.
        self.limits: dict[str, dict[str, str]] = {}  # The first call with this label gets 429, with these headers.
        self.times: dict[str, list[float]] = collections.defaultdict(list)
        self.requests: dict[str, Any] = {}  # The latest with each label.
        self.held: set[str] = set()
        self.last_held: socket.socket | None = None
        self.final = ["All ", "is ", "done."]

    def release(self) -> None:
        """Lets the call that was held last continue."""
        assert self.last_held
        self.last_held.shutdown(socket.SHUT_RD)

    def handle_error(self, *_: Any) -> None:
        """Clients are killed on purpose."""


class Handler(http.server.BaseHTTPRequestHandler):
    server: MockModel

    def log_message(self, *_: Any) -> None:
        pass

    def begin(self, label: str, kind: str) -> bool:
        self.server.calls[label] += 1
        self.server.times[label].append(time.monotonic())
        headers = self.server.limits.get(label, {})
        status = self.server.failures.get(label, 429 if headers and self.server.calls[label] == 1 else 200)
        self.send_response(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.send_header("Content-Type", kind if status == 200 else "application/json")
        self.end_headers()
        if status != 200:
            self.wfile.write(b'{"error": {"message": "out of order"}}')
        return status == 200

    def hold(self, label: str) -> None:
        if label in self.server.holds and self.server.calls[label] == 1:
            self.server.last_held = self.connection
            self.server.held.add(label)
            self.rfile.read(1)

    def do_GET(self) -> None:
        if self.begin(self.path[1:], "text/plain"):
            self.hold(self.path[1:])
            self.wfile.write(f"{self.path[1:]} worked".encode())

    def do_POST(self) -> None:
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        items = request.get("messages") or request["input"]
        script = next(each["content"] for each in items if each.get("role") == "user")
        results = [each for each in items if each.get("role") == "tool" or each.get("type") == "function_call_output"]
        self.server.results = [each.get("content") or each["output"] for each in results]
        turns, turn, left = [each.split(",") for each in script.split(";")], 0, len(results)
        while turn < len(turns) and left > 0:
            turn, left = turn + 1, left - len(turns[turn])
        tools = turns[turn] if turn < len(turns) else []
        label = f"{'inner' if request['model'] == 'inner' else 'model'} {turn}"
        self.server.requests[label] = request
        tokens = [f"Turn {turn}", ". "] if tools else self.server.final
        calls = [{"id": f"call-{name}", "name": name, "arguments": ARGUMENTS.get(name, "{}")} for name in tools]
        *events, whole = (chat if "messages" in request else responses)(tokens, calls)
        if not self.begin(label, "text/event-stream" if request.get("stream") else "application/json"):
            return
        if not request.get("stream"):
            self.hold(label)
            self.wfile.write(json.dumps(whole).encode())
            return
        for index, event in enumerate(events):
            self.wfile.write(f"data: {json.dumps(event)}\n\n".encode())
            if index == 0:
                self.hold(label)


def chat(tokens: list[str], calls: list[dict[str, str]]) -> Iterator[dict[str, Any]]:
    """Yields the events of a stream, and then the whole response."""
    head = {"id": "chat", "created": 1, "model": "mock"}
    usage = {"prompt_tokens": 10, "completion_tokens": 5, "total_tokens": 15}
    tools = [{"index": n, "id": each["id"], "type": "function", "function": each} for n, each in enumerate(calls)]
    end = {"index": 0, "finish_reason": "tool_calls" if calls else "stop"}
    for delta in [*({"content": token} for token in tokens), *({"tool_calls": [each]} for each in tools)]:
        yield {**head, "choices": [{"index": 0, "delta": delta}]}
    yield {**head, "choices": [{**end, "delta": {}}], "usage": usage}
    message = {"role": "assistant", "content": "".join(tokens), "tool_calls": tools}
    yield {**head, "choices": [{**end, "message": message}], "usage": usage}


def responses(tokens: list[str], calls: list[dict[str, str]]) -> Iterator[dict[str, Any]]:
    for token in tokens:
        yield {"type": "response.output_text.delta", "delta": token}
    text = {"type": "output_text", "text": "".join(tokens), "annotations": []}
    output = [{"type": "message", "id": "message", "role": "assistant", "status": "completed", "content": [text]}]
    output += [{**each, "type": "function_call", "call_id": each["id"]} for each in calls]
    usage = {
        "input_tokens": 10, "output_tokens": 5, "total_tokens": 15, "input_tokens_details": {"cached_tokens": 0},
        "output_tokens_details": {"reasoning_tokens": 0},
    }
    whole = {"id": "response", "object": "response", "output": output, "usage": usage}
    yield {"type": "response.completed", "response": whole}
    yield whole
