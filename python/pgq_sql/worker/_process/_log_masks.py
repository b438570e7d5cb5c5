"""Hides in a child's log records the text that the parent's filters and formatters would hide.

Each process has its own copy of a filter. Only the child's copy can read the job's context, and
only the parent's has the secrets that were registered after the import. So both copies see the
record, and the child takes over those of the parent's changes that hide text.
"""

from __future__ import annotations

import dis
import json
import logging
import re
from collections import Counter
from collections.abc import Callable, Iterable
from functools import cache
from types import CodeType
from typing import Any, TypeAlias

Values: TypeAlias = dict[str, Any]
"""The attributes of a record, as JSON values."""

_SCALARS = frozenset({str, int, float, bool, type(None)})
_MESSAGE = ("msg", "args", "message")
_TEXTS = ("msg", "exc_text", "stack_info")
_WORD = re.compile(r"[^\W_]+")
_TRIALS = 10


def values_of(record: logging.LogRecord) -> Values:
    """Return a copy of the record's attributes, with the exception and other objects as text."""
    values = {**vars(record), "exc_info": None, "message": record.getMessage()}
    if record.exc_info and not record.exc_text:
        values["exc_text"] = logging.Formatter().formatException(record.exc_info)
    # structlog passes a dictionary to its formatter, and error trackers group by the template.
    args = record.args or ()
    is_plain = isinstance(args, tuple) and _SCALARS.issuperset(map(type, args))
    if not (is_plain and isinstance(record.msg, str | dict)):
        values |= {"msg": values["message"], "args": None}
    return _copy(values)


def record_of(values: Values) -> logging.LogRecord:
    """Return a record that shares no object with `values`."""
    return logging.makeLogRecord(_copy(values))


def filtered(apply: Callable[[Any], object], record: logging.LogRecord) -> logging.LogRecord | None:
    """Return the record as a `filter` method leaves it, or None if the method rejects it."""
    result = apply(record)
    # Since Python 3.12, a filter can return another record.
    if isinstance(result, logging.LogRecord):
        return result
    return record if result else None


# These run in the parent.


def exposed_to(filters: Iterable[Any], values: Values) -> Values:
    """Move the arguments into `msg` if a filter would mask one of them only there.

    Filters written for package 0.2 may rely on that, because it sent whole messages.
    """
    whole = values | {"msg": values["message"], "args": ()}
    for one in filters if values["args"] else ():
        code = getattr(getattr(one, "filter", one), "__code__", None)
        # A trial would disturb other filters, such as one that counts records or drops repeats.
        after = apply_filters([one], whole) if code and _rewrites_only_msg(code) else None
        if after and _lacks_a_word(after["message"], values["message"]):
            return whole
    return values


@cache
def _rewrites_only_msg(code: CodeType) -> bool:
    steps = ((one.opname, one.argval) for one in dis.get_instructions(code))
    return ("STORE_ATTR", "msg") in steps and "args" not in code.co_names


def apply_filters(filters: Iterable[Any], values: Values) -> Values | None:
    """Return the values after all changes of the filters, or None if a filter rejects them."""
    for one in filters:
        try:
            record = filtered(getattr(one, "filter", one), record_of(values))
            if record is None:
                return None
            values = values_of(record)
        except Exception:  # noqa: S112
            continue  # the filter requires the context of a job
    return values


def apply_masks(filters: Iterable[Any], values: Values) -> Values | None:
    """Like `apply_filters`, but ignore added text and the effects that do not depend on the text.

    Those come from the filter's context, and the parent's context is not the job's.
    """
    for one in filters:
        after = apply_filters([one], values)
        if after is None:
            if _rejects_the_text(one, values):
                return None
        elif hidden := _hidden(values, after):
            set_anyway = apply_filters([one], _without(values, hidden)) or {}
            for name in hidden:
                if name in _TEXTS or (name, after.get(name)) not in set_anyway.items():
                    values = values | _part(after, name)
    return values


