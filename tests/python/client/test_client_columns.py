"""The client names the columns that it selects."""

import re

import pytest

from pgq_sql import Client
from support.postgres.servers import ROOT


def test_no_module_selects_all_columns():
    # The demo prints an example query for psql.
    modules = [path for path in (ROOT / "python").rglob("*.py") if "demo" not in path.parts]
    found = {m.name for m in modules if re.search(r"select (\w+\.)?\* from", m.read_text())}
    assert found == set()


@pytest.mark.fresh
def test_prepared_claim_survives_a_new_result_column(database, conn, connect):
    prepared = connect(prepare_threshold=0)
    with Client(database) as client:
        client.create_queue("q")
        assert client.claim("q", "w", conn=prepared) == []
        client.enqueue("q", 1)
        conn.execute("create table claimed as select *, 'x' as note from pgq_sql.claim('q', 'w')")
        (arguments,) = conn.execute(
            "select pg_get_function_arguments('pgq_sql.claim'::regproc)"
        ).fetchone()
        conn.execute("alter type pgq_sql.claimed_job add attribute note text")
        conn.execute(
            f"create or replace function pgq_sql.claim({arguments})"
            " returns setof pgq_sql.claimed_job language sql as 'table public.claimed'"
        )
        assert [job.payload for job in client.claim("q", "w", conn=prepared)] == [1]
