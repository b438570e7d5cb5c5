"""Every driver sends and reads each type as psycopg does, and raises the same queue errors."""

from datetime import UTC, datetime, timedelta, timezone

import psycopg
import pytest
import sqlalchemy as sa
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

import pgq_sql
from pgq_sql import AsyncClient, Client
from pgq_sql._db._caller_transaction import async_joined, joined
from pgq_sql._db._records import as_records
from pgq_sql._schema._install import migrate
from pgq_sql._sql_interface._catalog import FUNCTIONS
from support.client.drivers import DRIVERS, SPECIAL, open_psycopg, url
from support.guards import assert_lists

SECOND = timedelta(seconds=1)


@pytest.fixture(params=DRIVERS)
def app(request, shared_database):
    with DRIVERS[request.param](shared_database) as app:
        yield app


@pytest.fixture
def reference(shared_database):
    with open_psycopg(shared_database) as reference:
        yield reference


def query(app, text, **values):
    """Run a statement that has psycopg placeholders, and return its rows."""
    client = app.client
    if isinstance(app.conn, psycopg.Connection):
        return client._database.run(app.conn, text.encode(), values).fetchall()
    fetch = (async_joined if isinstance(client, AsyncClient) else joined)(app.conn)
    return client._database.reader.rows(app.wait(fetch(*as_records(text.encode(), values))))


VALUES = {
    "bigint": [0, -(2**63), 2**63 - 1],
    "boolean": [True, False],
    "double precision": [0.0, -1.5, 1e308, 5e-324, 0.1 + 0.2, float("inf"), float("nan")],
    "integer": [0, -(2**31)],
    "interval": [
        timedelta(0),
        timedelta(days=40, hours=30, microseconds=1),
        timedelta(microseconds=-1),
        timedelta(days=1_000_000),
        "1 month -1 day",
    ],
    "jsonb": ["null", '{"a": [1, 2.50, 1e3, "\\u00e4\\\\"]}', f'"{"x" * 10_000}"', '"%s :a $1"'],
    "name": ["x", 'A "b"'],
    "numrange": ["[0.8,1.2]", "[0,1e20]", "empty", "(,)"],
    "text": ["", "NULL", SPECIAL, "\\", "'", "x" * 10_000],
    "timestamptz": [
        datetime(2024, 2, 29, 23, 59, 59, 999999, UTC),
        datetime(1, 1, 2, tzinfo=UTC),
        datetime(9999, 12, 30, tzinfo=UTC),
        datetime(2024, 7, 1, tzinfo=timezone(timedelta(hours=-3.5))),
    ],
}


def test_every_type_is_covered():
    kinds = {kind for function in FUNCTIONS.values() for kind in function.arguments.values()}
    assert_lists("VALUES in this file", VALUES, {kind.removesuffix("[]") for kind in kinds})


def test_arguments_arrive_as_from_psycopg(app, reference):
    def check(text, value):
        found = query(app, text, value=value)
        assert repr(found) == repr(query(reference, text, value=value)), text

    for kind, values in VALUES.items():
        for value in [*values, None]:
            check(f"select %(value)s::{kind} as back, (%(value)s::{kind})::text as seen", value)
        for array in ([], [None], [None, *values, None], values):
            # Compare as text, because no function returns an array.
            array_of = f"%(value)s::{kind}[]"
            check(f"select ({array_of})::text, cardinality({array_of})", array)


@pytest.mark.parametrize("style", ["postgres", "sql_standard"])
def test_array_elements_arrive_like_single_values(reference, style):
    query(reference, "select set_config('IntervalStyle', %(style)s, false)", style=style)
    for kind, values in VALUES.items():
        items = [None, *values]
        single = [query(reference, f"select %(one)s::{kind}::text", one=one)[0] for one in items]
        assert query(reference, f"select unnest(%(all)s::{kind}[])::text", all=items) == single


RESULTS_QUERY = """
    select * from (values
      ('infinity'::timestamptz, '1 mon -2 days 03:04:05.678'::interval, '[0.80,1.2)'::numrange),
      ('-infinity', '-1 us', 'empty'),
      ('4713-01-01 BC', '300 days', '(,1]'),
      ('294276-12-31', '0', '[,]'),
      (null, null, null)
    ) one (instant, span, range),
    (values
      ('null'::jsonb, 'x'::text, 1::bigint, 1::int, 'nan'::float8, true),
      ('{"a": [1.50, 1e400, "\\u00e4"]}', '', -9223372036854775808, -1, '-infinity', false),
      (null, null, null, null, null, null)
    ) two (json, text, big, whole, float, truth)"""


def test_results_match_psycopg(app, reference):
    found = query(app, RESULTS_QUERY)
    assert len(found) == 15
    assert repr(found) == repr(query(reference, RESULTS_QUERY))


def test_session_settings_have_no_effect(app):
    for setting in (
        "datestyle = 'German, DMY'",
        "intervalstyle = 'sql_standard'",
        "timezone = 'Asia/Kathmandu'",
        "bytea_output = 'escape'",
        "search_path = ''",
    ):
        app.sql(f"set {setting}")
    when = datetime(2222, 2, 3, 4, 5, tzinfo=UTC)
    later = app.call("enqueue", "q", run_at=when, retry_delay=timedelta(days=3, seconds=2))
    found = app.call("get_job", later.job_id)
    assert (found.run_at, found.retry_delay) == (when, timedelta(days=3, seconds=2))
    assert found.run_at.tzinfo is UTC
    app.call("enqueue", "q", SPECIAL)
    (job,) = app.call("claim", "q", "me", visibility_timeout=5 * SECOND)
    assert job.payload == SPECIAL
    assert job.lease_until - job.observed_at == 5 * SECOND


