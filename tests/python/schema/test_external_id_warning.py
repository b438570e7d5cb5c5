"""A producer is warned if an external id names a cancelled dependent."""

from datetime import timedelta

import pytest


@pytest.mark.parametrize("keep_done", [timedelta(0), None])
def test_a_cancelled_dependent(client, conn, keep_done):
    first = client.enqueue("q").job_id
    client.enqueue("q", depends_on=[first], external_id="load", keep_done=keep_done)
    warned = []
    conn.add_notice_handler(lambda notice: warned.append(notice.sqlstate))
    assert client.enqueue("q", external_id="load", conn=conn).outcome == "existing"
    client.cancel(first)
    assert client.claim("q", "w") == []

    repeated = client.enqueue("q", depends_on=[first], external_id="load", conn=conn)
    assert (repeated.outcome, warned) == ("existing", ["01JQ1"])
    assert client.enqueue("q", external_id="load", conn=conn).outcome == "inserted"
    assert warned == ["01JQ1"]


def test_an_indirect_dependent_that_no_claim_has_cancelled_yet(client, conn):
    first = client.enqueue("q").job_id
    second = client.enqueue("q", depends_on=[first]).job_id
    client.enqueue("q", depends_on=[second], external_id="report")
    client.dead_letter_job(first)
    warned = []
    conn.add_notice_handler(lambda notice: warned.append(notice.message_detail))

    repeated = client.enqueue("q", depends_on=[first], external_id="report", conn=conn)
    assert repeated.outcome == "existing"
    assert warned == [f"job {second} waits for job {first}"]
