"""Generates the cases of each subject, runs them on both sides, and compares the outcomes. compare.sh starts it."""

import collections
import concurrent.futures
import pathlib
import sys

import arguments
import outputs
import python_values
import sheets
import typescript_values
from cases import Case, Dice, Side
from corrections import CORRECTIONS, Difference

RELEASED = pathlib.Path(__file__).parent.parent / "released"
# `cases` is their number for each seed. A subject without a `program` runs the commands of its cases.
Subject = collections.namedtuple("Subject", "generate since cases program", defaults=[None])
SUBJECTS = {
    "arguments": Subject(arguments.generate, "0.1", 25),
    "outputs": Subject(outputs.generate, "0.9", 15),
    "sheets": Subject(sheets.generate, "0.8", 50),
    "python": Subject(python_values.generate, "0.3", 15, [sys.executable, "run_values.py"]),
    "typescript": Subject(typescript_values.generate, "0.3", 10, ["node", "run_values.js"]),
}


def is_before(release, other):
    return [int(part) for part in release.split(".")] < [int(part) for part in other.split(".")]


def generate(name, seeds):
    for seed in seeds:
        for number in range(SUBJECTS[name].cases):
            case = Case(f"{name.title()}{seed}n{number}")
            SUBJECTS[name].generate(Dice(case.name), case)
            yield case


def observe(side, subject, cases):
    for case in cases:
        side.write(case)
    return side.run_program(subject.program, cases) if subject.program else [side.run_commands(case) for case in cases]


def judge(name, release, difference):
    """Returns "refused", "same", "different", or the description of a correction."""
    if "result" not in difference.old:
        return "refused"
    if difference.old == difference.new:
        return "same"
    for correction in CORRECTIONS:
        if correction.subject == name and is_before(release, correction.release) and correction.explains(difference):
            return f"corrected in {correction.release}: {correction.wrong_result}"
    return "different"


def report(case, differences):
    print(f"FAILED: {case.name} {sorted(case.facts)}")
    for path, content in case.files.items():
        print(f"  {path}: {content if path.endswith(('.py', '.js', '.flow')) else repr(content)}")
    for difference in differences:
        print(f"  {difference.route} {case.commands.get(difference.route, '')}")
        print(f"    old: {difference.old}\n    new: {difference.new}")


def compare(name, release, sides, seeds):
    """Returns whether the subject has passed."""
    cases = list(generate(name, seeds))
    with concurrent.futures.ThreadPoolExecutor() as pool:
        old, new = pool.map(lambda side: observe(side, SUBJECTS[name], cases), sides)
    verdicts, accepted = collections.Counter(), collections.Counter()
    for case, before, after in zip(cases, old, new):
        differences = []
        for route, outcome in before.items():
            difference = Difference(case, route, outcome, after.get(route, {"refused": after}))
            verdict = judge(name, release, difference)
            verdicts[verdict] += 1
            accepted[route] += verdict != "refused"
            if verdict == "different":
                differences.append(difference)
        if differences:
            report(case, differences)
    print(f"{name}: {len(cases)} cases; results of {release} by route: {dict(accepted)}")
    for verdict, count in verdicts.most_common():
        print(f"  {count:6} {verdict}", flush=True)
    unused = [route for route in accepted if not accepted[route] and all(route in outcomes for outcomes in old)]
    if unused and not any(is_before(release, later.name) for later in RELEASED.glob("0.*")):  # Older ones lack routes.
        print(f"FAILED: {name} tests too little, because every case is refused on the routes {unused}")
        return False
    if verdicts["same"] * 5 <= len(cases) * (len(accepted) - len(unused)):
        print(f"FAILED: {name} tests too little, because at most a fifth of its outcomes are equal results")
        return False
    return not verdicts["different"]


def main(work, release, seeds, *names):
    if unknown := set(names) - set(SUBJECTS):
        sys.exit(f"unknown subject {min(unknown)}; the subjects are: {' '.join(SUBJECTS)}")
    first, _, last = seeds.partition("-")
    sides = [Side(pathlib.Path(work, name), pathlib.Path(work, f"{name}-side")) for name in ("old", "new")]
    names = names or [name for name, subject in SUBJECTS.items() if not is_before(release, subject.since)]
    return all([compare(name, release, sides, range(int(first), int(last or first) + 1)) for name in names])


if __name__ == "__main__":
    sys.exit(0 if main(*sys.argv[1:]) else 1)
