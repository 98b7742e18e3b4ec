"""Parses the JSON that the cluster sends. The holder of a link chooses a part of it, so valid JSON must not fail."""

from __future__ import annotations

import decimal
import json
from typing import Any

from . import unset


def _integer(digits: str) -> int | decimal.Decimal:
    try:
        return int(digits)
    except ValueError:
        return decimal.Decimal(digits)


def parse_json(text: bytes | str) -> Any:
    """An integer with more digits than Python converts to an int, by default 4,300, becomes a Decimal."""
    text = text if isinstance(text, str) else text.decode()
    if unset.MARK in text:
        return unset.read(text, parse_int=_integer)
    try:
        return json.loads(text)
    except ValueError:
        return json.loads(text, parse_int=_integer)  # This is slower. It raises again if the text is not JSON.
