"""Which patterns a topic matches, against a matcher of its own; and with many subscriptions."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest
from hypothesis import HealthCheck, example, given, settings
from hypothesis import strategies as st

from support.fixtures import dbname_of
from support.plans import Watched

if TYPE_CHECKING:
    from collections.abc import Sequence

    from support.fixtures import Connect
    from support.servers import Connection, Server

MANY = 10_000

# Those that are nearly the same, and stand around the dot in the order of the index.
WORDS = ("a", "b", "a-b", "a/b", "aa")
TOPICS = st.lists(st.sampled_from(WORDS), min_size=1, max_size=6).map(".".join)
PATTERNS = st.lists(
    st.lists(st.sampled_from((*WORDS, "*", "#", "#")), min_size=1, max_size=6).map(".".join),
    max_size=12,
)


def matches(pattern: Sequence[str], topic: Sequence[str]) -> bool:
    """AMQP's rule, word for word."""
    if not pattern:
        return not topic
    first, rest = pattern[0], pattern[1:]
    if first == "#":
        return any(matches(rest, topic[taken:]) for taken in range(len(topic) + 1))
    return bool(topic) and first in ("*", topic[0]) and matches(rest, topic[1:])


@pytest.mark.parametrize(
    ("pattern", "topic", "expected"),
    [("a.#.b", "a.b", True), ("a.#.b", "a.x.y", False), ("*.#", "a", True), ("*", "a.b", False)],
)
def test_the_matcher_itself(pattern: str, topic: str, expected: bool) -> None:
    assert matches(pattern.split("."), topic.split(".")) == expected


def test_a_topic_finds_the_patterns_that_match_it(conn: Connection) -> None:
    conn.execute("select pgq_sql.create_queue('q')")

    @settings(max_examples=200, deadline=None, suppress_health_check=[HealthCheck.too_slow])
    @given(PATTERNS, st.lists(TOPICS, min_size=1, max_size=5))
    @example(["#.a.#.b.#", "#.#", "*.#.*", "a.#.#.b"], ["a.b", "b.a", "a", "b.a.a.b.b"])
    def check(patterns: list[str], topics: list[str]) -> None:
        with conn.transaction(force_rollback=True):
            conn.execute("select pgq_sql.subscribe(p, 'q') from unnest(%s::text[]) p", [patterns])
            for topic in topics:
                found = conn.execute("select pattern from pgq_sql.test_routing(%s)", [topic])
                assert [str(pattern) for (pattern,) in found] == sorted(
                    {one for one in patterns if matches(one.split("."), topic.split("."))}
                )

    check()


@pytest.fixture
def crowd(admin: Connection) -> Connection:
    """A queue with many subscriptions, of all forms, of which a topic matches few."""
    admin.execute("select pgq_sql.create_queue('q')")
    admin.execute(
        "select count(pgq_sql.subscribe(replace((%s::text[])[1 + n %% 5], 'N', n::text), 'q'))"
        " from generate_series(1, %s) n",
        [["orders.N.paid", "orders.*.N", "N.#", "#.N", "*.N.#.x"], MANY],
    )
    return admin


def test_many_subscriptions_are_not_read_through(
    crowd: Connection, server: Server, connect: Connect
) -> None:
    session = Watched(connect(server.dsn(dbname_of(crowd.info.dsn))))
    for _ in range(7):  # a plan is cached for good after five
        assert session.run("select pgq_sql.publish('orders.5.paid')") == [(1,)]

    plans = session.plans("select pgq_sql.publish('orders.5.paid')")

    assert [fault for plan in plans for fault in plan.walks(100)] == []
    assert any(scan.table == "subscription" for plan in plans for scan in plan.scans())
    assert plans[-1].buffers < 1000
