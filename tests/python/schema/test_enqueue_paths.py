"""enqueue needs few statements, and stores the same job as the other ways to enqueue."""

import pytest

from support.schema.injection import inject, redefine
from support.schema.plans import PlanRecorder

RUN_OPTIONS = """
    max_attempts => 3, visibility_timeout => '1 day', expires_in => '1 year',
    retry_backoff => 'linear', retry_factor => 3, retry_delay => '2 days',
    retry_max_delay => '1 month', retry_jitter => '[1,2]'
"""


def test_common_options_add_no_statement(admin):
    admin.execute("select pgq_sql.create_queue('q'), pgq_sql.enqueue('q')")
    session = PlanRecorder(admin)
    query = """select pgq_sql.enqueue(
        'q', headers => '{"a": 1}', delay => '1 s', run_at => now(), max_attempts => 2)"""
    with admin.transaction():
        # Registration takes another statement if the time bucket ends during the call.
        admin.execute(query)
        statements = [plan.statement for plan in session.plans(query) if plan.statement != query]
    assert [statement.split()[0] for statement in statements] == ["select", "insert"]


@pytest.mark.parametrize("options", ["max_attempts => null", RUN_OPTIONS], ids=["defaults", "own"])
def test_every_path_stores_the_same_job(admin, options):
    inject(admin, redefine("_now", "return timestamptz '2030-03-01 00:00+00';"))
    admin.execute("set timezone = 'Europe/Berlin'")
    admin.execute("select pgq_sql.create_queue('q', expires_in => '1 h', keep_done => '1 day')")
    for key in ("dedup_key => null", "dedup_key => 'k'", "group_key => 'g'"):
        admin.execute(
            f"select pgq_sql.enqueue('q', '1', 7, '60 days', headers => '{{}}', {key}, {options})"
        )
    admin.execute(
        "select pgq_sql.enqueue_many('q', '{1}', '{7}', '{60 days}',"
        f" headers => array[jsonb '{{}}'], {options})"
    )
    copies = admin.execute(
        "select count(*) from pgq_sql.job j"
        " group by to_jsonb(j) - array['id', 'dedup_key', 'group_key', 'turn']"
    )
    assert copies.fetchall() == [(4,)]


@pytest.mark.parametrize("settings", ["", ", expires_in => '60 days', keep_done => '1 day'"])
def test_plain_batch_stores_the_same_jobs(admin, settings):
    inject(admin, redefine("_now", "return timestamptz '2030-03-01 00:00+00';"))
    admin.execute("set timezone = 'Europe/Berlin'")
    admin.execute(f"select pgq_sql.create_queue('q'{settings})")
    admin.execute("select pgq_sql.enqueue('q', p) from unnest('{2,1}'::jsonb[]) p")
    plain = admin.execute("select * from pgq_sql.enqueue_many('q', '{2,1}')").fetchall()
    admin.execute("select pgq_sql.enqueue_many('q', '{2,1}', priorities => '{null,null}')")
    copies = admin.execute(
        "select array_agg(id order by id) from pgq_sql.job j group by to_jsonb(j) - 'id' order by 1"
    )
    assert plain == [(1, 3, "inserted"), (2, 4, "inserted")]
    assert copies.fetchall() == [([1, 3, 5],), ([2, 4, 6],)]
