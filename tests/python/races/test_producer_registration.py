"""Whoever gives a job a place in its lane is announced there until the transaction ends.

Otherwise a mark could pass the job before it is committed: test_marks shows what comes of that.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from harness.races.interleaving import Stage, late, say, staged
from support.servers import wait_until

if TYPE_CHECKING:
    from collections.abc import Iterator

    from support.servers import Server

PLACED = """
select j.id,
  exists (select from own l where l.key = _lane_lock_key(j.lane_id))
    and exists (
      select
      from own l
      join generate_series(_time_bucket(_now() - interval '9 s'), _time_bucket(_now()), '100 ms') s (slot)
        on l.key = _bucket_lock_key(j.lane_id, s.slot)) as announced
from job j
where j.xmin::text::bigint >= %s and j.run_at < 'infinity' and j.lease_until is null
order by j.id
"""
OWN = """
with own as materialized (
  select (l.classid::bigint << 32) | l.objid::bigint as key
  from pg_locks l where l.locktype = 'advisory' and l.pid = pg_backend_pid()
)
"""

ENQUEUE = "enqueue('q')"
GROUPED = "enqueue('q', group_key => 'g')"
CLAIM = "job_id from claim('q', 'w')"
BURY = "dead_letter(1, 1)"
LETTERS = ["create_queue('letters')", "alter_queue('q', dead_letter_queue => 'letters')"]
CHILD = "enqueue('q', parent_id => 1)"


@pytest.fixture(scope="module")
def opened(server: Server, template: str) -> Iterator[Stage]:
    with staged(server, template) as stage:
        yield stage


@pytest.mark.parametrize(
    ("given", "step", "placed"),
    [
        ([], ENQUEUE, 1),
        ([], "enqueue('q', delay => '0')", 1),
        ([], "count(*) from enqueue_many('q', '{1}')", 1),
        (["subscribe('a', 'q')"], "publish('a')", 1),
        (["enqueue('q', delay => '1 hour')"], "promote(1)", 1),
        ([ENQUEUE, "suspend(1)"], "resume(1)", 1),
        ([ENQUEUE], "reprioritize(1, 5)", 1),
        ([ENQUEUE, CLAIM], "retry(1, 1)", 1),
        ([ENQUEUE, CLAIM], "release(1, 1)", 1),
        ([ENQUEUE, CLAIM], late("count(*) from sweep()"), 1),
        ([ENQUEUE, CLAIM, BURY], "count(*) from redrive('{1}')", 1),
        ([*LETTERS, ENQUEUE, CLAIM], BURY, 2),
        ([*LETTERS, ENQUEUE, CLAIM, BURY], "count(*) from redrive_queue('letters')", 3),
        # Whose turn comes.
        ([GROUPED, GROUPED, CLAIM, CLAIM], "ack(1, 1)", 2),
        ([ENQUEUE, CHILD, CLAIM], "ack(2, 1)", 1),
    ],
)
def test_who_places_a_job_is_announced(
    opened: Stage, given: list[str], step: str, placed: int
) -> None:
    stage = opened.fresh("create_queue('q')", *given)
    conn = stage.session(step)
    with conn.transaction():
        row = conn.execute("select txid_current() & 4294967295").fetchone()
        assert row is not None
        say(conn, step)
        assert conn.execute((OWN + PLACED).encode(), row).fetchall() == [(placed, True)]


def test_a_parent_that_cannot_wait_for_its_child_is_announced(opened: Stage) -> None:
    """Somebody is just ending the child, and so it goes on at once."""
    stage = opened.fresh("create_queue('q')", ENQUEUE, CLAIM, CHILD)
    other, conn = stage.session(), stage.session()
    with other.transaction(), conn.transaction():
        other.execute("select from job where id = 2 for update")
        row = conn.execute("select txid_current() & 4294967295").fetchone()
        assert row is not None
        assert say(conn, "ack(1, 1)") == "acked"
        assert conn.execute((OWN + PLACED).encode(), row).fetchall() == [(1, True)]


def test_a_slot_that_is_not_over_is_not_settled(opened: Stage) -> None:
    """Whoever comes next may still stamp jobs in it, though nobody has yet."""
    stage = opened.fresh("create_queue('q')")
    producer = stage.session()
    with producer.transaction():
        say(producer, ENQUEUE)
        began = stage.say("_time_bucket(_now())")
        wait_until(lambda: stage.say("_time_bucket(_now())") != began)
        assert stage.say("_producer_horizon((1 << 16) + 32768, _now()) <= _now()")
