"""Hides in a child's log records the text that the parent's filters and formatters hide.

Each process has its own copy of a filter. Only the child's copy can read the job's context, and
only the parent's has the secrets that were registered after the import. So both copies get the
same record, and the child's result is used unless the parent's hides more.

Only a difference between the two results leads to a search for words or to a trial of a filter.
Nothing else tells a mask from a filter that adds the context or samples records.
"""

from __future__ import annotations

import json
import logging
import re
from collections import Counter
from collections.abc import Callable, Iterable
from contextlib import suppress
from copy import copy
from functools import cache
from typing import Any, TypeAlias

Values: TypeAlias = dict[str, Any]
"""The attributes of a record, as JSON values."""

_SCALARS = frozenset({str, int, float, bool, type(None)})
_MESSAGE = ("msg", "args", "message")
_TEXTS = ("msg", "exc_text", "stack_info")
_ORIGIN = vars(logging.LogRecord("", 0, "", 0, "", (), None)).keys() - set(_TEXTS)
_WORD = re.compile(r"[^\W_]+")
_TRIALS = 10


def values_of(record: logging.LogRecord) -> Values:
    """Return a copy of the record's attributes, with the exception and other objects as text."""
    values = vars(record).copy()
    values.update(exc_info=None, args=None, message=record.getMessage())
    if record.exc_info and not record.exc_text:
        values["exc_text"] = logging.Formatter().formatException(record.exc_info)
    # structlog passes a dictionary to its formatter, and error trackers group by the template.
    args = record.args or ()
    is_plain = isinstance(args, tuple) and _SCALARS.issuperset(map(type, args))
    if not (is_plain and isinstance(record.msg, str | dict)):
        values["msg"], args = values["message"], ()
    if not (_SCALARS.issuperset(map(type, values.values())) and set(map(type, values)) == {str}):
        # The second pass turns the names into plain strings. They can be members of an enum.
        fields = {name: _json_value(one) for name, one in values.items()}
        values = json.loads(json.dumps(fields, skipkeys=True))
    values["args"] = tuple(args)
    return values


def record_of(values: Values) -> logging.LogRecord:
    """Return a record that shares no object with `values`."""
    is_standard = logging.getLogRecordFactory() is logging.LogRecord
    # The constructor is slow, and `values` replaces all that it sets.
    record = object.__new__(logging.LogRecord) if is_standard else logging.makeLogRecord({})
    vars(record).update(values)
    if not {dict, list}.isdisjoint(map(type, values.values())):
        vars(record).update(_json_value(values), args=values["args"])
    return record


def filtered(apply: Callable[[Any], object], record: logging.LogRecord) -> logging.LogRecord | None:
    """Return the record as a `filter` method leaves it, or None if the method rejects it."""
    result = apply(record)
    # Since Python 3.12, a filter can return another record.
    if isinstance(result, logging.LogRecord):
        return result
    return record if result else None


def run_filter(log_filter: Any, record: logging.LogRecord) -> logging.LogRecord | None:
    """Like `filtered`, but a filter that masks only `msg` also masks the arguments.

    Filters written for package 0.2 may rely on that, because it sent whole messages.
    """
    watched: Any = object.__new__(_watched(type(record)))  # type: ignore[arg-type]
    reads: list[str] = []
    watched.__dict__, watched._pgq_reads, msg, args = vars(record), reads, record.msg, record.args
    result = filtered(getattr(log_filter, "filter", log_filter), watched)
    result = record if result is watched else result
    reads_template = reads.count("msg") > reads.count("getMessage")
    if result and args and result.args is args and (reads_template or result.msg is not msg):
        with suppress(Exception):
            # Start from the original, because the filter may have removed a placeholder.
            whole = copy(result)
            whole.msg, whole.args = (message := str(msg) % args), ()
            # The copy protects the state of a filter that drops repeats, for example.
            masked = filtered(getattr(copy(log_filter), "filter", log_filter), whole)
            if masked and _missing(message, masked.getMessage()):
                result.msg, result.args = masked.msg, masked.args
    return result


@cache
def _watched(record_class: type) -> type:
    def read(record: object, name: str) -> object:
        if name in ("msg", "getMessage"):
            getattr(record, "_pgq_reads", []).append(name)
        return object.__getattribute__(record, name)

    members = {"__slots__": ["_pgq_reads"], "__getattribute__": read}
    return type(record_class.__name__, (record_class,), members)


def merged(shared: list[Any], added: list[Any], before: Values, child: Values) -> Values | None:
    """Return the child's version of `before` with the parent's changes, or None to drop it.

    Both processes have the `shared` filters, and only the parent has the `added` ones.
    """
    parent = _filter(shared, added, before)
    if parent is None or parent is before:
        return parent and child
    names = _changed(before, parent) & _changed(child, parent)
    if names & _changed(before, child):
        # The processes have changed one text in different ways, so filter the child's version.
        parent = _filter(shared, added, child)
    return parent and (child | _parts(parent, names) if names else child)


def _filter(shared: list[Any], added: list[Any], values: Values) -> Values | None:
    """Run the filters. Ignore what a shared one takes from its context, which is not a job's."""
    for one in shared:
        if (after := _apply(one, values)) is None:
            if _rejects_the_text(one, values):
                return None
        elif after.items() >= values.items():
            continue  # the filter has at most added fields
        elif hidden := [name for name in _changed(values, after) if _hides(values, after, name)]:
            # A field that the filter also sets in a record without it is not masked, but replaced.
            fields = set(hidden).difference(_TEXTS)
            set_anyway = (fields and _apply(one, _without(values, fields))) or {}
            masks = [
                it for it in hidden if it in _TEXTS or (it, after.get(it)) not in set_anyway.items()
            ]
            values = values | _parts(after, masks)
    for one in added:
        if (after := _apply(one, values)) is None:
            return None
        values = after
    return values


