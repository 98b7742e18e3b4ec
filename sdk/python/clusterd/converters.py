"""The user's own conversions, for classes that have no JSON form."""

import functools
from typing import Any, Callable, NamedTuple


class Converter(NamedTuple):
    name: str
    encode: Callable[[Any], Any]
    decode: Callable[[Any], Any]


_registered: dict[type, Converter] = {}
on_register: list[Callable[[], None]] = []  # These clear the caches that depend on the converters.


def cached[T](derive: Callable[[Any], T]) -> Callable[[Any], T]:
    """Keeps what is derived from each class, until another converter is registered."""
    on_register.append((kept := functools.lru_cache(maxsize=1024)(derive)).cache_clear)
    return kept


def register_converter[T](cls: type[T], encode: Callable[[T], Any], decode: Callable[[Any], T]) -> None:
    """Lets the values of a class and its subclasses be arguments, results and signals.

    Call it when the module is imported, in every program that sends or receives such values.

    Args:
        cls: The class. If you rename it, instances that have recorded one of its values cannot continue.
        encode: Gives plain data for a value.
        decode: Gives an equal value for that data. It runs in every replay, so it must not read a database.

    Raises:
        TypeError: `cls` is not a class, or is one of JSON's own types.
    """
    if not isinstance(cls, type) or cls in (object, type(None), str, int, float, bool, list, dict):
        raise TypeError(f"a converter needs a class that is not one of JSON's own types, but got {cls!r}")
    if not (callable(encode) and callable(decode)):
        raise TypeError(f"the converter for {cls.__qualname__} needs two functions, encode and decode")
    _registered[cls] = Converter(f"{cls.__module__}:{cls.__qualname__}", encode, decode)
    for clear in on_register:
        clear()


def converter_for(kind: Any) -> Converter | None:
    if _registered and isinstance(kind, type):
        for base in kind.__mro__:
            if base in _registered:
                return _registered[base]
    return None


def converter_named(name: str) -> Converter:
    """The module may have another name here, because the main program's is `__main__`."""
    known, path = list(_registered.values()), name.partition(":")[2]
    found = [each for each in known if each.name == name] or [each for each in known if each.name.endswith(":" + path)]
    if not found:
        raise TypeError(f"this program has no converter for {path}; call clusterd.register_converter")
    return found[-1]
