"""A value arrives as it was sent, or is refused with the reason."""

import dataclasses
import datetime
import decimal
import enum
import pathlib
import random
import threading
import uuid
import zoneinfo
from typing import (
    Annotated, Any, Dict, FrozenSet, Generic, List, NamedTuple, NewType, Optional, Set, Tuple, TypedDict, TypeVar,
    Union,
)

import clusterd
import pydantic
import pydantic.v1
import pytest
import sqlalchemy
import sqlalchemy.orm
from clusterd import records
from clusterd.sending import pack, unpack
from clusterd.testing import Simulation
from clusterd.writing import to_json
from support import Journal, received

T = TypeVar("T")


class Login(pydantic.BaseModel):
    password: pydantic.SecretStr


class Payment(pydantic.BaseModel):
    cents: int
    note: Optional[str] = None


class CardPayment(Payment):
    card: str


class WebPayment(Payment):
    address: pydantic.IPvAnyAddress


class Order(pydantic.BaseModel):
    payment: Payment


class Renamed(pydantic.BaseModel):
    user_id: int = pydantic.Field(0, serialization_alias="userId")


class Page(pydantic.BaseModel, Generic[T]):
    items: List[T]


class Loose(pydantic.BaseModel):
    anything: Any
    _cache: int = pydantic.PrivateAttr(0)


class Hidden(pydantic.BaseModel):
    pin: str = pydantic.Field("", exclude=True)


class Ticket(pydantic.BaseModel):
    id: uuid.UUID = pydantic.Field(default_factory=uuid.uuid4)
    title: str = "untitled"


