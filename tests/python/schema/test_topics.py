"""Compares topic routing with a reference matcher, and checks that it uses the index."""

import pytest
from hypothesis import HealthCheck, example, given, settings
from hypothesis import strategies as st

from support.schema.cost import buffers
from support.schema.plans import PlanRecorder

SUBSCRIPTIONS = 3000

# Similar words, with characters that sort just before and after the dot.
WORDS = ("a", "b", "a-b", "a/b", "aa")
TOPICS = st.lists(st.sampled_from(WORDS), min_size=1, max_size=6).map(".".join)
PATTERNS = st.lists(
    st.lists(st.sampled_from((*WORDS, "*", "#", "#")), min_size=1, max_size=6).map(".".join),
    max_size=12,
)


def matches(pattern, topic):
    """A direct implementation of AMQP topic matching."""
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
def test_reference_matcher(pattern, topic, expected):
    assert matches(pattern.split("."), topic.split(".")) == expected


def test_a_topic_finds_the_patterns_that_match_it(conn):
    conn.execute("select pgq_sql.create_queue('q')")

    @settings(
        max_examples=200,
        derandomize=True,
        deadline=None,
        suppress_health_check=[HealthCheck.too_slow],
    )
    @given(PATTERNS, st.lists(TOPICS, min_size=1, max_size=5))
    @example(["#.a.#.b.#", "#.#", "*.#.*", "a.#.#.b"], ["a.b", "b.a", "a", "b.a.a.b.b"])
    def check(patterns, topics):
        with conn.transaction(force_rollback=True):
            conn.execute("select pgq_sql.subscribe(p, 'q') from unnest(%s::text[]) p", [patterns])
            for topic in topics:
                found = conn.execute("select pattern from pgq_sql.test_routing(%s)", [topic])
                assert [str(pattern) for (pattern,) in found] == sorted(
                    {one for one in patterns if matches(one.split("."), topic.split("."))}
                )

    check()


@pytest.fixture
def subscribed(admin):
    """A connection to a database with many subscriptions, few of which match any one topic."""
    admin.execute("select pgq_sql.create_queue('q')")
    admin.execute(
        "select count(pgq_sql.subscribe(replace((%s::text[])[1 + n %% 5], 'N', n::text), 'q'))"
        " from generate_series(1, %s) n",
        [["orders.N.paid", "orders.*.N", "N.#", "#.N", "*.N.#.x"], SUBSCRIPTIONS],
    )
    admin.execute(
        "select pgq_sql.set_remote_subscriptions(1, array_agg('orders.' || n || '.sent'))"
        " from generate_series(1, 500) n"
    )
    return admin


@pytest.mark.alone
def test_publish_does_not_scan_all_subscriptions(subscribed):
    session = PlanRecorder(subscribed)
    for _ in range(7):  # PostgreSQL may switch to a generic plan after five executions
        assert session.run("select pgq_sql.publish('orders.5.paid')") == [(1,)]

    plans = session.plans("select pgq_sql.publish('orders.5.paid')")

    assert [fault for plan in plans for fault in plan.excessive_scans(100)] == []
    assert any(scan.table == "subscription" for plan in plans for scan in plan.scans())
    assert buffers(subscribed, "select pgq_sql.publish('orders.5.paid')") < 1000
