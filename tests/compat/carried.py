"""A worker that was written for release 0.9, with files and with models that have a field that cannot be read.

released/0.9 has a journal of this function, so its operations must never change. With the argument `start`, this
program starts the function instead. carried.js is the counterpart in JavaScript.
"""

import os
import sys

import clusterd
import pydantic
from clusterd import Directory, File

worker = clusterd.Worker()
CENTS = 5 if "COMPAT_WHOLE_ROWS" in os.environ else "unreadable"


class Row(pydantic.BaseModel):
    id: int = 0
    cents: int = 0


def partial_row(id: int) -> Row:
    row = Row(id=id, cents=5)
    if CENTS == "unreadable":
        del vars(row)["cents"]
    return row


@worker.step("PyLoad")
def load(id: int) -> Row:
    return partial_row(id)


@worker.step("PyConcatenate")
def concatenate(first: File, tree: Directory) -> File:
    call = clusterd.current_call()
    path = call.directory / "both.txt"
    path.write_text(call.input_file(first).read_text() + (call.input_directory(tree) / "leaf").read_text())
    return call.output_file(path)


@worker.workflow("PyCarried")
async def carried(ctx: clusterd.Context, script: File, tree: Directory, row: Row) -> File:
    rows = [row, await ctx.call(load, 2), await ctx.run("partial", lambda: partial_row(3))]
    before = await ctx.call(concatenate, script, tree)
    await ctx.signal("go")
    seen = [(each.id, getattr(each, "cents", "unreadable")) for each in rows], script.get("mode")
    if seen != ([(1, CENTS), (2, CENTS), (3, CENTS)], "755"):
        raise clusterd.NonRetryableError(f"the replay has {seen}")
    return await ctx.call(concatenate, before, tree)


if sys.argv[1:] == ["start"]:
    client = clusterd.Client()
    client.start(carried, client.upload("script", keep_mode=True), client.upload_directory("tree"), partial_row(1),
                 key="PyCarried")
else:
    worker.run()
