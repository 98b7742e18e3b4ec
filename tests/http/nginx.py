"""Runs nginx on loopback in front of a node, for `tools/check proxy`.

As a program, `nginx.py PORT DIRECTORY` becomes an nginx with the PLAIN settings, and writes its URL to DIRECTORY/url.
"""

import atexit
import os
import socket
import subprocess
import sys
import time
from pathlib import Path

RECIPE = (Path(__file__).parents[2] / "examples" / "proxy" / "nginx.conf").read_text()
# nginx's defaults, except for the body limit. Because proxy_pass has a path, nginx normalizes that of the request.
PLAIN = """
server {
    listen 127.0.0.1:8080;
    client_max_body_size 16m;
    location / { proxy_pass http://127.0.0.1:9180/; }
    location /clusterd/ { proxy_pass http://127.0.0.1:9180/; }
}
"""


def prepare(settings: str, node_port: int, directory: Path) -> tuple[list[str], int]:
    """Returns the command and the port. nginx writes the file `pid` when it listens."""
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port: int = probe.getsockname()[1]
    directory.mkdir()
    settings = settings.replace(":8080;", f":{port};").replace(":9180", f":{node_port}")
    paths = " ".join(f"{kind}_temp_path {kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    (directory / "nginx.conf").write_text(
        "daemon off; master_process off; pid pid; error_log log; events { worker_connections 1000; }\n"
        f"http {{ access_log off; {paths}\n{settings}}}\n"
    )
    return ["nginx", "-p", str(directory), "-e", "log", "-c", "nginx.conf"], port


class Nginx:
    def __init__(self, settings: str, node_port: int, directory: Path) -> None:
        command, self.port = prepare(settings, node_port, directory)
        self.process = subprocess.Popen(command)
        atexit.register(self.stop)
        while not (directory / "pid").exists():
            assert self.process.poll() is None, "nginx did not start"
            time.sleep(0.01)

    def stop(self) -> None:
        self.process.kill()
        self.process.wait()


if __name__ == "__main__":
    arguments, chosen = prepare(PLAIN, int(sys.argv[1]), Path(sys.argv[2]))
    Path(sys.argv[2], "url").write_text(f"http://127.0.0.1:{chosen}\n")
    os.execvp(arguments[0], arguments)
