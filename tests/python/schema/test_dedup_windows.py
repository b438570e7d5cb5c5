"""Windows of dedup keys while a snapshot is held: nobody walks what is left of those before."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from harness.races.interleaving import CLOCK
from support.fixtures import dbname_of
from support.injection import inject, replace_at
from support.plans import Watched

if TYPE_CHECKING:
    from collections.abc import Iterator

    from support.fixtures import Connect
    from support.servers import Connection, Server

WINDOWS = 10_000
FEW = 200
"""Pages that a call touches, the same ones counted each time; a walk would touch more."""

THROTTLE = "select outcome from pgq_sql.enqueue('q', dedup_key => 'k', dedup_for => '{}')"
USE = f"""
    select count(pgq_sql.enqueue('q', dedup_key => 'k', dedup_for => '0'))
    from generate_series(1, {WINDOWS})"""
SWEEP = "select pgq_sql._sweep_keys(id, 1000, false) from pgq_sql.queue where name = 'q'"


@pytest.fixture
def held(admin: Connection, connect: Connect) -> Iterator[Connection]:
    """The administrator's connection while somebody else looks at a snapshot."""
    admin.execute("select pgq_sql.create_queue('q')")
    reader = connect(autocommit=False)
    reader.execute("set transaction isolation level repeatable read")
    reader.execute("select count(*) from pgq_sql.dedup")
    yield admin
    reader.rollback()


def watched(held: Connection, server: Server, connect: Connect) -> Watched:
    """A session whose plans are cached."""
    session = Watched(connect(server.dsn(dbname_of(held.info.dsn))))
    for _ in range(7):
        session.run(THROTTLE.format("0"))
        session.run(SWEEP)
    return session


def pages(session: Watched, query: str) -> int:
    return session.plans(query)[-1].buffers


def test_a_key_in_steady_use(held: Connection, server: Server, connect: Connect) -> None:
    held.execute(USE.encode())
    session = watched(held, server, connect)

    assert pages(session, THROTTLE.format("0")) < FEW / 4
    assert session.run(THROTTLE.format("1 hour")) == [("inserted",)]
    assert pages(session, THROTTLE.format("1 hour")) < FEW / 4
    assert session.run(THROTTLE.format("1 hour")) == [("existing",)]


def test_from_the_other_end_it_would_be_walked(
    held: Connection, server: Server, connect: Connect
) -> None:
    inject(held, replace_at("dedup key order", "order by d.key limit 1;"))
    held.execute(USE.encode())
    session = watched(held, server, connect)

    assert pages(session, THROTTLE.format("0")) > FEW / 2


def test_sweeps_go_on_where_they_stopped(
    held: Connection, server: Server, connect: Connect
) -> None:
    held.execute(CLOCK.read_bytes())
    held.execute(
        "select count(pgq_sql.enqueue('q', dedup_key => n::text, dedup_for => '1 minute'))"
        " from generate_series(1, %s) n",
        [WINDOWS],
    )
    held.execute("select count(*) from pgq_sql.pop('q', %s)", [WINDOWS])
    session = watched(held, server, connect)
    session.run("select set_config('test.ahead', '5 minutes', false)")

    assert [session.run(SWEEP) for _ in range(12)].count([(1000,)]) == WINDOWS // 1000
    assert pages(session, SWEEP) < FEW / 4
    held.execute("delete from pgq_sql.mark where lane_id < 0")
    assert pages(session, SWEEP) > FEW / 2
