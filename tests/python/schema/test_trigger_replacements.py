"""Replacements from a row trigger have a constant cost, and the last one takes effect."""

import pytest

from support.schema.cost import buffers

REPLACE = "dedup_mode => 'replace'"
DEBOUNCE = "dedup_mode => 'debounce', dedup_for => '1 hour'"
JOBS = "select job_id, payload from pgq_sql.jobs order by job_id"


def install(conn, options, keys=1):
    conn.execute(f"""
        select pgq_sql.create_queue('q');
        create temp table item (n int);
        create function pg_temp.changed() returns trigger language plpgsql as $$ begin
          perform pgq_sql.enqueue(
            'q', to_jsonb(new.n), dedup_key => (new.n % {keys})::text, {options});
          return null;
        end $$;
        create trigger changed after insert on item for each row execute function pg_temp.changed();
        create function pg_temp.load(n int) returns void language plpgsql as $$ begin
          insert into item select generate_series(1, n);
        end $$""")


@pytest.mark.parametrize("options", [REPLACE, DEBOUNCE])
@pytest.mark.alone
def test_cost_per_row_is_constant(admin, options):
    install(admin, options, keys=2)
    # A deferred trigger applies the last replacement.
    load = "select pg_temp.load({}); set constraints all immediate"
    few, many = (buffers(admin, load.format(n)) / n for n in (300, 3000))

    assert many < few
    assert admin.execute(JOBS).fetchall() == [(1, 2999), (2, 3000)]
    assert admin.execute("select from pgq_sql.replacement").fetchall() == []


@pytest.mark.parametrize(
    ("statement", "jobs"),
    [
        ("select pgq_sql.cancel(1)", []),
        ("select pgq_sql.purge_queue('q')", []),
        ("select pgq_sql.drop_queue('q', true)", []),
        (f"select pgq_sql.enqueue('q', '0', dedup_key => '0', {REPLACE})", [(1, 0)]),
        ("savepoint s; insert into item values (0); rollback to s", [(1, 110)]),
        ("savepoint s; set constraints all immediate; rollback to s", [(1, 110)]),
        ("set constraints all immediate; insert into item values (0)", [(1, 0)]),
        ("select pgq_sql.enqueue('q', '0', parent_id => 1)", [(1, 110), (2, 0)]),
        ("select pgq_sql.pop('q')", [(2, 110)]),
        ("select pgq_sql.pop('q'); insert into item values (0)", [(2, 0)]),
    ],
)
def test_statement_after_a_deferred_call(admin, statement, jobs):
    install(admin, REPLACE)
    with admin.transaction():
        admin.execute("select pg_temp.load(110)")
        admin.execute(statement)

    assert admin.execute(JOBS).fetchall() == jobs
    assert admin.execute("select from pgq_sql.replacement").fetchall() == []


@pytest.mark.parametrize(
    ("call", "state", "priority"),
    [
        ("promote(1)", "ready", 0),
        ("reschedule(1, '2001-01-01Z')", "ready", 0),
        ("reprioritize(1, 5)", "scheduled", 5),
        ("suspend(1)", "suspended", 0),
    ],
)
def test_deferred_call_does_not_undo_a_later_change(admin, call, state, priority):
    install(admin, DEBOUNCE)
    admin.execute(f"select pg_temp.load(110); select pgq_sql.{call}")

    jobs = admin.execute("select payload, state, priority from pgq_sql.jobs").fetchall()
    assert jobs == [(110, state, priority)]
