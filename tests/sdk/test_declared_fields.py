"""A model's declared fields arrive equal and in their types, or the sender refuses or warns. SEEDS=FIRST-LAST.

It uses the libraries that are installed. `tools/check values` adds the newest pydantic, SQLModel, attrs and msgspec.
"""

import copy
import dataclasses
import datetime
import decimal
import enum
import importlib.util
import json
import logging
import os
import pickle
import random
import subprocess
import sys
import uuid
from typing import Any, Dict, List, NamedTuple, Optional

import clusterd
import numpy
import pydantic
import pytest
import sqlalchemy
from clusterd.agent_context import AgentContext
from clusterd.calls import encode_process_result
from clusterd.comparison import Comparison
from clusterd.json_text import encode
from clusterd.roundtrip import to_checked_json, to_checked_message, to_checked_tags
from clusterd.testing import Simulation
from clusterd.json_text import parse_json
from clusterd.values import from_json, from_tagged
from sqlalchemy import orm

pytestmark = pytest.mark.filterwarnings("ignore:Pydantic serializer")
NOON = datetime.datetime(2030, 1, 1, 12)


class State(str, enum.Enum):
    OPEN = "open"
    PAID = "paid"


@dataclasses.dataclass
class Plain:
    id: int = 0
    cents: int = 0
    due: Optional[datetime.datetime] = None
    state: State = State.OPEN


class Model(pydantic.BaseModel):
    id: int = 0
    cents: int = 0
    due: Optional[datetime.datetime] = None
    state: State = State.OPEN


class Sample(pydantic.BaseModel):
    reads: clusterd.File
    tree: clusterd.Directory


class Unchecked(Model):
    def __init__(self, **fields):
        super().__init__()
        for name, value in fields.items():
            setattr(self, name, value)


@dataclasses.dataclass
class Mapped(Plain):
    pass


registry = orm.registry()
registry.map_imperatively(Mapped, sqlalchemy.Table(
    "mapped", registry.metadata, sqlalchemy.Column("id", sqlalchemy.Integer, primary_key=True),
    sqlalchemy.Column("cents", sqlalchemy.Integer), sqlalchemy.Column("due", sqlalchemy.DateTime),
    sqlalchemy.Column("state", sqlalchemy.Enum(State)),
))
KINDS, TABLES, METADATA = [Plain, Model, Unchecked, Mapped], [Mapped], [registry.metadata]

if hasattr(orm, "MappedAsDataclass"):
    class Base(orm.MappedAsDataclass, orm.DeclarativeBase):
        pass

    class Declared(Base):
        __tablename__ = "declared"
        id: orm.Mapped[int] = orm.mapped_column(primary_key=True)
        cents: orm.Mapped[int] = orm.mapped_column(default=0)
        due: orm.Mapped[Optional[datetime.datetime]] = orm.mapped_column(default=None)
        state: orm.Mapped[State] = State.OPEN

    KINDS, TABLES, METADATA = [*KINDS, Declared], [*TABLES, Declared], [*METADATA, Base.metadata]

    def test_a_mapped_dataclass_has_its_defaults_on_a_node():
        worker = clusterd.Worker()

        @worker.task
        def show(row: Declared) -> str:
            return repr((row.id, row.cents, row.due, row.state.value))

        with clusterd.testing.Node() as node:
            node.serve(worker)
            assert node.client.run("Show", {"row": {"id": 1}}) == "(1, 0, None, 'open')"

