"""The scalars of NumPy and the times and missing values of pandas. A program with one has imported its library."""

import copy
import sys
from typing import Any

from . import records


def is_missing(value: Any) -> bool:
    """NaT needs this test before any other, because it is a datetime of the year 1."""
    pandas = sys.modules.get("pandas")
    return value is not None and (value is getattr(pandas, "NaT", None) or value is getattr(pandas, "NA", None))


def _is_instance(value: Any, module: str, name: str) -> bool:
    return isinstance(value, getattr(sys.modules.get(module), name, ()))


def has_nanoseconds(value: Any) -> bool:
    """Whether it is a Timestamp or Timedelta with digits that its base class cannot hold."""
    if _is_instance(value, "pandas", "Timestamp"):
        return bool(value.nanosecond)
    return _is_instance(value, "pandas", "Timedelta") and bool(value.nanoseconds)


def to_builtin(value: Any) -> Any:
    """Returns the None, bool, int or float with the same meaning, or else the value itself."""
    if is_missing(value):
        return None
    if not _is_instance(value, "numpy", "generic"):
        return value
    if value.dtype.kind in "biu":  # By its class, timedelta64 is an integer too.
        return value.item()
    if value.dtype.kind == "f" and (float(value) == value or value != value):  # A longdouble may have more digits.
        return float(value)
    return value


def with_builtins(model: Any, only_missing: bool = False) -> Any:
    """Pydantic writes neither missing values nor most of NumPy's scalars, so this copies a model with Python's."""
    walked = () if only_missing and "pandas" not in sys.modules else records.walk(model)
    parts = [part for _, part in walked if not only_missing or is_missing(part)]
    found = {id(part): builtin for part in parts if (builtin := to_builtin(part)) is not part}
    return copy.deepcopy(model, found) if found else model
