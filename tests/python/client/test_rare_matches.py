"""The search for a batch takes several statements if few jobs match."""

import psycopg
import pytest
from psycopg.conninfo import conninfo_to_dict

from pgq_sql import Client
from support.schema.cost import buffers

JOBS = 40_000
RARE = {"queue": "q", "payload_has": "rare"}


def load(conn, count, rare):
    """Enqueue jobs, of which those at the positions `rare` match RARE, and return their ids."""
    conn.execute(
        "select count(*) from pgq_sql.enqueue_many('q', array(select to_jsonb("
        "case when i = any (%s) then 'rare' else 'usual' end) from generate_series(1, %s::int) i))",
        [rare, count],
    )
    query = "select id from pgq_sql.job where payload = '\"rare\"' order by id"
    return [job_id for (job_id,) in conn.execute(query)]


def change(conn, cursor, n=1000):
    query = "select * from pgq_sql.change_jobs('cancel', %s, %s, %s, dry_run => true)"
    return conn.execute(query, [psycopg.types.json.Jsonb(RARE), cursor, n]).fetchall()


@pytest.fixture(autouse=True)
def _queue(client):
    client.create_queue("q")


def test_a_batch_is_the_same_as_that_of_one_statement(client, conn):
    ids = load(conn, JOBS, [1, 15_750, 15_751, 31_000, JOBS - 1])
    for n in (2, 4, 1000):
        batch = client.change_jobs("cancel", RARE, n=n, dry_run=True)
        assert [job.job_id for job in batch] == ids[:n]
        assert [(j.job_id, j.outcome, j.next_cursor) for j in batch] == change(conn, None, n)
    assert client.change_jobs("cancel", {"queue": "q", "payload_has": "absent"}) == []

    # A paused search changes nothing, and drops a match that has since disappeared.
    query = "select * from pgq_sql.change_jobs('cancel', %s, '+')"
    ((job_id, _, cursor),) = conn.execute(query, [psycopg.types.json.Jsonb(RARE)]).fetchall()
    assert job_id is None
    assert client.cancel(ids[0]) == "cancelled"
    assert change(conn, cursor)[0][2].endswith("+" + ",".join(map(str, ids[1:4])))

    # One id is left after the pause.
    batch = client.change_jobs("cancel", RARE, cursor=f"0:{ids[2]}", dry_run=True)
    assert [job.job_id for job in batch] == ids[1:3]

    assert [job.job_id for job in client.change_jobs("cancel", RARE)] == ids[1:]
    assert client.count_matching({"queue": "q", "state": "ready"}) == JOBS - len(ids)


def test_a_role_needs_no_other_function_than_change_jobs(conn, role):
    ids, dsn = load(conn, 2, [2]), role()
    name = conninfo_to_dict(dsn)["user"]
    conn.execute(f"grant usage on schema pgq_sql to {name}")
    conn.execute(f"grant execute on function pgq_sql.change_jobs to {name}")
    with Client(dsn) as client:
        assert [job.job_id for job in client.change_jobs("cancel", RARE)] == ids


@pytest.mark.alone
def test_the_reads_of_a_statement_do_not_grow(conn):
    call = """select * from pgq_sql.change_jobs('cancel', '{"queue": "q", "task": "rare"}', '%s')"""
    costs = []
    for count in (20_000, 40_000):
        load(conn, count, [])
        costs.append([buffers(conn, call % cursor, warm_up=True) for cursor in ("+", "0:3000")])
    for small, large in zip(*costs, strict=True):
        assert large <= 1.1 * small
