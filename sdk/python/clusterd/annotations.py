"""Reads the signatures and annotations of the program's functions and classes.

Reading an annotation evaluates it. That must wait until the module has defined all its classes.
"""

import inspect
import types
import typing
from annotationlib import Format, get_annotations
from typing import Any, Callable


def signature_of(function: Callable[..., Any], follow_wrapped: bool = True) -> inspect.Signature:
    return inspect.signature(function, follow_wrapped=follow_wrapped, annotation_format=Format.FORWARDREF)


def hints_of(owner: Any, skipped: str = "", with_limits: bool = True) -> dict[str, Any]:
    """The parameter `skipped` of a function may name a class that only a type checker imports."""
    try:
        if not inspect.isroutine(owner):
            return typing.get_type_hints(owner, include_extras=with_limits)
        function = inspect.unwrap(owner)
        written = get_annotations(owner, format=Format.FORWARDREF)
        others = types.SimpleNamespace(
            __annotations__={name: hint for name, hint in written.items() if name != skipped},
            __type_params__=getattr(function, "__type_params__", ()),
        )
        return typing.get_type_hints(others, getattr(function, "__globals__", {}), include_extras=with_limits)
    except (NameError, TypeError) as error:
        raise TypeError(
            f"cannot evaluate the annotations of {getattr(owner, '__qualname__', owner)}: {error}; "
            "define or import its types at the top level of the module"
        ) from None
