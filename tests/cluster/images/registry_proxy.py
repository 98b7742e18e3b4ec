"""Stands in front of a registry on loopback, counts its requests, and makes some of them fail.

    registry_proxy.py REGISTRY DIRECTORY [CERTIFICATE]

It prints its address. Like the public registries, it demands a bearer token and redirects the downloads of blobs.
Each request becomes a line "METHOD KIND" of DIRECTORY/requests, where KIND is ping, token, tag, index, manifest,
redirect, config or layer. If DIRECTORY/login exists, a token needs that USER:PASSWORD, or "<token>:" and a refresh
token. DIRECTORY/fault has "KIND FAULT TIMES", where FAULT is a status, "cut", "damage" or "hang".
If DIRECTORY/refusal exists, it has "STATUS RETRY-AFTER MESSAGE", which is the answer for every manifest.
If DIRECTORY/page exists, every answer is an HTML page.
"""

import base64
import http.client
import http.server
import pathlib
import socket
import ssl
import sys
import threading
import urllib.parse

directory = pathlib.Path(sys.argv[2])
lock = threading.Lock()
LIMIT = b'{"errors": [{"code": "TOOMANYREQUESTS", "message": "the allowance is used up"}]}'
SCHEME = "https" if len(sys.argv) > 3 else "http"


def take_fault(method: str, kind: str) -> str:
    with lock:
        with open(directory / "requests", "a") as log:
            print(method, kind, file=log)
        path = directory / "fault"
        words = path.read_text().split() if path.exists() else []
        if not words or words[0] != kind:
            return ""
        path.write_text(f"{kind} {words[1]} {int(words[2]) - 1}" if int(words[2]) > 1 else "")
        return words[1]


class Handler(http.server.BaseHTTPRequestHandler):
    def log_message(self, format: str, *args: object) -> None:
        pass

    def handle(self) -> None:
        if SCHEME == "https" or self.connection.recv(1, socket.MSG_PEEK) != b"\x16":  # the start of TLS
            super().handle()

    def answer(self, kind: str, status: int, body: bytes, headers: dict[str, str]) -> None:
        fault = take_fault(self.command, kind)
        if fault == "hang":
            self.connection.recv(1)
            return
        if fault.isdigit():
            status, body, headers = int(fault), LIMIT if fault == "429" else b"busy", {}
        if fault == "cut" and (self.command == "HEAD" or not body):
            self.wfile.write(b"HTTP/1.")
            return
        self.send_response(status)
        for name, value in {"Content-Length": str(len(body)), **headers}.items():
            self.send_header(name, value)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write({"cut": body[: len(body) // 2], "damage": body[::-1]}.get(fault, body))

    def give_token(self, login: str) -> None:
        path = directory / "login"
        if path.exists() and login != path.read_text():
            self.answer("token", 401, b"{}", {})
        else:
            self.answer("token", 200, b'{"token": "granted"}', {})

    def pass_on(self, path: str) -> None:
        registry = http.client.HTTPConnection(sys.argv[1])
        registry.request("GET", path, headers={"Accept": ", ".join(self.headers.get_all("Accept", []))})
        response = registry.getresponse()
        body = response.read()
        headers = {name: response.headers.get(name, "") for name in ("Content-Type", "Docker-Content-Digest")}
        if "/blobs/" in path:
            kind = "config" if body.startswith(b"{") else "layer"
        elif self.command == "HEAD":
            kind = "tag"
        else:
            kind = "index" if "index" in headers["Content-Type"] else "manifest"
        self.answer(kind, response.status, body, headers)

    def do_GET(self) -> None:
        authorization = self.headers.get("Authorization", "")
        challenge = f'Bearer realm="{SCHEME}://{self.headers["Host"]}/token",service="test"'
        if (directory / "page").exists():
            self.answer("page", 200, b"<html>maintenance</html>", {"Content-Type": "text/html"})
        elif self.path.startswith("/token"):
            self.give_token(base64.b64decode(authorization.removeprefix("Basic ")).decode())
        elif self.path.startswith("/storage/"):
            self.pass_on(self.path.removeprefix("/storage"))
        elif authorization != "Bearer granted":
            self.answer("ping", 401, b"{}", {"WWW-Authenticate": challenge})
        elif "/manifests/" in self.path and (directory / "refusal").exists():
            status, wait, message = (directory / "refusal").read_text().strip().split(" ", 2)
            body = b'{"errors": [{"message": "%s"}]}' % message.encode()
            self.answer("refusal", int(status), body, {"Retry-After": wait})
        elif "/blobs/" in self.path:
            self.answer("redirect", 307, b"", {"Location": "/storage" + self.path})
        else:
            self.pass_on(self.path)

    def do_POST(self) -> None:
        form = urllib.parse.parse_qs(self.rfile.read(int(self.headers["Content-Length"])).decode())
        self.give_token("<token>:" + form["refresh_token"][0])

    def do_CONNECT(self) -> None:
        """With a certificate, it is an HTTPS proxy that itself answers for every host."""
        self.send_response(200)
        self.end_headers()
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(sys.argv[3])
        try:
            with context.wrap_socket(self.connection, server_side=True) as inner:
                Handler(inner, self.client_address, self.server)
        except ssl.SSLError:
            pass

    do_HEAD = do_GET


server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
print(f"127.0.0.1:{server.server_port}", flush=True)
server.serve_forever()