def _apply(log_filter: object, values: Values) -> Values | None:
    try:
        record = run_filter(log_filter, record_of(values))
        return values_of(record) if record else None
    except Exception:  # the filter requires the context of a job
        return values


def _rejects_the_text(log_filter: object, values: Values) -> bool:
    """One trial is not enough, because a filter that samples or limits records gives any answer."""
    cases = [(values | {"msg": "", "args": (), "message": ""}, False), (values, True)]
    trials = (case for case in cases for _ in range(_TRIALS))
    return all((_apply(log_filter, one) is None) == rejected for one, rejected in trials)


def only_sets_fields(log_filter: Any) -> bool:
    """Return whether the filter sets a field without reading the record, so that it masks nothing.

    A filter that does neither may be a mask that has no secrets yet.
    """
    uses: set[str] = set()
    with suppress(Exception):  # the filter reads the record, or requires the context of a job
        getattr(log_filter, "filter", log_filter)(_Unreadable(uses))
        return uses == {"set"}
    return False


class _Unreadable:
    """Stands for a record. It stops a filter at its first read, before that can count it."""

    def __init__(self, uses: set[str]) -> None:
        object.__setattr__(self, "uses", uses)

    def __getattribute__(self, name: str) -> object:
        object.__getattribute__(self, "uses").add("read")
        raise AttributeError(name)

    def __setattr__(self, name: str, value: object) -> None:
        object.__getattribute__(self, "uses").add("set")


def masked_line(formatter: logging.Formatter, values: Values, line: str) -> str:
    """Return the line that the child has made of `values`, or this formatter's if it hides more."""
    if type(formatter) is logging.Formatter or (own := _format(formatter, values)) == line:
        return line
    if not _formatter_hides(formatter, values, line):
        return line  # it differs because the child's formatter had the job's context
    return _starred(own, {word for word in _WORD.findall(own) if word not in line}, values)


def reformatted(formatter: logging.Formatter, child: Values, masked: Values, line: str) -> str:
    """Return a line for a record that the parent has masked after the child had formatted it."""
    # structlog would repeat `message` as an extra field, which the child's line lacks.
    own = _format(formatter, _without(child, {"message"}))
    return _starred(_format(formatter, masked), _missing(own, line), child)


def _starred(text: str, words: set[str], values: Values) -> str:
    """Hide those of the words that come from the record. The child's formatter has masked them.

    The text must already be formatted. A formatter would not recognize a secret that lacks a word.
    """
    fields = [value for name, value in values.items() if name not in _ORIGIN and value]
    record = f"{json.dumps(fields)} {json.dumps(fields, ensure_ascii=False)}".lower()
    hidden = {word for word in words if word.lower() in record}
    return _WORD.sub(lambda found: "***" if found[0] in hidden else found[0], text)


def _formatter_hides(formatter: logging.Formatter, values: Values, line: str) -> bool:
    with suppress(Exception):  # the formatter requires the context of a job
        for text in (values["message"], line):
            trial = formatter.format(
                record_of(values | {"msg": text, "args": (), "exc_text": None})
            )
            if text not in trial and _missing(text, trial):
                return True
    return False


def _format(formatter: logging.Formatter, values: Values) -> str:
    try:
        return formatter.format(record_of(values))
    except Exception:  # the formatter requires the context of a job
        return logging.Formatter().format(record_of(values))


def _missing(text: str, line: str) -> set[str]:
    """Return the words that occur less often in the line, as they are or escaped for JSON."""
    counts = Counter(_WORD.findall(text)).items()
    return {word for word, n in counts if max(line.count(word), line.count(_escaped(word))) < n}


def _escaped(text: str) -> str:
    return json.dumps(text)[1:-1]


def changes(before: Values, after: Values) -> Values:
    """Return the attributes that differ, with their new values."""
    return _parts(after, _changed(before, after))


def _changed(before: Values, after: Values) -> set[str]:
    """Return the names of the attributes that differ. "msg" stands for the whole message."""
    names = {name for name, value in before.items() if after.get(name) != value}
    names = (names | after.keys() - before.keys() | {"msg"}) - {"args", "message"}
    return {name for name in names if _text(before, name) != _text(after, name)}


def _hides(before: Values, after: Values, name: str) -> bool:
    old, new = _text(before, name), _text(after, name)
    return old is not None and not (isinstance(old, str) and isinstance(new, str) and old in new)


def _text(values: Values, name: str) -> object:
    if name == "msg" and not isinstance(values["msg"], dict):
        return values["message"]
    return values.get(name)


def _parts(values: Values, names: Iterable[str]) -> Values:
    return {it: values.get(it) for name in names for it in (_MESSAGE if name == "msg" else [name])}


def _without(values: Values, names: set[str]) -> Values:
    return {name: value for name, value in values.items() if name not in names}


def _json_value(value: object) -> Any:
    if type(value) in _SCALARS:
        return value
    try:
        return json.loads(json.dumps(value, default=str, skipkeys=True))
    except Exception:
        # The value is cyclic or has no text. The rest of the record must still be logged.
        return f"<{type(value).__name__}>"
