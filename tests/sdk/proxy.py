"""An HTTP proxy with which a test delays or refuses the requests of a client or a worker."""

import contextlib
import http.client
import http.server
import itertools
import threading

import clusterd


class Proxy(http.server.ThreadingHTTPServer):
    """Forwards to nodes in turn. `interfere` gets each path and body, and may return a status or a body to send."""

    def __init__(self, interfere, addresses, token=None):
        nodes = itertools.cycle(addresses)

        class Handler(http.server.BaseHTTPRequestHandler):
            def forward(self):
                body = self.rfile.read(int(self.headers["Content-Length"] or 0))
                status, headers, content = interfere(self.path, body), [], b"<html>Bad Gateway</html>"
                if isinstance(status, bytes):
                    status, content = 200, status
                elif not status:
                    with contextlib.closing(http.client.HTTPConnection(next(nodes))) as connection:
                        connection.request(self.command, self.path, body, dict(self.headers))
                        response = connection.getresponse()
                        status, headers, content = response.status, response.getheaders(), response.read()
                with contextlib.suppress(OSError):
                    self.send_response_only(status)
                    for name, value in headers:
                        if name != "Connection":
                            self.send_header(name, value)
                    self.send_header("Connection", "close")
                    self.end_headers()
                    self.wfile.write(content)

            do_GET = do_POST = do_DELETE = forward

        super().__init__(("127.0.0.1", 0), Handler)
        self.client = clusterd.Client(f"127.0.0.1:{self.server_port}", token)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()
