"""Discovery for proxies and Prometheus, and the ways to see a service: its usage, metrics and merged output."""

import os
import subprocess
import unittest
from typing import Any

from harness import Node, NodeTest, leader_of, until

WEB = """
job web {
  type = service  count = 2  ports = ["admin", "http"]  volumes = {data: "data"}
  exec = ["sh", "-c", "echo one; printf 'two '; sleep 0.3; echo $CLUSTERD_ATTEMPT; exec sleep 300"]
  update = {min_healthy: 100ms, drain: 0s}
  route = {host: "%s", path: "/shop", port: "http"}
  metrics = {port: "admin"}
}
"""


class Services(NodeTest):
    nodes: list[Node]

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.nodes = cls.start_three()

    def command(self, *words: str) -> list[str]:
        return [os.environ["CLUSTERCTL"], "--data-dir", str(self.nodes[0].directory), *words]

    def ctl(self, *words: str, text: str = "") -> str:
        result = subprocess.run(self.command(*words), input=text, capture_output=True, text=True, check=False)
        return result.stdout + result.stderr

    def run_job(self, source: str) -> str:
        (self.root / "job.flow").write_text(source)
        return self.ctl("job", "run", str(self.root / "job.flow"))

    def get(self, path: str) -> Any:
        response = self.nodes[1].request("GET", path)
        self.assertEqual(response.status, 200, response.body)
        return response.json

    def metrics(self) -> str:
        return leader_of(self.nodes).request("GET", "/metrics").body.decode()

    def start_web(self) -> None:
        until(lambda: "web@" in self.run_job(WEB % "shop.example.com"))
        self.addCleanup(self.ctl, "job", "wait", "web")
        self.addCleanup(self.ctl, "job", "stop", "web")
        until(lambda: len(self.get("/v1/discovery/prometheus")) == 2)

    def test_a_duplicate_route_is_refused_and_the_end_of_the_serving_task_warns(self) -> None:
        def service(name: str, route: str) -> str:
            return self.run_job(f'job {name} {{ type = service  count = 2  exec = ["sleep", "300"]  ports = ["http"] '
                                f'serves = {{exec: ["sh", "-c", "[ $CLUSTERD_TASK = 1 ]"], interval: 100ms}} '
                                f'route = [{{host: "{name}.test", port: "http"}}, {{{route}, port: "http"}}] }}')

        for name in "older", "newer":
            self.addCleanup(self.ctl, "job", "stop", name, "--wait")
        until(lambda: "older@" in service("older", 'host: "a.test", path: "/x"'))
        refusal = service("newer", 'host: "A.test", path: "//X"')
        self.assertIn("a.test/x of job newer is also that of job older", refusal)
        self.assertNotIn("warning", service("newer", 'host: "a.test", path: "/y"'))
        self.assertIn("a.test/y of job older is also that of job newer", service("older", 'host: "a.test", path: "/y"'))

        until(lambda: self.nodes[0].sql("SELECT 1 FROM allocation JOIN job ON job.id = allocation.job"
                                        " WHERE name = 'older' AND serving"))
        self.assertEqual(self.nodes[1].post("/v1/jobs/older/scale", {"count": 2}), {})
        self.assertIn("this stops task 1", self.nodes[1].post("/v1/jobs/older/scale", {"count": 1})["warning"])

    def test_discovery(self) -> None:
        self.assertEqual((self.get("/v1/discovery/traefik"), self.get("/v1/discovery/prometheus")), ({}, []))
        self.start_web()
        endpoints = self.get("/v1/endpoints/web")["items"]
        urls = sorted(f"http://127.0.0.1:{e['port']}" for e in endpoints if e["port_name"] == "http")
        self.assertEqual(self.get("/v1/discovery/traefik"), {"http": {
            "routers": {"web": {"rule": "Host(`shop.example.com`) && PathPrefix(`/shop`)", "service": "web"}},
            "services": {"web": {"loadBalancer": {"servers": [{"url": url} for url in urls]}}},
        }})
        self.assertCountEqual(self.get("/v1/discovery/prometheus"), [
            {"targets": [f"127.0.0.1:{e['port']}"],
             "labels": {"__metrics_path__": "/metrics", "job": "web", "task": str(e["task"]), "node": e["node"]}}
            for e in endpoints if e["port_name"] == "admin"
        ])
        self.run_job(WEB % "new.example.com")
        until(lambda: [r["rule"][:9] for r in self.get("/v1/discovery/traefik")["http"]["routers"].values()]
              == ["Host(`new"])
        self.assertCountEqual([e["allocation"] for e in self.get("/v1/endpoints/web")["items"]],
                              [e["allocation"] for e in endpoints], "a new route restarts nothing")
        one = '{host: "%s", path: "/shop", port: "http"}'
        several = WEB.replace(one, '[{host: "a", port: "http"}, {host: "*.a", port: "http"},'
                              ' {host: "c", port: "admin"}, %s]')
        self.run_job(several % '{host: "b", redirect: "https://a"}')
        until(lambda: {name: r["rule"] for name, r in self.get("/v1/discovery/traefik")["http"]["routers"].items()}
              == {"web": "Host(`a`)", "web-3": "Host(`c`)"})
        self.run_job(several % '{host: "a", path: "/admin", port: "http", auth: "logins"}')
        until(lambda: self.get("/v1/discovery/traefik") == {})
        for route, reason in [('{host: "A", port: "admin"}', "the same host and path"),
                              ('{host: "b", port: "http", timeout: 7s}', "takes 1s, 2s"),
                              ('{host: "b", port: "http", max_body: 10}', "from 1KiB"),
                              ('{host: "b", port: "http", auth: "ingress:authority"}', "the name of a secret"),
                              ('{host: "b", port: "http", request_headers: {Host: "c"}}', "cannot set this header"),
                              ('{host: "b", port: "http", response_headers: {A: "\\n"}}', "printable"),
                              ('{host: "b", redirect: "https://a", auth: "logins"}', "only a host and a path"),
                              ('{host: "b", redirect: "a"}', "takes a URL"),
                              ('{host: "b.*", port: "http"}', "takes a host name"),
                              ('{host: "b", port: "http", redirect: "https://a"}', "not both")]:
            self.assertIn(reason, self.run_job(several % route))
        self.assertIn("takes a host name", self.run_job(WEB % "a`) || Host(`b"))
        self.assertIn("has no port `http`", self.run_job((WEB % "a").replace(', "http"]', "]")))

    def test_usage(self) -> None:
        self.start_web()
        self.run_job('job hog { exec = ["python3", "-c", "x = b\'x\' * 50_000_000\\nwhile True: pass"] }')
        self.addCleanup(self.ctl, "job", "stop", "hog")
        until(lambda: any((task["memory"] or 0) > 50e6 and task["cpu"] > 0 and task["cpu_ms"] > 0
                          for task in self.get("/v1/jobs/hog/tasks")["items"]))
        tasks = self.get("/v1/jobs/web/tasks")["items"]
        self.assertEqual([(task["volumes"], 0 < task["memory"] < 50e6) for task in tasks],
                         [({"data": "data"}, True)] * 2)
        first = self.get("/v1/jobs/web/tasks?limit=1")
        self.assertEqual(self.get(f"/v1/jobs/web/tasks?after={first['next']}")["items"][0]["task"], tasks[1]["task"])
        self.assertRegex(self.ctl("job", "status", "web"), r"allocation +task +node +cpu +memory +volumes")

    def test_logs_of_all_tasks(self) -> None:
        self.start_web()
        until(lambda: self.ctl("job", "logs", "web", "--all") == "[0] one\n[0] two 1\n[1] one\n[1] two 1\n")
        self.assertEqual(self.ctl("job", "logs", "web", "--all", "--tail", "1"), "[0] two 1\n[1] two 1\n")
        self.assertIn("cannot be combined", self.ctl("job", "logs", "web", "--all", "--task", "1"))
        log = self.root / "followed"
        command = self.command("job", "logs", "web", "--all", "--follow")
        with log.open("w") as file, subprocess.Popen(command, stdout=file) as follower:
            try:
                until(lambda: log.read_text().count("two") == 2)
                self.ctl("job", "restart", "web")
                until(lambda: log.read_text().count("] two") == 4)
            finally:
                self.ctl("job", "stop", "web")
        self.assertEqual((follower.returncode, len(log.read_text().splitlines())), (0, 8))

    def test_metrics_by_job(self) -> None:
        self.start_web()
        self.run_job(f'job backup {{ type = periodic schedule = "@every 1s" retries = 0'
                     f' exec = ["test", "-e", "{self.root}/well"] }}')
        self.addCleanup(self.ctl, "job", "stop", "backup")
        until(lambda: 'clusterd_job_last_run_failed{name="backup"} 1' in self.metrics())
        self.assertIn('clusterd_job_tasks_desired{name="web"} 2\n', self.metrics())
        self.assertIn('clusterd_job_tasks_healthy{name="web"} 2\n', self.metrics())
        (self.root / "well").touch()
        until(lambda: 'clusterd_job_last_run_failed{name="backup"} 0' in self.metrics())
        self.assertRegex(self.metrics(), r'last_success_timestamp_seconds{name="backup"} \d{10}')

    def test_deleting_a_secret_in_use_warns(self) -> None:
        self.nodes[0].post("/v1/definitions", 'process P() -> Text { exec = ["true"] secrets = {A: "used"} }')
        for name in ("used", "unused"):
            self.ctl("secret", "put", name, text="value")
        self.assertEqual(self.ctl("secret", "delete", "unused"), "")
        self.assertIn("still used by process P", self.nodes[1].request("DELETE", "/v1/secrets/used").json["warning"])


if __name__ == "__main__":
    unittest.main()