@pytest.mark.parametrize("encoding", ["LATIN1", "WIN1252", "KOI8R", "EUC_JP", "SQL_ASCII"])
def test_encoding_of_the_session(database, encoding):
    text = {"LATIN1": "ä ÿ", "WIN1252": "ä €", "KOI8R": "ж", "EUC_JP": "日本"}.get(encoding, "a")
    engine = sa.create_engine(url(database, "psycopg2"), client_encoding=encoding)
    with Client(database) as client, engine.connect() as app_conn:
        assert app_conn.scalar(sa.text("show client_encoding")) == encoding
        client.create_queue("q")
        client.enqueue("q", {text: text})
        (job,) = client.claim("q", text, conn=app_conn)
        assert job.payload == {text: text}
        stored = client.get_job(job.job_id, conn=app_conn)
        assert stored is not None
        assert stored.worker == text
    engine.dispose()


@pytest.mark.parametrize(
    "schema",
    [
        'Odd %(queue)s %s % "x" :queue ::y \\:z $1 \' ä',
        *(pytest.param(name, marks=pytest.mark.lab) for name in ("a:b", "\\")),
    ],
)
def test_special_characters_in_the_schema_name(empty_database, schema):
    migrate(empty_database, schema=schema)
    for kind, open_app in DRIVERS.items():
        with open_app(empty_database, schema=schema) as app:
            app.call("check")
            app.call("create_queue", "q")
            app.call("enqueue", "q", SPECIAL)
            (job,) = app.call("claim", "q", SPECIAL[:30])
            assert job.payload == SPECIAL, kind
            assert app.call("ack", job.job_id, job.token) == "acked", kind


def test_custom_encoder_and_decoder(database):
    with DRIVERS["psycopg2"](database, dumps=lambda _: b"[1]", loads=lambda text: text) as app:
        app.call("create_queue", "q")
        app.call("enqueue", "q", object())
        (job,) = app.call("claim", "q", "me")
        assert job.payload == "[1]"


def test_any_payload(app):
    characters = st.characters(exclude_characters="\0", exclude_categories=["Cs"])
    texts = st.text(characters)
    # PostgreSQL prints larger floats as integers, which need not equal the float.
    finite = st.floats(-1e15, 1e15)
    leaves = st.none() | st.booleans() | st.integers() | finite | texts
    values = st.recursive(leaves, lambda s: st.lists(s) | st.dictionaries(texts, s), max_leaves=9)

    @settings(
        max_examples=20,
        deadline=None,
        derandomize=True,
        suppress_health_check=[HealthCheck.too_slow],
    )
    @given(st.lists(values, min_size=1, max_size=5))
    def check(payloads):
        app.call("enqueue_many", "q", payloads)
        assert [job.payload for job in app.call("pop", "q", 5)] == payloads

    check()


class TestErrors:
    def test_errors_match_psycopg(self, app, reference):
        def raised(caller, method, *arguments, **options):
            undo = caller.savepoint()
            with pytest.raises(pgq_sql.PgqError) as caught:
                caller.call(method, *arguments, **options)
            undo()
            error = caught.value
            # The message for an out-of-range number depends on how the driver sent it.
            text = str(error) if error.sqlstate != "22003" else ""
            return [type(error), error.sqlstate, text, error.detail, error.hint]

        calls = [
            ("enqueue", "no"),
            ("enqueue", "q", "x" * 1_048_576),
            ("enqueue", "q\0"),
            ("enqueue", "q", float("nan")),
            ("claim", "q", ""),
            ("ack", 2**70, 1),
            ("require_lease", 5, 1),
            ("grant_access", "no such role", "worker"),
        ]
        for call in calls:
            assert raised(app, *call) == raised(reference, *call)
        for options in ({"options": {"odd": 1}}, {"priority": 2**40}, {"delay": -SECOND}):
            assert raised(app, "enqueue", "q", **options) == raised(
                reference, "enqueue", "q", **options
            )

    def test_library_exception_is_the_cause(self, app):
        with pytest.raises(pgq_sql.QueueNotFound) as caught:
            app.call("enqueue", "no")
        assert isinstance(caught.value.__cause__, app.error)

    def test_no_schema(self, app):
        kind = type(app.client)
        app.client = kind(app.client._database.conninfo, schema="nowhere")
        with pytest.raises(pgq_sql.VersionMismatch, match="nowhere"):
            app.call("enqueue", "q")

    def test_other_database_errors_are_not_converted(self, app, reference):
        reference.sql("lock table pgq_sql.job")
        app.sql("set local lock_timeout = '10 ms'")
        with pytest.raises(app.error, match="lock timeout") as caught:
            app.call("enqueue", "q")
        assert not isinstance(caught.value, pgq_sql.PgqError)

    def test_error_leaves_the_transaction_aborted(self, app, reference):
        app.call("enqueue", "q")
        with pytest.raises(pgq_sql.QueueNotFound):
            app.call("enqueue", "no")
        with pytest.raises(app.error, match="transaction is aborted"):
            app.call("enqueue", "q")
        app.rollback()
        assert reference.call("count_jobs") == []

    def test_savepoint_contains_an_error(self, app):
        app.call("enqueue", "q")
        undo = app.savepoint()
        with pytest.raises(pgq_sql.QueueNotFound):
            app.call("enqueue", "no")
        undo()
        app.call("enqueue", "q")
        assert [row.count for row in app.call("count_jobs")] == [2]

    def test_a_closed_client(self, app):
        app.wait(app.client.close())
        with pytest.raises(pgq_sql.Closed):
            app.call("enqueue", "q")
