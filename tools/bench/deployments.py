"""Measures what deployments leave behind, and how their cost grows with the number of files.

    PYTHONPATH=sdk/python python3 tools/bench/deployments.py build/release/src/daemon/clusterd \
        build/release/tools/clusterctl/clusterctl

Each measurement starts its own node. The exit code is 1 if a ratio is over its limit.
"""

import argparse
import os
import resource
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import clusterd

SDK = str(Path(clusterd.__file__).resolve().parents[1])
WORKER = """import clusterd
worker = clusterd.Worker()

@worker.workflow
async def hello(ctx) -> None:
    pass

worker.run()
"""
LEFT_BEHIND_MAX = 1.1
COST_MAX = 13.0
IDLE_SECONDS = 10  # after which the server has returned its free memory to the system


class Project:
    """A project with a node of its own."""

    def __init__(self, root: Path, clusterctl: str, pid: int, files: int) -> None:
        self.root, self.clusterctl, self.pid, self.builds = root, clusterctl, pid, 0
        (root / "app").mkdir()
        for number in range(files - 1):
            module = root / f"app/package{number // 100}/module_{number}.py"
            module.parent.mkdir(parents=True, exist_ok=True)
            module.write_text(f"# {number}\n")

    def ctl(self, *arguments: str) -> str:
        command = [self.clusterctl, "--data-dir", str(self.root / "node"), *arguments]
        done = subprocess.run(command, cwd=self.root / "app", capture_output=True, text=True)
        if done.returncode != 0:
            raise RuntimeError(done.stderr)
        return done.stdout

    def await_none(self, rows: str) -> None:
        while self.ctl("sql", f"SELECT count(*) FROM {rows}").split()[-1] != "0":
            time.sleep(0.5)

    def deploy(self) -> None:
        self.builds += 1
        (self.root / "app/app.py").write_text(f"{WORKER}# {self.builds}\n")
        self.ctl("deploy", "--env", f"PYTHONPATH={SDK}", "--", sys.executable, "-B", "app.py")

    def sizes(self) -> tuple[int, int]:
        """The bytes of a snapshot and of the server's own memory, once what has ended has expired."""
        self.await_none("worker_build WHERE state = 'old' AND tasks > 0")
        self.await_none("job WHERE finished_ms IS NOT NULL")
        time.sleep(IDLE_SECONDS)
        status = Path(f"/proc/{self.pid}/status").read_text()
        snapshot = self.root / f"snapshot{self.builds}"
        self.ctl("snapshot", "save", str(snapshot))
        return snapshot.stat().st_size, int(status.split("RssAnon:")[1].split()[0]) * 1024

    def cpu_seconds(self) -> float:
        """Of the server, and of the clients that have ended."""
        threads = Path(f"/proc/{self.pid}/task").glob("*/schedstat")
        clients = resource.getrusage(resource.RUSAGE_CHILDREN)
        return sum(int(path.read_text().split()[0]) for path in threads) / 1e9 + clients.ru_utime + clients.ru_stime


@contextmanager
def project_with(options: argparse.Namespace, files: int) -> Iterator[Project]:
    with tempfile.TemporaryDirectory() as scratch:
        root = Path(scratch)
        command = [options.clusterd, "--data-dir", str(root / "node"), "--listen", "127.0.0.1:0", "--http",
                   "127.0.0.1:0"]
        environment = {**os.environ, "XDG_CONFIG_HOME": scratch}
        with subprocess.Popen(command, env=environment, stderr=subprocess.DEVNULL) as node:
            try:
                project = Project(root, os.path.abspath(options.clusterctl), node.pid, files)
                project.ctl("--timeout", "60s", "status", "--wait")
                project.ctl("setting", "set", "retention", "1s")
                try:
                    yield project
                finally:
                    project.ctl("job", "stop", "app")
                    project.await_none("allocation WHERE finished_ms IS NULL")
            finally:
                node.terminate()


def report(what: str, before: float, after: float, limit: float) -> bool:
    print(f"{what}: {before:.3f}, then {after:.3f}; ratio {after / before:.2f} (limit {limit})", flush=True)
    return after / before <= limit


def left_behind(options: argparse.Namespace) -> bool:
    sizes = []
    with project_with(options, options.files) as project:
        for count in (options.deployments // 10, options.deployments):
            while project.builds < count:
                project.deploy()
            sizes.append(project.sizes())
    counts = f"after {options.deployments // 10} and {options.deployments} deployments of {options.files} files"
    return all([report(f"MiB of {what} {counts}", before / 2**20, after / 2**20, LEFT_BEHIND_MAX)
                for what, before, after in zip(("catalog", "memory"), *sizes)])


def cost(options: argparse.Namespace) -> bool:
    seconds = []
    for files in (1, 500, 5000):
        with project_with(options, files) as project:
            start = project.cpu_seconds()
            for _ in range(3):
                project.deploy()
            seconds.append((project.cpu_seconds() - start) / 3)
    base, few, many = seconds
    return report("CPU seconds that 500 and 5,000 files add to a deployment", few - base, many - base, COST_MAX)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("clusterd")
    parser.add_argument("clusterctl")
    parser.add_argument("--deployments", type=int, default=300)
    parser.add_argument("--files", type=int, default=1000)
    parser.add_argument("--only", choices=("cost", "left_behind"))
    options = parser.parse_args()
    chosen = [measure for measure in (cost, left_behind) if options.only in (None, measure.__name__)]
    return int(not all([measure(options) for measure in chosen]))


if __name__ == "__main__":
    sys.exit(main())
