"""Loads the output of `pg_dumpall --clean --if-exists` from standard input, and stops at the first error.

Only such a dump creates the database `postgres` again, with its sort order. Patroni is disconnected from it for
that. Existing roles are changed instead of dropped, except that the recipe's own keep their passwords.
"""

import re
import subprocess
import sys
from collections.abc import Iterable, Iterator

from replica import REPLICATION_ROLE

SKIPPED = re.compile(rf"DROP ROLE |ALTER ROLE (postgres|{REPLICATION_ROLE}) WITH ".encode())
# PostgreSQL accepts any other grantor than its first superuser only if that has the role with ADMIN OPTION.
GRANTOR = re.compile(rb'^(GRANT .*) GRANTED BY (?:[^ "]+|"(?:[^"]|"")*");$')


def adapt(lines: Iterable[bytes]) -> Iterator[bytes]:
    """Statements are changed only before a database's CREATE DATABASE, where there is no data."""
    section, is_clean, last_comment = "roles", False, b""
    for line in lines:
        if section == "roles":
            is_clean |= line.startswith(b"DROP ROLE IF EXISTS ")
            if line.startswith((b"CREATE ", b"\\connect ")) and not is_clean:
                break
            if SKIPPED.match(line):
                continue
            line = GRANTOR.sub(rb"\1;", line)
            if line.startswith(b"CREATE ROLE "):
                line = b"DO $role$ BEGIN %b EXCEPTION WHEN duplicate_object THEN END $role$;\n" % line.rstrip()
        if line.startswith((b"CREATE DATABASE ", b"\\connect ")):
            section = "data"
        elif line == b'-- Database "postgres" dump\n':
            section = "postgres"
        elif section == "postgres" and line.startswith(b"DROP DATABASE "):
            line = b"DROP DATABASE postgres WITH (FORCE);\n"
        if line.startswith(b"-- "):
            last_comment = line
        yield line
    if not is_clean:
        sys.exit("this is not the output of `pg_dumpall --clean --if-exists`, so nothing was loaded")
    if last_comment != b"-- PostgreSQL database cluster dump complete\n":
        sys.exit("the dump ends early, so only a part was loaded; dump and load it again")


command = ["psql", "--quiet", "--no-psqlrc", "--set=ON_ERROR_STOP=1", "--output=/dev/null"]
try:
    with subprocess.Popen(command, stdin=subprocess.PIPE) as psql:
        assert psql.stdin
        psql.stdin.writelines(adapt(sys.stdin.buffer))
except BrokenPipeError:
    pass
if psql.wait():
    sys.exit("only a part of the dump was loaded; correct the error above, and load it again")
sys.exit(subprocess.call(["vacuumdb", "--all", "--analyze-only", "--quiet"]))