if importlib.util.find_spec("sqlmodel"):
    import sqlmodel

    class Row(sqlmodel.SQLModel, table=True):
        id: int = sqlmodel.Field(0, primary_key=True)
        cents: int = 0
        due: Optional[datetime.datetime] = sqlmodel.Field(None, sa_type=sqlalchemy.DateTime)
        state: State = State.OPEN
        lines: List["Line"] = sqlmodel.Relationship(back_populates="row")

    class Line(sqlmodel.SQLModel, table=True):
        id: uuid.UUID = sqlmodel.Field(default_factory=uuid.uuid4, primary_key=True)
        price: decimal.Decimal = decimal.Decimal(0)
        row_id: Optional[int] = sqlmodel.Field(None, foreign_key="row.id")
        row: Optional[Row] = sqlmodel.Relationship(back_populates="lines")

    KINDS, TABLES, METADATA = [*KINDS, Row], [*TABLES, Row], [*METADATA, sqlmodel.SQLModel.metadata]

    def test_a_loaded_relationship_is_refused():
        line = Line(price=decimal.Decimal("1.10"), row=Row(id=1))
        for way in WAYS:
            assert "is a row of Line with loaded relationships, which would be lost: row;" in str(way(line, Line)[0])

    def test_only_a_relationship_that_holds_rows_is_refused(session):
        session.add_all([Row(id=1, lines=[Line()]), Row(id=2)])
        session.commit()
        full, empty = session.get(Row, 1), session.get(Row, 2)
        assert empty.lines == [] and {way(row, Row)[1] for way in WAYS for row in (full, empty)} == {""}
        assert len(full.lines) == 1 and all("lost: lines;" in str(way([full], List[Row])[0]) for way in WAYS)

if importlib.util.find_spec("attrs"):
    import attrs
    Attrs = attrs.make_class("Attrs", ["id", "cents", "due", "state"])
    KINDS.append(Attrs)

if importlib.util.find_spec("msgspec"):
    import msgspec
    Struct = msgspec.defstruct("Struct", ["id", "cents", "due", "state"], module=__name__)
    KINDS.append(Struct)


class Said(logging.Handler):
    def emit(self, record):
        self.text += record.getMessage()


def simulate(workflow, got, *arguments, signal=()):
    """Returns what arrived or the error, and all warnings."""
    said, test = Said(), Simulation()
    said.text, instance = "", None
    logging.getLogger("clusterd").addHandler(said)
    clusterd.logs.warn_once.cache_clear()
    try:
        for value in signal:
            test.signal("value", value)
        instance = test.start(workflow, *arguments)
        instance.result()
    except (TypeError, clusterd.WorkflowError) as error:
        got.append(error)
    finally:
        logging.getLogger("clusterd").removeHandler(said)
    return got[-1], said.text + (instance.log if instance else "")


def as_argument(value, hint):
    async def workflow(ctx, given):
        got.append(given)

    got, workflow.__annotations__ = [], {"given": hint}
    return simulate(workflow, got, value)


def as_result(value, hint):
    def make():
        return value

    async def workflow(ctx):
        got.append(await ctx.call(make))

    got, make.__annotations__ = [], {"return": hint}
    return simulate(workflow, got)


def as_run(value, hint):
    async def workflow(ctx):
        got.append(await ctx.run("make", lambda: value))

    got = []
    return simulate(workflow, got)


def as_signal(value, hint):
    async def workflow(ctx):
        got.append(await ctx.signal("value", hint, timeout=1))

    got = []
    return simulate(workflow, got, signal=[value])


WAYS = [as_argument, as_result, as_run, as_signal]


@pytest.fixture
def session():
    shared = {"poolclass": sqlalchemy.pool.StaticPool, "connect_args": {"check_same_thread": False}}
    engine = sqlalchemy.create_engine("sqlite://", **shared)
    for metadata in METADATA:
        metadata.create_all(engine)
    with orm.Session(engine) as opened:
        yield opened


@pytest.fixture
def earlier_sender(monkeypatch):
    """Sends incomplete rows, as release 0.10 did and as its functions still do in a replay."""
    monkeypatch.setattr(clusterd.roundtrip, "_refuses_rows", lambda: False)


def committed(session, row):
    session.add(row)
    session.commit()
    return row


