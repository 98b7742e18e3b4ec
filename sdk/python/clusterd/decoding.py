"""Turns the data of an outcome into the value that a workflow function receives.

A first delivery runs the program's validators. If it has converted or filled in anything, it records the result with
the function's own types. A replay reads that record, or else the sender's types, and trusts both. It resolves what an
edit has changed since, or blocks the instance. If a class has gained a field, the replay records the value again.
"""

from typing import Any, Mapping

from . import limits, sending
from .comparison import dropped_member, ignored_member, records_with_data, renamed_field
from .equality import require_equal
from .errors import Blocked
from .reading import Reader, fill_in, read_members, read_whole
from .records import ATOMS, is_plain
from .values import Refusal, is_json_type
from .watchdog import with_own_limit
from .writing import Loss
lazy from .execution import Execution
lazy from .operations import Operation

RUN_NAME = "clusterd:defaults"  # The operation that records a first delivery.


class Delivery:
    """One value on its way to the function. `source` is None for the arguments."""

    def __init__(self, execution: Execution, data: Any, types: Any, source: Operation[Any] | None) -> None:
        self.execution, self.data, self.types, self.source = execution, data, types, source
        self.where = source.where if source else "the argument "
        known = execution.definition.hints
        self.hints = [source.hint] if source else [hint for name, hint in known.items() if name in data]

    def read(self, reader: Reader, data: Any) -> Any:
        if self.source:
            return read_whole(reader, data, self.source.hint)
        return read_members(reader, data, self.execution.definition.hints)

    def first(self) -> Any:
        reader = Reader(self.types)
        if self.types is None and sending.has_marks(self.data):
            from .legacy import deliveries
            value, reader.has_converted = limits.enforcing(deliveries.decoder(self), self.data), True
        else:
            value = limits.enforcing(self.read, reader, self.data)
        _require_fields(self.execution, reader.dropped, self.what)
        if self.execution.keeps_fields and self.source is None and (path := dropped_member(self.data, value)):
            _require_fields(self.execution, f"it would lose the recorded field {path[1:]}", self.what)
        if reader.has_converted or (reader.has_run_code and not self._is_as_sent(value)):
            self._record(value)
        if self.types is None and self.execution.refuses_losses:
            self._note_ignored(value)
        return value

    def _exact(self, value: Any) -> tuple[sending.Packed, bool]:
        return sending.write_exact(value, None, self.source is None)

    def _is_as_sent(self, value: Any) -> bool:
        try:
            return self._exact(value) == (self._exact(self.read(Reader(self.types, trusts=True), self.data))[0], True)
        except Refusal:
            return False

    def _record(self, value: Any) -> None:
        """A replay decodes again what has no exact form, such as a secret, so that must give the same."""
        try:
            packed, _ = self._exact(value)
            record = {"value": packed.data, "types": packed.types}
            copy = self._restore(self._reader_of(record), record)
        except Refusal:
            record, copy = {}, self.read(Reader(self.types), self.data)
        try:
            require_equal(value, copy)
        except Loss as loss:
            raise Refusal(f"{loss.path} cannot be recorded, and would differ in a replay") from None
        self.execution.record_delivery(record)

    def again(self, record: Mapping[str, Any] | None) -> Any:
        if record is None or "value" not in record:
            value = self.read(reader := Reader(self.types, trusts=record is None), self.data)
        else:
            value = self._restore(reader := self._reader_of(record), record)
        _require_fields(self.execution, reader.dropped, self.what)
        if reader.has_new_fields:
            keep_new_fields(self.execution, value, None, self.source is None)
        return value

    def _reader_of(self, record: Mapping[str, Any]) -> Reader:
        return Reader(record["types"], True, self.execution.definition.scope, self.hints)

    def _restore(self, reader: Reader, record: Mapping[str, Any]) -> Any:
        value = self.read(reader, record["value"])
        if not reader.is_whole:
            try:
                fill_in(value, self.read(Reader(self.types), self.data))
            except Refusal as refusal:
                advice = "a part of it could not be recorded, so its validators must not read the clock"
                raise Refusal(f"{refusal.text}; {advice}").within(refusal.path) from refusal.__cause__
        return value

    def _note_ignored(self, value: Any) -> None:
        """JSON without types does not say whether an unknown member beside a default is a field with another name."""
        execution, matches = self.execution, records_with_data(self.data, value)
        if renamed := renamed_field(matches, ()):
            if execution.doubts is None:
                raise Blocked("error", f"cannot convert {self.what}: {renamed}")
            execution.doubts.append(renamed)
        elif ignored := ignored_member(matches):
            note(execution, ignored)

    @property
    def what(self) -> str:
        return f"the result of {self.source.name}" if self.source else "the recorded arguments"


