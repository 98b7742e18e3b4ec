"""Deploys shop_worker.py as a worker job, for the tests of builds."""

import json
import shutil
import sys
from pathlib import Path
from typing import Any

from harness import Node, until

HERE = Path(__file__).resolve().parent
PATIENCE = 60


class Shop:
    """A worker job. Its names begin with its own, so several can share a cluster."""

    def __init__(self, node: Node, name: str, settings: str = "", move: str = "") -> None:
        self.node, self.name, self.settings, self.move = node, name, settings, move
        self.prefix = name.capitalize()
        self.directory = node.directory.parent / f"job-{name}"
        self.directory.mkdir()
        self.journal = self.directory / "journal"
        self.journal.touch()
        shutil.copy(HERE / "shop_worker.py", self.directory)

    def write(self, label: str, update: str = "", **build: Any) -> Path:
        build = {"label": label, "journal": str(self.journal), "prefix": self.prefix, **build}
        (self.directory / "build.json").write_text(json.dumps(build))
        flow = self.directory / "job.flow"
        move = self.move and f"move = {self.move}"
        flow.write_text(
            f'job {self.name} {{ type = worker  exec = ["{sys.executable}", "-B", "shop_worker.py"]\n'
            f'  files = ["shop_worker.py", "build.json"]  env = {{PYTHONPATH: "{HERE.parents[1]}/sdk/python"}}\n'
            f"  update = {{min_healthy: 0s{update}}}  {move}  {self.settings} }}\n"
        )
        return flow

    def ctl(self, *arguments: str) -> str:
        done = self.node.ctl(*arguments)
        assert done.returncode == 0, f"{arguments}: {done.stdout}{done.stderr}"
        return done.stdout

    def deploy(self, label: str, update: str = "", **build: Any) -> dict[str, Any]:
        """Returns the rollout when it has ended or paused."""
        self.ctl("job", "run", str(self.write(label, update, **build)))
        return self.await_rollout()

    def await_rollout(self) -> dict[str, Any]:
        path = f"/v1/jobs/{self.name}/rollout"
        until(lambda: self.node.get(path)["state"] not in ("running", "reverting"), PATIENCE)
        rollout: dict[str, Any] = self.node.get(path)
        return rollout

    def check(self, label: str, **build: Any) -> tuple[str, Any]:
        names = self.write(label, **build).name, "shop_worker.py", "build.json"
        flow, *attached = ({"path": name, "text": (self.directory / name).read_text()} for name in names)
        bundle = {"files": [flow], "attachments": attached}
        headers = {"Content-Type": "application/json"}
        [job] = self.node.ok("POST", "/v1/jobs?check_build=true", bundle, headers)["jobs"]
        assert job["change"] == "checking"
        until(lambda: self.builds()[job["version"]]["check_state"] != "running", PATIENCE)
        checked = self.builds()[job["version"]]
        return checked["check_state"], json.loads(checked["check_report"])

    def builds(self) -> dict[int, dict[str, Any]]:
        return {build["build"]: build for build in self.node.get(f"/v1/jobs/{self.name}/builds")["items"]}

    def column(self, name: str) -> dict[int, Any]:
        return {number: build[name] for number, build in self.builds().items()}

    def await_column(self, name: str, expected: dict[int, Any]) -> None:
        try:
            until(lambda: self.column(name) == expected, PATIENCE)
        except AssertionError:
            raise AssertionError(f"{name} is {self.column(name)}, not {expected}") from None

    def stored_labels(self) -> set[str]:
        """The builds whose files the cluster has."""
        rows = self.node.sql(f"SELECT CAST(content AS TEXT) FROM file WHERE instr(content, '{self.journal}')")
        return {json.loads(text)["label"] for [text] in rows}

    def start(self, workflow: str, **arguments: Any) -> int:
        instance: int = self.node.post(f"/v1/workflows/{self.prefix}{workflow}/start", arguments)["id"]
        return instance

    def start_waiting(self, workflow: str = "Order", **arguments: Any) -> int:
        instance = self.start(workflow, **arguments)
        self.await_signal_wait(instance)
        return instance

    def await_signal_wait(self, instance: int) -> None:
        waits = f"SELECT 1 FROM pi_call WHERE instance = {instance} AND kind = 'signal' AND state = 'running'"
        until(lambda: self.node.sql(waits), PATIENCE)

    def signal(self, instance: int) -> None:
        self.node.post(f"/v1/instances/{instance}/signals/go", "null")

    def outcome(self, instance: int, seconds: float = PATIENCE) -> dict[str, Any]:
        path = f"/v1/instances/{instance}"
        until(lambda: self.node.get(path + "?wait=1s")["state"] != "running", seconds)
        outcome: dict[str, Any] = self.node.get(path)
        return outcome

    def result(self, instance: int, seconds: float = PATIENCE) -> Any:
        outcome = self.outcome(instance, seconds)
        assert outcome["state"] == "completed", outcome
        return outcome["result"]

    def finish(self, instance: int) -> Any:
        self.signal(instance)
        return self.result(instance)

    def build_of(self, instance: int) -> int | None:
        build: int | None = self.node.sql(f"SELECT build FROM pi_instance WHERE id = {instance}")[0][0]
        return build

    def hold(self, step: str) -> Path:
        """Attempts of the step do not end until the returned file is removed."""
        path = Path(f"{self.journal}.{step}")
        path.touch()
        return path

    def await_stopping_task(self) -> None:
        stopping = "SELECT 1 FROM allocation a JOIN job j ON j.id = a.job WHERE a.stopping AND a.finished_ms IS NULL"
        until(lambda: self.node.sql(f"{stopping} AND j.name = '{self.name}'"), PATIENCE)

    def journal_entries(self) -> list[Any]:
        return [json.loads(line) for line in self.journal.read_text().split("\n")[:-1]]

    def attempts(self) -> list[str]:
        return [what for what, _, _ in self.journal_entries()]