def typed(record, names):
    return {name: (type(getattr(record, name)), getattr(record, name)) for name in names}


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("kind", TABLES)
def test_a_committed_row_is_loaded(session, kind, way):
    fields = {"id": 7, "cents": 1200, "due": NOON, "state": State.PAID}
    got, said = way(committed(session, kind(**fields)), kind)
    assert (typed(got, fields), said) == (typed(Plain(**fields), fields), "")


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("kind", [*TABLES, Model])
@pytest.mark.usefixtures("earlier_sender")
def test_an_unreadable_field_never_gets_its_default(session, kind, way):
    row = kind(id=7, cents=1200)
    if kind is Model:
        del row.cents
    else:
        committed(session, row).id
        session.expire(row, ["cents"])
        session.expunge(row)
    got, said = way(row, kind)
    if dataclasses.is_dataclass(kind) and way is not as_run:
        assert f"the field cents of {kind.__name__} cannot be read" in str(got)
        return
    assert got.id == 7 and "cents" in said
    with pytest.raises(Exception, match="cents"):
        got.cents
    got.cents = 5
    assert got.cents == 5


def without_cents(session, kind, option="defer"):
    committed(session, kind(id=7, cents=1200))
    session.expunge_all()
    chosen = orm.defer(kind.cents) if option == "defer" else orm.load_only(kind.due)
    return session.query(kind).options(chosen).one()


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("kind", TABLES)
@pytest.mark.parametrize("option", ["defer", "load_only"])
@pytest.mark.usefixtures("earlier_sender")
def test_a_column_that_a_query_left_out_is_not_loaded(session, kind, way, option):
    row = without_cents(session, kind, option)
    got, said = way(row, kind)
    assert "cents" not in vars(row)
    if dataclasses.is_dataclass(kind) and way is not as_run:
        reason = said if way is as_signal else str(got)  # The wait refuses the signal, and then times out.
        assert "lacks the field cents" in reason and "1200" not in reason and isinstance(got, Exception)
        return
    assert got.id == 7 and "cents" in said
    with pytest.raises(Exception, match="cents"):
        got.cents


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("kind", TABLES)
@pytest.mark.parametrize("option", ["defer", "load_only", "closed session"])
def test_a_row_that_lacks_a_column_is_refused(session, kind, way, option):
    row = without_cents(session, kind, option)
    if option == "closed session":
        session.refresh(row, ["id", "cents", "due"])
        session.expire(row, ["cents"])
        session.expunge(row)
    refusal = str(way([row], List[kind])[0])
    assert f"is a row of {kind.__name__} without the columns " in refusal and "cents" in refusal
    assert "cents" not in vars(row)


@pytest.mark.parametrize("kind", TABLES)
def test_a_function_that_has_sent_an_incomplete_row_replays(session, kind, monkeypatch):
    async def workflow(ctx) -> int:
        first = await ctx.call(count, row)
        return first + await ctx.signal("more", int)

    def count(given: dict) -> int:
        return len(given)

    row = without_cents(session, kind)
    with Simulation() as simulation:
        with monkeypatch.context() as earlier:
            earlier.setattr(clusterd.roundtrip, "_refuses_rows", lambda: False)
            instance = simulation.start(workflow)
            simulation.advance(1)
        instance.signal("more", 5)
        assert instance.result() == 8


@pytest.mark.parametrize("kind", TABLES)
@pytest.mark.parametrize("step", ["none", "commit", "commit and change"][:1 if sqlalchemy.__version__ < "2" else 3])
@pytest.mark.usefixtures("earlier_sender")
def test_the_other_columns_of_such_a_row_are_sent(session, kind, step):
    row = without_cents(session, kind)
    row.state = State.PAID
    if step != "none":
        session.commit()
    if step == "commit and change":
        row.due = NOON
    due = NOON.isoformat() if step == "commit and change" else None
    assert as_argument(row, dict)[0] == {"id": 7, "due": due, "state": "paid"}


