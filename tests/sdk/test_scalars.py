"""The scalars of NumPy and the missing values of pandas keep their meaning, or are refused."""

import dataclasses
import datetime
import json
import subprocess
import sys
from typing import Any, List, Optional

import clusterd
import numpy
import pandas
import pydantic
import pytest
from clusterd.sending import pack, pack_bare, pack_exact, unpack_exact
from clusterd.testing import Simulation
from support import Journal

SENDERS = [
    lambda value: pack(value, "it").data, lambda value: pack_bare(value, "it"),
    lambda value: unpack_exact(pack_exact(value, {}, "it"), {}),
]


@dataclasses.dataclass
class Invoice:
    paid: Optional[datetime.datetime]


class Model(pydantic.BaseModel):
    dates: List[Any]


@pytest.mark.parametrize("send", SENDERS)
def test_scalars_arrive_as_builtins_without_a_warning(send, caplog):
    sent = [pandas.NaT, pandas.NA, numpy.uint64(2**64 - 1), numpy.int8(-1), numpy.float32(0.5), numpy.bool_(True)]
    assert json.dumps(send({"a": sent})) == '{"a": [null, null, 18446744073709551615, -1, 0.5, true]}'
    assert not caplog.text


@pytest.mark.parametrize("send", SENDERS)
@pytest.mark.parametrize("value", [
    numpy.float32("nan"), numpy.float64("nan"), numpy.float16("inf"), numpy.datetime64("2026-03-01", "ns"),
    numpy.timedelta64(5, "ns"), numpy.datetime64("NaT", "s"), numpy.complex64(1), numpy.longdouble(1) / 3,
])
def test_others_are_refused(send, value):
    with pytest.raises((TypeError, ValueError), match="JSON"):
        send([value])


def test_a_missing_value_is_null_in_records_and_needs_an_optional_type():
    model = Model(dates=[pandas.NaT])
    assert pack([Invoice(pandas.NaT), model], "it").data == [{"paid": None}, {"dates": [None]}]
    assert model.dates[0] is pandas.NaT
    with pytest.raises(TypeError, match="must be datetime, but is null"):
        pack(pandas.NaT, "it", datetime.datetime)


def test_a_converter_wins(own_converters):
    clusterd.register_converter(numpy.int64, str, numpy.int64)
    clusterd.register_converter(type(pandas.NaT), str, pandas.Timestamp)
    assert pack([numpy.int64(7), pandas.NaT], "it").data == ["7", "NaT"]
    assert SENDERS[2](pandas.NaT) is pandas.NaT


@pytest.mark.parametrize("send", SENDERS)
@pytest.mark.parametrize("kind", [pandas.Timestamp, pandas.Timedelta])
def test_the_loss_of_nanoseconds_is_refused(kind, send):
    with pytest.raises(TypeError, match=r"it\[1\] would lose its nanoseconds"):
        send([kind(1000), kind(1001)])


def test_the_advice_for_the_rows_of_itertuples_works():
    row, = pandas.DataFrame({"a": [1]}).itertuples()
    with pytest.raises(TypeError, match="_asdict"):
        pack_exact(row, {}, "it")
    assert pack_exact(row._asdict(), {}, "it") == {"Index": 0, "a": 1}


def test_a_workflow_gets_what_a_replay_gets():
    worker = clusterd.Worker()

    @worker.workflow
    async def total(ctx) -> str:
        return repr(await ctx.run("sum", lambda: [pandas.Series([1, 2]).sum(), pandas.NaT]))

    assert Simulation(worker).run(total) == "[3, None]"


def test_a_journal_with_the_year_1_replays():
    @clusterd.Worker().step
    def remind(due: datetime.datetime) -> None:
        pass

    async def workflow(ctx):
        await ctx.call(remind, pandas.NaT)
        return (await ctx.run("date", lambda: pandas.NaT)).year

    journal = Journal().operation("call", "Remind").result(1).operation("run", "date")
    journal.result(2, {"$python": "datetime", "value": "0001-01-01T00:00:00"})
    assert journal.replay(workflow)[0]["value"] == 1


def test_neither_library_is_imported():
    program = "import sys, clusterd.postgres; clusterd.writing.to_json((1,)); print(*sys.modules)"
    modules = subprocess.check_output([sys.executable, "-c", program], text=True).split()
    assert not {"numpy", "pandas", "sqlalchemy"} & set(modules)
