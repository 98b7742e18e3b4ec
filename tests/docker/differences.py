"""The intended differences from Docker. A scenario shows each, and any other difference fails the comparison.

Run this file to write docs/reference/docker-differences.md.
"""

from pathlib import Path
from typing import NamedTuple

PAGE = Path(__file__).resolve().parents[2] / "docs/reference/docker-differences.md"


class Difference(NamedTuple):
    here: str
    reason: str
    message: str = ""  # a part of what the command prints


COMMANDS = {
    "unsupported": Difference(
        "Some commands and options, such as `pause`, exit with 2 and name an alternative.",
        "They have no counterpart in a cluster.", "is not supported"),
    "usage": Difference(
        "`up` exits with 2, not 1, for an unknown service.",
        "That is clusterctl's code for a wrong argument.", "has no service"),
    "rollback": Difference(
        "If an updated service crashes, `up` fails and the old version returns.",
        "A bad release should not end the service.", "the update has failed"),
    "root": Difference(
        "`restart` and `start` begin with the image's files.",
        "Each start is a new task, which may be on another node.", "files outside volumes"),
    "edited-files": Difference(
        "An edited file reaches a service with `up`, not with `restart`.",
        "The nodes have a copy, which belongs to a version.", "gets that only with"),
    "copies": Difference(
        "What a service writes to `./data` stays in the cluster.",
        "The client may be another machine.", "nothing is copied back"),
    "local-image": Difference(
        "An `image` comes from its registry, even if your Docker has another one of that name.",
        "The nodes pull it themselves.", "Docker on this machine has another image"),
    "one-offs": Difference(
        "`down` also stops the tasks of `run -d`.", "They would keep the project's volumes in use.",
        "stopping this task of `compose run` too"),
    "removed": Difference(
        "`ps -a` does not list a task of `run` that has ended.", "It has no files to keep.", "as with --rm"),
    "pull": Difference(
        "`pull` follows a tag even with `pull_policy: missing`.", "Nothing else would update such a service.",
        "despite its pull_policy"),
    "detached-input": Difference(
        "The input of `run -d` is closed.", "No client can attach later.", "the input of a detached command is closed"),
    "exec-background": Difference(
        "What `exec` leaves in the background is killed after 2 s.",
        "Process 1 would inherit it, which can crash PostgreSQL.", "background processes were ended"),
    "exec-client": Difference(
        "The command of an interrupted `exec` is killed, instead of running on.",
        "Nothing could read its output or stop it."),
    "exec-code": Difference(
        "`exec` exits with 127, not 126, if the program cannot start.",
        "It has the exit codes of `allocation exec`.", "could not be executed"),
}

KEYS = {
    "refused-keys": Difference(
        "[Some keys](compose.md#keys), such as `network_mode: service:db`, are refused.",
        "Tasks are isolated, and placed independently.", "was refused, and nothing has changed"),
    "tty": Difference("`tty` has no effect.", "No client attaches to a service.", "has no input or terminal"),
    "unset": Difference(
        "A variable without a value does not remove that of the image.",
        "A job can only set variables.", "it has no value, so the image's stays"),
    "modes": Difference(
        "A config does not get its exact `mode`.",
        "An upload records only whether a file is executable.", "every user of the task can read the file"),
    "external-network": Difference(
        "A missing `external` network is created.", "A network exists while a job names it.",
        "no other job is in the external network"),
    "port-range": Difference(
        "Replicas cannot share a range of published ports.", "Only its first port is used, once on each node.",
        "needs a node of its own for the port"),
    "host-gateway": Difference(
        "`host-gateway` adds no name.", "The host would depend on where the task runs.", "will not resolve"),
}

CONTAINERS = {
    "privileges": Difference(
        "Root lacks `NET_RAW`, `MKNOD`, `AUDIT_WRITE` and `SETFCAP` without `cap_add`, and set-user-ID has no effect.",
        "They reach the node's network and devices."),
    "hosts": Difference(
        "`/etc/hosts` is read-only; use `extra_hosts`.", "The node maintains it.", "Read-only file system"),
    "replica-names": Difference(
        "Replicas are `web-0` and `web-1` in the network, not `shop-web-1` and `shop-web-2`.",
        "The tasks of every job count from 0."),
    "volume-owner": Difference(
        "A new volume belongs to the service's user, not to root.", "The service could not write to it otherwise."),
    "exec-variables": Difference(
        "`exec` also has the variables that the entry point has set.", "It runs in the task's current environment."),
    "init": Difference("With `init`, process 1 is called `clusterd-init`.", "It is another program."),
}

SECTIONS = {"Commands": COMMANDS, "Keys": KEYS, "In a container": CONTAINERS}
DIFFERENCES = {key: row for section in SECTIONS.values() for key, row in section.items()}

INTRODUCTION = """# Differences from Docker

<!-- Generated by tests/docker/differences.py. -->

`tools/check docker` runs the same Compose files and commands on Docker's engine and on a cluster of one node. It
compares exit codes, the output that scripts read, and what containers see, and allows only the differences below.
The guides cover [the other keys](../guides/compose.md), and
[mounts and limits](images.md#differences-from-docker).
"""


def page() -> str:
    text = INTRODUCTION
    for title, section in SECTIONS.items():
        text += f"\n## {title}\n\n| Here | Reason | The message contains |\n|---|---|---|\n"
        for row in section.values():
            text += f"| {row.here} | {row.reason} | {f'`{row.message}`' if row.message else 'No message'} |\n"
    return text


if __name__ == "__main__":
    PAGE.write_text(page())