if hasattr(orm, "MappedAsDataclass"):
    class Lazy(Base):
        __tablename__ = "lazy"
        id: orm.Mapped[int] = orm.mapped_column(primary_key=True)
        cents: orm.Mapped[int] = orm.mapped_column(default=0, deferred=True)
        due: orm.Mapped[Optional[datetime.datetime]] = orm.mapped_column(default=None)

    @pytest.mark.parametrize("option, is_sent", [
        (orm.undefer(Lazy.due), True), (orm.defer(Lazy.due), True),
        (orm.defer(Lazy.cents), False), (orm.load_only(Lazy.due), False), (orm.Load(Lazy).defer("*"), False),
    ])
    @pytest.mark.usefixtures("earlier_sender")
    def test_a_deferred_column_of_a_dataclass_is_sent_unless_its_query_left_it_out(session, option, is_sent):
        committed(session, Lazy(id=7, cents=1200))
        session.expunge_all()
        row = session.query(Lazy).options(option, orm.undefer(Lazy.id)).one()
        assert ("cents" in received(row, Any)) == is_sent
        session.commit()
        assert ("cents" in received(row, Any)) == is_sent


class Pair(NamedTuple):
    id: int
    cents: int = 0


class Renamed(pydantic.BaseModel):
    price: int = pydantic.Field(0, alias="cents")


@dataclasses.dataclass
class Price:
    cents: int = 0


class Holder(pydantic.BaseModel):
    row: Price


class Bag(pydantic.BaseModel):
    row: Any


def received(value, hint):
    """The sender does not know the receiver's type, as in a call by name."""
    return from_json(parse_json(encode(to_checked_json(value, Any, "the value")).decode()), hint)


@pytest.mark.parametrize("kind", TABLES)
@pytest.mark.usefixtures("earlier_sender")
def test_no_receiver_gets_a_default_for_a_column_that_was_left_out(session, kind):
    row = without_cents(session, kind)
    for hint in [each for each in KINDS if dataclasses.is_dataclass(each)] + [Pair]:
        for value, outer in (row, hint), (row, Optional[hint]), ({"a": [row]}, Dict[str, List[hint]]):
            with pytest.raises(TypeError, match="lacks the field cents .* its sender could not read it"):
                received(value, outer)
    with pytest.raises(TypeError, match="lacks the field cents .* its sender could not read it"):
        received({"row": row}, Holder)
    assert not hasattr(received(row, Model), "cents") and not hasattr(received(row, Renamed), "price")
    assert received(row, Any) == {"id": 7, "due": None, "state": "open"} and "cents" not in vars(row)


COPIES = [
    lambda row: row, dict, copy.deepcopy, lambda row: pickle.loads(pickle.dumps(row)),
    lambda row: {**row, "state": "open"}, lambda row: {"id": 7, **{name: row[name] for name in row if name != "id"}},
    lambda row: from_tagged(parse_json(encode(to_checked_tags(row, {}, "the result"))), {}),
]


@pytest.mark.parametrize("kind", TABLES)
@pytest.mark.parametrize("hint", [Any, dict, Dict[str, Any], Dict[str, object], Optional[dict], Bag])
@pytest.mark.usefixtures("earlier_sender")
def test_a_row_without_its_type_keeps_its_list_when_it_is_copied_and_passed_on(session, kind, hint):
    row = without_cents(session, kind)
    plain = received({"row": row}, Bag).row if hint is Bag else received(row, hint)
    expected = {"id": 7, "due": None, "state": "open"}
    assert type(plain) is dict and plain == expected and json.loads(json.dumps(plain)) == expected
    assert "cents" not in repr(plain)
    for make_copy in COPIES:
        assert not hasattr(received(make_copy(plain), Model), "cents")
    assert not hasattr(from_json(parse_json(encode_process_result(plain)), Model), "cents")
    assert not hasattr(from_json(parse_json(encode(to_checked_json(Bag(row=plain), Bag, "it")))["row"], Model), "cents")
    with pytest.raises(TypeError, match="lacks the field cents"):
        received([plain], List[Price])
    assert b"unreadable" not in encode(to_checked_json({**plain, "cents": 5}, Any, "the row"))


