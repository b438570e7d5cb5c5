"""Says what replaces a rejected argument or parameter of a task. Hints never contain values."""

from __future__ import annotations

import sys
from collections.abc import Coroutine
from typing import Annotated, get_args, get_origin

from .._db._connection_hints import derives_from

_CONNECTIONS = (
    "sqlalchemy.Connection",
    "sqlalchemy.orm.Session",
    "sqlalchemy.orm.scoped_session",
    "sqlalchemy.ext.asyncio.AsyncConnection",
    "sqlalchemy.ext.asyncio.AsyncSession",
    "sqlalchemy.ext.asyncio.async_scoped_session",
    "psycopg.Connection",
    "psycopg.AsyncConnection",
)


def is_model(kind: object) -> bool:
    """Return whether `kind` is the class of a pydantic model."""
    return derives_from(kind, "pydantic.BaseModel")


def for_type(kind: object) -> str | None:
    """Return the hint for a class or an annotation whose values a job cannot store."""
    if get_origin(kind) is Annotated:
        kind = get_args(kind)[0]
    if derives_from(kind, *_CONNECTIONS):
        return (
            "A job cannot store a session or a connection, so open one in the task."
            " To enqueue in a transaction, write task.using(conn=session)."
        )
    if derives_from(kind, "starlette.requests.Request", "starlette.datastructures.UploadFile"):
        return "A job cannot store a request or an upload. Save the data, and pass its id or path."
    if _is_mapped(kind) and not is_model(kind):
        return "A job cannot store an ORM object. Pass its id, and load the row in the task."
    return None


def for_value(value: object, annotation: object) -> str | None:
    """Return the hint for a value that a parameter with this annotation has rejected."""
    kind = type(value)
    if is_model(value):
        return "The argument is the class of a model. Pass an instance."
    if isinstance(value, Coroutine):
        return "The argument is a coroutine. Await it, and pass its result."
    if value is None:
        flush = " A new SQLAlchemy object gets its id at session.flush()."
        return "The argument is None. Pass a value, or add | None to the annotation." + (
            flush if "sqlalchemy.orm" in sys.modules else ""
        )
    if is_model(annotation) and kind is str:
        return "The argument is a str. Pass the model itself, not its JSON."
    if is_model(kind) and (get_origin(annotation) or annotation) is dict:
        return f'Annotate the parameter as {kind.__name__}, or pass model_dump(mode="json").'
    # A mapped dataclass can be stored, so the fault is in one of its fields.
    return None if kind is annotation and _is_mapped(kind) else for_type(kind)


def _is_mapped(kind: object) -> bool:
    return isinstance(kind, type) and hasattr(kind, "__mapper__")
