"""Prints the columns of the tables of clusterctl commands, for tables.sh.

    list_tables.py CLUSTERCTL [OPTION...] <COMMANDS

Each command runs on a terminal, where only the headers of tables are bold. A table omits the columns that no row fills,
so the keys of a command's rows in JSON are listed too. Each name ends with a comma.
"""

import contextlib
import json
import os
import pty
import re
import shlex
import subprocess
import sys


def headers(command):
    ours, theirs = pty.openpty()
    output = b""
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=theirs, env={**os.environ, "NO_COLOR": ""}):
        os.close(theirs)
        with contextlib.suppress(OSError):  # Linux reports the end of a terminal's output as an error.
            while chunk := os.read(ours, 65536):
                output += chunk
    os.close(ours)
    return [names for line in output.decode().splitlines() if (names := re.findall("\033\\[1m(.*?)\033\\[0m", line))]


def keys(command):
    output = subprocess.run([*command, "-o", "json"], stdin=subprocess.DEVNULL, capture_output=True).stdout
    return json.loads(output)[:1] if re.match(rb"\[\s*\{", output) else []


for line in sys.stdin.read().splitlines():
    command = sys.argv[1:] + shlex.split(line)
    tables = [("table", names) for names in headers(command)]
    if len(tables) == 1:  # The JSON of `workflow show`, for example, describes something other than its table.
        tables += [("json", row) for row in keys(command) if next(iter(row)).startswith(tables[0][1][0])]
    for form, names in tables or [("none", [])]:
        print(f"{line} | {form}:", *(f"{name}," for name in names))
