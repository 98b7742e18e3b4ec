"""Reads the files in scenarios/, and judges what a scenario did on Docker and on a cluster.

    == NAME             starts a scenario, whose compose.yaml follows
    -- PATH             starts another file
    $ COMMAND           must succeed on both sides
    > COMMAND           must also print the same on both, and not nothing
    ~ COMMAND           is repeated until it succeeds, and must print the same
    ! COMMAND           must fail with the same exit code
    differs KEY: TEXT   the command above has this result on the cluster, and another on Docker. TEXT is its output on
                        one line, or `exit N`. The cluster must have printed the message of KEY in differences.py.

Bash runs each command in the project's directory. `compose` is that of the side, `inside SERVICE CODE` runs shell code
in a container, and `retag IMAGE NAME` moves a tag in the registry. PORT is a free port, and OUT is a directory outside
the project.
"""

from dataclasses import dataclass, field
from pathlib import Path
from typing import Optional

from differences import DIFFERENCES


@dataclass
class Step:
    kind: str
    command: str
    difference: str = ""
    ours: str = ""


@dataclass
class Scenario:
    name: str
    files: dict[str, str]
    steps: list[Step] = field(default_factory=list)


@dataclass
class Result:
    code: int
    out: str = ""
    err: str = ""

    def seen(self, step: Step) -> str:
        return f"exit {self.code}" if self.code != 0 or step.kind in "$!" else self.out


def parse(group: str, text: str) -> list[Scenario]:
    scenarios: list[Scenario] = []
    for line in text.splitlines():
        mark, _, rest = line.partition(" ")
        if mark == "==":
            path = "compose.yaml"
            current = Scenario(f"{group}-{rest}", {path: ""})
            scenarios.append(current)
        elif mark == "--":
            path = rest
            current.files[path] = ""
        elif mark in ("$", ">", "~", "!"):
            current.steps.append(Step(mark, rest))
        elif mark == "differs":
            current.steps[-1].difference, current.steps[-1].ours = rest.split(": ", 1)
        elif line and current.steps:
            raise ValueError(f"{current.name}: this is not a command: {line}")
        elif line:
            current.files[path] += line + "\n"
    return scenarios


def read_all() -> list[Scenario]:
    paths = sorted(Path(__file__).parent.glob("scenarios/*.txt"))
    return [scenario for path in paths for scenario in parse(path.stem, path.read_text())]


def judge(step: Step, docker: Result, cluster: Result, said: str) -> Optional[str]:
    """Returns what is wrong. `said` is all that the cluster's commands have printed so far."""
    if (docker.code != 0) != (step.kind == "!") or (step.kind == ">" and not docker.out.strip()):
        return "the scenario is wrong about Docker"
    alike = docker.seen(step) == cluster.seen(step)
    if not step.difference:
        return None if alike else "the results differ"
    if alike:
        return f"the difference `{step.difference}` is gone"
    if " ".join(cluster.seen(step).split()) != step.ours:
        return f"the cluster should give: {step.ours}"
    message = DIFFERENCES[step.difference].message
    return None if message in said else f"the cluster did not say: {message}"
