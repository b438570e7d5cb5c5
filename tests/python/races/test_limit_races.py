"""Concurrent claims and changes neither exceed a named limit nor deadlock."""

import json
import random
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness.races.interleaving import interleave, run_step
from support.schema.injection import BLOCK, blocked_call, inject, insert_at

USED = "array(select used from named_limits order by name)"


def create(queue, *limits):
    return f"create_queue('{queue}', options => '{json.dumps({'limits': limits})}')"


def fill(queue, jobs=10):
    return f"count(enqueue('{queue}')) from generate_series(1, {jobs})"


def claim(queue, n=10):
    return f"count(*) from claim('{queue}', 'w', {n})"


@pytest.fixture(scope="module", autouse=True)
def _injected(opened):
    block = f"if i = 2 and current_setting('test.blocked', true) = 'on' then {BLOCK} end if;"
    inject(opened.conn, insert_at("named limit lock", block))


@pytest.fixture
def stage(opened):
    """The queue "ab" has both limits, and "a" and "b" have one each."""
    return opened.fresh(
        "set_limit('a', 5, '1 hour'), set_limit('b', 5, '1 hour'), set_limit('c', 5, '1 hour')",
        create("ab", "b", "a"),
        create("a", "a"),
        create("b", "b"),
        create("empty", "a", "b"),
        *map(fill, ("ab", "a", "b")),
    )


def overlap(stage, first, second, *, commits=True, waits=False):
    sessions = (stage.session(), first), (stage.session(), second)
    return interleave(stage.conn, *sessions, commits=commits, waits=waits)


@pytest.mark.parametrize(("commits", "later"), [(True, 2), (False, 5)])
def test_an_open_claim_stops_the_other_queues_of_its_limit(stage, commits, later):
    assert overlap(stage, claim("a", 3), claim("ab"), commits=commits) == 0
    assert stage.select(claim("ab")) == later
    assert stage.select(USED) == [5, later, 0]


@pytest.mark.parametrize("first", [claim("b"), claim("empty"), "set_limit('a', 9, '1 hour')"])
def test_a_claim_needs_only_its_own_limits(stage, first):
    assert overlap(stage, first, claim("a")) == 5


def test_claims_that_lock_limits_in_opposite_orders_do_not_wait(stage):
    first, second = stage.session(), stage.session()
    with first.transaction(), second.transaction():
        assert (run_step(first, claim("a", 1)), run_step(second, claim("b", 1))) == (1, 1)
        assert (run_step(first, claim("b", 1)), run_step(second, claim("a", 1))) == (0, 0)
    assert stage.select(USED) == [1, 1, 0]


def test_a_claim_counts_the_starts_that_were_committed_before_its_last_lock(stage):
    with blocked_call(stage.conn, stage.session(), f"select {claim('ab')}") as blocked:
        assert stage.select(claim("b", 4)) == 4
    assert blocked.end() == 1
    assert stage.select(USED) == [1, 5, 0]


@pytest.mark.parametrize("first", [claim("ab"), "set_limit('a', 9, '1 hour')"])
def test_a_pause_waits_for_no_claim_or_change(stage, first):
    assert overlap(stage, first, "pause_limits('{a,b}', '1 hour')") is True
    assert stage.select(claim("a")) == 0


def test_the_longer_of_two_concurrent_pauses_applies(stage):
    pauses = "pause_limits('{a,b}', '2 hours')", "pause_limits('{b,a}', '1 hour')"
    assert overlap(stage, *pauses, waits=True) is False
    assert stage.select("count(*) from named_limits where paused_until > now() + '90 min'") == 2


def test_a_limit_is_not_dropped_while_a_queue_attaches_it(stage):
    assert overlap(stage, create("c", "c"), "drop_limit('c')", waits=True) == "JQ004"


def test_a_limit_is_not_attached_while_it_is_dropped(stage):
    assert overlap(stage, "drop_limit('c')", create("c", "c"), waits=True) == "22023"


def test_a_claim_requires_read_committed(stage):
    assert run_step(stage.session(isolation="repeatable read"), claim("a")) == "25001"


def test_a_change_of_the_interval_keeps_the_starts_of_an_open_claim(stage):
    stage.select("create_queue('rate', rate_limit => 3, rate_interval => '1 min')", fill("rate"))
    assert overlap(stage, claim("rate"), "alter_queue('rate', rate_interval => '1 day')") is True
    assert stage.select("claim_delay_ms('rate', 3600000)") == 3_600_000


def test_concurrent_consumers_are_charged_for_every_job(stage):
    stage.select(
        "set_limit('a', 60, '1 hour'), set_limit('b', 40, '1 hour')",
        *(fill(queue, 100) for queue in ("ab", "a", "b")),
    )

    def consume(session, seed):
        rng, jobs = random.Random(seed), {"ab": 0, "a": 0, "b": 0}
        for _ in range(40):
            with session.transaction():
                for queue in rng.sample(sorted(jobs), 2):
                    jobs[queue] += run_step(session, claim(queue, rng.randint(1, 5)))
        return jobs["ab"] + jobs["a"], jobs["ab"] + jobs["b"]

    with ThreadPoolExecutor(4) as pool:
        results = list(pool.map(consume, [stage.session() for _ in range(4)], range(4)))
    a, b = map(sum, zip(*results, strict=True))
    assert stage.select(USED) == [a, b, 0]
    assert 0 < a <= 60
    assert 0 < b <= 40


def test_a_claim_does_not_wait_for_the_drop_of_its_limit(stage):
    stage.select(create("c", "c"), fill("c"), claim("c", 1))
    session = stage.session()
    with session.transaction():
        run_step(session, "alter_queue('c', reset => '{limits}'), drop_limit('c')")
        assert stage.select(claim("c")) == 4


def test_the_drop_of_a_limit_does_not_wait_for_a_claim(stage):
    stage.select(create("c", "c"), fill("c"), claim("c", 1))
    drop = "count(drop_limit('c')) from (select alter_queue('c', reset => '{limits}') offset 0) x"
    assert overlap(stage, claim("c"), drop) == 1


def test_a_queue_that_finds_the_limit_locked_is_told_to_claim_before_it_loses_its_place(stage):
    stage.select(claim("a"), claim("ab"), "set_limit('a', 5, '2 hours')")
    assert overlap(stage, claim("a"), claim("ab")) == 0
    # The place is for the old interval, which ends an hour before the job can start.
    assert 3_000_000 < stage.select("claim_delay_ms('ab', 10000000)") <= 3_601_500
    stage.select(claim("ab"))
    assert stage.select("claim_delay_ms('ab', 10000000)") > 7_000_000
