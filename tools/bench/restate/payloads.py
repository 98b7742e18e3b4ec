"""What the compared programs pass around besides a number. VALUES names one of the kinds of `compare --values`."""

import os
from typing import Any

VALUES = os.environ.get("VALUES", "number")
ROWS = {"2kB": 20, "20kB": 200, "models": 20}.get(VALUES, 0)
TEXT = 'The model\'s answer has "quotes", line breaks and a few letters such as é.\n' * 270

if VALUES == "models":
    import pydantic

    class Row(pydantic.BaseModel):
        id: int
        name: str
        price: float
        paid: bool
        tags: list[str]

    class Model(pydantic.BaseModel):
        n: int
        rows: list[Row]

Value: Any = int if VALUES == "number" else Model if VALUES == "models" else dict  # The type that `pack` gives.


def pack(n: int) -> Any:
    """Each record has about 100 bytes, and no two are equal."""
    if VALUES == "number":
        return n
    if VALUES == "text":
        return {"n": n, "text": os.urandom(20).hex() + TEXT}
    rows = [
        {"id": each, "name": os.urandom(20).hex(), "price": each + 0.25, "paid": True, "tags": ["a", "b"]}
        for each in range(ROWS)
    ]
    return Value(n=n, rows=rows)


def unpack(value: Any) -> int:
    n: int = value if VALUES == "number" else value.n if VALUES == "models" else value["n"]
    return n