def _rejects_the_text(log_filter: object, values: Values) -> bool:
    """One trial is not enough, because a filter that samples or limits records gives any answer."""
    cases = [(_without(values, ["msg"]), False)] * _TRIALS + [(values, True)] * _TRIALS
    return all((apply_filters([log_filter], one) is None) == rejected for one, rejected in cases)


def masked_line(formatter: logging.Formatter, values: Values, child_line: str) -> str:
    """Return the child's line, or this formatter's if it hides a word of that or of the message."""
    for text in (values["message"], child_line):
        trial = formatter.format(record_of(values | {"msg": text, "args": None, "exc_text": None}))
        if text not in trial and _lacks_a_word(trial, text):
            return formatter.format(record_of(values))
    return child_line


def _lacks_a_word(line: str, text: str) -> bool:
    """Return whether a word occurs less often in the line, either as it is or escaped for JSON."""
    return any(
        max(line.count(word), line.count(json.dumps(word)[1:-1])) < count
        for word, count in Counter(_WORD.findall(text)).items()
    )


# This runs in the child.


def filter_in_both(
    record: logging.LogRecord,
    child_filter: Callable[[Any], object],
    parent_filter: Callable[[Values], Values | None],
) -> logging.LogRecord | None:
    """Return the record with the changes of both processes, or None if either rejects it."""
    try:
        before = values_of(record)
    except Exception:
        return filtered(child_filter, record)  # a formatter will report the invalid record
    accepted = filtered(child_filter, record)
    if accepted is None:
        return None
    theirs = parent_filter(before)
    if theirs is None:
        return None
    if theirs == before:
        return accepted
    ours = values_of(accepted)
    names = _changed(before, theirs) & _changed(ours, theirs)
    if names & _changed(before, ours):
        # The processes have changed one text in different ways, so filter the child's version.
        theirs = parent_filter(ours)
        if theirs is None:
            return None
    for name in names:
        vars(accepted).update(_part(theirs, name))
    if "exc_text" in names and accepted.exc_text:
        accepted.exc_info = None  # a formatter or an integration would take the secret from it
    return accepted


def _changed(before: Values, after: Values) -> set[str]:
    """Return the names of the attributes that differ. "msg" stands for the whole message."""
    names = (before.keys() | after.keys()) - {"args", "message"}
    return {name for name in names if _text(before, name) != _text(after, name)}


def _hidden(before: Values, after: Values) -> list[str]:
    """Return the names of the attributes that have lost some of their text."""
    hidden = []
    for name in _changed(before, after):
        old, new = _text(before, name), _text(after, name)
        only_added = isinstance(old, str) and isinstance(new, str) and old in new
        if old is not None and not only_added:
            hidden.append(name)
    return hidden


def _text(values: Values, name: str) -> object:
    if name == "msg" and not isinstance(values["msg"], dict):
        return values["message"]
    return values.get(name)


def _part(values: Values, name: str) -> Values:
    return {one: values.get(one) for one in (_MESSAGE if name == "msg" else [name])}


def _without(values: Values, names: Iterable[str]) -> Values:
    omitted = {one for name in names for one in _part(values, name)}
    return {name: value for name, value in values.items() if name not in omitted}


def _copy(values: Values) -> Values:
    """Return a deep copy of JSON values. Most records have only values that cannot be changed."""
    copy = values | {"args": None}
    is_flat = _SCALARS.issuperset(map(type, copy.values())) and set(map(type, copy)) == {str}
    if not is_flat:
        # The second pass turns the names into plain strings. They can be members of an enum.
        fields = {name: _json_value(one) for name, one in copy.items()}
        copy = json.loads(json.dumps(fields, skipkeys=True))
    copy["args"] = tuple(values.get("args") or ())  # `values_of` keeps only scalar arguments
    return copy


def _json_value(value: object) -> object:
    if type(value) in _SCALARS:
        return value
    try:
        return json.loads(json.dumps(value, default=str, skipkeys=True))
    except Exception:
        # The value is cyclic or has no text. The rest of the record must still be logged.
        return f"<{type(value).__name__}>"
