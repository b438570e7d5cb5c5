"""The client's basic methods and their results."""

import struct
from datetime import UTC, datetime, timedelta

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from psycopg import conninfo, sql

import pgq_sql
from pgq_sql import Client, Enqueued, Job, Outcome, Swept
from pgq_sql._db._json import dumps
from pgq_sql._db._loaders import EARLIEST, EPOCH, LATEST, TimestampLoader
from support.client.clients import claim_one
from support.install.install_methods import NEWEST

pytestmark = pytest.mark.core

SECOND = timedelta(seconds=1)
LONG_AGO = datetime(2000, 1, 1, tzinfo=UTC)


class TestProduce:
    def test_enqueue(self, client):
        result = client.enqueue("q", {"to": "a"})
        assert result == Enqueued(result.job_id, "inserted")
        job = claim_one(client)
        assert (job.job_id, job.payload, job.headers) == (result.job_id, {"to": "a"}, None)

    def test_payload_is_an_empty_object_unless_given(self, client):
        client.enqueue("q")
        assert claim_one(client).payload == {}

    @pytest.mark.parametrize("payload", [None, 0, "text", [1, None], {"ä": {"€": "😀"}}])
    def test_any_json_value(self, client, payload):
        client.enqueue("q", payload)
        assert claim_one(client).payload == payload

    def test_every_option(self, client, conn):
        client.enqueue(
            "q",
            priority=7,
            delay=60 * SECOND,
            max_attempts=2,
            visibility_timeout=2 * SECOND,
            expires_in=3600 * SECOND,
            retry_backoff="linear",
            retry_factor=1.5,
            retry_delay=3 * SECOND,
            retry_max_delay=4 * SECOND,
            retry_jitter=(0.5, 1),
            headers={"trace": "x"},
            options={},
        )
        row = conn.execute(
            "select priority, run_at - enqueued_at, max_attempts, visibility_timeout,"
            " expires_at - run_at, retry_backoff, retry_factor, retry_delay, retry_max_delay,"
            " retry_jitter::text, headers from pgq_sql.jobs"
        ).fetchone()
        assert row == (
            *(7, 60 * SECOND, 2, 2 * SECOND, 3600 * SECOND, "linear", 1.5, 3 * SECOND, 4 * SECOND),
            *("[0.5,1]", {"trace": "x"}),
        )

    def test_run_at(self, client):
        then = datetime.now(UTC) + 60 * SECOND
        client.enqueue("q", run_at=then)
        assert client.claim("q", "me") == []
        assert client.next_run_at("q") == then

    def test_delay_overrides_run_at(self, client):
        client.enqueue("q", run_at=datetime.now(UTC) + 60 * SECOND, delay=timedelta(0))
        assert len(client.claim("q", "me")) == 1

    def test_enqueue_many(self, client):
        results = client.enqueue_many(
            "q", ["a", None, "c"], priorities=[1, None, 2], headers=[None, {"h": 1}, None]
        )
        assert results == [
            Outcome(index, result.job_id, "inserted")
            for index, result in enumerate(results, start=1)
        ]
        jobs = client.claim("q", "me", 10)
        assert [(job.payload, job.priority, job.headers) for job in jobs] == [
            ("c", 2, None),
            ("a", 1, None),
            (None, 0, {"h": 1}),
        ]

    def test_enqueue_many_with_times(self, client):
        client.enqueue_many(
            "q",
            [1, 2, 3],
            delays=[None, 60 * SECOND, None],
            run_ats=[LONG_AGO, LONG_AGO, datetime.now(UTC) + 60 * SECOND],
            max_attempts=1,
        )
        jobs = client.claim("q", "me", 10)
        assert [(job.payload, job.max_attempts) for job in jobs] == [(1, 1)]

    def test_enqueue_many_with_no_payloads(self, client):
        assert client.enqueue_many("q", []) == []

    def test_accepted_json_round_trips_through_jsonb(self, conn):
        scalars = st.none() | st.booleans() | st.integers() | st.text()
        values = st.recursive(
            scalars,
            lambda inner: st.lists(inner) | st.dictionaries(st.text(), inner),
            max_leaves=10,
        )

        @settings(max_examples=100, deadline=None, derandomize=True)
        @given(values)
        def check(value):
            try:
                text = dumps(value)
            except pgq_sql.InvalidJson:
                return
            assert conn.execute("select %s::jsonb", [text]).fetchone() == (value,)

        check()


