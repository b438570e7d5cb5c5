"""Lets a tracer's cursor class see a handler's SQL, except the statements that it would fail.

OpenTelemetry's instrumentation of psycopg sets the `cursor_factory` of each new connection. Its
cursor raises for a statement without a keyword, and its SQL commenter corrupts one in bytes.
"""

from __future__ import annotations

from typing import Any


def cursor_factory(traced: type[Any], plain: type[Any]) -> type[Any]:
    """Return a cursor class that uses `traced` where it can. Both are sync, or both are async."""
    if traced is plain:
        return plain

    def class_for(query: object) -> Any:
        return traced if _can_be_traced(query) else plain

    class Cursor(traced):  # type: ignore[misc]
        def execute(self, query: object, *arguments: object, **keywords: object) -> object:
            return class_for(query).execute(self, query, *arguments, **keywords)

        def executemany(self, query: object, *arguments: object, **keywords: object) -> object:
            return class_for(query).executemany(self, query, *arguments, **keywords)

    return Cursor


def _can_be_traced(query: object) -> bool:
    if not isinstance(query, str):
        return not isinstance(query, bytes)
    # A script that is split at its semicolons can end in a blank piece or a comment.
    after_comment = query.partition("*/")[2] if query.startswith("/*") else query
    return bool(after_comment.strip())
