"""Builds the statement for each function call, and validates and adapts its arguments."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from datetime import datetime, timedelta
from functools import cache, partial
from math import ceil
from typing import Any, TypeAlias
from uuid import UUID

from psycopg import sql

from .._sql_interface._catalog import FUNCTIONS
from ..errors import InvalidArgument
from ._json import dumps_each, each_within_limit, within_limit
from ._time_zones import zone_name

# For these arguments, None means JSON null.
NULLABLE = frozenset({"payload", "payloads"})

# For these arguments, timedelta.max means an infinite interval.
FOREVER = frozenset({"keep_dead", "keep_done", "keep_dones"})

# For these arguments, an integer or a UUID means its text.
KEYS = frozenset({"group_key", "group_keys", "dedup_key", "dedup_keys", "external_id"})

LONGEST_MS = 9_007_199_254_740
"""The longest duration. As keep_dead it means forever, also where intervals cannot be infinite."""

_KEEP_DEAD = (
    "replace(%(keep_dead)s::text, 'infinity', case"
    f" when current_setting('server_version_num')::integer < 170000 then '{LONGEST_MS} ms'"
    " else 'infinity' end)::interval"
)

Values = dict[str, object]
Adapter: TypeAlias = Callable[[str, object], object]
"""Validates and converts a value. Receives the argument's name for use in error messages."""


class JsonText(str):
    """A JSON value that is already encoded, and so bypasses the client's `dumps`."""

    __slots__ = ()


class Statements:
    """Builds and caches the statements for one schema."""

    def __init__(self, schema: str, dumps: Callable[[object], str]) -> None:
        if not schema or "\0" in schema:
            raise InvalidArgument(f"schema name must not be empty or contain NUL, got {schema!r}")
        # psycopg treats an unescaped % as the start of a placeholder.
        self._schema = sql.Identifier(schema).as_string(None).replace("%", "%%")
        self._calls: dict[tuple[str, ...], tuple[bytes, list[tuple[str, Adapter]]]] = {}
        self._dumps = dumps
        self._adapters: dict[str, Adapter] = {**ADAPTERS, "jsonb": self._json}

    def call(self, function: str, arguments: Mapping[str, object]) -> tuple[bytes, Values]:
        """Return the statement and its parameters. Optional arguments that are None are omitted.

        A required one is sent as NULL, because the function's own error is clearer than "function
        does not exist".
        """
        always = sent_as_null(function)
        given = [name for name, value in arguments.items() if value is not None or name in always]
        key = (function, *given)
        # Cached because building the statement and its adapters is a large part of a call's cost.
        cached = self._calls.get(key)
        if cached is None:
            types = FUNCTIONS[function].arguments
            adapters = [(name, self._adapter(name, types[name])) for name in given]
            cached = self._calls[key] = self._text(function, given), adapters
        text, adapters = cached
        values: Values = {}
        for name, adapt in adapters:
            value = arguments[name]
            values[name] = None if value is None and name not in NULLABLE else adapt(name, value)
        return text, values

    def fill(self, template: str) -> bytes:
        """Replace `{schema}` in a statement with the quoted schema name."""
        return template.replace("{schema}", self._schema).encode()

    def _text(self, function: str, names: Iterable[str]) -> bytes:
        types, columns = FUNCTIONS[function].arguments, FUNCTIONS[function].columns
        arguments = ", ".join(f"{name} => {_placeholder(name, types[name])}" for name in names)
        call = f"{{schema}}.{function}({arguments})"
        if not columns:
            return self.fill(f"select {call}")
        # A prepared `select *` would fail once the result type gains a column.
        return self.fill(f"select {', '.join(columns)} from {call}")  # noqa: S608

    def _adapter(self, name: str, kind: str) -> Adapter:
        if name == "filter":
            return self._filter
        element = kind.removesuffix("[]")
        return self._adapters[kind] if element == kind else partial(self._array, element)

    def _json(self, name: str, value: object) -> str:
        return within_limit(name, str(value) if type(value) is JsonText else self._dumps(value))

    def _filter(self, name: str, conditions: object) -> str:
        """Encode each value separately, so that `dumps` receives it as it would a payload."""
        if not isinstance(conditions, Mapping):
            raise _type_error(name, "a mapping", conditions)
        members = []
        for key, value in conditions.items():
            plain = f"{value.total_seconds():f} s" if isinstance(value, timedelta) else value
            if key in KEYS and isinstance(value, int | UUID):
                plain = _text(key, value)
            members.append(f"{self._dumps(_text('a filter key', key))}:{self._dumps(plain)}")
        return within_limit(name, "{" + ",".join(members) + "}")

    def _array(self, kind: str, name: str, items: object) -> Sequence[object]:
        if not isinstance(items, Sequence) or isinstance(items, str | bytes):
            raise _type_error(name, "a sequence", items)
        if kind != "jsonb":
            adapt, plain = self._adapters[kind], _PLAIN.get(kind)
            return [one if type(one) is plain or one is None else adapt(name, one) for one in items]
        texts = self._json_elements(name, items)
        each_within_limit(name, texts)
        return texts

    def _json_elements(self, name: str, items: Sequence[Any]) -> Sequence[str | None]:
        if name in NULLABLE:
            return dumps_each(self._dumps, items)
        if JsonText in map(type, items):
            return [item and str(item) for item in items]
        texts = iter(dumps_each(self._dumps, [item for item in items if item is not None]))
        return [None if item is None else next(texts) for item in items]


