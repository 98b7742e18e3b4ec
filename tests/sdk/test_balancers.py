"""Workers of both SDKs behind a real load balancer, while one of three nodes is down. balancers.sh runs this."""

import collections
import contextlib
import os
import signal
import socket
import subprocess
import sys
import time
from pathlib import Path

import clusterd
import pytest
from proxy import Proxy
from scenario_cluster import cluster, kill  # noqa: F401
from support import SLOWNESS, until

HERE = Path(__file__).parent
sys.path.append(str(HERE.parent / "http"))
import nginx  # noqa: E402

LONG = bool(os.environ.get("LONG"))
PATIENCE = 60 * SLOWNESS
WORKERS = {"Py": [sys.executable, HERE / "balanced_worker.py"], "Js": ["node", Path("balanced_worker.js").resolve()]}


def caddy_with(site, directory):
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    (directory / "Caddyfile").write_text("{\nadmin off\n}\n" + site.replace(":8080 ", f":{port} "))
    return ["env", f"XDG_DATA_HOME={directory}", f"XDG_CONFIG_HOME={directory}", "caddy", "run"], port


def caddy_defaults(nodes, directory):
    return caddy_with(f"http://127.0.0.1:8080 {{\nbind 127.0.0.1\nreverse_proxy {' '.join(nodes)}\n}}\n", directory)


def caddy_example(nodes, directory):
    site = (HERE.parents[1] / "examples" / "proxy" / "Caddyfile").read_text()
    for number, node in enumerate(nodes, 1):
        site = site.replace(f"127.0.0.{number}:9180", node)
    return caddy_with(site, directory)


def nginx_defaults(nodes, directory, settings=""):
    upstream = f"upstream nodes {{ {' '.join(f'server {node};' for node in nodes)} }}"
    server = nginx.PLAIN.replace("127.0.0.1:9180/;", "nodes/; proxy_set_header Host $http_host;")
    return nginx.prepare(settings + upstream + server, 0, directory / "nginx")


def nginx_timeout(nodes, directory):
    return nginx_defaults(nodes, directory, "proxy_connect_timeout 1s;")


CASES = [(caddy_defaults, "other", "killed")]
if LONG:
    CASES = [(each, victim, "killed") for each in (caddy_defaults, nginx_defaults) for victim in ("other", "Py", "Js")]
    CASES += [(caddy_example, victim, "frozen") for victim in ("other", "Py")]
    CASES += [(balancer, "Py", "unreachable") for balancer in (caddy_example, nginx_timeout)]


@pytest.fixture
def spawn(tmp_path):
    def spawn(name, command, **environment):
        with open(tmp_path / f"{name}.log", "w") as log:
            process = subprocess.Popen(command, cwd=tmp_path, env={**os.environ, **environment}, stderr=log)
        stack.callback(lambda: print(name, Path(log.name).read_text()[-600:]))
        stack.callback(kill, process)
        return process

    with contextlib.ExitStack() as stack:
        yield spawn


@contextlib.contextmanager
def down(nodes, name, how):
    nodes.nodes[name].send_signal(signal.SIGSTOP if how == "frozen" else signal.SIGKILL)
    try:
        with contextlib.ExitStack() as stack:
            if how == "unreachable":  # A port whose backlog is full ignores connections, like a machine that is off.
                nodes.nodes[name].wait()
                address = "127.0.0.1", int(nodes.addresses[name][1].split(":")[1])
                stack.enter_context(socket.create_server(address, backlog=0))
                filler = stack.enter_context(socket.socket())
                filler.setblocking(False)
                filler.connect_ex(address)
            yield
    finally:
        nodes.kill(name)
        nodes.start(name)
        client = clusterd.Client(nodes.addresses[name][1], nodes.line("a", "token"))
        until(lambda: client.transport.serves(client.transport.node))


