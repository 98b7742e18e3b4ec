"""What the compared programs pass around besides a number. VALUES names one of the kinds of `compare --values`."""

import datetime
import decimal
import enum
import os
import uuid
from typing import Any, Optional

VALUES = os.environ.get("VALUES", "number")
ROWS = {"2kB": 20, "20kB": 200, "models": 12}.get(VALUES, 0)
TEXT = 'The model\'s answer has "quotes", line breaks and a few letters such as é.\n' * 270

if VALUES == "models":
    import pydantic

    class Status(enum.Enum):
        OPEN = "open"
        PAID = "paid"

    class Row(pydantic.BaseModel, extra="forbid"):  # Both versions of pydantic take the settings of a model here.
        id: uuid.UUID
        name: str = pydantic.Field(min_length=1, max_length=100)
        price: decimal.Decimal
        status: Status
        tags: list[str]
        quantity: int = pydantic.Field(1, gt=0)
        note: Optional[str] = None

    class Model(pydantic.BaseModel):
        n: int
        created: datetime.datetime
        rows: list[Row]
        coupon: Optional[str] = None

Value: Any = int if VALUES == "number" else Model if VALUES == "models" else dict  # The type that `pack` gives.


def pack(n: int) -> Any:
    """A record has about 100 bytes, or 170 as a model, and no two are equal."""
    if VALUES == "number":
        return n
    if VALUES == "text":
        return {"n": n, "text": os.urandom(20).hex() + TEXT}
    digits = os.urandom(20 * ROWS).hex()
    names = [digits[start:start + 40] for start in range(0, len(digits), 40)]
    if VALUES == "models":
        rows: list[Any] = [
            {"id": name[:32], "name": name[20:], "price": f"{each}.25", "status": "paid", "tags": ["a", "b"]}
            for each, name in enumerate(names)
        ]
        rows[0].update(quantity=2, note="gift")
        return Value(n=n, created=datetime.datetime.now(datetime.timezone.utc), rows=rows)
    rows = [
        {"id": each, "name": name, "price": each + 0.25, "paid": True, "tags": ["a", "b"]}
        for each, name in enumerate(names)
    ]
    return {"n": n, "rows": rows}


def unpack(value: Any) -> int:
    n: int = value if VALUES == "number" else value.n if VALUES == "models" else value["n"]
    return n
