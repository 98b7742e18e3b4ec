"""The leader refuses any registration that leaves a written volume behind, or that takes a route."""

import json
import unittest

from harness import Node, NodeTest, leader_of, until

QUICK = "type = service  cpu = 0.01  update = {min_healthy: 0s, drain: 0s}"


class LeftVolumes(NodeTest):
    nodes: list[Node]
    holder: Node

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.nodes = cls.start_three()
        leader = leader_of(cls.nodes)
        cls.holder = next(node for node in cls.nodes if node is not leader)  # The leader must ask another node.

    def job(self, name: str, volumes: str, writes: bool = True, node: Node | None = None) -> str:
        script = ("touch data/rows; " if writes else "") + f"touch {self.root}/{name}.ready; exec sleep 300"
        return (f'job {name} {{ {QUICK}  exec = ["sh", "-c", "{script}"]  nodes = ["{(node or self.holder).name}"]'
                f"  {'volumes = {' + volumes + '}' if volumes else ''} }}\n")

    def ctl(self, *words: str, text: str = "", code: int = 0) -> str:
        (self.root / "all.flow").write_text(text)
        done = self.holder.ctl(*words, *([str(self.root / "all.flow")] if text else []))
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout if "json" in words else done.stdout + done.stderr

    def await_task(self, name: str) -> None:
        until((self.root / f"{name}.ready").exists)
        until(lambda: self.holder.sql("SELECT 1 FROM allocation JOIN job ON job.id = allocation.job"
                                      f" WHERE name GLOB '*{name}' AND allocation.state = 'running'"))

    def versions(self, name: str) -> int:
        return len(self.holder.sql(f"SELECT 1 FROM process WHERE name = '{name}'"))

    def test_every_way_to_register_needs_consent(self) -> None:
        self.ctl("job", "run", text=self.job("db", 'old: "data"'))
        self.await_task("db")
        renamed = self.job("db", 'new: "data"')
        for command in ("job", "run"), ("process", "register"), ("apply", "-p", "p", "--adopt"):
            self.assertIn("add --abandon-volume old", self.ctl(*command, text=renamed, code=1))
        for path in "/v1/jobs", "/v1/definitions", "/v1/jobs?abandon_volumes=other":
            response = self.holder.request("POST", path, self.job("db", ""))
            self.assertEqual(response.status, 409, response.body)
            self.assertIn(b"volume export db old", response.body)
        self.ctl("job", "check", text=renamed)
        self.assertEqual(self.versions("db"), 1)

        self.ctl("process", "register", "--abandon-volume", "old", text=renamed)
        self.holder.post("/v1/definitions?abandon_volumes=new", self.job("db", ""))
        self.ctl("job", "run", text=renamed, code=1)  # The running version still has the volume.
        self.holder.post("/v1/jobs?abandon_volumes=other,old", renamed)
        self.assertIn("old has no effect", self.ctl("job", "run", "--abandon-volume", "old", text=renamed))

    def test_a_renamed_job(self) -> None:
        for node, prefix in (self.holder, ()), (leader_of(self.nodes), ("--namespace", "team")):
            old, new = f"orders_{node.name}", f"renamed_{node.name}"
            apply = (*prefix, "apply", "-p", "shop", "--prune")
            self.ctl(*apply, text=self.job(old, 'data: "data", spare: "spare"', node=node))
            self.await_task(old)
            renamed = self.job(new, 'data: "data"', node=node)
            refusal = self.ctl(*apply, text=renamed, code=1)
            self.assertIn("add --abandon-volume data", refusal)
            self.assertNotIn("spare", refusal)
            plan = json.loads(self.ctl(*apply, "--dry-run", "-o", "json", text=renamed, code=2))["plan"]
            self.assertEqual(len(plan["refusals"]), 1)
            self.assertNotIn("warning: --abandon", self.ctl(*apply, "--abandon-volume", "data", text=renamed))
            self.await_task(new)
            self.ctl(*prefix, "project", "remove", "shop")

    def test_stops_scaling_and_empty_volumes_need_none(self) -> None:
        self.ctl("job", "run", text=self.job("idle", 'old: "data"', writes=False))
        self.await_task("idle")
        self.ctl("job", "run", text=self.job("idle", 'new: "data"', writes=False))
        self.ctl("job", "run", text=self.job("busy", 'old: "data"'))
        self.await_task("busy")
        self.ctl("job", "scale", "busy", "0")
        self.ctl("job", "stop", "busy", "--wait")
        self.ctl("job", "run", text=self.job("busy", 'new: "data"'), code=1)

    def test_only_the_last_mount_of_a_shared_volume_counts(self) -> None:
        def job(name: str, mounts: bool) -> str:
            mount = 'mounts = {"/common": {volume: "common", shared: true}}' if mounts else ""
            return f'job {name} {{ exec = ["sh", "-c", "echo 1 >/common/rows"]  cpu = 0.01  {mount} }}\n'

        self.ctl("process", "register", text=job("first", True) + job("second", True))
        self.ctl("job", "dispatch", "first", "--wait")
        self.ctl("process", "register", text=job("first", False) + job("second", False), code=1)
        self.ctl("process", "register", text=job("first", False))
        self.assertIn("all-jobs common", self.ctl("process", "register", text=job("second", False), code=1))

    def test_a_project_over_http(self) -> None:
        def service(name: str, volume: str) -> str:
            setting = f'project = {{name: "web", service: "{name}"}}  cpu'
            return self.job(f"web_{name}", f'{volume}: "data"').replace("cpu", setting)

        self.holder.post("/v1/projects/web/up", service("a", "old"))
        self.await_task("web_a")
        for query, text in ("", service("a", "new")), ("?remove_orphans=true", service("b", "old")):
            self.assertEqual(self.holder.request("POST", "/v1/projects/web/up" + query, text).status, 409)
        self.holder.post("/v1/projects/web/down")
        self.assertEqual(self.holder.request("POST", "/v1/projects/web/up" + query, text).status, 409)
        self.holder.post("/v1/projects/web/up?abandon_volumes=old", service("a", "new"))

    def test_a_plan_names_no_job_of_another_namespace(self) -> None:
        def job(name: str) -> str:
            return f'job {name} {{ {QUICK}  exec = ["sleep", "300"]  ports = {{http: 39871}} }}'

        self.ctl("job", "run", text=job("payroll"))
        plan = self.ctl("--namespace", "other", "apply", "-p", "p", "--dry-run", text=job("guest"), code=1)
        self.assertIn("job of another namespace has it too", plan)

    def test_a_taken_route(self) -> None:
        def job(name: str, path: str) -> str:
            return (f'job {name} {{ {QUICK}  exec = ["sleep", "300"]  ports = ["http"]'
                    f'  route = {{host: "a.test", path: "{path}", port: "http"}} }}\n')

        self.ctl("job", "run", text=job("one", "/x"))
        self.assertIn("is also that of job one", self.ctl("job", "run", text=job("two", "//X"), code=1))
        self.assertEqual(self.holder.request("POST", "/v1/jobs", job("two", "/y") + job("three", "/y")).status, 409)
        self.assertEqual(self.versions("two"), 0)
        self.ctl("job", "run", text=job("one", "/y") + job("two", "/x"))  # One command can hand a route over.


if __name__ == "__main__":
    unittest.main()