class TestConsume:
    def test_claim(self, client):
        before = client.enqueue("q", {"n": 1}, headers={"h": [1]})
        job = claim_one(client)
        assert job == Job(
            job_id=before.job_id,
            token=1,
            queue="q",
            payload={"n": 1},
            headers={"h": [1]},
            attempt=1,
            max_attempts=25,
            priority=0,
            group_key=None,
            run_at=job.enqueued_at,
            enqueued_at=job.enqueued_at,
            lease_until=job.observed_at + 30 * SECOND,
            observed_at=job.observed_at,
            last_error=None,
            parent_id=None,
            children=None,
        )
        assert job.run_at.tzinfo is UTC
        assert job.run_at <= job.observed_at

    def test_claim_nothing(self, client):
        assert client.claim("q", "me", 10) == []
        client.enqueue("q")
        assert client.claim("q", "me", 0) == []

    def test_claim_overrides_the_visibility_timeout(self, client):
        client.enqueue("q")
        (job,) = client.claim("q", "me", visibility_timeout=2 * SECOND)
        assert job.lease_until - job.observed_at == 2 * SECOND

    def test_ack(self, client):
        client.enqueue("q")
        job = claim_one(client)
        assert client.ack(job.job_id, job.token + 1) == "lost"
        assert client.ack(job.job_id, job.token) == "acked"
        assert client.ack(job.job_id, job.token) == "gone"

    def test_retry(self, client):
        client.enqueue("q", max_attempts=2)
        job = claim_one(client)
        assert client.retry(job.job_id, job.token, "first", delay=timedelta(0)) == "retried"
        again = claim_one(client)
        assert (again.attempt, again.token, again.last_error) == (2, job.token + 1, "first")
        assert client.retry(job.job_id, job.token) == "lost"
        assert client.retry(again.job_id, again.token, "second") == "dead"
        assert client.retry(again.job_id, again.token) == "gone"

    def test_dead_letter(self, client, conn):
        client.enqueue("q", {"a": 1})
        job = claim_one(client)
        assert client.dead_letter(job.job_id, job.token + 1) == "lost"
        assert client.dead_letter(job.job_id, job.token, "why") == "dead"
        assert client.dead_letter(job.job_id, job.token) == "gone"
        dead = conn.execute("select job_id, error, payload from pgq_sql.dead_jobs").fetchall()
        assert dead == [(job.job_id, "why", {"a": 1})]

    def test_release(self, client):
        client.enqueue("q")
        job = claim_one(client)
        assert client.release(job.job_id, job.token) == "released"
        again = claim_one(client)
        assert (again.job_id, again.attempt) == (job.job_id, 1)
        assert client.release(again.job_id, again.token, delay=60 * SECOND) == "released"
        assert client.claim("q", "me") == []
        assert client.release(again.job_id, again.token) == "lost"

    def test_heartbeat(self, client):
        client.enqueue("q")
        job = claim_one(client)
        beat = client.heartbeat(job.job_id, job.token, extend=60 * SECOND)
        assert beat.outcome == "extended"
        assert beat.lease_until == beat.observed_at + 60 * SECOND
        lost = client.heartbeat(job.job_id, job.token + 1)
        assert (lost.outcome, lost.lease_until) == ("lost", None)

    def test_heartbeat_many(self, client):
        client.enqueue_many("q", [1, 2])
        one, two = client.claim("q", "me", 2)
        beats = client.heartbeat_many(
            [two.job_id, one.job_id, 0], [two.token, one.token, 1], extends=[None, 5 * SECOND, None]
        )
        assert [(beat.ordinal, beat.job_id, beat.outcome) for beat in beats] == [
            (1, two.job_id, "extended"),
            (2, one.job_id, "extended"),
            (3, 0, "gone"),
        ]
        assert [beat.lease_until and beat.lease_until - beat.observed_at for beat in beats] == [
            30 * SECOND,
            5 * SECOND,
            None,
        ]

    def test_batch_outcomes_are_in_input_order(self, client):
        client.enqueue_many("q", list(range(9)))
        jobs = client.claim("q", "me", 9)
        ids, tokens = [job.job_id for job in jobs], [job.token for job in jobs]

        def pick(*indexes):
            return [ids[index] for index in indexes], [tokens[index] for index in indexes]

        def summary(outcomes):
            return [(one.ordinal, ids.index(one.job_id), one.outcome) for one in outcomes]

        assert summary(client.ack_many(*pick(1, 0))) == [(1, 1, "acked"), (2, 0, "acked")]
        assert summary(
            client.retry_many(*pick(3, 2, 0), ["e", None, "f"], delays=[SECOND, None, None])
        ) == [(1, 3, "retried"), (2, 2, "retried"), (3, 0, "gone")]
        assert summary(client.dead_letter_many(*pick(5, 4), ["e", None])) == [
            (1, 5, "dead"),
            (2, 4, "dead"),
        ]
        assert summary(client.release_many(*pick(7, 6, 3), delays=[None, SECOND, None])) == [
            (1, 7, "released"),
            (2, 6, "released"),
            (3, 3, "lost"),
        ]

    def test_wait(self, client, connect):
        session = connect()
        channel = client.wait_begin("q", conn=session)
        session.execute(sql.SQL("listen {}").format(sql.Identifier(channel)))
        client.enqueue("q")
        (notify,) = session.notifies(timeout=10, stop_after=1)
        assert (notify.channel, notify.payload) == (channel, "")
        client.wait_end("q", conn=session)
        with pytest.raises(pgq_sql.InvalidState):
            client.wait_end("q", conn=session)