@dataclasses.dataclass(frozen=True)
class Price:
    cents: int

    def __post_init__(self):
        object.__setattr__(self, "cents", self.cents + self.cents // 5)


@dataclasses.dataclass
class Stamped:
    id: Optional[str] = None

    def __post_init__(self):
        self.id = self.id or uuid.uuid4().hex
        self.path = f"/{self.id}"
        self._lock = threading.Lock()


@dataclasses.dataclass
class Cat:
    name: str


@dataclasses.dataclass
class Dog:
    name: str


@dataclasses.dataclass
class Puppy(Dog):
    weeks: int


class Pair(NamedTuple):
    day: Union[str, datetime.date]


@dataclasses.dataclass
class Box(Generic[T]):
    item: T


@dataclasses.dataclass
class Boxes(Box[List[T]]):
    spare: T


class CatBoxes(Boxes[Cat]):
    pass


class Label:
    def __init__(self, text):
        self.text = text


class Rows(list):
    pass


class Name(str):
    pass


Base = sqlalchemy.orm.declarative_base()


class User(Base):
    __tablename__ = "user"
    id = sqlalchemy.Column(sqlalchemy.Integer, primary_key=True)
    name = sqlalchemy.Column(sqlalchemy.String)


class Team(Base):
    __tablename__ = "team"
    id = sqlalchemy.Column(sqlalchemy.Integer, primary_key=True)


clusterd.register_converter(User, lambda user: {"id": user.id, "name": user.name}, lambda data: User(**data))
clusterd.register_converter(Label, lambda label: label.text, Label)


class Phasor(complex):
    """A converter lasts as long as the process, so it must not be one for a class that other files use."""


clusterd.register_converter(Phasor, lambda number: number.real, Phasor)


def through_run(value, **options):
    """Returns what the function gets, or its StepError, and the instance's log."""
    got = []

    async def workflow(ctx):
        try:
            got.append(await ctx.run("make", lambda: value, **options))
        except clusterd.StepError as error:
            got.append(error)

    test = Simulation()
    instance = test.start(workflow)
    instance.result()
    assert test.steps == ["make"]
    return got[-1], instance.log


def with_a_cache():
    model = Loose(anything=1)
    model._cache = 5
    return model


def rows_with_a_total():
    rows = Rows([1])
    rows.total = 7
    return rows


@pytest.mark.parametrize("make", [
    lambda: Order(payment=CardPayment(cents=1, card="visa")),
    lambda: Order(payment=WebPayment(cents=1, address="192.0.2.1")),
    lambda: Renamed(user_id=5),
    lambda: Page[Payment](items=[Payment(cents=1)]),
    lambda: Page(items=[decimal.Decimal("1.10")]),
    lambda: Loose(anything={1: (datetime.datetime(2030, 1, 1, tzinfo=zoneinfo.ZoneInfo("Asia/Tokyo")),)}),
    lambda: {"prices": [Price(100)]},
])
def test_a_run_gives_back_what_a_constructor_or_validator_would_change(make):
    got, log = through_run(make())
    assert (got, repr(got), type(got), log) == (make(), repr(make()), type(make()), "")


def test_a_run_keeps_attributes_that_are_not_fields_and_which_fields_were_set():
    stamped, loose = Stamped(), Loose(anything=1)
    stamped.path, loose._cache = "/moved", 5
    (stamped, loose, order), _ = through_run([stamped, loose, Order(payment=Payment(cents=1))])
    assert (stamped.path, stamped._lock.locked(), loose._cache) == ("/moved", False, 5)
    assert order.model_dump(exclude_unset=True) == {"payment": {"cents": 1}}


@pytest.mark.parametrize("text", ["page\0one", "\0\0", "\udc80 é \ud83d\ude00", "\\u0000"])
def test_a_run_keeps_any_text(text):
    for value in text, [{text: text}], {text}, Cat(text), Loose(anything=text), pathlib.Path(text), {"a": (text,)}:
        assert through_run(value) == (value, "")


class Frozen(pydantic.BaseModel, frozen=True):
    size: int = 0


class Wrapped(TypedDict):
    payment: Payment


class Nested(pydantic.BaseModel):
    by_name: Dict[str, List[Payment]] = pydantic.Field({}, alias="byName")
    box: Optional[Page[Payment]] = None
    ticket: Ticket = pydantic.Field(default_factory=Ticket)


Payments = pydantic.RootModel[List[Payment]]


def set_fields(value):
    return {path: records.given_fields(part) for path, part in records.walk(value) if records.is_model(type(part))}


@pytest.mark.parametrize("value, hint", [
    ([Payment(cents=1), Payment(cents=2, note=None)], List[Payment]), ({5: Ticket()}, Dict[int, Optional[Ticket]]),
    (Box((1, Payment(cents=1))), Box[Tuple[int, Payment]]), ({"payment": Payment(cents=1)}, Wrapped),
    (Nested(byName={"a": [Payment(cents=1)]}, box=Page[Payment](items=[Payment(cents=2)])), Nested),
    (Nested(), Union[int, Nested]), (Payments([Payment(cents=1)]), Payments),
])
def test_set_fields_travel_beside_the_json(value, hint, caplog):
    got = received(value, hint)
    assert (got, set_fields(got), caplog.text) == (value, set_fields(value), "")
    assert received(value) == pack(value, "it").data == to_json(value)


def test_set_fields_travel_inside_a_set():
    got, = through_run(frozenset([Frozen()]), type=FrozenSet[Frozen])[0]
    assert records.given_fields(got) == set()


def test_without_the_private_names_of_pydantic_a_model_is_assumed_to_validate(monkeypatch):
    model = pydantic.create_model("Plain", size=(int, 0))
    assert not records.validates(model)
    monkeypatch.setattr(model, "__pydantic_decorators__", None)
    assert records.validates(model)


@pytest.mark.parametrize("value, hint, message", [
    ([Login(password="sesame")], Any, "the result[0].password is a secret"),
    (Login(password="sesame"), Login, "the result.password is a secret"),
    (Hidden(pin="1234"), Any, "the result.pin is excluded from the JSON of its model"),
    (Hidden(pin="1234"), Hidden, "the result.pin would arrive as ''"),
    (Loose(anything=Hidden(pin="1234")), Any, "the result.anything.pin is excluded"),
    (Loose(anything=Payment(cents=1)), Loose, "the result.anything would arrive as dict instead of Payment"),
    (Loose(anything=Pair("a")), Loose, "the result.anything would arrive as list instead of Pair"),
    (with_a_cache(), Loose, "the result._cache would arrive as 0 instead of 5"),
    (uuid.UUID(int=1), str, "must be str, but is the uuid"),
    ({1: 1}, Dict[str, int], "the result['1'] must be str"),
    (rows_with_a_total(), Any, "as list instead of Rows, without total"),
    (Team(id=1), Any, "Team has no JSON form; use a dataclass, plain data or register_converter"),
    (pydantic.v1.create_model("Old")(), Any, "Old is a model of pydantic 1; use pydantic 2"),
    (Phasor(1, 2), Any, "the converter for Phasor does not restore it"),
    (Price(100), Price, "the result.cents would arrive as 144 instead of 120"),
    (Order(payment=CardPayment(cents=1, card="visa")), Order, "the result.payment"),  # It omits the card.
    (Puppy("Rex", 9), Dog, "without weeks"),
    (Puppy("Rex", 9), Union[Cat, int], "but is the Puppy"),
    ({"name": "Rex"}, Union[Cat, Dog], "fits Cat and Dog equally"),
    ({"title": "no name"}, Cat, "lacks the field name"),
])
def test_a_result_that_would_change_fails_its_step_without_a_retry(value, hint, message):
    error, _ = through_run(value, type=hint)
    assert message in error.message and "sesame" not in error.message


@pytest.mark.parametrize("value, hint", [
    ([Dog("Rex"), Cat("Tom")], List[Union[Cat, Dog]]), (datetime.date(2030, 1, 1), Union[str, datetime.date]),
    ("2030-01-01", Union[datetime.date, str]), (Pair(datetime.date(2030, 1, 1)), Pair), (Pair("2030-01-01"), Pair),
    (Box((1, 2)), Box[Union[List[int], Tuple[int, int]]]), (Box({5: datetime.date(2030, 1, 1)}), Box[Any]),
    ([Dog("Rex")], Annotated[List[Annotated[Union[Cat, Annotated[Dog, "x"]], "x"]], "x"]),
    (Loose(anything={"x": [decimal.Decimal("1.5")]}), Loose), (CatBoxes([Cat("Tom")], Cat("Kit")), CatBoxes),
    (datetime.datetime(2030, 1, 1, tzinfo=zoneinfo.ZoneInfo("Asia/Tokyo")), datetime.datetime),
])
def test_the_types_say_what_the_json_leaves_open(value, hint):
    assert repr(through_run(value, type=hint)) == repr((value, "")) and repr(received(value, hint)) == repr(value)


@pytest.mark.parametrize("value, hint", [
    (1, Annotated[int, "x"]), ([1], List[Annotated[int, {}]]), (None, Annotated[Optional[int], "x"]),
    (Cat("Tom"), Optional[Annotated[Cat, "x"]]), ({5: (1, 2)}, Dict[Annotated[int, "x"], Annotated[tuple, "x"]]),
    (Box(b"a"), Annotated[Box[Annotated[bytes, "x"]], "x"]), ([1], NewType("Ids", Annotated[List[int], "x"])),
])
def test_the_metadata_of_a_type_is_ignored(value, hint):
    async def workflow(ctx, given: hint):
        assert given == await ctx.signal("again", hint) == value

    assert through_run(value, type=hint) == (value, "")
    test = Simulation()
    test.signal("again", value)
    test.run(workflow, value)


def test_a_type_with_metadata_is_still_checked():
    assert "must be int" in through_run("a", type=Annotated[int, "x"])[0].message


@dataclasses.dataclass
class Pause:
    length: datetime.timedelta
    tokens: List[bytes]


def test_a_duration_and_bytes_are_converted_between_a_dataclass_and_a_model():
    model = pydantic.create_model("Break", length=(datetime.timedelta, ...), tokens=(List[bytes], ...))
    model.__module__ = "billing"
    fields = {"length": datetime.timedelta(hours=1), "tokens": [b"hi"]}
    assert received(Pause(**fields), model) == received(fields, model) == model(**fields)
    assert received(model(**fields), Pause) == Pause(**fields)


Size, Rank = (enum.Enum(name, "HIGH", module=__name__) for name in ("Size", "Rank"))


def test_a_class_is_not_taken_for_another_one_of_its_module():
    for value, hint in (Cat("Tom"), Dog), ([Cat("Tom")], List[Optional[Dog]]), (Size.HIGH, Rank):
        with pytest.raises(TypeError, match="must be (Dog|Rank), but is a (Cat|Size)"):
            received(value, hint)
    assert received(dataclasses.make_dataclass("Hound", ["name"])("Rex"), Dog) == Dog("Rex")


@pytest.mark.filterwarnings("ignore:Pydantic serializer")
def test_a_model_may_have_an_integer_as_the_default_of_a_decimal():
    model = pydantic.create_model("Charge", fee=(decimal.Decimal, 0))
    assert received(model(), model, model) == model()


def test_equal_data_may_change_its_class():
    assert through_run([Name("Ada")]) == (["Ada"], "")
    assert through_run({"name": "Tom"}, type=Cat) == (Cat("Tom"), "")
    assert through_run((1, 2), type=List[float]) == ([1.0, 2.0], "")


def test_none_does_not_reach_a_converter():
    assert through_run(None, type=Optional[Label]) == (None, "")


def test_the_results_of_steps_and_workflows_are_checked():
    def adopt() -> Dog:
        return Puppy("Rex", 9)

    async def calls(ctx):
        await ctx.call(adopt)

    async def returns(ctx) -> Dog:
        return adopt()

    test = Simulation()
    for workflow in calls, returns:
        with pytest.raises(clusterd.WorkflowError, match="without weeks"):
            test.run(workflow)
    assert test.steps == ["Adopt"]


def test_a_step_without_annotations_gets_and_gives_the_json():
    def double(price):
        return decimal.Decimal(price) * 2

    async def workflow(ctx):
        return await ctx.call(double, decimal.Decimal(2))

    instance = Simulation().start(workflow)
    assert instance.result() == "4"


def walk(dog: Dog):
    pass


async def walks(ctx):
    await ctx.call(walk, Puppy("Rex", 9))
    await ctx.signal("go")


def test_arguments_and_signals_are_checked_by_their_sender():
    with pytest.raises(clusterd.WorkflowError, match="the argument dog would arrive as Dog"):
        Simulation().run(walks)
    with pytest.raises(TypeError, match="the signal login.password is a secret"):
        Simulation().signal("login", Login(password="sesame"))


def test_a_call_that_an_earlier_release_has_recorded_is_not_refused():
    journal = Journal().operation("call", "Walk").result(1)
    assert [each["op"] for each in journal.replay(walks)] == ["signal"]


def test_the_rows_of_an_orm_travel_with_a_converter(tmp_path):
    engine = sqlalchemy.create_engine(f"sqlite:///{tmp_path}/db")
    Base.metadata.create_all(engine)

    def load():
        with sqlalchemy.orm.Session(engine) as session:
            session.add(User(name="Ada"))
            session.commit()
            return session.query(User).all()

    def rename(user: User) -> Optional[User]:
        return User(id=user.id, name=user.name.upper())

    async def workflow(ctx) -> List[User]:
        return [await ctx.call(rename, user) for user in await ctx.run("load", load)]

    assert [(type(user), user.id, user.name) for user in Simulation().run(workflow)] == [(User, 1, "ADA")]


def test_defaults_are_the_same_in_every_replay():
    async def workflow(ctx, ticket: Ticket, stamped: List[Stamped]):
        signalled = await ctx.signal("more", Dict[str, Ticket])
        typed = await ctx.run("typed", dict, type=Ticket)
        ids = [ticket.id, stamped[0].path, stamped[1].id, signalled["a"].id, typed.id]
        return [ids, await ctx.run("seen", lambda: ids), ctx.changed("late")]

    test = Simulation()
    test.signal("more", {"a": {}})
    ids, seen, late = test.run(workflow, {}, [{}, {"id": None}])
    assert ids == seen and len(set(ids)) == 5 and late


class Tag(pydantic.BaseModel, frozen=True):
    id: uuid.UUID = pydantic.Field(default_factory=uuid.uuid4)


class Tagged(pydantic.BaseModel):
    tags: FrozenSet[Tag]


def test_defaults_inside_a_set_are_the_same_in_every_replay():
    async def in_model(ctx, value: Tagged):
        ids = [each.id for each in value.tags]
        return [ids, await ctx.run("seen", lambda: ids)]

    async def alone(ctx, value: List[Set[Tag]]):
        ids = [each.id for each in value[0]]
        return [ids, await ctx.run("seen", lambda: ids)]

    for workflow, data in (in_model, {"tags": [{}]}), (alone, [[{}]]):
        ids, seen = Simulation().run(workflow, data)
        assert ids == seen


def test_defaults_are_recorded_only_when_they_are_new_and_needed():
    async def workflow(ctx, ticket: Ticket):
        await ctx.run("first", int)

    def names(journal, **options):
        return [each.get("name", each["op"]) for each in journal.replay(workflow, **options)]

    complete = {"ticket": {"id": str(uuid.uuid4()), "title": "given"}}
    assert names(Journal({"ticket": {}}), after=0) == ["clusterd:defaults", "first"]
    typed = pack({"ticket": Ticket(**complete["ticket"])}, "it")
    assert names(Journal(typed.data, args_types=typed.types), after=0) == ["first"]
    assert names(Journal({"ticket": {}}).operation("run", "first").result(1)) == ["return"]
    unneeded = Journal(complete).operation("run", "clusterd:defaults").result(1, {"for": "start", "filled": []})
    assert names(unneeded.operation("run", "first").result(2)) == ["return"]


CLOCK = {"now": 0}


class Bid(pydantic.BaseModel):
    until: int

    @pydantic.field_validator("until")
    def is_open(cls, until):
        if until < CLOCK["now"]:
            raise ValueError("too late")
        return until


class SealedBid(Bid):
    password: pydantic.SecretStr


@dataclasses.dataclass(frozen=True)
class Offer:
    until: int

    def __post_init__(self):
        if self.until < CLOCK["now"]:
            raise ValueError("too late")


@pytest.mark.parametrize("kind", [Bid, Offer])
@pytest.mark.parametrize("later", [0, 100])
def test_a_verdict_stays_when_the_clock_moves(kind, later):
    async def workflow(ctx, first: List[kind]):
        bids = [*first, await ctx.signal("bid", kind), await ctx.signal("bid", Union[kind, dict])]
        await ctx.run("move", lambda: CLOCK.update(now=later))
        return [bid.until for bid in bids if type(bid) is kind]

    CLOCK["now"] = 10
    test = Simulation()
    for until in 5, 20, 30:
        test.signal("bid", {"until": until})
    assert test.run(workflow, [{"until": 15}]) == [15, 20, 30]


def test_a_refused_value_that_cannot_be_rebuilt_blocks():
    async def workflow(ctx):
        await ctx.signal("bid", SealedBid)
        await ctx.run("move", lambda: CLOCK.update(now=100))

    CLOCK["now"] = 10
    test = Simulation()
    test.signal("bid", {"until": 20, "password": "a"})
    with pytest.raises(clusterd.Error, match="(?s)cannot continue.*too late.*must not read the clock"):
        test.run(workflow)


LEAVES = [
    (1, int), (1.5, float), ("a", str), (None, type(None)), (b"\xff", bytes), (uuid.UUID(int=1), uuid.UUID),
    (decimal.Decimal("1.10"), decimal.Decimal), (datetime.date(2030, 1, 1), datetime.date), (Cat("a"), Cat),
    (Dog("a"), Dog), (Puppy("a", 1), Dog), (Price(100), Price), (Login(password="a"), Login), (Price(1), Price),
    (CardPayment(cents=1, card="a"), Payment), (Payment(cents=1), Payment), ({1, 2}, Set[int]),
]


def generate(chance, depth):
    value, hint = generate(chance, depth - 1) if depth else chance.choice(LEAVES)
    other, other_hint = chance.choice(LEAVES)
    return chance.choice([
        (value, hint), ([value], List[hint]), ({5: value}, Dict[int, hint]), ((value, other), Tuple[hint, other_hint]),
        (value, Union[other_hint, hint]), (Loose(anything=value), Loose),
    ])


def test_generated_values_are_equal_or_refused():
    kept = 0
    for seed in range(300):
        value, hint = generate(random.Random(seed), seed % 3)
        for options in {}, {"type": hint}:
            got, log = through_run(value, **options)
            if not isinstance(got, clusterd.StepError):
                assert (got, log) == (value, ""), (seed, options)
                kept += 1
    assert kept > 300


def test_a_bound_method_is_found_by_its_handle():
    class Shop:
        async def order(self, ctx, count: int) -> int:
            return await ctx.call(price, count)

        def price(self, count: int) -> int:
            return 2 * count

    worker, shop = clusterd.Worker(), Shop()
    order, price = worker.workflow("Buy")(shop.order), worker.task("Quote")(shop.price)
    test = Simulation(worker)
    assert (test.run(order, 2), test.run(price, 3), test.steps) == (4, 6, ["Quote"] * 2)


def test_a_uuid_without_types_is_read_in_every_spelling_that_python_reads():
    meant = uuid.UUID("29557132-1ae9-9a0a-90ab-b67bf570e361")
    for text in str(meant), str(meant).upper(), meant.hex, meant.urn, f"{{{meant}}}":
        got = unpack(text, None, uuid.UUID, "the id")
        assert (type(got), got, got.is_safe) == (uuid.UUID, meant, meant.is_safe)
    for text in meant.hex[1:], "g" * 32, "\ud800" * 32:
        with pytest.raises(TypeError, match="the id must be UUID"):
            unpack(text, None, uuid.UUID, "the id")
