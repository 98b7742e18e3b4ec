"""Hands calls to the drivers, which are the programs in drivers/ that make them and time them.

A driver keeps its connections open between calls. A request is a list of words, which are separated by the byte 0x1f
and end with a NUL. The reply is a line `FAILED SECONDS CPU MEMORY SIZE`, followed by SIZE bytes of output. CPU and
MEMORY are those of a program that the driver has run, or else 0.
"""

import ast
import base64
import json
import os
import select
import shlex
import subprocess
import sys
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

from .processes import TIMEOUT_SECONDS, Failure, Meter, start, stop
from .row import Caller
from .site import DRIVERS, ROOT, Site

DRIVER_OF = {"clusterctl": "native", "slurm": "native", "c": "native", "http": "python", "python": "python",
             "async": "python", "typescript": "typescript", "web": "web"}


@dataclass(frozen=True)
class Reply:
    seconds: float
    cpu: float
    memory: int
    output: str


class Clients:
    """The clients of one site that call as one kind of caller."""

    def __init__(self, stack: ExitStack, site: Site, caller: Caller) -> None:
        self.stack = stack
        self.site = site
        self.drivers: dict[str, subprocess.Popen[bytes]] = {}
        self.environment = dict(site.environment)
        self.python: str | Path = sys.executable
        if caller == "scoped":
            scope = "--role app --workflows Echo,Await --keys many/"
            token = site.shell(f"clusterctl token create scoped {scope}")
            # The node's Unix socket would give all rights.
            self.environment |= {"CLUSTERD_TOKEN": token, "BENCH_TOKEN": token,
                                 "CLUSTERD_ADDRESS": site.shell("head -n 1 data/endpoint")}
        if caller == "encrypted":
            self.environment["BENCH_KEY"] = base64.b64encode(site.random.randbytes(32)).decode()
            self.python = ROOT / "build/python/bin/python3"  # It has the package cryptography.

    def connect(self, interface: str) -> None:
        """Starts the drivers that the interface and its baselines need, and waits until they answer."""
        for name in {"native", DRIVER_OF[interface]} - self.drivers.keys():
            self.drivers[name] = start(self.stack, self.command(name), self.site.directory, self.environment,
                                       stdin=subprocess.PIPE, stdout=subprocess.PIPE)
            self.ask(name, ["sqlite", "SELECT 1", "1"])
            if "BENCH_KEY" in self.environment and name != "native":
                worker = DRIVERS / ("encrypted.py" if name == "python" else "encrypted.mjs")
                command = [self.command(name)[0], worker]
                self.site.shell(shlex.join(["env", f"BENCH_KEY={self.environment['BENCH_KEY']}", *map(str, command),
                                            "register"]))
                start(self.stack, command, self.site.directory, self.environment)

    def call(self, interface: str, text: str, directory: str) -> Reply:
        """Makes the call that a row's text describes."""
        match interface:
            case "clusterctl":
                words = ["run", *(["env", "-C", directory] if directory else []), "clusterctl", *shlex.split(text)]
            case "slurm":
                words = ["run", *shlex.split(text)]
            case "c":
                words = shlex.split(text)
            case "http":
                words = ["http", *text.split(" ", 2)]
            case "python" | "typescript":
                words = ["sdk", sdk_call(text)]
            case "async":
                words = ["async", sdk_call(text)]
            case _:
                words = ["page", *text.split(" > ")]
        return self.ask(DRIVER_OF[interface], words)

    def sqlite(self, interface: str, statements: str, times: int) -> Reply:
        """Runs statements in the baseline's database, with the kind of client that the interface has."""
        if interface not in ("clusterctl", "slurm"):
            return self.ask(DRIVER_OF[interface], ["sqlite", statements, str(times)])
        (self.site.directory / "baseline.sql").write_text(f"{statements};\n" * times)
        return self.ask("native", ["run", "sqlite3", "-bail", "baseline.db", "<baseline.sql"])

    def tool(self, command: str) -> Reply:
        return self.ask("native", ["run", "sh", "-ec", command])

    def ask(self, name: str, words: list[str]) -> Reply:
        driver = self.drivers[name]
        assert driver.stdin and driver.stdout
        meter = Meter(driver.pid)
        driver.stdin.write("\x1f".join(words).encode() + b"\0")
        driver.stdin.flush()
        answered = select.select([driver.stdout], [], [], TIMEOUT_SECONDS)[0]
        if not answered or not (header := driver.stdout.readline()):
            self.close(name)
            raise Failure(f"the driver {name} gave no reply")
        failed, seconds, cpu, memory, size = header.split()
        output = driver.stdout.read(int(size)).decode(errors="replace")
        if int(failed):
            raise Failure(output[-600:].strip())
        return Reply(float(seconds), float(cpu) or meter.cpu(), int(memory) or meter.memory(), output)

    def close(self, name: str) -> None:
        if driver := self.drivers.pop(name, None):
            stop(driver)

    def command(self, name: str) -> list[str | Path]:
        match name:
            case "native":
                return [self.site.programs.native]
            case "python":
                return [self.python, DRIVERS / "python.py"]
            case _:
                return ["node", os.fspath(DRIVERS / f"{name}.mjs")]


def sdk_call(text: str) -> str:
    """Turns `method(1, name=2)` into the JSON `["method", [1], {"name": 2}]`."""
    call = ast.parse(text, mode="eval").body
    assert isinstance(call, ast.Call)
    options = {keyword.arg: ast.literal_eval(keyword.value) for keyword in call.keywords}
    return json.dumps([ast.unparse(call.func), [ast.literal_eval(argument) for argument in call.args], options])