class TestAdminister:
    def test_create_queue(self, client):
        assert client.create_queue("new") is True
        assert client.create_queue("new") is False

    def test_every_setting(self, client, conn):
        client.create_queue(
            "new",
            max_attempts=2,
            visibility_timeout=SECOND,
            retry_backoff="fixed",
            retry_factor=3,
            retry_delay=2 * SECOND,
            retry_max_delay=3 * SECOND,
            retry_jitter=(1, 1),
            expires_in=4 * SECOND,
            keep_dead=5 * SECOND,
            notify=False,
            max_payload=6,
            options={},
        )
        row = conn.execute(
            "select max_attempts, visibility_timeout, retry_backoff, retry_factor, retry_delay,"
            " retry_max_delay, retry_jitter::text, expires_in, keep_dead, notify, max_payload"
            " from pgq_sql.queues where queue = 'new'"
        ).fetchone()
        assert row == (
            *(2, SECOND, "fixed", 3, 2 * SECOND, 3 * SECOND, "[1,1]", 4 * SECOND, 5 * SECOND),
            *(False, 6),
        )

    def test_next_run_at(self, client):
        assert client.next_run_at("q") is None
        client.enqueue("q")
        assert client.next_run_at("q") == claim_one(client).run_at
        assert client.next_run_at("q") is None

    @pytest.mark.parametrize(
        ("microseconds", "expected"),
        [
            (0, EPOCH),
            (-1, EPOCH - timedelta(microseconds=1)),
            (2**63 - 1, LATEST),
            (-(2**63), EARLIEST),
        ],
    )
    def test_timestamps_are_clamped(self, microseconds, expected):
        assert TimestampLoader(0).load(struct.pack("!q", microseconds)) == expected

    def test_sweep(self, client):
        done = client.sweep()
        assert done
        assert all(isinstance(one, Swept) and one.count == 0 for one in done)
        assert client.sweep(1) == done

    def test_access(self, client, role):
        dsn = role()
        user = conninfo.conninfo_to_dict(dsn)["user"]
        assert isinstance(user, str)
        with Client(dsn) as unprivileged:
            with pytest.raises(pgq_sql.NotAllowed):
                unprivileged.enqueue("q")
            client.grant_access(user, "producer")
            unprivileged.enqueue("q")
            with pytest.raises(pgq_sql.NotAllowed):
                unprivileged.claim("q", "me")
            client.revoke_access(user, "producer")
            with pytest.raises(pgq_sql.NotAllowed):
                unprivileged.enqueue("q")

    def test_schema_version(self, client):
        assert client.schema_version() == client.check() == NEWEST
