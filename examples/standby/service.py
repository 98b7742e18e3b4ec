"""An active/standby service that hands out ticket numbers. Run one copy on each of several machines.

    python3 service.py serve HOST:PORT    waits as a standby, and listens there while it is active
    python3 service.py ask                gets a ticket from the active copy

Set CLUSTERD_URL to the addresses of several nodes, and CLUSTERD_TOKEN. Without them, it uses the local node.
"""

import http.client
import http.server
import json
import sys
import time

import clusterd

ELECTION, COUNTER = "tickets", "tickets/last"
client = clusterd.Client()


def next_ticket(token: int) -> int:
    """The counter keeps the highest fencing token, so a copy that was replaced while paused cannot write to it."""
    entry = client.get(COUNTER)
    last = json.loads(entry.value) if entry else {"ticket": 0, "token": 0}
    if last["token"] > token:
        raise clusterd.Error("another copy is active")
    ticket: int = last["ticket"] + 1
    client.put(COUNTER, json.dumps({"ticket": ticket, "token": token}), if_version=entry.version if entry else 0)
    return ticket


def serve_while_active(address: str, leadership: clusterd.Lock) -> None:
    class Handler(http.server.BaseHTTPRequestHandler):
        timeout = 2

        def do_POST(self) -> None:
            try:
                ticket = next_ticket(leadership.token or 0)
            except clusterd.Error as error:
                return self.send_error(503, explain=str(error))
            body = f"ticket {ticket} from {address}".encode()
            self.send_response(200)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    host, _, port = address.rpartition(":")
    with http.server.HTTPServer((host, int(port)), Handler) as server:
        server.timeout = 0.1
        print("active", flush=True)
        while leadership.held:
            server.handle_request()
    print("standby", flush=True)


def serve(address: str) -> None:
    print("standby", flush=True)
    while True:
        try:
            with client.campaign(ELECTION, address, ttl=5) as leadership:
                serve_while_active(address, leadership)
        except clusterd.UnavailableError as error:
            print(error, file=sys.stderr)


def ask() -> str:
    """A ticket whose response is lost is skipped. None is handed out twice."""
    for _ in range(100):
        if leader := client.leader(ELECTION):
            connection = http.client.HTTPConnection(leader.value, timeout=2)
            try:
                connection.request("POST", "/")
                if (response := connection.getresponse()).status == 200:
                    return response.read().decode()
            except (OSError, http.client.HTTPException) as error:
                print(f"{leader.value}: {error}", file=sys.stderr)
            finally:
                connection.close()
        time.sleep(0.3)
    sys.exit("no copy of the service is active")


if __name__ == "__main__":
    if len(sys.argv) == 3 and sys.argv[1] == "serve":
        serve(sys.argv[2])
    elif sys.argv[1:] == ["ask"]:
        print(ask())
    else:
        sys.exit(__doc__)