def test_a_child_process_sees_the_marks_of_its_input():
    received_here = parse_json('{"id":7,"$unreadable": \t ["cents"]}')
    script = "import pickle, sys; from clusterd import marks; print(marks.without_marks(pickle.load(sys.stdin.buffer)))"
    child = subprocess.run([sys.executable, "-c", script], input=pickle.dumps(received_here), capture_output=True,
                           env={**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}, check=True)
    assert child.stdout == b"{'id': 7}\n"


def test_a_workflow_without_annotations_passes_the_list_on():
    def store(row: Model) -> bool:
        return hasattr(row, "cents")

    async def workflow(ctx, row):
        names = await ctx.run("names", lambda: list(row))
        changed = await ctx.run("change", lambda: {**row, "id": 8})
        got.append((names, await ctx.call(store, row), await ctx.call(store, changed)))

    got, model = [], Model(id=7)
    del model.cents
    result, said = simulate(workflow, got, model)
    assert result == (["id", "due", "state"], False, False)
    assert said.count("would arrive") == said.count("would arrive as dict instead of Model")


def test_a_trial_accepts_a_call_that_an_earlier_release_recorded_without_the_list():
    recorded = {"op": "call", "ref": 1, "given": {"args": {"row": {"id": 7}}}}
    assert Comparison([], False).difference(recorded, b'{"args":{"row":{"id":7,"$unreadable":["cents"]}}}', 0) == ""


def test_the_list_does_not_change_the_digest_that_a_journal_has_for_the_context_of_an_agent():
    model = Model(id=7)
    del model.cents
    row = received(model, Any)
    plain = json.loads(json.dumps(row))
    now, earlier = (AgentContext({}, print).read({"rows": [each]})["rows"] for each in (row, plain))
    assert now.digest == earlier.digest and "cents" in now.text and "cents" not in earlier.text


class Shelf(pydantic.BaseModel):
    rows: List[Model]


@pytest.mark.parametrize("kind", TABLES)
@pytest.mark.usefixtures("earlier_sender")
def test_the_list_of_unreadable_fields_holds_after_another_language_has_passed_the_row_on(session, kind):
    data = json.loads(encode(to_checked_json(without_cents(session, kind), Any, "the row")))
    for got in from_json(data, Model), from_json({"rows": [data]}, Shelf).rows[0]:
        assert got.id == 7 and not hasattr(got, "cents")
    with pytest.raises(TypeError, match="lacks the field cents"):
        from_json({"row": data}, Holder)


@pytest.mark.parametrize("kind", [kind for kind in TABLES if dataclasses.is_dataclass(kind)])
def test_a_model_does_not_load_the_column_of_a_dataclass_inside_it(session, kind):
    row = without_cents(session, kind)
    for way in WAYS:
        assert "without the columns cents" in str(way(Bag(row=[row]), Bag)[0]) and "cents" not in vars(row)


@pytest.mark.parametrize("kind", [kind for kind in TABLES if dataclasses.is_dataclass(kind)])
@pytest.mark.usefixtures("earlier_sender")
def test_both_ends_report_a_signal_that_lacks_a_column_of_its_type(session, kind, caplog):
    row = without_cents(session, kind)
    to_checked_message(row, "the signal")
    assert f"cannot be read back as {kind.__name__}, so a receiver with that type will not get it" in caplog.text
    assert "ignored a signal: the signal value lacks the field cents" in as_signal(row, kind)[1]
    assert as_signal(row, Any)[0] == {"id": 7, "due": None, "state": "open"}


