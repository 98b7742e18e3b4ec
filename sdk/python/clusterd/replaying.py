"""`Worker.replay`: runs a workflow function against the journal of an instance, for a debugger or a regression test."""

import os
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any, cast

from .activations import read_journal
from .client import Client
from .coding import Coder
from .definitions import Definition
from .errors import Blocked, Error, ReplayError
from .execution import Execution
from .json_text import parse_json
from .mismatches import waiting_line
from .transport import Transport


class LocalExecution(Execution):
    """It keeps the function's own result or exception, and no watchdog limits its time."""

    result: Any = None
    error: BaseException | None = None

    def _run(self, function: Callable[..., None], *args: Any) -> None:
        function(*args)

    def _encode_result(self, result: Any) -> tuple[Any, bytes]:
        self.result = result
        return super()._encode_result(result)

    def fail(self, error: BaseException, rejects: bool = False) -> None:
        if not self.ended:
            self.error = error
        super().fail(error, rejects)

    def note_request(self, writes: bool) -> None:
        """Every write is refused, also one that an ordinary replay would repeat."""
        self.refuses_losses = writes
        try:
            super().note_request(writes)
        finally:
            self.refuses_losses = False

    def outcome(self) -> Any:
        if self.error is not None:
            raise self.error
        if self.ending is None:
            names = ", ".join(f"{each.op} {each.name}" for each in self.open.values())
            raise ReplayError(f"the function waits at {waiting_line(self._main)} for: {names}", waits=True)
        if self.ending["op"] != "return":
            raise ReplayError("the function " + ("restarts" if self.ending["op"] == "restart" else "is cancelled"))
        return self.result


class LateTransport:
    """An exported journal needs a cluster only for a value that is so large that it is in a stored file."""

    def __init__(self, client: Client) -> None:
        self._client = client

    def __getattr__(self, name: str) -> Any:
        return getattr(self._client.transport, name)


def load_journal(client: Client, source: int | str | os.PathLike[str]) -> Mapping[str, Any]:
    if isinstance(source, int):
        entries, answered = read_journal(client, f"/v1/instances/{source}/journal", 0)
        workflow = client.transport.request("GET", f"/v1/instances/{source}")["process"]
        return {"instance": source, "workflow": workflow, "answered": answered, "entries": entries}
    if not isinstance(source, (str, os.PathLike)):
        raise TypeError(f"replay takes the id of an instance or the path of its journal, not {source!r}")
    try:
        journal = parse_json(Path(source).read_bytes())
    except ValueError:
        journal = None
    if not isinstance(journal, dict) or not {"instance", "workflow", "answered", "entries"} <= journal.keys():
        raise Error(f"{os.fspath(source)} is not the output of `clusterctl workflow journal`")
    return Coder(client._codec, cast(Transport, LateTransport(client))).open(journal)


def find_workflow(definitions: Mapping[str, Definition], journal: Mapping[str, Any]) -> Definition:
    definition = definitions.get(journal["workflow"])
    if definition is None or definition.kind != "workflow":
        raise Error(f"this program has no workflow function {journal['workflow']}; a plain task has no replay")
    return definition


def play(definition: Definition, journal: Mapping[str, Any]) -> Any:
    if not journal["entries"]:
        raise ReplayError("the instance has not begun", waits=True)
    execution = LocalExecution(definition, journal["instance"], journal["entries"])
    execution.after, execution.is_trial = journal["answered"], True
    try:
        try:
            execution.deliver(*[entry for entry in journal["entries"] if entry["type"] != "operation"])
            execution.conclude()
        except Blocked as blocked:
            raise ReplayError(str(blocked)) from execution.error or blocked.__cause__
        return execution.outcome()
    finally:
        execution.drop()
