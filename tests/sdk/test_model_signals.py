"""A model that would arrive changed is refused, unless a journal shows that it was sent."""

import contextlib
import decimal
from typing import Annotated, List, Optional

import pydantic
import pytest
from clusterd.json_text import encode
from clusterd.sending import pack, pack_bare, pack_exact
from support import Journal, received

REFUSAL = "clusterd:refused-value"


class Quote(pydantic.BaseModel):
    price: decimal.Decimal = decimal.Decimal(1)
    count: int = pydantic.Field(1, exclude=True)

    @pydantic.field_serializer("price")
    def whole(self, value):
        return round(value)


def model(hint, value, default=...):
    return pydantic.create_model("Model", __base__=Quote, field=(hint, default))(field=value)


SENT = [Quote(), model(List[Quote], [Quote(price=2)])]
REFUSED = [
    Quote(count=2), Quote(price="1.4"), [Quote(price="1.4")], model(List[Quote], [Quote(price="1.4")]),
    model(pydantic.SecretStr, "hidden"),
]
Rounded = Annotated[float, pydantic.PlainSerializer(lambda value: round(value))]
SENT += [model(int, 2, pydantic.Field(1, serialization_alias="Field"))]
REFUSED += [
    model(List[Rounded], [1.4]), model(Annotated[Rounded, pydantic.AfterValidator(lambda value: value * 2)], 1.4),
    model(Annotated[pydantic.SecretStr, pydantic.PlainSerializer(lambda _: "x")], "hidden"),
]


@pytest.mark.parametrize("value", SENT)
def test_a_model_that_writes_itself_without_a_loss_is_sent(value):
    assert received(value, type(value)) == value


@pytest.mark.parametrize("value", REFUSED)
def test_any_change_is_refused(value):
    with pytest.raises(TypeError, match="the signal.*(price|count|field)"):
        pack(value, "the signal")


async def sends(ctx, counts):
    for count in counts:
        with contextlib.suppress(TypeError):
            ctx.send(2, "quote", Quote(count=count))
    await ctx.run("next", int)


@pytest.mark.parametrize("counts, names", [
    ([1], ["quote", "next"]), ([1, 2], ["quote", REFUSAL, "next"]), ([2, 1, 2], [REFUSAL, "quote", "next"]),
])
def test_a_new_journal_replays(counts, names):
    journal = Journal({"counts": counts})
    commands = journal.replay(sends)
    assert [each["name"] for each in commands] == names
    for each in commands:
        journal.operation(each["op"], each["name"])
    for ref in [ref for ref, name in enumerate(names, 1) if ":" not in name]:
        journal.result(ref, 0)
    assert journal.replay(sends)[-1]["op"] == "return"


@pytest.mark.parametrize("counts", [[2], [2, 2]])
def test_a_journal_that_went_on_after_a_refusal_replays(counts):
    journal = Journal({"counts": counts}).operation("changed", "clusterd:refused-model").operation("run", "next")
    assert [each["op"] for each in journal.result(2, 0).replay(sends)] == ["return"]


def test_a_journal_in_which_such_a_model_was_sent_replays():
    journal = Journal({"counts": [2]}).operation("send", "quote").operation("run", "next")
    assert [each["op"] for each in journal.result(1).result(2, 0).replay(sends)] == ["return"]


class Reading(pydantic.BaseModel):
    level: Optional[float]


@pytest.mark.parametrize("number", ["inf", "-inf", "nan"])
def test_a_number_that_json_lacks_is_refused(number):
    value = [Reading(level=float(number))]
    for send in lambda: pack(value, "it"), lambda: pack_bare(value, "it"), lambda: pack_exact(value, globals(), "it"):
        with pytest.raises((TypeError, ValueError), match=r"it\[0\].level"):
            encode(send())
