"""A model's declared fields arrive equal and in their types, or the sender refuses. SEEDS=FIRST-LAST.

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
from clusterd.comparison import Comparison
from clusterd.json_text import parse_json
from clusterd.sending import pack, pack_exact, unpack, unpack_exact
from clusterd.testing import Simulation
from released_sdk import released  # noqa: F401
from sqlalchemy import orm
from support import Journal, received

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

    @pytest.mark.parametrize("way", ["as_argument", "as_result", "as_run", "as_signal"])
    def test_a_relationship_of_the_copy_raises_and_merge_leaves_it_alone(session, way):
        session.add(Row(id=1, lines=[Line()]))
        session.commit()
        got = globals()[way](session.get(Row, 1), Row)[0]
        with pytest.raises(clusterd.Error, match="the relationship lines of this Row was not sent"):
            got.lines
        got.cents = 5
        session.expunge_all()
        merged = session.merge(got)
        session.commit()
        assert (merged.cents, len(merged.lines)) == (5, 1)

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
def stored(released):  # noqa: F811
    """Reads a value that release 0.10 has sent, which listed the fields that it could not read."""
    def read(value, hint):
        return passed_on(released.json_text.encode(released.roundtrip.to_checked_json(value, Any, "it")), hint)

    return read


def passed_on(text, hint):
    return unpack(parse_json(text), None, hint, "it")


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
def test_a_model_with_an_unreadable_field_is_refused(way):
    model = Model(id=7, cents=1200)
    del model.cents
    assert "has fields that cannot be read: cents" in str(way(model, Model)[0])


def without_cents(session, kind, option="defer"):
    committed(session, kind(id=7, cents=1200))
    session.expunge_all()
    chosen = orm.defer(kind.cents) if option == "defer" else orm.load_only(kind.due)
    return session.query(kind).options(chosen).one()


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
def test_a_function_that_has_sent_an_incomplete_row_replays(session, kind):
    async def workflow(ctx) -> int:
        first = await ctx.call(count, row)
        return first + await ctx.signal("more", int)

    def count(given: dict) -> int:
        return len(given)

    row = without_cents(session, kind)
    journal = Journal().operation("call", "Count").result(1, 3).operation("signal", "more").result(2, 5)
    assert journal.replay(workflow)[0]["value"] == 8


if hasattr(orm, "MappedAsDataclass"):
    class Lazy(Base):
        __tablename__ = "lazy"
        id: orm.Mapped[int] = orm.mapped_column(primary_key=True)
        cents: orm.Mapped[int] = orm.mapped_column(default=0, deferred=True)
        due: orm.Mapped[Optional[datetime.datetime]] = orm.mapped_column(default=None)

    @pytest.mark.parametrize("option, is_sent", [
        (orm.undefer(Lazy.due), True), (orm.defer(Lazy.due), False),
        (orm.defer(Lazy.cents), False), (orm.load_only(Lazy.due), False), (orm.Load(Lazy).defer("*"), False),
    ])
    def test_a_deferred_column_of_a_dataclass_is_sent_unless_its_query_left_it_out(session, option, is_sent):
        committed(session, Lazy(id=7, cents=1200))
        session.expunge_all()
        row = session.query(Lazy).options(option, orm.undefer(Lazy.id)).one()
        for _ in range(2):
            got = as_argument(row, dict)[0]
            assert got == {"id": 7, "cents": 1200, "due": None} if is_sent else "without the columns" in str(got)
            session.commit()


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


@pytest.mark.parametrize("kind", TABLES)
def test_no_receiver_gets_a_default_for_a_column_that_was_left_out(session, kind, stored):
    row = without_cents(session, kind)
    for hint in [each for each in KINDS if dataclasses.is_dataclass(each)] + [Pair]:
        for value, outer in (row, hint), (row, Optional[hint]), ({"a": [row]}, Dict[str, List[hint]]):
            with pytest.raises(TypeError, match="lacks the field cents .* its sender could not read it"):
                stored(value, outer)
    with pytest.raises(TypeError, match="lacks the field cents .* its sender could not read it"):
        stored({"row": row}, Holder)
    assert not hasattr(stored(row, Model), "cents") and not hasattr(stored(row, Renamed), "price")
    assert stored(row, Any) == {"id": 7, "due": None, "state": "open"} and "cents" not in vars(row)


COPIES = [
    lambda row: row, dict, copy.deepcopy, lambda row: pickle.loads(pickle.dumps(row)),
    lambda row: {**row, "state": "open"}, lambda row: {"id": 7, **{name: row[name] for name in row if name != "id"}},
]


@pytest.mark.parametrize("kind", TABLES)
@pytest.mark.parametrize("hint", [Any, dict, Dict[str, Any], Dict[str, object], Optional[dict], Bag])
def test_a_stored_row_that_lacks_a_column_is_not_passed_on(session, kind, hint, stored):
    row = without_cents(session, kind)
    plain = stored({"row": row}, Bag).row if hint is Bag else stored(row, hint)
    expected = {"id": 7, "due": None, "state": "open"}
    assert type(plain) is dict and plain == expected and json.loads(json.dumps(plain)) == expected
    assert "cents" not in repr(plain)
    for make_copy in COPIES:
        for send in lambda row: pack([row], "it"), lambda row: pack_exact(row, {}, "it"):
            with pytest.raises(TypeError, match="belongs to a stored row that lacks cents"):
                send(make_copy(plain))


def test_a_child_process_sees_the_marks_of_its_input():
    received_here = parse_json('{"id":7,"$unreadable": \t ["cents"]}')
    script = "import pickle, sys, clusterd; print(clusterd.sending.as_json(pickle.load(sys.stdin.buffer)))"
    child = subprocess.run([sys.executable, "-c", script], input=pickle.dumps(received_here), capture_output=True,
                           env={**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}, check=True)
    assert child.stdout == b"{'id': 7}\n"


def test_a_trial_accepts_a_call_that_an_earlier_release_recorded_without_the_list():
    recorded = {"op": "call", "ref": 1, "given": {"args": {"row": {"id": 7}}}}
    assert Comparison([], False).difference(recorded, b'{"args":{"row":{"id":7,"$unreadable":["cents"]}}}', 0) == ""


def test_the_list_does_not_change_the_digest_that_a_journal_has_for_the_context_of_an_agent(stored):
    model = Model(id=7)
    del model.cents
    row = stored(model, Any)
    plain = json.loads(json.dumps(row))
    earlier, context = AgentContext({}, print).read({"rows": [plain]})["rows"], {"rows": [row]}
    AgentContext({}, print).apply(context, "clear", [("rows", earlier.digest, "[]", False)], 0, False)
    assert context == {"rows": []}


class Shelf(pydantic.BaseModel):
    rows: List[Model]


def test_the_list_of_unreadable_fields_holds_after_another_language_has_passed_the_row_on():
    data = {"id": 7, "$unreadable": ["cents"]}
    for value, hint in (data, Model), ({"rows": [data]}, Shelf), ({"row": data}, Holder):
        with pytest.raises(TypeError, match="lacks the field cents"):
            received(value, hint)


@pytest.mark.parametrize("kind", [kind for kind in TABLES if dataclasses.is_dataclass(kind)])
def test_a_model_does_not_load_the_column_of_a_dataclass_inside_it(session, kind):
    row = without_cents(session, kind)
    for way in WAYS:
        assert "without the columns cents" in str(way(Bag(row=[row]), Bag)[0]) and "cents" not in vars(row)


def test_a_function_that_has_received_such_a_default_from_an_earlier_release_replays():
    async def workflow(ctx) -> int:
        price = await ctx.signal("price", Price)
        return price.cents + await ctx.signal("more", int)

    journal = Journal().operation("signal", "price").result(1, {"$unreadable": ["cents"]})
    journal.operation("run", "clusterd:defaults").operation("signal", "more")
    journal.result(2, {"for": "1", "filled": [[[], "cents", 0]]})
    assert journal.result(3, 5).replay(workflow)[0]["value"] == 5


def test_a_declared_record_is_refused_only_for_an_unreadable_field_of_its_own():
    model = parse_json('{"id":7,"due":null,"state":"open","$unreadable":["cents"]}')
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


def test_a_task_on_a_node_gets_only_the_stored_fields_that_could_be_read():
    worker = clusterd.Worker()

    @worker.task
    def names(row: Any) -> List[str]:
        return list(row)

    with clusterd.testing.Node() as node:
        node.serve(worker)
        body, headers = b'{"row":{"id":7,"$unreadable": \t ["cents"]}}', {"Content-Type": "application/json"}
        started = node.client.transport.write("POST", "/v1/workflows/Names/start", body, headers)
        assert node.client.wait(started["id"], 60) == ["id"]


class Scores(pydantic.BaseModel):
    by_name: dict


@pytest.mark.parametrize("way", WAYS)
def test_the_scalars_of_numpy_pass_inside_a_model(way):
    got, _ = way(Scores(by_name={"a": numpy.int32(1), "b": [numpy.float32(0.5), numpy.bool_(True)]}), Scores)
    assert repr(got.by_name) == "{'a': 1, 'b': [0.5, True]}"


class Open(pydantic.BaseModel, extra="allow"):
    cents: int

    @pydantic.computed_field
    def twice(self) -> int:
        return 2 * self.cents


@pytest.mark.parametrize("way", WAYS)
def test_a_computed_field_does_not_become_an_extra_one(way):
    got, said = way(Open(cents=3), Open)
    assert (got, got.model_extra, said) == (Open(cents=3), {}, "")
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
            pack_exact(row, {}, "the result")


def test_a_field_that_is_added_later_gets_its_default():
    got = passed_on('{"id":7,"$unreadable": \t ["cents"]}', Model)
    assert (got.id, hasattr(got, "cents"), got.state) == (7, False, State.OPEN)


@pytest.mark.parametrize("way", WAYS)
def test_a_model_without_validation_keeps_what_it_was_given_or_is_refused(way):
    assert way(Unchecked(due=NOON), Unchecked)[0].due == NOON
    got = way(Unchecked(due=NOON.isoformat()), Unchecked)[0]
    assert got.due == NOON.isoformat() if way is as_run else "give each field its declared type" in str(got)


def test_what_an_earlier_release_recorded_decodes_as_before():
    data = {"due": NOON.isoformat()}
    for got in received(data, Unchecked), unpack_exact({"$python": f"{__name__}:Unchecked", "value": data}, {}):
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


def test_generated_models_arrive_equal_or_are_refused(session):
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
        arrived = typed(got, fields)
        assert (type(got), arrived, said) == (type(record), fields, ""), seed
        equal += 1
    assert equal > (last - first) / 5