def test_a_function_that_has_received_such_a_default_from_an_earlier_release_replays(monkeypatch):
    async def workflow(ctx) -> int:
        price = await ctx.signal("price", Price)
        return price.cents + await ctx.signal("more", int)

    with Simulation() as simulation:
        with monkeypatch.context() as earlier:
            earlier.setattr(clusterd.records, "require_readable", lambda *_: None)
            instance = simulation.start(workflow)
            instance.signal("price", {"$unreadable": ["cents"]})
            simulation.advance(1)
        instance.signal("more", 5)
        assert instance.result() == 5


def test_a_declared_record_is_refused_only_for_an_unreadable_field_of_its_own():
    model = Model(id=7)
    del model.cents
    fields = "id: Number, due: Text?, state: Text"
    worker = clusterd.Worker()
    worker.process("Give")(lambda: model)
    worker.process("GiveAll")(lambda: model)
    with clusterd.testing.Node() as node:
        node.client.register(f"""
            type Part = {{{fields}}}
            type All = {{{fields}, cents: Number = 0}}
            process Give() -> Part {{ retries = 0 }}
            process GiveAll() -> All {{ retries = 0 }}
            workflow Takes(row: Part) -> [Part] {{ [row, Give(), signal("row")] }}
            workflow Needs(row: All) -> All {{ row }}
            workflow Gets() -> All {{ GiveAll() }}""")
        node.serve(worker)
        instance = node.client.start("Takes", {"row": model})
        node.client.signal(instance, "row", model)
        assert node.client.wait(instance) == [{"id": 7, "due": None, "state": "open"}] * 3
        for name, arguments in ("Needs", {"row": model}), ("Gets", {}):
            with pytest.raises(clusterd.Error, match='"cents" .* its sender could not read it'):
                node.client.run(name, arguments)


@pytest.mark.parametrize("way", [as_argument, as_result, as_signal])
@pytest.mark.parametrize("hint", [Any, dict])
def test_a_receiver_of_plain_data_gets_only_the_fields_that_can_be_read(way, hint):
    model = Model(id=7)
    del model.cents
    assert way(model, hint)[0] == {"id": 7, "due": None, "state": "open"}


def test_the_recorded_attributes_of_a_model_are_only_its_own():
    model = getattr(Sample, "model_construct", Sample.construct)(reads={})
    _, members, others = to_checked_tags(model, {}, "the result")["value"]  # Release 0.8 assigns them all.
    assert [*members, *others] == ["reads"]
    with pytest.raises(AttributeError):
        as_run(model, Sample)[0].tree


def test_a_task_on_a_node_gets_only_the_fields_that_can_be_read():
    worker, model = clusterd.Worker(), Model(id=7)
    del model.cents

    @worker.task
    def names(row: Any) -> List[str]:
        return list(row)

    with clusterd.testing.Node() as node:
        node.serve(worker)
        assert node.client.run(names, model) == ["id", "due", "state"]


class Scores(pydantic.BaseModel):
    by_name: dict


@pytest.mark.parametrize("way", WAYS)
def test_the_scalars_of_numpy_pass_inside_a_model(way):
    got, _ = way(Scores(by_name={"a": numpy.int32(1), "b": [numpy.float32(0.5), numpy.bool_(True)]}), Scores)
    assert repr(got.by_name) == "{'a': 1, 'b': [0.5, True]}"


if hasattr(pydantic, "computed_field"):
    class Open(pydantic.BaseModel, extra="allow"):
        cents: int

        @pydantic.computed_field
        def twice(self) -> int:
            return 2 * self.cents

    @pytest.mark.parametrize("way", WAYS)
    def test_a_computed_field_does_not_become_an_extra_one_silently(way):
        got, said = way(Open(cents=3), Open)
        assert (got == Open(cents=3)) if way is as_run else "twice would arrive as an extra field" in said
        for kind in TABLES:
            assert as_run([Open(cents=3), kind(id=1, due=NOON)], list)[0][0] == Open(cents=3)


