"""The description of one row: what each interface calls, what the time is compared with, and what proves the work.

All texts of a row are templates. They can use the variables of `Site.variables`, and these:

    $n      the size of the input, which is `Row.unit` times the scale
    $u      a name that no other call uses
    $text   $n random letters
    $file   a file with those letters, in $lines lines of 100 bytes
    $it     the output of `Row.before`
    $Sdk    "Ts" for TypeScript and "Py" for all others, which selects the worker
"""

from dataclasses import KW_ONLY, dataclass
from typing import Literal

INTERFACES = ("clusterctl", "slurm", "http", "python", "async", "typescript", "c", "web")
RECORD_BYTES = 200

# A client has all rights, or a token with a scope, or all rights and a codec.
type Caller = Literal["admin", "scoped", "encrypted"]


@dataclass(frozen=True)
class Sql:
    """A baseline in which SQLite runs the statements `times` times in a row, for the same kind of client."""

    label: str
    statements: str
    times: str = "1"


@dataclass(frozen=True)
class Tool:
    """A baseline that is a shell command."""

    label: str
    command: str


# $records is the number of records that have as many bytes as the row's own output.
READ = Sql("SQLite reads as much", "SELECT * FROM record LIMIT $records")
READ_VALUE = Sql("SQLite reads the value", "SELECT substr(body, 1, $n) AS body FROM value")
WRITE_VALUE = Sql("SQLite commits the value", "INSERT INTO written (body) VALUES ('$text')")
SCAN = Sql("SQLite scans as many rows", "SELECT state, count(*) FROM record WHERE id <= $history GROUP BY state")
COPY = Tool("cp and sync", "cp $file $u.copy && sync $u.copy")


def write(rows: str = "1", commits: str = "1") -> Sql:
    """Returns the baseline of `commits` durable transactions in a row, each of which inserts `rows` records."""
    insert = f"INSERT INTO written (name, body) SELECT name, body FROM record LIMIT {rows}"
    return Sql(f"SQLite commits {commits} × {rows} rows".replace("$", ""), insert, commits)


def spawn(programs: str = "1") -> Tool:
    """Returns the baseline that starts programs, and syncs a record before and after them."""
    commit = "sqlite3 baseline.db 'INSERT INTO written (body) VALUES (1)'"
    return Tool("xargs -P2 and 2 commits", f"{commit} && seq {programs} | xargs -P2 -n1 /bin/true && {commit}")


@dataclass(frozen=True)
class Finds:
    """The work was done if the pattern occurs at least `times` times.

    It is looked for in the call's output, or in the output of the shell command `after`, which is not timed.
    """

    pattern: str
    times: str = "1"
    after: str = ""


def stored(rows: str, count: str = "1") -> Finds:
    """Returns the check that the catalog has `count` rows, which are given as the text after FROM."""
    return Finds(f'"found":{count}\\b', after=f'clusterctl sql -o jsonl "SELECT count(*) AS found FROM {rows}"')


def succeeds(command: str) -> Finds:
    """Returns the check that a shell command exits with 0."""
    return Finds("succeeded", after=f"{command} && echo succeeded")


@dataclass(frozen=True)
class Row:
    """One feature. An interface whose text is empty does not have the feature."""

    name: str
    baseline: Sql | Tool
    check: Finds
    _: KW_ONLY
    unit: int = 1
    linear: bool = False  # The work grows with the scale. Otherwise only the cluster's history does.
    caller: Caller = "admin"
    before: str = ""  # A shell command that prepares each call, and is not timed.
    cleanup: str = ""  # A shell command that follows the check.
    directory: str = ""  # The working directory of clusterctl, if it is not that of the site.
    clusterctl: str = ""  # The arguments. A last word <FILE is the standard input.
    slurm: str = ""  # The whole command.
    http: str = ""  # METHOD PATH [BODY | <FILE]. The method PAGES reads all pages of a list.
    sdk: str = ""  # A call of a method of Python's client, with literal arguments. It serves all SDK clients.
    kit: str = ""  # A call of a function of drivers/kit.py and drivers/kit.mjs.
    typescript: str = ""  # The same, where TypeScript's arguments differ.
    c: str = ""  # An operation of drivers/native.c, and its arguments.
    web: str = ""  # The address of a page, after the #. Steps follow it, each after " > ", as drivers/web.mjs explains.

    def calls(self) -> dict[str, str]:
        """Returns the text of each interface that has the feature."""
        python = self.sdk or (self.kit and f"kit.{self.kit}")
        texts = (self.clusterctl, self.slurm, self.http, python, self.sdk, self.typescript or python, self.c, self.web)
        return {interface: text for interface, text in zip(INTERFACES, texts, strict=True) if text}
