"""The rows of SQLAlchemy and SQLModel, which travel as their columns. This module does not import either library."""

import contextlib
import sys
from typing import Any, Collection

from .errors import Error


def is_row(record: Any) -> bool:
    return "_sa_instance_state" in getattr(record, "__dict__", {})


def has_relationships(kind: Any) -> bool:
    """A mapped class may gain one later, through the `backref` of another."""
    return hasattr(kind, "_sa_class_manager")


class _Unsent:
    """Loads a relationship of a row's copy, which would otherwise read as empty."""

    def __init__(self, name: str) -> None:
        self.name = name

    def __call__(self, state: Any, passive: Any) -> Any:
        base = sys.modules["sqlalchemy.orm.base"]
        if state.session_id is None and passive & base.SQL_OK and passive & base.NON_PERSISTENT_OK:
            raise Error(f"the relationship {self.name} of this {state.class_.__name__} was not sent with its columns; "
                        "load it in a step, for example from `session.merge(row)`")
        load = state.manager[self.name].impl.callable_
        return load(state, passive) if load else base.ATTR_EMPTY


def guard_relationships(record: Any) -> None:
    """Lets reading a relationship raise an error until the row is in a session."""
    if state := vars(record).get("_sa_instance_state"):
        names = [name for name in state.mapper.relationships.keys() if name not in vars(record)]
        state.callables = {**dict(state.callables), **{name: _Unsent(name) for name in names}}


def left_out_columns(record: Any, by_class: bool) -> Collection[str]:
    """Returns the columns that the query of a SQLAlchemy row has left out. Reading one would load it.

    With `by_class`, a column that its class defers counts too. A dataclass needs all its fields, so it loads those.
    """
    state = getattr(record, "__dict__", {}).get("_sa_instance_state")
    if state is None or state.key is None:
        return ()
    if state.expired and state.load_options and (session := state.session) is not None:
        # After a commit, reading any column loads them all. Only a refresh repeats the options of the query.
        with contextlib.suppress(Exception):  # Reading a column will raise it again.
            if session.autoflush:
                session.flush()
            if not session.dirty:  # A refresh would discard the changes.
                session.refresh(record)
    return [
        column.key for column in state.mapper.column_attrs if column.key not in vars(record).keys() and (
            column.key in state.callables or column.deferred and (
                by_class and column.key not in state.expired_attributes or _query_defers(state, column)
            )
        )
    ]


def loaded_relationships(record: Any, fields: Collection[str]) -> list[str]:
    """Returns the relationships of a SQLAlchemy row that hold other rows, and are not among its `fields`."""
    state = getattr(record, "__dict__", {}).get("_sa_instance_state")
    names = [name for name in state.mapper.relationships.keys() if name not in fields] if state else []
    return [name for name in names if vars(record).get(name) not in (None, [], {}, set())]


def _query_defers(state: Any, column: Any) -> bool:
    """If the class defers a column too, only the options of the query tell."""
    for element in (each for option in state.load_options for each in getattr(option, "context", None) or ()):
        if ("deferred", True) in (getattr(element, "strategy", None) or ()):
            entity, target = element.path.path[-2:]
            if target is column or (isinstance(target, str) and state.mapper.isa(entity.mapper)):  # A str is "*".
                return True
    return False
