"""The management command `clusterd`, which does for a Django project what `Worker` does for one program."""

import fnmatch
from typing import Any

from django.core.exceptions import ImproperlyConfigured
from django.core.management.base import BaseCommand, CommandError

from ....errors import Error
from ....worker import Worker
from ...project import get_worker, unknown_names


def _check(worker: Worker, ignored: list[str], strict: bool) -> list[str]:
    return [f"{each.workflow} {each.instance}: {each.message}" for each in worker.check(strict=strict)] + [
        f"{name} has unfinished instances ({count}), but this project has no such task or workflow; give a renamed one "
        f"its old `name`, or pass --ignore {name} if an old build or another application serves it"
        for name, count in sorted(unknown_names(worker._connect()).items())
        if not any(fnmatch.fnmatchcase(name, pattern) for pattern in ignored)
    ]


class Command(BaseCommand):
    help = "Serves, lists or registers the tasks and workflows of all apps, or checks them against unfinished ones."

    def add_arguments(self, parser: Any) -> None:
        parser.add_argument("action", choices=["worker", "list", "register", "check"])
        parser.add_argument("--queue", action="append", default=[], help="only the tasks of this queue; repeatable")
        parser.add_argument("--processes", type=int, metavar="N", help="for worker: run tasks in N child processes")
        parser.add_argument(
            "--ignore", action="append", default=[], metavar="PATTERN",
            help="for check: names that this project does not have to serve, such as 'Billing*'; repeatable",
        )
        parser.add_argument(
            "--no-strict", dest="strict", action="store_false",
            help="for check: only warn if a field may have been renamed in a value that no worker has read",
        )

    def handle(
        self, action: str, queue: list[str], ignore: list[str], processes: int | None = None, strict: bool = True,
        **_: Any,
    ) -> None:
        if not strict and action != "check":
            raise CommandError("--no-strict needs the action check", returncode=2)
        if processes is not None and (processes < 1 or action != "worker"):
            raise CommandError("--processes needs the action worker, and a number of at least 1", returncode=2)
        if ignore and action != "check":
            self.stderr.write(f"warning: --ignore has no effect on {action}")
        try:
            worker = get_worker(queue, processes)
            if action == "worker":
                worker.run()
            elif action == "list":
                for name, definition in sorted(worker.definitions.items()):
                    self.stdout.write(f"{definition.kind} {name}")
            elif action == "register":
                for row in worker.register():
                    kind, unchanged = worker.definitions[row["name"]].kind, " (unchanged)" * (not row["is_new"])
                    self.stdout.write(f"{kind} {row['name']}@{row['version']}{unchanged}")
            elif findings := _check(worker, ignore, strict):
                raise CommandError("\n".join(findings))
            else:
                self.stdout.write("every unfinished instance can continue with this code")
        except (Error, ImproperlyConfigured) as error:
            raise CommandError(error, returncode=2) from error
