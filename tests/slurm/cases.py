"""Runs the cases of cases.txt as the user alice, and compares what each prints with the text that follows it.

    cases.py slurm|clusterd HOMES BIN [PATTERN]

A case whose name begins with "only" describes a difference, and runs only on clusterd. The text of every other case is
what Slurm prints. BIN has Slurm's commands, and TOKEN_ALICE and TOKEN_BOB have the personal tokens for clusterd.
"""

import difflib
import fnmatch
import os
import pathlib
import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

HERE = pathlib.Path(__file__).resolve().parent
SLOWNESS = int(os.environ.get("CLUSTERD_TEST_SLOWNESS", "1"))

# A case can use these functions. Jobs and their ids differ between runs, so a case prints no id as it is.
# Slurm's accounting lags, and has root as the user of a job until its record is complete.
FUNCTIONS = r"""
submit() { id=$(sbatch --parsable "$@"); }
await() { until eval "$*" >/dev/null 2>&1; do sleep 0.1; done; }
running() { await "squeue -h -j $id -o %T | grep RUNNING"; }
count() { "$@" -j "$id" | grep -c .; }
recorded() {
    ! sacct -nP -j "$id" -o State,User | grep -E 'PENDING|RUNNING|root' &&
        [ "$(count sacct -nX)" = "$(count squeue -ht all)" ]
}
ended() { await "[ \$(count squeue -h) = 0 ] && recorded"; }
run() { submit -o out "$@" && ended && cat out; }
states() { sacct -nXP -j "$id" -o "${1:-State,ExitCode}" | sed "s/^$id/ID/; s/ by [0-9]*//" | sort; }
anonymous() { sed -E "s/(^|[^0-9])$id([^0-9]|$)/\1ID\2/g"; }
files() { ls | anonymous | sort; }
fails() { "$@" 2>&1 | tail -n "${lines:-1}"; echo "exit ${PIPESTATUS[0]}"; }
script() { { echo '#!/bin/bash'; printf '%s\n' "$@"; } >job.sh; }
variables() { for name; do printf 'echo %s=${%s-unset};' "$name" "$name"; done; }
"""


def read_cases():
    for part in re.split(r"^=== ", (HERE / "cases.txt").read_text(), flags=re.M)[1:]:
        name, rest = part.split("\n", 1)
        script, expected = rest.split("\n---\n", 1)
        yield name, script, expected.rstrip("\n")


def run_as(user, homes, commands, script):
    """Returns the output without the spaces that end its lines, which an editor would remove from cases.txt."""
    variables = {name: value for name, value in os.environ.items() if name in ("SLURM_CONF", "CLUSTERD_ADDRESS")}
    variables.update(HOME=f"{homes}/{user}", USER=user, PATH=f"{commands}:/usr/bin:/bin", LANG="C.UTF-8")
    variables["CLUSTERD_TOKEN"] = os.environ.get("TOKEN_" + user.upper(), "")
    command = ["timeout", str(150 * SLOWNESS), "bash", "-c", FUNCTIONS + 'cd "$(mktemp -d -p ~)"\n' + script]
    done = subprocess.run(
        command, user=user, group=user, extra_groups=[], env=variables, cwd="/", text=True,
        stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
    )
    return "\n".join(line.rstrip() for line in done.stdout.rstrip("\n").split("\n"))


def main(system, homes, commands, pattern="*"):
    skipped = ("only" if system == "slurm" else "\n", "slow" if not os.environ.get("SLOW_CASES") else "\n")
    cases = [case for case in read_cases() if not case[0].startswith(skipped) and fnmatch.fnmatch(case[0], pattern)]
    run_as("bob", homes, commands, "sbatch -H -J bobs --comment private --wrap true")

    def check(case):
        name, script, expected = case
        got = run_as("alice", homes, commands, script)
        lines = difflib.unified_diff(expected.split("\n"), got.split("\n"), "expected", system, lineterm="")
        difference = "\n".join(lines)
        print(f"ok - {name}" if got == expected else f"FAILED - {name}\n{difference}", flush=True)
        return got == expected

    with ThreadPoolExecutor(6) as pool:
        results = list(pool.map(check, [case for case in cases if "(alone)" not in case[0]]))
    results += [check(case) for case in cases if "(alone)" in case[0]]
    print(f"{system}: {sum(results)} passed, {len(results) - sum(results)} failed")
    return 0 if results and all(results) else 1


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