def with_lock_timeout(text: bytes, values: Values, seconds: float) -> tuple[bytes, Values]:
    """Limit a call's waits for locks. A setting of the session would reach a pooler's clients."""
    # The server evaluates the condition before the call.
    condition = (
        b"(select pg_catalog.set_config('lock_timeout', %(lock_timeout)s::text, true)) <> ''"
    )
    return text + b" where " + condition, values | {"lock_timeout": f"{ceil(seconds * 1000)}ms"}


@cache
def sent_as_null(function: str) -> frozenset[str]:
    """Return the arguments that a call passes even if they are None."""
    return NULLABLE.union(FUNCTIONS[function].required)


def _placeholder(name: str, kind: str) -> str:
    if name == "payloads":
        # A cast to jsonb[] keeps the parser's memory for all elements, about ten times their size.
        return "array(select pg_catalog.unnest(%(payloads)s::text[])::jsonb)"
    return _KEEP_DEAD if name == "keep_dead" else f"%({name})s::{kind}"


def _text(name: str, value: object) -> str:
    if not isinstance(value, str):
        if name in KEYS:
            return _key(name, value)
        if name == "timezone":
            return zone_name(value)
        raise _type_error(name, "str", value)
    # psycopg would send an enum member's name instead of its value.
    return str.__str__(value)


def _texts(name: str, values: object) -> list[str]:
    if not isinstance(values, Sequence) or isinstance(values, str | bytes):
        raise _type_error(name, "a sequence", values)
    return [_text(f"each element of {name}", value) for value in values]


def _key(name: str, value: object) -> str:
    if isinstance(value, UUID):
        return str(value)
    # A bool is more likely meant to switch the feature on than to be the key of all jobs.
    if isinstance(value, int) and not isinstance(value, bool):
        return str(int(value))
    raise _type_error(name, "str, int or UUID", value)


def text_array(values: Iterable[str]) -> list[str]:
    """Return the value for a query's `text[]` parameter. The strings may be members of an enum."""
    return [_text("each name", value) for value in values]


def _integer(name: str, value: object) -> int:
    if not isinstance(value, int):
        raise _type_error(name, "int", value)
    return int(value)


def _number(name: str, value: object) -> float:
    if not isinstance(value, int | float):
        raise _type_error(name, "a number", value)
    return float(value)


def _boolean(name: str, value: object) -> bool:
    if not isinstance(value, bool):
        raise _type_error(name, "bool", value)
    return value


def _interval(name: str, value: object) -> timedelta | str:
    if not isinstance(value, timedelta):
        raise _type_error(name, "timedelta", value)
    if value == timedelta.max and name in FOREVER:
        return "infinity"
    if name == "keep_dead":
        return f"{value.days} days {value.seconds:+}.{value.microseconds:06} s"
    return value


def with_run_time(
    action: str, conditions: Mapping[str, object], run_at: object, delay: object
) -> Mapping[str, object]:
    """Return the filter for `change_jobs`, which also holds the time of the action reschedule."""
    given = (run_at is not None) + (delay is not None)
    if action != "reschedule":
        if given:
            raise InvalidArgument('run_at and delay require the action "reschedule"')
        return conditions
    if given != 1:
        raise InvalidArgument("exactly one of run_at and delay is required")
    if not isinstance(conditions, Mapping):
        raise _type_error("filter", "a mapping", conditions)
    if run_at is None:
        return {**conditions, "new_delay": _interval("delay", delay)}
    return {**conditions, "new_run_at": aware("run_at", run_at).isoformat()}


def aware(name: str, value: object) -> datetime:
    """Return the value if it is a datetime that has a time zone."""
    if not isinstance(value, datetime):
        raise _type_error(name, "datetime", value)
    if value.utcoffset() is None:
        raise InvalidArgument(
            f"{name} must have a time zone", hint="For example datetime.now(UTC)."
        )
    return value


def _range(name: str, value: object) -> str:
    match value:
        case (int() | float() as low, int() | float() as high):
            return f"[{low},{high}]"
    raise _type_error(name, "a pair of numbers", value)


def _type_error(name: str, expected: str, value: object) -> TypeError:
    return TypeError(f"{name} must be {expected}, not {type(value).__name__}")


# The class whose instances an adapter returns unchanged.
_PLAIN = {"bigint": int, "integer": int, "text": str}

ADAPTERS: dict[str, Adapter] = {
    "bigint": _integer,
    "boolean": _boolean,
    "double precision": _number,
    "integer": _integer,
    "interval": _interval,
    "name": _text,
    "numrange": _range,
    "text": _text,
    "text[]": _texts,
    "timestamptz": aware,
}