def _require_fields(execution: Execution, dropped: str, what: str) -> None:
    """Newer code may have removed a field on purpose, but older code has merely not known it."""
    if dropped and execution.keeps_fields:
        raise Blocked("error", f"this older build cannot take {what}: {dropped}; `workflow move --force` accepts that")


def keep_new_fields(execution: Execution, value: Any, scope: Mapping[str, Any] | None, as_arguments: bool) -> None:
    """Records a value whose class has gained a field, because a default such as the date differs between replays."""
    if not execution.is_trial:
        packed, _ = sending.write_exact(value, scope, as_arguments)
        execution.record_delivery({"value": packed.data, "types": packed.types})


@with_own_limit
def convert(execution: Execution, data: Any, types: Any, source: Operation[Any] | None) -> Any:
    """Raises TypeError if the function's type refuses a new value, and Blocked for one that was accepted before."""
    record = execution.first_deliveries.pop(execution.source, None)
    if record is None and types is None and (is_json_type(source.hint) if source else execution.definition.takes_json):
        return sending.unpack(data, None, source.hint, source.where) if source else execution.definition.decode(data)
    delivery = Delivery(execution, data, types, source)
    is_new = record is None and execution.may_record_delivery()
    if not is_new and ("filled" in record if record else types is None):
        from .legacy import deliveries
        return deliveries.convert(delivery, record)
    try:
        return delivery.first() if is_new else delivery.again(record)
    except Refusal as refusal:
        if is_new and source is None:
            execution.definition.check_event_name(data)
        error = refusal.about(delivery.where)
        raise error if is_new else Blocked("error", f"cannot convert {delivery.what}: {error}") from refusal.__cause__


@with_own_limit
def convert_exact(execution: Execution, data: Any, run: Operation[Any]) -> Any:
    """The result of a run without `type` has its types inside, and those name its classes."""
    if sending.is_joined(data):
        record, scope = execution.first_deliveries.pop(execution.source, data), execution.definition.scope
        try:
            value = (reader := Reader(record["types"], True, scope)).natural(record["value"], reader.root, True)
            _require_fields(execution, reader.dropped, f"the result of {run.name}")
            if reader.has_new_fields:
                keep_new_fields(execution, value, scope, False)
        except Refusal as refusal:
            raise refusal.about("the result") from refusal.__cause__
        return value
    if is_plain(data):
        return data
    from .legacy import deliveries
    return deliveries.convert_tagged(execution, data, run)


def result_of(execution: Execution, operation: Operation[Any], outcome: Mapping[str, Any]) -> Any:
    data = outcome.get("value")
    if operation.hint is not Any:
        return convert(execution, data, outcome.get("types"), operation)
    if type(data) in ATOMS or "is_plain" in outcome:
        return data
    return convert_exact(execution, data, operation) if operation.op == "run" else sending.as_json(data)


def note(execution: Execution, text: str, fails: bool = False) -> None:
    if fails and execution.refuses_losses:
        raise Blocked("error", text)
    if execution.notes is not None:
        execution.notes.append(text)
    elif execution.is_new_warning(text):
        execution.log.write(f"warning: {text}")
