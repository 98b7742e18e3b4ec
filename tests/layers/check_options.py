#!/usr/bin/env python3
"""Checks that clusterctl reads only options that are declared, because flag_value aborts on any other.
It also fails, with clusterctl's message, if a command has more options than FLAGS_MAX.

    check_options.py CLUSTERCTL TREE

The options of a command come from its help, and the functions that it can reach from the sources. A function that
several commands share may read an option under a condition, so one of those commands must declare it.
"""
import re
import subprocess
import sys
from pathlib import Path

FUNCTION = re.compile(r"^(static )?[a-z][^;{}(=\n]*?(\w+)\([^;{}]*\)\n\{\n.*?^\}", re.S | re.M)
COMMAND = re.compile(r'\.words = "([^"]+)",.*?\.run = (\w+)', re.S)
COMPOSE_COMMAND = re.compile(r'\{VERB\("([^"]+)", "[^"]*", [^,]+, [^,]+, (\w+)\)')
READ = re.compile(r'\b(?:flag_(?:value|given|number|or)|compose_option|GIVEN)\([\w>.()-]+,\s+"([^"]*)"')

Name = tuple[str, str]  # the file, if the function is static, and the name


def main(clusterctl: str, tree: str) -> int:
    bodies: dict[Name, tuple[str, str]] = {}
    commands = []
    for path in sorted(Path(tree, "tools/clusterctl").rglob("*.c")):
        text = path.read_text()
        commands += [(words, str(path), handler) for words, handler in COMMAND.findall(text)]
        commands += [(f"compose {verb}", "", f"run_compose_{work}") for verb, work in COMPOSE_COMMAND.findall(text)]
        for found in FUNCTION.finditer(text):
            bodies[(str(path) if found[1] else "", found[2])] = (str(path), found[0])
        for name in re.findall(r"^COMPOSE_HANDLER\((\w+)\)", text, re.M):
            bodies[("", f"run_compose_{name}")] = (str(path), f"{name} compose_with")
        for name, work in re.findall(r"^BACKUP_HANDLER\((\w+), (\w+)\)", text, re.M):
            bodies[("", f"run_{name}")] = (str(path), f"{work} backup_with")
    callees = {
        name: {(path if (path, word) in bodies else "", word) for word in re.findall(r"\w+", body)} & bodies.keys()
        for name, (path, body) in bodies.items()
    }

    declared: dict[Name, set[str]] = {}
    for words, table, handler in commands:
        usage = subprocess.run([clusterctl, *words.split(), "--help"], check=True, text=True, stdout=subprocess.PIPE)
        options = re.findall(r"^  (?:-\w, )?(--[\w-]+)", usage.stdout, re.M)
        reached, pending = set(), {("", handler), (table, handler)} & bodies.keys()
        while pending:
            name = pending.pop()
            reached.add(name)
            declared.setdefault(name, set()).update(options)
            pending |= callees[name] - reached

    reads = [(name, option) for name, (_, body) in bodies.items() for option in READ.findall(body)]
    wrong = [(name, option) for name, option in reads if option not in declared.get(name, ())]
    for name, option in wrong:
        print(f"{bodies[name][0]}: {name[1]} reads {option}, which no command that calls it declares")
    print(f"{len(commands)} commands, {len(reads)} reads of options, {len(wrong)} wrong")
    return 1 if wrong or not reads else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
