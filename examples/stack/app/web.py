"""The web service. A POST orders the item in its body, and the response has the order's number and the release.

A client that gets no answer repeats its request with the same Idempotency-Key, which orders nothing new.
"""

import signal
import sys
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import clusterd

RELEASE = 1
client = clusterd.Client(token=Path("/run/secrets/token").read_text())


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        size = int(self.headers.get("Content-Length", "0"))
        body = self.rfile.read(size)
        if len(body) < size:  # The connection has broken.
            return
        item = body.decode(errors="replace")
        key = f"order-{self.headers.get('Idempotency-Key') or uuid.uuid4()}"
        try:
            status, text = 200, f"{client.run('Order', {'item': item}, key=key, timeout=30)} {RELEASE}\n"
        except (clusterd.Error, TimeoutError) as error:
            self.log_error("%s", error)
            status, text = 503, "the order is not confirmed\n"
        self.send_response(status)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text.encode())


signal.signal(signal.SIGTERM, lambda *_: sys.exit())
with ThreadingHTTPServer(("", 8000), Handler) as server:
    server.daemon_threads = False  # A task that is stopped first answers the requests that it has.
    server.serve_forever()
