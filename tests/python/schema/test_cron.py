"""Cron expressions mean what they mean to others; cron_run.py is the long form."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import TYPE_CHECKING

from harness.oracles.cron import Case, ask, by_cronsim, compare, drawn, first, walked

if TYPE_CHECKING:
    from support.servers import Connection


def test_others_say_the_same(conn: Connection) -> None:
    found = compare(conn, drawn(seed=7, count=1500))
    assert not found.faults, "\n".join(found.faults)
    assert found.same["cronsim"] > 1400
    assert found.same["croniter"] > 1200


def test_a_fault_would_be_found(conn: Connection) -> None:
    """An hour late, as if in another zone."""
    conn.execute("set search_path = pgq_sql")
    conn.execute(
        "create or replace function pgq_sql._next_tick("
        " times bigint[], every interval, timezone text, after timestamptz)"
        " returns timestamptz language sql stable"
        " return _cron_next_in_zone(times, timezone, after) + interval '1 hour'"
    )
    found = compare(conn, drawn(seed=7, count=50))
    assert len(found.faults) > 50


def test_the_walk_knows_the_times_of_a_day(conn: Connection) -> None:
    """It judges where the others differ, so it is judged where they do not."""
    cases = [
        Case(cron, "Europe/Berlin", datetime(2024, 3, 30, 12, tzinfo=UTC))
        for cron in ("30 2 * * *", "0 * * * *", "*/7 5 31 3 0", "15 2,4 * * sun")
    ]
    for case, ours in zip(cases, ask(conn, cases), strict=True):
        assert ours is not None
        assert walked(case, ours) == first(by_cronsim(case)) == ours
