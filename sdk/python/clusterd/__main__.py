"""The commands `register`, `check` and `replay` of `python -m clusterd`."""

import argparse
import importlib
import importlib.util
import sys
from pathlib import Path

from .errors import Error, ReplayError
from .replaying import find_workflow, load_journal, play
from .worker import Loaded, Worker

NO_STRICT = "only warn if a field may have been renamed in a value that no worker has read"
COMMANDS = {
    "register": "declare the program's workflows and steps, so that its workers need only the role work",
    "check": "replay all unfinished instances with the program's code; exit with 1 if one could not continue",
    "replay": "run the function of one instance against its journal, without its steps, and print the result",
}


def load(program: str) -> list[Worker]:
    """Imports the program, up to a call of `run` if it has one, and returns its workers."""
    path = Path(program)
    is_file = path.suffix == ".py"
    sys.path.insert(0, str(path.resolve().parent if is_file else Path.cwd()))
    spec = importlib.util.spec_from_file_location(path.stem, path) if is_file else None
    if is_file and not path.is_file():
        raise Error(f"there is no file {program}")
    Loaded.expected = True
    try:
        if spec is not None and spec.loader is not None:
            module = sys.modules[spec.name] = importlib.util.module_from_spec(spec)
            spec.loader.exec_module(module)
        else:
            module = importlib.import_module(program)
    except Loaded as loaded:
        return [loaded.worker]
    except ModuleNotFoundError as error:
        raise Error(f"cannot import {program}: {error}") from error
    finally:
        Loaded.expected = False
    workers = list(dict.fromkeys(value for value in vars(module).values() if isinstance(value, Worker)))
    if not workers:
        raise Error(f"{program} has no clusterd.Worker at its top level")
    return workers


def replay(program: str, source: str) -> int:
    """The function's own exception passes through, so that it has its traceback and a debugger can take over."""
    try:
        workers = load(program)
        journal = load_journal(workers[0]._connect(), int(source) if source.isdecimal() else source)
        definition = find_workflow({name: each for one in workers for name, each in one.definitions.items()}, journal)
    except (Error, OSError) as error:
        print(f"clusterd: {error}", file=sys.stderr)
        return 2
    try:
        print(repr(play(definition, journal)))
    except ReplayError as error:
        print(error)
        return 0 if error.waits else 1
    return 0


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m clusterd", description="Manages workflows written in Python.")
    commands = parser.add_subparsers(dest="command", required=True)
    for name, purpose in COMMANDS.items():
        command = commands.add_parser(name, help=purpose, description=purpose)
        command.add_argument("program", help="a file such as app.py, or a module such as shop.worker")
        if name == "check":
            command.add_argument("--no-strict", dest="strict", action="store_false", help=NO_STRICT)
            command.add_argument("--strict", action="store_true", default=True, help=argparse.SUPPRESS)
        if name == "replay":
            command.add_argument("source", help="the id of an instance, or a file from `clusterctl workflow journal`")
    options = parser.parse_args()
    sys.argv = [options.program]
    if options.command == "replay":
        return replay(options.program, options.source)
    try:
        workers = load(options.program)
        if options.command == "register":
            for found in [found for worker in workers for found in worker.register()]:
                print("{kind} {name}@{version}".format(**found) + ("" if found["is_new"] else " (unchanged)"))
            return 0
        mismatches = [mismatch for worker in workers for mismatch in worker.check(strict=options.strict)]
    except Error as error:
        print(f"clusterd: {error}", file=sys.stderr)
        return 2
    for mismatch in mismatches:
        print(f"{mismatch.workflow} {mismatch.instance}: {mismatch.message}")
    if not mismatches:
        print("every unfinished instance can continue with this code")
    return 1 if mismatches else 0


if __name__ == "__main__":
    sys.exit(main())
