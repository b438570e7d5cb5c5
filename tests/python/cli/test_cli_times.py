"""Durations and timestamps on the command line mean what they mean in PostgreSQL."""

from datetime import datetime, timedelta
from itertools import product

import pytest
import typer

from pgq_sql._text._duration_parser import _SECONDS
from pgq_sql._text._durations import format_duration
from pgq_sql.cli._input.durations import duration
from pgq_sql.cli._input.timestamps import timestamp
from support.commands.cli import UNREACHABLE, pgq


def test_durations_match_postgresql(conn):
    texts = [
        *map("".join, product(("0", "7", "1.25", "+90"), ("", " "), _SECONDS)),
        *("0", "0.0", " 7  DAYS ", "1H30M", "1 hour 5 mins", "1 day, 2 hours", "1h -1m", ".5 h"),
        *("00:05:00", "100:00:00.25", "1 day 02:30:00", "1 day -01:30:00", "2 days, 0:00:01"),
        *("PT5M", "P1W2D", "P1DT2H3M4.5S", "PT0.5H", "99999 days 1 us"),
    ]
    rows = conn.execute("select t, t::interval from unnest(%s::text[]) t", [texts])
    assert {text: duration(text) for text in texts} == dict(rows.fetchall())


def test_timestamps_match_postgresql(conn):
    times = ("T10:30", " 09:05:07", "t10:30:15.123456")
    zones = ("Z", "z", " UTC", "utc", " GMT", "+01", " -0330", "+05:30", "-00:30", " Asia/Tokyo")
    texts = list(map("".join, product(("2026-12-31", "20260701"), times, zones)))
    rows = conn.execute("select t, t::timestamptz from unnest(%s::text[]) t", [texts])
    assert {text: timestamp(text) for text in texts} == dict(rows.fetchall())


def test_released_forms_keep_their_meaning():
    for text, seconds in {"500ms": 0.5, "1s1s": 2, "30m1h": 5400, "1.5w1d": 993600}.items():
        span = timedelta(seconds=seconds)
        assert duration(text) == duration(format_duration(span)) == span
    dates = ("2026-12-31", "20261231", "2026-W10-3", "2026W103")
    times = ("10", "1030", "10:30", "103015", "10:30:15,5", "10:30:15.123456789")
    for text in map("".join, product(dates, "T ", times, ("Z", "+01", "-0330", "+01:02:03"))):
        assert timestamp(text) == datetime.fromisoformat(text), text


@pytest.mark.parametrize(
    ("parse", "text", "first"),
    [
        (duration, "10", "10s"),
        (timestamp, "2026-10-25 02:30 Europe/Berlin", "2026-10-25T02:30:00+02:00"),
    ],
)
def test_suggestions_are_accepted(parse, text, first):
    with pytest.raises(typer.BadParameter) as raised:
        parse(text)
    suggestions = raised.value.message.partition(": write ")[2].split(" or ")
    assert suggestions[0] == first
    assert len(set(map(parse, suggestions))) == len(suggestions)


def test_invalid_values():
    durations = ("", "s", "P", "-1s", "1h ago", "٣s", "9" * 30 + "d", "1 000 s", "1e3s", "0:61:00")
    timestamps = ("tomorrow", "01/02/2030 10:00Z", "2030-02-30T10:00Z", "2030-01-31T10.5Z")
    durations += ("1:30", "1h30", "5M", "1,5 h", "1 month", "P1M", "P1Y", "PT", "-00:05:00")
    timestamps += ("2026-12-31", "2026-12-31Z", "2026-12-31+01:00", "2026-12-31 10.30Z")
    ends = ("", ".15+02", "+05.30", " CST", " UTC+1", " No/Where", " Europe/..", " pm Z", "+25")
    timestamps += tuple(f"2026-12-31 10:30{end}" for end in ends)
    for parse, text in product((duration, timestamp), durations + timestamps):
        with pytest.raises(typer.BadParameter):
            parse(text)


def test_only_retention_can_be_infinite():
    assert duration("Infinity") == duration(format_duration(timedelta.max)) == timedelta.max
    assert pgq(UNREACHABLE, "create", "q", "--keep-done", "infinity", fails=True).code == 3
    result = pgq(UNREACHABLE, "enqueue", "q", "--delay", "infinity", fails=True)
    assert "'--delay': must be finite" in result.err
