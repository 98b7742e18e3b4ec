"""The management command `clusterd`, which does for a Django project what `Worker` does for one program."""

from __future__ import annotations

from typing import Any

from django.core.exceptions import ImproperlyConfigured
from django.core.management.base import BaseCommand, CommandError

from ....errors import Error
from ...project import get_worker


class Command(BaseCommand):
    help = "Serves, lists or registers the tasks and workflows of all apps, or checks them against unfinished ones."

    def add_arguments(self, parser: Any) -> None:
        parser.add_argument("action", choices=["worker", "list", "register", "check"])
        parser.add_argument("--queue", action="append", default=[], help="only the tasks of this queue; repeatable")

    def handle(self, action: str, queue: list[str], **_: Any) -> None:
        try:
            worker = get_worker(queue)
            if action == "worker":
                worker.run()
            elif action == "list":
                for name, definition in sorted(worker.definitions.items()):
                    self.stdout.write(f"{definition.kind} {name}")
            elif action == "register":
                for row in worker.register():
                    self.stdout.write("{kind} {name}@{version}".format(**row) + " (unchanged)" * (not row["is_new"]))
            elif mismatches := worker.check():
                raise CommandError("\n".join(f"{each.workflow} {each.instance}: {each.message}" for each in mismatches))
            else:
                self.stdout.write("every unfinished instance can continue with this code")
        except (Error, ImproperlyConfigured) as error:
            raise CommandError(error, returncode=2) from error
