"""Which models a function may send although they arrive changed, with pydantic 1 or 2."""

import contextlib
import decimal
from typing import Annotated, Any, Dict, List, Optional

import pydantic
import pytest
from clusterd.calls import encode_process_result
from clusterd.roundtrip import to_checked_json, to_checked_message, to_checked_tags
from clusterd.json_text import encode
from support import Journal

V2 = hasattr(pydantic, "field_serializer")


class Quote(pydantic.BaseModel):
    price: decimal.Decimal = decimal.Decimal("1.4")
    count: int = pydantic.Field(1, exclude=True)

    if V2:
        @pydantic.field_serializer("price")
        def whole(self, value):
            return round(value)
    else:
        class Config:
            json_encoders = {decimal.Decimal: round}


def validated(field):
    class Validated(Quote):
        @(pydantic.field_validator(field) if V2 else pydantic.validator(field, allow_reuse=True))
        def same(cls, value):
            return value

    return Validated()


def model(hint, value, default=...):
    return pydantic.create_model("Model", __base__=Quote, field=(hint, default))(field=value)


SENT = [Quote(), [Quote()], model(List[Quote], [Quote()]), validated("count")]
REFUSED = [Quote(count=2), validated("price"), model(pydantic.SecretStr, "hidden")]
if V2:
    Rounded = Annotated[float, pydantic.PlainSerializer(lambda value: round(value))]
    SENT += [model(List[Rounded], [1.4]), model(int, 2, pydantic.Field(1, serialization_alias="Field"))]
    REFUSED += [
        model(Annotated[Rounded, pydantic.AfterValidator(lambda value: value * 2)], 1.4),
        model(Annotated[pydantic.SecretStr, pydantic.PlainSerializer(lambda _: "x")], "hidden"),
    ]


@pytest.mark.parametrize("index", range(len(SENT)))
def test_a_declared_change_is_sent_with_a_warning(index, caplog):
    assert to_checked_message(SENT[index], f"signal {index}")
    assert "would arrive as" in caplog.text


@pytest.mark.parametrize("value", REFUSED)
def test_any_other_change_is_refused(value):
    with pytest.raises(TypeError, match="would arrive"):
        to_checked_message(value, "the signal")


async def sends(ctx, counts):
    for count in counts:
        with contextlib.suppress(TypeError):
            ctx.send(2, "quote", Quote(count=count))
    await ctx.run("next", int)


@pytest.mark.parametrize("counts, names", [
    ([1], ["quote", "next"]), ([1, 2], ["quote", "clusterd:refused-model", "next"]),
    ([2, 1], ["clusterd:refused-model", "clusterd:sent-model", "quote", "next"]),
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


@pytest.mark.parametrize("counts", [[1], [1, 1], [2, 1]])
def test_a_journal_that_went_on_after_a_refusal_replays(counts):
    journal = Journal({"counts": counts}).operation("changed", "clusterd:refused-model").operation("run", "next")
    assert [each["op"] for each in journal.result(2, 0).replay(sends)] == ["return"]


def test_a_model_that_its_class_cannot_decode_warns_and_records_nothing_new(caplog):
    value = model(int, 1, pydantic.Field(exclude=True))
    assert to_checked_message([value, Quote()], "the signal")
    assert "the signal[0] cannot be read back as Model" in caplog.text
    with pytest.raises(TypeError, match="would arrive"):
        to_checked_message([value, Quote(count=2)], "the signal")

    async def send(ctx):
        await ctx.send(2, "quote", value)

    assert Journal({}).replay(send)[0]["name"] == "quote"


class Reading(pydantic.BaseModel):
    level: Optional[float]


@pytest.mark.parametrize("number", ["inf", "-inf", "nan"])
def test_a_number_that_json_lacks_is_refused_or_warns(caplog, number):
    value = [Reading(level=float(number))]
    for send in (
        lambda: to_checked_json(value, List[Reading], "it"), lambda: to_checked_message(value, "it"),
        lambda: to_checked_tags(value, globals(), "it"),
    ):
        with pytest.raises((TypeError, ValueError)):
            encode(send())
    for hint in Any, object:
        with contextlib.nullcontext() if V2 else pytest.raises((TypeError, ValueError)):
            assert encode(to_checked_json(value, hint, str(hint))) == b'[{"level":null}]'
            assert f"{hint}[0]['level'] is {number}," in caplog.text
            assert encode_process_result(value) == b'[{"level":null}]'
            assert f"the result[0]['level'] is {number}," in caplog.text


def test_a_value_that_changes_its_class_in_an_untyped_field_warns(caplog):
    kind = pydantic.create_model("Untyped", meta=(Dict[str, Any], ...))
    to_checked_message(kind(meta={"x": [1, "a"]}), "the signal")
    assert not caplog.text
    to_checked_message(kind(meta={"x": decimal.Decimal("1.5")}), "the signal")
    assert "the signal.meta['x'] would arrive as" in caplog.text
