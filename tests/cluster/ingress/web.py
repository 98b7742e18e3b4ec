"""A service that responds with its argument, followed by the body of a POST request.

For the path /crash it prints a line and closes the connection without a response. After a request to upgrade to a
WebSocket, it returns all that it receives. A path that ends in /echo gets itself and the header X-Set as its response,
and /hang gets none.
"""

import os
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self) -> None:
        body = sys.argv[1].encode() + self.rfile.read(int(self.headers.get("Content-Length", "0")))
        if self.headers.get("Transfer-Encoding") == "chunked":
            while size := int(self.rfile.readline(), 16):
                body += self.rfile.read(size + 2)[:size]
            self.rfile.readline()
        if self.path.partition("?")[0].endswith("/echo"):
            body = f"{self.path} {self.headers.get('X-Set')}".encode()
        if self.path == "/hang":
            self.rfile.read(1)
            self.close_connection = True
            return
        if self.path == "/crash":
            print("crashed", flush=True)
            self.close_connection = True
            return
        if self.headers.get("Upgrade") == "websocket":
            self.wfile.write(b"HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n\r\n")
            while data := self.connection.recv(4096):
                self.wfile.write(data)
            self.close_connection = True
            return
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_POST


ThreadingHTTPServer(("", int(os.environ["CLUSTERD_PORT_HTTP"])), Handler).serve_forever()