def test_a_file_can_be_a_field_of_a_model():
    file = {"name": "a", "size": 1, "sha256": "0" * 64}
    tree = {"name": "t", "files": [{"path": "a", "file": {**file, "mode": "755"}}], "empty": []}
    sample = Sample(reads=file, tree=tree)
    for way in WAYS:
        assert way(sample, Sample) == (sample, "")
    assert sample.tree["files"][0]["file"]["mode"] == "755"
    with pytest.raises(pydantic.ValidationError):
        Sample(reads={"name": "a"}, tree=sample.tree)


def test_a_pydantic_dataclass_can_be_declared():
    @pydantic.dataclasses.dataclass
    class Item:
        count: int = pydantic.Field(1, gt=0)

    def order(item):
        pass

    order.__annotations__ = {"item": Item}
    assert clusterd.Worker().task(order).__clusterd__.declaration()["parameters"] == [{"name": "item", "type": "json"}]


def test_a_record_that_contains_itself_is_refused_with_the_reason():
    row = Plain()
    row.id = [row]
    assert "the result contains itself" in str(as_run(row, Plain)[0])
    for caught in RecursionError, ValueError:  # Pydantic 2 raises the second for its models.
        with pytest.raises(caught):
            to_checked_tags(row, {}, "the result")


def test_a_field_that_is_added_later_gets_its_default():
    got = from_json(parse_json('{"id":7,"$unreadable": \t ["cents"]}'), Model)
    assert (got.id, hasattr(got, "cents"), got.state) == (7, False, State.OPEN)


@pytest.mark.parametrize("way", WAYS)
def test_a_model_without_validation_keeps_what_it_was_given(way):
    for due in NOON, NOON.isoformat():
        assert way(Unchecked(due=due), Unchecked)[0].due == due


def test_what_an_earlier_release_recorded_decodes_as_before():
    data = {"due": NOON.isoformat()}
    for got in from_json(data, Unchecked), from_tagged({"$python": f"{__name__}:Unchecked", "value": data}, {}):
        assert (got.id, got.due) == (0, NOON.isoformat())


def generate(chance, session, number):
    """Returns a record, and what its fields hold."""
    kind = chance.choice(KINDS)
    state = chance.choice(["new", "committed", "detached"]) if kind in TABLES else "new"
    cents = chance.choice([1200, *[numpy.int64(1200), numpy.float64(2.5)] * (state == "new")])
    due = chance.choice([None, NOON, *[NOON.isoformat()] * (state == "new")])
    record = kind(id=number, cents=1200, due=None, state=chance.choice(list(State)))
    record.cents, record.due = cents, due
    fields = typed(record, ["id", "cents", "due", "state"])
    if isinstance(cents, numpy.generic):
        fields["cents"] = type(cents.item()), cents
    if state != "new":
        committed(session, record)
    if state == "detached":
        session.expunge(record)
    return record, fields


def test_generated_models_arrive_equal_or_are_refused_or_warned_about(session):
    first, last = map(int, os.environ.get("SEEDS", "1-200").split("-"))
    equal = 0
    for seed in range(first, last + 1):
        chance = random.Random(seed)
        record, fields = generate(chance, session, seed)
        in_list = chance.random() < 0.3
        got, said = chance.choice(WAYS)(*(([record], List[type(record)]) if in_list else (record, type(record))))
        if isinstance(got, Exception):
            continue
        got = got[0] if in_list else got
        if "cannot be read," in said:
            with pytest.raises(Exception, match="cents"):
                got.cents
        elif not said:
            arrived = typed(got, fields)
            if type(arrived["cents"][1]) in (numpy.int64, numpy.float64):
                arrived["cents"] = type(got.cents.item()), got.cents
            assert (type(got), arrived) == (type(record), fields), seed
            equal += 1
    assert equal > (last - first) / 5
