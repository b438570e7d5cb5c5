"""The exceptions that the client raises."""

from datetime import datetime, timedelta

import psycopg
import pytest

import pgq_sql
from pgq_sql import Client
from pgq_sql.errors import MIGRATE
from support.client.clients import claim_one

SECOND = timedelta(seconds=1)


class TestErrors:
    @pytest.mark.parametrize(
        ("error", "sqlstate", "call"),
        [
            (pgq_sql.QueueNotFound, "JQ001", lambda c: c.enqueue("no")),
            (pgq_sql.QueueNotFound, "JQ001", lambda c: c.claim("no", "me")),
            (pgq_sql.UnknownOption, "JQ005", lambda c: c.enqueue("q", options={"odd": 1})),
            (pgq_sql.PayloadTooLarge, "JQ007", lambda c: c.enqueue("q", "x" * 1_048_576)),
            (pgq_sql.InvalidArgument, "22023", lambda c: c.create_queue("no name")),
            (pgq_sql.InvalidArgument, "22023", lambda c: c.claim("q", "")),
            (pgq_sql.InvalidArgument, "22023", lambda c: c.enqueue("q", delay=-SECOND)),
            (pgq_sql.InvalidArgument, "22023", lambda c: c.enqueue_many("q", [1], priorities=[])),
            (pgq_sql.InvalidArgument, "22003", lambda c: c.enqueue("q", priority=2**40)),
            (pgq_sql.InvalidArgument, "22003", lambda c: c.ack(2**70, 1)),
            (pgq_sql.InvalidArgument, "22023", lambda c: c.enqueue("q\0")),
            (pgq_sql.InvalidJson, "22023", lambda c: c.enqueue("q", float("nan"))),
        ],
    )
    def test_sqlstate_selects_the_class(self, shared_client, error, sqlstate, call):
        with pytest.raises(error) as caught:
            call(shared_client)
        assert type(caught.value) is error
        assert caught.value.sqlstate == sqlstate

    def test_message_detail_and_hint(self, client):
        with pytest.raises(pgq_sql.QueueNotFound) as caught:
            client.enqueue("no")
        error = caught.value
        assert str(error) == "no such queue"
        assert error.detail == 'queue "no"'
        assert error.hint
        assert error.__notes__ == [f"detail: {error.detail}", f"hint: {error.hint}"]
        assert isinstance(error.__cause__, psycopg.Error)

    @pytest.mark.parametrize(
        "call",
        [
            lambda c: c.enqueue(1),
            lambda c: c.enqueue("q", delay=1),
            lambda c: c.enqueue("q", run_at="now"),
            lambda c: c.enqueue("q", priority="high"),
            lambda c: c.enqueue("q", retry_jitter=1),
            lambda c: c.enqueue("q", retry_factor="2"),
            lambda c: c.enqueue_many("q", "abc"),
            lambda c: c.enqueue_many("q", [1], delays=[1]),
            lambda c: c.create_queue("q", notify=1),
        ],
    )
    def test_wrong_type_never_reaches_the_database(self, call):
        with Client("host=/nowhere") as client, pytest.raises(TypeError, match="must be"):
            call(client)

    def test_naive_datetime_is_rejected(self):
        naive = datetime(2030, 1, 1)
        with Client("host=/nowhere") as client:
            with pytest.raises(pgq_sql.InvalidArgument, match="run_at must have a time zone"):
                client.enqueue("q", run_at=naive)
            with pytest.raises(pgq_sql.InvalidArgument, match="run_ats must have a time zone"):
                client.enqueue_many("q", [1], run_ats=[naive])

    def test_connection_failure_raises_the_psycopg_error(self):
        with Client("host=/nowhere") as client, pytest.raises(psycopg.OperationalError):
            client.enqueue("q")

    def test_no_schema(self, empty_database):
        with Client(empty_database) as client:
            for call in (client.check, lambda: client.enqueue("q")):
                with pytest.raises(pgq_sql.VersionMismatch) as caught:
                    call()
                assert caught.value.hint == MIGRATE

    @pytest.mark.parametrize(
        ("release", "hint"), [("0000", "Stop the producers"), ("9999", "Upgrade the package")]
    )
    def test_other_release(self, client, conn, release, hint):
        body = f"'begin return ''{release}''; end'"
        conn.execute(
            "create or replace function pgq_sql.schema_version() returns text"
            f" language plpgsql as {body}".encode()
        )
        conn.execute(
            "create or replace function pgq_sql.min_client_version() returns text return '99.0.0'"
        )
        with pytest.raises(pgq_sql.VersionMismatch, match=release) as caught:
            client.check()
        assert caught.value.hint.startswith(hint)
        assert caught.value.sqlstate == "JQ006"

    def test_closed_client_rejects_every_call(self, client, conn):
        client.close()
        client.close()
        for call in (
            lambda: client.enqueue("q"),
            lambda: client.claim("q", "me"),
            lambda: client.check(),
            lambda: client.enqueue("q", conn=conn),
        ):
            with pytest.raises(pgq_sql.Closed, match="the client is closed"):
                call()

    def test_schema_name_is_quoted(self, database):
        schema = 'odd "%s" näme'
        with (
            Client(database, schema=schema) as client,
            pytest.raises(pgq_sql.VersionMismatch) as caught,
        ):
            client.check()
        assert schema in str(caught.value)
        with pytest.raises(pgq_sql.InvalidArgument):
            Client(database, schema="")


class TestEncoders:
    def test_custom_dumps_and_loads(self, database):
        with Client(database, dumps=lambda _: b'{"own": 1}', loads=str.upper) as client:
            client.create_queue("q")
            client.enqueue("q", object())
            assert claim_one(client).payload == '{"OWN": 1}'

    @pytest.mark.parametrize("text", ["NaN", '"\\u0000"', "{", '"\\ud800"', '"\ud800"', ""])
    def test_custom_dumps_returns_invalid_json(self, shared_database, text):
        with (
            Client(shared_database, dumps=lambda _: text) as client,
            pytest.raises(pgq_sql.InvalidArgument),
        ):
            client.enqueue("q")


@pytest.mark.parametrize(
    ("method", "arguments"),
    [
        ("create_queue", 1),
        ("enqueue", 1),
        ("claim", 2),
        ("ack", 2),
        ("retry_many", 2),
        ("reprioritize", 2),
        ("redrive_queue", 1),
        ("grant_access", 2),
    ],
)
def test_required_argument_is_none(shared_client, method, arguments):
    with pytest.raises(pgq_sql.InvalidArgument):
        getattr(shared_client, method)(*[None] * arguments)
