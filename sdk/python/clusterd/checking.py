"""`Worker.check`: whether this code could continue an unfinished instance without losing a recorded value.

The execution detects that, as it does for a move and for an ordinary replay. This module only reads the instance.

A renamed field shows as a record that loses one member and gets a default for another. In JSON without types that no
worker has decoded yet, the sender may instead have added an unknown member and left out an optional one. That is only a
doubt.
"""

import json
from typing import Any, Mapping, NamedTuple

from .activations import read_journal
from .client import Client
from .comparison import ignored_member, records_with_data, renamed_field
from .definitions import Definition
from .errors import APIError, Blocked, UnreadableValueError, is_absent
from .execution import replay
from .limits import enforcing
from .transport import with_query

END = 1 << 52  # No entry of a journal comes after it.


class Warnings(NamedTuple):
    doubts: list[str]  # These fields may have been renamed. A strict check fails for them.
    notes: list[str]  # No check fails for these differences.


def check_instance(client: Client, definition: Definition, row: Mapping[str, Any], found: Warnings) -> str | None:
    """Returns the reason why it could not, or None. Adds what is less certain or less harmful to `found`."""
    return _check_values(client, definition, row, found) or _check_parameters(client, definition, row)


def _check_parameters(client: Client, definition: Definition, row: Mapping[str, Any]) -> str | None:
    """The cluster gives a worker only the versions that its parameters fit. An instance of a build can move instead."""
    if row.get("build") or (parameters := definition.offer().get("parameters")) is None:
        return None
    path = with_query(f"/v1/instances/{row['id']}/journal", after=END, parameters=json.dumps(parameters))
    try:
        client.transport.request("GET", path)
    except APIError as error:  # A task has no journal.
        return str(error) if error.status == 409 else None
    return None


def _check_values(client: Client, definition: Definition, row: Mapping[str, Any], found: Warnings) -> str | None:
    if definition.kind == "task":
        return _check_arguments(client, definition, row, found)
    try:
        journal, answered = read_journal(client, f"/v1/instances/{row['id']}/journal", 0)
    except UnreadableValueError as error:
        return str(error)
    except APIError as error:
        if is_absent(error):  # It has been deleted meanwhile.
            return None
        raise
    execution, outcomes = replay(definition, row["id"], journal, answered)
    if not outcomes:  # It is queued or delayed.
        return _check_arguments(client, definition, row, found)
    execution.is_trial = execution.refuses_losses = True
    execution.doubts, execution.notes = found
    try:
        definition.signature.bind(**outcomes[0]["args"])
        execution.deliver(*outcomes)
        execution.conclude()
    except TypeError as error:
        return f"the function does not accept the instance's arguments: {error}"
    except Blocked as error:
        return str(error)
    finally:
        execution.drop()
    return None


def _check_arguments(client: Client, definition: Definition, row: Mapping[str, Any], found: Warnings) -> str | None:
    try:
        sent = client._coder.open({"args": row["args"], "args_types": row.get("args_types")})
        arguments = enforcing(definition.decode, sent["args"], sent["args_types"])
        definition.signature.bind(**arguments)
    except Exception as error:  # A validator may raise anything.
        what = "task" if definition.kind == "task" else "function"
        return f"the {what} does not accept the instance's arguments: {error}"
    matches = [] if sent["args_types"] else records_with_data(sent["args"], arguments)
    if renamed := renamed_field(matches, ()):
        found.doubts.append(renamed)
    elif ignored := ignored_member(matches):
        found.notes.append(ignored)
    return None
