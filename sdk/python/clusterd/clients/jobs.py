"""The client's methods for jobs. A job is given by its id, or by a name, which means the newest job of that name."""

import time
from typing import Any, Iterator, Mapping

from ..definitions import Arguments, target_of
from ..json_text import encode
from ..suspending import Suspending, complete
from ..transport import quote, time_limit, with_query
from ..waits import Wait
from .base import Base, StrPath, as_text, warn_about


class Jobs(Base):
    def run_jobs(
        self, source: str, *, path: str = "main.flow", files: Mapping[str, StrPath] | None = None, plan: bool = False
    ) -> dict[str, Any]:
        """Registers the text of a .flow file like `register`, and runs or updates its jobs.

        Args:
            plan: Only report what would happen.

        Returns:
            The response of POST /v1/jobs, whose `jobs` has an entry for each job.
        """
        route = with_query("/v1/jobs", plan="true" if plan else None)
        return dict(warn_about(self._submit(route, source, path, files)))

    def dispatch_job(
        self, name: str, args: Arguments | None = None, *, key: str = "", version: int | None = None
    ) -> int:
        """Runs a registered batch job with arguments, and returns its id. `key` and `version` are as for `start`."""
        path = with_query(f"/v1/jobs/{quote(name)}/dispatch", key=as_text("key", key), version=version)
        body = encode(target_of(name, "job", [dict(args or {})], None).arguments.data)
        return int(self.transport.write("POST", path, body)["id"])

    def job(self, job: int | str) -> dict[str, Any]:
        """Returns a job's `id`, `name`, `type`, `state`, `error`, times and numbers of tasks."""
        return dict(self.transport.request("GET", f"/v1/jobs/{quote(job)}"))

    def wait_job(self, job: int | str, timeout: float | None = None) -> dict[str, Any]:
        """Waits for a job to finish.

        Returns:
            The same row as `job`. Its `state` tells whether the job completed.

        Raises:
            TimeoutError: It has not finished after `timeout` seconds.
        """
        return complete(self._wait_job(job, timeout))

    def _wait_job(self, job: int | str, timeout: float | None = None) -> Suspending[dict[str, Any]]:
        with time_limit(timeout) as deadline:
            wait = Wait(self.transport, deadline)
            # A name may mean a newer job when a request is repeated, so it waits for the id.
            row = yield from wait.read(f"/v1/jobs/{quote(job)}")
            while row["finished_ms"] is None:
                if time.monotonic() >= deadline:
                    raise TimeoutError(f"job {job} is still {row['state']}")
                row = yield from wait.next("jobs", row, lambda later: later["finished_ms"] is None)
        return row

    def jobs(
        self, *, name: str | None = None, state: str | None = None, type: str | None = None, limit: int | None = None
    ) -> Iterator[dict[str, Any]]:
        """Yields at most `limit` jobs with this `name`, `state` and `type`, newest first, as the rows of `job`."""
        return self._pages("/v1/jobs", limit, name=name, state=state, type=type)

    def scale_job(self, job: int | str, count: int) -> None:
        """Sets the number of a service's tasks to `count`."""
        self.transport.write("POST", f"/v1/jobs/{quote(job)}/scale", encode({"count": count}))

    def stop_job(self, job: int | str) -> None:
        """Asks a job's tasks to stop. `wait_job` waits until they have."""
        self.transport.write("POST", f"/v1/jobs/{quote(job)}/stop")

    def allocations(self, job: int | str) -> Iterator[dict[str, Any]]:
        """Yields each placement of a job's tasks, newest first, with `id`, `task`, `node_name` and `state`."""
        yield from self._pages("/v1/allocations", job=self.job(job)["id"])

    def task_logs(self, allocation: int, *, stderr: bool = False) -> str:
        """Returns the retained standard output, or standard error, of the allocation with this id."""
        path, parts, offset = f"/v1/allocations/{quote(allocation)}/logs", [], 0
        while True:
            part = self.transport.request("GET", with_query(path, stream="stderr" if stderr else None, offset=offset))
            parts.append(part["text"])
            if part["ended"] or not part["text"]:
                return "".join(parts)
            offset = part["next"]
