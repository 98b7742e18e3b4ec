"""Typed handles for events and signals. A handle stands in for the name, and tells a type checker the value's type."""

from typing import Any, TypeForm

from .targets import Signal

NO_VALUE: Any = None  # A sender's default for the value, whose type depends on the handle.


class _Handle[T]:
    def __init__(self, name: str, type: TypeForm[T]) -> None:
        self.name = name
        self.type = type  # A public attribute makes the class invariant, so a wrong value cannot widen T.


class EventType[T](_Handle[T]):
    """The name of an event and the type of its value, as in `paid = EventType("order.paid", Order)`."""


class SignalType[T](_Handle[T]):
    """The name of a signal and the type of its value, as in `approve = SignalType("approve", bool)`."""

    def __call__(self, value: T, *, key: Any = None) -> Signal:
        """Returns the Signal for a start or a bulk action: `client.start(cart, key="ann", signal=add("tea"))`."""
        return Signal(self.name, value, key)


def signal_name(signal: str | SignalType[Any]) -> str:
    if isinstance(signal, EventType):
        raise TypeError(f"{signal.name} is an event, not a signal")
    return signal.name if isinstance(signal, SignalType) else signal


def hint_for(name: object, given: Any) -> Any:
    """Returns the type to which a wait converts its value."""
    if not isinstance(name, _Handle):
        return given
    if given is not Any:
        raise TypeError(f"the handle of {name.name} has a type, so its wait takes none")
    return type(None) if name.type is None else name.type