@pytest.mark.parametrize("balancer, victim, how", CASES)
def test_no_call_fails(cluster, spawn, tmp_path, balancer, victim, how):  # noqa: F811
    """The victim is the node of one worker, or a node that has neither."""
    command, port = balancer([http for _, http in cluster.addresses.values()], tmp_path)
    spawn("balancer", command)
    url, token = f"http://127.0.0.1:{port}", cluster.line("a", "token")
    client = clusterd.Client(url, token, retry_for=PATIENCE)
    until(lambda: client.transport.serves(client.transport.node))
    names = {sdk: f"{sdk}{port}" for sdk in WORKERS}
    workers = {sdk: spawn(sdk, [*WORKERS[sdk], names[sdk]], CLUSTERD_URL=url, CLUSTERD_TOKEN=token) for sdk in WORKERS}

    def node_of(worker):
        listed = client.transport.request("GET", "/v1/workers")["items"]
        return next((each["node"] for each in listed if each["pid"] == worker.pid), None)

    def run_on_both(function, **arguments):
        started = [client.start(name + function, arguments) for name in names.values()]
        return [client.wait(each, PATIENCE) for each in started]

    nodes = {sdk: until(lambda: node_of(worker)) for sdk, worker in workers.items()}
    nodes["other"] = min(set("abc") - set(nodes.values()))
    held = [client.start(f"{name}Hold", {"n": n}) for name in names.values() for n in range(4)]
    until(lambda: len(list(tmp_path.glob("*.[0-3]"))) == 8)

    with down(cluster, nodes[victim], how):
        assert run_on_both("Count", to=15) == [15, 15]
        if LONG and victim == "other":
            size = 5 * clusterd.client.PART_BYTES
            (tmp_path / "large").write_bytes(os.urandom(size))
            assert run_on_both("Upload", path="large") == [size, size]
            if balancer is caddy_defaults:
                assert client.run(names["Js"] + "Block", {"ms": 20000}, timeout=PATIENCE) == "timed-out"
        elif LONG:
            time.sleep(8)  # Calls that no worker has claimed fail meanwhile.
    back_at = time.monotonic()
    while LONG and time.monotonic() < back_at + 11:  # nginx tries a node again after 10 s.
        assert run_on_both("Count", to=3) == [3, 3]
    for name in names.values():
        (tmp_path / f"{name}.end").touch()
    assert [client.wait(each, PATIENCE) for each in held] == [0, 1, 2, 3] * 2
    for worker in workers.values():
        worker.terminate()
        assert worker.wait(PATIENCE) == 0


@pytest.mark.parametrize("sdk", WORKERS)
def test_gateway_errors_that_hide_a_response(cluster, spawn, tmp_path, sdk):  # noqa: F811
    address, token = cluster.addresses["a"][1], cluster.line("a", "token")
    seen, polls = collections.Counter(), []

    def is_first(event):
        seen[event] += 1
        return seen[event] == 1

    def interfere(path, body):
        if path == "/v1/health" and is_first("health"):
            return 503
        if "offset=" in path and is_first("part"):
            clusterd.Client(address, token).transport.request("POST", path, body)
            return 502
        if path.endswith("/poll"):
            polls.append(seen["health"])
            # As if the node had forgotten a result, and its response with `reset` were lost.
            if b'"output"' in body and is_first("result"):
                return b'{"calls": [], "cancel": [], "taken": [], "reset": false}'
            if seen["result"] and is_first("reset"):
                return 503

    size = 2 * clusterd.client.PART_BYTES + 1
    (tmp_path / "large").write_bytes(os.urandom(size))
    with Proxy(interfere, [address], token) as proxy:
        spawn(sdk, [*WORKERS[sdk], sdk], CLUSTERD_URL=f"127.0.0.1:{proxy.server_port}", CLUSTERD_TOKEN=token)
        until(lambda: polls)
        assert polls[0] > 1, "the worker polls without knowing its node"
        assert cluster.client.run(f"{sdk}Upload", {"path": "large"}, timeout=PATIENCE) == size
    assert seen["part"] > 1 and seen["result"] > 1
