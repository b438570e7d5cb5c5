"""A producer is warned if it gets a job that on_dead has cancelled, whose work will not run."""

from datetime import timedelta

import pytest


@pytest.mark.parametrize(
    ("keep_done", "outcome", "warnings"),
    [(timedelta(0), "inserted", []), (timedelta(hours=1), "existing", ["01JQ1"])],
)
def test_a_cancelled_dependent(client, conn, keep_done, outcome, warnings):
    first = client.enqueue("q").job_id
    client.enqueue("q", depends_on=[first], external_id="load", keep_done=keep_done)
    warned = []
    conn.add_notice_handler(lambda notice: warned.append(notice.sqlstate))
    assert client.enqueue("q", external_id="load", conn=conn).outcome == "existing"
    client.cancel(first)
    assert client.claim("q", "w") == []

    assert client.enqueue("q", external_id="load", conn=conn).outcome == outcome
    assert warned == warnings
