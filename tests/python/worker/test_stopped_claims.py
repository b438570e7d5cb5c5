"""A worker claims again at once after a claim that stopped early."""

import pytest

from pgq_sql import Worker
from pgq_sql.testing import drain
from support.worker.workers import Record


@pytest.mark.parametrize("run", [drain, lambda *given: Worker(*given).run(until_idle=True)])
def test_reaches_a_job_behind_many_unevaluated_ones(client, conn, run):
    client.create_queue("other")
    conn.execute("""
        select pgq_sql.enqueue('other', delay => '1 day'), pgq_sql.enqueue('other');
        select pgq_sql.enqueue_many('q', array_fill('1'::jsonb, '{2400}'), depends_on => '{1,2}');
        select pgq_sql.enqueue('q', '"last"', depends_on => '{2}');
        select pgq_sql.pop('other')""")
    record = Record()
    assert run(client, {"q": record}).acked == 1
    assert record.payloads == ["last"]


def test_drain_skips_a_queue_that_is_dropped_after_it_matched(client, monkeypatch):
    for name in ("t.a", "t.b"):
        client.create_queue(name)
    client.enqueue("t.b")
    matches = client.poll_queues(["t.*"])
    client.drop_queue("t.a")
    monkeypatch.setattr(type(client), "poll_queues", lambda *_: matches)
    assert drain(client, {"t.*": Record()}).acked == 1
