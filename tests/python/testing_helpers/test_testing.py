"""`enqueued` and the assertions of pgq_sql.testing."""

from datetime import UTC, datetime, timedelta

import pytest

from pgq_sql import Client, InvalidJson, QueueNotFound
from pgq_sql.testing import _asserts, assert_enqueued, assert_not_enqueued, enqueued

HOUR = timedelta(hours=1)


class TestEnqueued:
    def test_all_live_jobs(self, client):
        client.create_queue("other", keep_done=HOUR)
        client.enqueue_many("q", ["running", "later"], delays=[None, HOUR])
        client.claim("q", "me")
        client.enqueue_many("other", ["done", "dead"])
        (done, dead) = client.claim("other", "me", 2)
        client.ack(done.job_id, done.token)
        client.dead_letter(dead.job_id, dead.token)
        client.enqueue("other", "ready")
        assert [job.payload for job in enqueued(client)] == ["running", "later", "ready"]
        assert [job.payload for job in enqueued(client, "other")] == ["ready"]
        assert [job.payload for job in enqueued(client, state="dead")] == ["dead"]
        assert [job.payload for job in enqueued(client, "other", state="done")] == ["done"]

    def test_payload_must_match_exactly(self, client):
        client.enqueue_many("q", [{"to": "ada"}, {"to": "ada", "cc": "bob"}])
        assert [job.job_id for job in enqueued(client, payload={"to": "ada"})] == [1]
        assert [job.job_id for job in enqueued(client, payload_has={"to": "ada"})] == [1, 2]
        assert enqueued(client, payload={"to": "ada"}, payload_has={"cc": "bob"}) == []
        assert enqueued(client, payload={}) == []

    def test_numbers_do_not_match_booleans(self, client):
        client.enqueue_many("q", [{"n": 1}, {"n": True}])
        assert [job.job_id for job in enqueued(client, payload={"n": 1.0})] == [1]
        assert [job.job_id for job in enqueued(client, payload={"n": True})] == [2]

    def test_payload_uses_client_encoder(self, database, client):
        with pytest.raises(InvalidJson):
            enqueued(client, payload={"at": datetime.now(UTC)})
        with Client(database, dumps=lambda value: f'{{"packed": "{value}"}}') as own:
            own.enqueue("q", HOUR)
            assert len(enqueued(own, payload=HOUR)) == 1
            assert enqueued(own, payload=2 * HOUR) == []

    def test_all_pages(self, client, monkeypatch):
        monkeypatch.setattr(_asserts, "PAGE_SIZE", 2)
        client.enqueue_many("q", [1, 2, 3, 4, 5])
        assert [job.payload for job in enqueued(client, "q")] == [1, 2, 3, 4, 5]

    def test_no_such_queue(self, client):
        with pytest.raises(QueueNotFound):
            enqueued(client, "unknown")


class TestAsserts:
    def test_returns_matching_jobs(self, client):
        client.enqueue_many("q", [{"n": 1}, {"n": 2}, {"n": 1}])
        assert [job.job_id for job in assert_enqueued(client, "q", payload={"n": 1})] == [1, 3]
        assert len(assert_enqueued(client, "q", payload={"n": 1}, n=2)) == 2
        assert len(assert_enqueued(client, n=3)) == 3
        assert_enqueued(client, "q", payload={"n": 3}, n=0)
        assert_not_enqueued(client, "q", payload={"n": 3})
        assert_not_enqueued(client, "q", payload={"n": 1}, state="scheduled")

    def test_failure_lists_existing_jobs(self, client):
        client.create_queue("other")
        run_at = datetime(2100, 1, 2, 3, 4, 5, tzinfo=UTC)
        client.enqueue("q", {"to": "eve"})
        (job,) = client.claim("q", "me")
        client.dead_letter(job.job_id, job.token, "unknown")
        client.enqueue("q", {"to": "bob"})
        client.enqueue("other", {"to": "ada"}, run_at=run_at)
        with pytest.raises(AssertionError) as caught:
            assert_enqueued(client, "q", payload={"to": "ada"})
        assert str(caught.value).splitlines() == [
            'expected a job in q with payload {"to": "ada"}, found none',
            "jobs in the database:",
            '  job 1 in q, dead (unknown): {"to": "eve"}',
            '  job 2 in q, ready: {"to": "bob"}',
            '  job 3 in other, scheduled for 2100-01-02 03:04:05Z: {"to": "ada"}',
        ]

    def test_failure_marks_matching_jobs(self, client):
        client.enqueue_many("q", [1, 2])
        with pytest.raises(AssertionError) as caught:
            assert_not_enqueued(client, "q", payload=2, state="ready")
        assert str(caught.value).splitlines() == [
            "expected no ready jobs in q with payload 2, found 1",
            "jobs in the database:",
            "  job 1 in q, ready: 1",
            "* job 2 in q, ready: 2",
        ]

    @pytest.mark.parametrize(
        ("given", "message"),
        [
            ({}, "expected a job, found none"),
            ({"n": 1}, "expected 1 job, found none"),
            ({"n": 2, "state": "ready"}, "expected 2 ready jobs, found none"),
            ({"payload_has": {"a": 1}}, 'expected a job whose payload has {"a": 1}, found none'),
        ],
    )
    def test_failure_describes_filter(self, client, given, message):
        with pytest.raises(AssertionError) as caught:
            assert_enqueued(client, **given)
        assert str(caught.value) == f"{message}\nthe database has no jobs"

    def test_failure_message_is_truncated(self, client):
        client.enqueue_many("q", ["x" * 1000] * 30)
        with pytest.raises(AssertionError) as caught:
            assert_enqueued(client, "q", n=31)
        lines = str(caught.value).splitlines()
        assert lines[0] == "expected 31 jobs in q, found 30"
        assert len(lines) == 2 + _asserts.MAX_LISTED + 1
        assert lines[-1] == "  and more"
        assert max(map(len, lines)) < 300
