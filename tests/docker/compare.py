"""Runs scenarios on Docker and then on a cluster, and reports where they differ. It needs `with_engine --node`.

    compare.py [PATTERN...]     such as 'exec-*'; all scenarios without one
"""

import fnmatch
import os
import shutil
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from scenario import Result, Scenario, Step, judge, read_all

AT_ONCE = 4
COMMAND_SECONDS = 120
REPEAT_SECONDS = 40
FIRST_PORT = 8100
WORK = Path(os.environ.get("WORK", ""))
SIDES = {"docker": 'docker -H "$DOCKER_HOST"', "cluster": 'clusterctl --data-dir "$CLUSTERD_DATA_DIR"'}
RETAG = """#!/bin/sh
library=docker://127.0.0.1:5000/library
exec skopeo copy --quiet --src-tls-verify=false --dest-tls-verify=false "$library/$1" "$library/$2"
"""


def write(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    path.chmod(0o755 if text.startswith("#!") else 0o644)


def run_step(step: Step, directory: Path, env: dict[str, str]) -> Result:
    deadline = time.monotonic() + REPEAT_SECONDS * int(os.environ.get("CLUSTERD_TEST_SLOWNESS") or 1)
    while True:
        done = subprocess.run(
            ["timeout", "-s", "KILL", str(COMMAND_SECONDS), "bash", "-o", "pipefail", "-c", step.command],
            cwd=directory, env=env, stdin=subprocess.DEVNULL, capture_output=True, start_new_session=True)
        if step.kind != "~" or done.returncode == 0 or time.monotonic() > deadline:
            return Result(done.returncode, done.stdout.decode(errors="replace"), done.stderr.decode(errors="replace"))
        time.sleep(0.5)


def run_side(scenario: Scenario, side: str, port: int) -> list[Result]:
    directory, out = WORK / "projects" / scenario.name, WORK / "out" / scenario.name
    env = {**os.environ, "PATH": f"{WORK}/sides/{side}:{os.environ['PATH']}", "PORT": str(port), "OUT": str(out)}
    out.mkdir(parents=True)
    for path, text in scenario.files.items():
        write(directory / path, text)
    results = []
    for step in scenario.steps:
        results.append(run_step(step, directory, env))
        if results[-1].code != 0 and step.kind != "!" and not step.difference:
            break
    # The cluster builds with the same engine, and must not find Docker's images there.
    options = "--timeout 0 --rmi local" if side == "docker" else ""
    run_step(Step("$", f"compose down --volumes --remove-orphans {options}"), directory, env)
    shutil.rmtree(directory)
    shutil.rmtree(out)
    return results


def compare(scenario: Scenario, port: int) -> bool:
    report, said = [], ""
    for step, docker, cluster in zip(scenario.steps, *(run_side(scenario, side, port) for side in SIDES)):
        said += cluster.out + cluster.err
        if problem := judge(step, docker, cluster, said):
            report.append(f"  {step.kind} {step.command}\n    {problem}")
            for side, result in zip(SIDES, (docker, cluster)):
                report.append(f"    {side}: exit {result.code}, {result.out[-500:]!r}, stderr {result.err[-240:]!r}")
    print("\n".join([f"{'FAILED' if report else 'ok'} - {scenario.name}", *report]), flush=True)
    return not report


def main() -> None:
    if os.environ.get("DOCKER_HOST") != f"unix://{WORK}/docker.sock":
        sys.exit("compare.py needs a private engine; run tools/checks/docker.sh")
    scenarios = {scenario.name: scenario for scenario in read_all()}
    chosen = {}
    for pattern in sys.argv[1:] or ["*"]:
        names = fnmatch.filter(scenarios, pattern) or sys.exit(f"no scenario matches {pattern}")
        chosen.update({name: scenarios[name] for name in names})
    for side, program in SIDES.items():
        write(WORK / "sides" / side / "compose", f'#!/bin/sh\nexec {program} compose "$@"\n')
        write(WORK / "sides" / side / "inside", '#!/bin/sh\nexec compose exec -T "$1" sh -c "$2"\n')
    write(WORK / "bin/retag", RETAG)
    with ThreadPoolExecutor(AT_ONCE) as pool:
        passed = list(pool.map(compare, chosen.values(), range(FIRST_PORT, FIRST_PORT + len(chosen))))
    print(f"{passed.count(True)} passed, {passed.count(False)} failed")
    sys.exit(0 if all(passed) else 1)


main()
