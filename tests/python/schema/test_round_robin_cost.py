"""Under round robin, another group's backlog neither delays a job nor adds reads to its claim."""

import pytest

from support.postgres.sql import scalar
from support.schema.cost import buffers
from support.schema.injection import inject, redefine

pytestmark = pytest.mark.alone

RUN = "select ack(job_id, token) from {}('q', 'w', 1)"
FILL = """select count(*) from enqueue_many(
    'q', array_fill('1'::jsonb, array[%(n)s::int]),
    group_keys => array_fill(%(key)s::text, array[%(n)s::int]))"""


@pytest.mark.parametrize("size", [5000, pytest.param(100_000, marks=pytest.mark.lab)])
@pytest.mark.parametrize("parked", [False, True])
def test_new_groups_behind_a_backlog(conn, client, size, parked):
    inject(conn, redefine("_maintain_for_claim", "return true;"))
    conn.execute("set search_path = pgq_sql")
    conn.execute(FILL, {"n": size, "key": "m"})
    if parked:
        conn.execute("select ack(job_id, token) from claim('q', 'w', 2)")
        assert scalar(conn, "select waiting from queue_stats('q')") > 900
        conn.execute("vacuum job")

    def start_new_groups(function):
        for key in "az":
            conn.execute(FILL, {"n": 1, "key": key})
        most = max(buffers(conn, RUN.format(function)) for _ in range(3))
        assert scalar(conn, "select count(*) from job where group_key <> 'm'") == 0
        return most

    client.alter_queue("q", options={"group_order": "round_robin"})
    for function in ("claim", "claim_group"):
        start_new_groups(function)  # Planning reads pages of the indexes.
        assert start_new_groups(function) < 250

    client.alter_queue("q", reset=["group_order"])
    conn.execute(RUN.format("claim"))
    before = scalar(conn, "select count(*) from job")
    assert buffers(conn, RUN.format("claim")) < 250
    assert scalar(conn, "select count(*) from job") == before - 1
