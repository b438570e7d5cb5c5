"""Dedup keys and queue limits skip dead rows, even when an old snapshot prevents their removal."""

import pytest

from harness.races.interleaving import CLOCK
from support.postgres.sql import scalar
from support.schema.cost import STOPPED_CLOCK, buffers
from support.schema.injection import inject, replace_at
from support.schema.plans import PlanRecorder, Scan

WINDOWS = 10_000
PAGES = 200
"""The scale of page accesses that separates a bounded lookup from a scan of old entries."""

THROTTLE = "select outcome from pgq_sql.enqueue('q', dedup_key => 'k', dedup_for => '{}')"
USE = f"""
    select count(pgq_sql.enqueue('q', dedup_key => 'k', dedup_for => '0'))
    from generate_series(1, {WINDOWS})"""
SWEEP = "select pgq_sql._sweep_keys(id, 1000, false) from pgq_sql.queue where name = 'q'"


@pytest.fixture
def held(admin, connect):
    """The administrator's connection with a stopped clock, while another session holds a snapshot.

    The first use of a key in each minute changes its sweep_at. That update is not HOT, so the
    check of the primary key reads all versions of the row.
    """
    inject(admin, STOPPED_CLOCK)
    admin.execute("set test.seconds = '0 s'")
    admin.execute("select pgq_sql.create_queue('q')")
    reader = connect(autocommit=False)
    reader.execute("set transaction isolation level repeatable read")
    reader.execute("select count(*) from pgq_sql.dedup")
    yield admin
    reader.rollback()


@pytest.mark.alone
@pytest.mark.lab
def test_frequently_reused_key(held):
    held.execute(USE.encode())

    assert buffers(held, THROTTLE.format("0"), warm_up=True) < PAGES / 4
    assert scalar(held, THROTTLE.format("1 hour")) == "inserted"
    assert buffers(held, THROTTLE.format("1 hour")) < PAGES / 4
    assert scalar(held, THROTTLE.format("1 hour")) == "existing"


@pytest.mark.lab
@pytest.mark.alone
def test_detects_a_scan_from_the_oldest_entry(held):
    inject(held, replace_at("dedup key order", "order by d.key limit 1;"))
    held.execute(USE.encode())

    assert buffers(held, THROTTLE.format("0"), warm_up=True) > PAGES / 2


def test_busy_key_keeps_its_row_until_it_is_swept(admin):
    admin.execute(CLOCK.read_bytes())
    admin.execute("select pgq_sql.create_queue('q'), setval('pgq_sql.job_id_seq', 100)")
    enqueue = "select pgq_sql.enqueue('q', dedup_key => 'k')"
    pop = "select pgq_sql.pop('q')"
    for statement, holders in [
        (enqueue, [101]),
        (pop, [0]),
        (enqueue, [102]),
        (enqueue, [102]),
        (pop, [0]),
        ("select pgq_sql.enqueue_many('q', '{1}', dedup_keys => '{k}')", [103]),
        (f"set test.ahead = '5 minutes'; {SWEEP}", [103]),
        (pop, []),
        (f"select setval('pgq_sql.job_id_seq', 201); {enqueue}; {pop}", [0]),
        (f"set test.ahead = '10 minutes'; {SWEEP}", []),
    ]:
        admin.execute(statement)
        assert [job for (job,) in admin.execute("select job_id from pgq_sql.dedup")] == holders


@pytest.mark.alone
def test_limit_usage_skips_superseded_rows(held):
    held.execute("select pgq_sql.alter_queue('q', max_running => 5, rate_limit => 10000)")
    session = PlanRecorder(held)
    costs = []
    for claims in (50, 500):
        session.run("select pgq_sql.enqueue('q') from generate_series(0, %s::int)", [claims])
        session.run("select pgq_sql.pop('q') from generate_series(1, %s::int)", [claims])
        plans = session.plans("select pgq_sql.pop('q')")
        nodes = [Scan(node) for plan in plans for node in plan.nodes()]
        costs.append(sum(n.pages for n in nodes if n.index == "throttle_pkey"))

    assert 0 < costs[1] <= costs[0] + 4
    assert session.run("select count(*) from pgq_sql.throttle") == [(1,)]


@pytest.mark.alone
@pytest.mark.lab
def test_sweeps_resume_at_the_watermark(held):
    held.execute(
        "select count(pgq_sql.enqueue('q', dedup_key => n::text, dedup_for => '1 minute'))"
        " from generate_series(1, %s) n",
        [WINDOWS],
    )
    held.execute("select count(*) from pgq_sql.pop('q', %s)", [WINDOWS])
    held.execute("set test.seconds = '300 s'")

    assert [scalar(held, SWEEP) for _ in range(12)].count(1000) == WINDOWS // 1000
    assert buffers(held, SWEEP) < PAGES / 4
    held.execute("delete from pgq_sql.mark where lane_id < 0")
    assert buffers(held, SWEEP) > PAGES / 2
