"""What all subjects of the comparison share: a generated case, and the side that runs it."""

import dataclasses
import json
import os
import pathlib
import random
import subprocess

TIMEOUT = 60 * int(os.environ.get("CLUSTERD_TEST_SLOWNESS", "1"))


class Dice(random.Random):
    def pick(self, *choices):
        return self.choice(choices)

    def chance(self, percent):
        return self.randrange(100) < percent

    def some(self, make, least, most):
        return [make() for _ in range(self.randint(least, most))]

    def joined(self, pieces, least, most):
        return "".join(self.some(lambda: self.choice(pieces), least, most))


@dataclasses.dataclass
class Case:
    """One input. It takes several routes through the product, and each has an outcome of its own."""

    name: str  # It is also the name of the case's workflow.
    files: dict = dataclasses.field(default_factory=dict)  # Each path has its text or bytes.
    commands: dict = dataclasses.field(default_factory=dict)  # Each route has the arguments of clusterctl.
    facts: set = dataclasses.field(default_factory=set)  # The generator notes here what corrections.py asks about.


@dataclasses.dataclass
class Side:
    """A node, and a directory with the clusterctl and the SDKs of the same build.

    An outcome is {"result": TEXT} or {"refused": MESSAGE}.
    """

    data: pathlib.Path
    directory: pathlib.Path

    def write(self, case):
        for path, content in case.files.items():
            file = self.directory / case.name / path
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_bytes(content if isinstance(content, bytes) else content.encode())

    def run(self, command, directory, timeout):
        environment = {**os.environ, "CLUSTERD_DATA_DIR": str(self.data), "PYTHONHASHSEED": "0"}
        return subprocess.run(command, cwd=directory, env=environment, stdin=subprocess.DEVNULL, capture_output=True,
                              timeout=timeout, errors="backslashreplace", encoding="utf-8")

    def run_commands(self, case):
        outcomes = {}
        for route, arguments in case.commands.items():
            command = [self.directory / "clusterctl", "--data-dir", self.data, *arguments]
            done = self.run(command, self.directory / case.name, TIMEOUT)
            if done.returncode < 0:
                raise RuntimeError(f"signal {-done.returncode} has ended {command} in {case}")
            outcomes[route] = {"refused": done.stderr} if done.returncode else {"result": done.stdout}
        return outcomes

    def run_program(self, command, cases):
        """The program gets the names of the cases, and writes the outcomes of each to its directory."""
        done = self.run([*command, *(case.name for case in cases)], self.directory, TIMEOUT * len(cases))
        if done.returncode:
            raise RuntimeError(f"{command} has failed in {self.directory}:\n{done.stderr[-3000:]}")
        return [json.loads((self.directory / case.name / "outcomes.json").read_text()) for case in cases]
