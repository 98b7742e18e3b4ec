"""Successors of retiring workers, and what an old build may start. Each task of these jobs only writes its token to a
file, and the test speaks the worker's protocol with that token."""

import unittest
import uuid
from typing import Any

from harness import Node, NodeTest, until


class Task:
    def __init__(self, node: Node, token: str, names: list[str]) -> None:
        self.node, self.names, self.headers = node, names, {"Authorization": f"Bearer {token}"}
        self.id = uuid.uuid4().hex
        node.ok("POST", "/v1/declarations", {"tasks": [{"name": name} for name in names]}, self.headers)

    def request(self, method: str, path: str, body: Any = None) -> Any:
        return self.node.request(method, path, body, self.headers)

    def poll(self, **members: Any) -> list[int]:
        """Returns the instances of the new calls."""
        offer = {"worker": self.id, "processes": self.names, "concurrency": 100, "wait": "100ms", **members}
        response = self.node.ok("POST", "/v1/workers/poll", offer, self.headers)
        return [call["instance"] for call in response["calls"]]


class TaskTokens(NodeTest):
    node: Node

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.node = cls.start("a")
        cls.node.await_ready()

    def next_task(self, names: list[str]) -> Task:
        path = self.root / "token"
        until(lambda: path.exists() and path.read_text().endswith("\n"))
        token = path.read_text().strip()
        path.unlink()
        return Task(self.node, token, names)

    def deploy(self, job: str, names: list[str], settings: str = "", beside: Task | None = None) -> Task:
        """The task `beside` keeps polling meanwhile."""
        flow = self.root / "job.flow"
        flow.write_text(
            f"job {job} {{ type = worker  update = {{min_healthy: 0s}}  {settings}\n"
            f'  exec = ["sh", "-c", "printenv CLUSTERD_TOKEN >{self.root}/token; exec sleep 200", "{names}"] }}'
        )
        self.assertEqual(self.node.ctl("job", "run", str(flow)).returncode, 0)
        self.addCleanup(self.node.ctl, "job", "stop", job)
        task = self.next_task(names)

        def is_current() -> bool:
            for one in filter(None, (task, beside)):
                one.poll()
            return bool(self.node.get(f"/v1/jobs/{job}/rollout")["state"] == "completed")

        until(is_current)
        return task

    def gets_a_call(self, task: Task) -> None:
        instance = self.node.post(f"/v1/workflows/{task.names[0]}/start")["id"]
        until(lambda: instance in task.poll())

    def test_a_build_is_warned_of_a_new_limit_by(self) -> None:
        def declaration(limit_by: str) -> Any:
            settings = {"rate": "1/s", "limit_by": limit_by}
            return {"steps": [{"name": "Mail", "parameters": [{"name": "to"}, {"name": "by"}], "settings": settings}]}

        self.node.post("/v1/declarations", declaration("to"))
        self.node.post("/v1/jobs", "job mails { type = worker\n"
                       f'  exec = ["sh", "-c", "printenv CLUSTERD_TOKEN >{self.root}/token; exec sleep 200"] }}')
        self.addCleanup(self.node.ctl, "job", "stop", "mails")
        task = self.next_task(["Mail"])
        self.assertIn("counted afresh", str(task.request("POST", "/v1/declarations", declaration("by")).json))

    def test_a_retiring_worker_serves_until_its_successor_does(self) -> None:
        old = self.deploy("retires", ["Work"], "count = {min: 1, max: 4}")
        old.poll(retiring=True)
        new = self.next_task(["Work"])
        self.gets_a_call(old)
        healthy = "SELECT healthy FROM worker_build WHERE job = 'retires'"
        until(lambda: new.poll() + old.poll() == [] and self.node.sql(healthy) == [[2]])
        for _ in range(5):
            self.gets_a_call(new)
            self.assertEqual(old.poll(), [])
        self.assertEqual(self.node.get("/v1/jobs/retires/builds")["items"][0]["tasks"], 2)

    def test_an_old_build_starts_a_name_that_has_moved_but_reaches_no_instance(self) -> None:
        old = self.deploy("site", ["Charge", "Mail"])
        self.gets_a_call(old)  # The call keeps this task running.
        current = self.deploy("site", ["Charge"], beside=old)
        self.deploy("mail", ["Mail", "Digest"], 'workflows = ["*"]', beside=old)
        start = "/v1/workflows/Mail/start"
        theirs = self.node.post(start + "?key=theirs&delay=1h")["id"]
        started = old.request("POST", start + "?key=new").json["id"]
        for instance in (started, theirs, "key:theirs"):
            self.assertEqual(old.request("GET", f"/v1/instances/{instance}").status, 404)
        for query in ("key=theirs", "key=theirs&reuse_key=true", "key=theirs&debounce=1s", "wait=1s"):
            self.assertEqual(old.request("POST", f"{start}?{query}").status, 403, query)
        self.assertEqual(old.request("POST", "/v1/workflows/Digest/start").status, 403)
        self.assertEqual(current.request("POST", start).status, 403)


if __name__ == "__main__":
    unittest.main()
