"""Prints the public names of the Python SDK on the path: what it exports, their members, and their parameters."""

from __future__ import annotations

import importlib
import importlib.util
import inspect
import re
from typing import Any

import clusterd

MADE_BY_THE_SDK = ("Call", "Lock", "Context", "Child", "Pending")
INTERNAL = re.compile(r"Call\.(close|enter|log)|(Child|Pending)\.(?!(cancel|id|signal|stop)$).*")


def print_parameters(name: str, function: Any) -> None:
    for position, parameter in enumerate(inspect.signature(function).parameters.values()):
        if parameter.name == "self":
            continue
        if parameter.kind in (parameter.POSITIONAL_OR_KEYWORD, parameter.KEYWORD_ONLY):
            print(f"{name}({parameter.name}=)")
        if parameter.kind in (parameter.POSITIONAL_ONLY, parameter.POSITIONAL_OR_KEYWORD):
            print(f"{name}({position}: {parameter.name})")
        if parameter.default is not parameter.empty:
            print(f"{name}({parameter.name} is optional)")


def print_class(name: str, value: type) -> None:
    for base in value.__mro__:
        if base.__name__ in clusterd.__all__ or issubclass(base, Exception):
            print(f"{name} is a {base.__name__}")
        if not base.__module__.startswith("clusterd"):
            continue
        names = {*vars(base), *inspect.get_annotations(base)}
        if name in MADE_BY_THE_SDK or issubclass(base, Exception):
            names.update(re.findall(r"self\.(\w+)(?:: [^=\n]+)? = ", inspect.getsource(base)))
        for member in sorted(names):
            if member.startswith("_") and member not in ("__enter__", "__exit__", "__init__"):
                continue
            if (member == "__init__" and name in MADE_BY_THE_SDK) or INTERNAL.fullmatch(f"{name}.{member}"):
                continue
            print(f"{name}.{member}")
            if inspect.isfunction(getattr(value, member, None)) and member != "__exit__":
                print_parameters(f"{name}.{member}", getattr(value, member))


def print_module(prefix: str, module: Any) -> None:
    for exported in module.__all__:
        name, value = prefix + exported, getattr(module, exported)
        print(name)
        if inspect.isclass(value):
            print_class(name, value)
        elif inspect.isfunction(value):
            print_parameters(name, value)


print_module("", clusterd)
if importlib.util.find_spec("clusterd.testing"):
    print_module("testing.", importlib.import_module("clusterd.testing"))
