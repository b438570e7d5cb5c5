"""Client, worker and CLI where the server or the client encoding is not UTF8."""

import asyncio
import json
import secrets
from contextlib import closing
from datetime import timedelta

import asyncpg
import psycopg
import psycopg2
import pytest
from psycopg_pool import ConnectionPool

from pgq_sql import AsyncClient, Client, DeadLetter, InvalidArgument, Worker
from pgq_sql._db._diagnostics import can_store, codec_of
from pgq_sql.celery import App
from pgq_sql.tasks import Tasks
from pgq_sql.testing import drain
from support.commands.cli import pgq_json
from support.postgres.pgbouncer import PROGRAM, Pgbouncer
from support.postgres.servers import install
from support.worker.workers import Record

# Text that each encoding can store.
NATIVE = {"UTF8": "ä日", "SQL_ASCII": "ä日", "LATIN1": "äÿ", "WIN1252": "ä€", "EUC_JP": "日本"}
# Bytes that each encoding accepts but cannot convert to UTF8.
UNDECODABLE = {"SQL_ASCII": b"\xe4", "WIN1252": b"\x81"}
UNICODE = ("UTF8", "SQL_ASCII")


@pytest.fixture(scope="module", params=NATIVE)
def encoding(request):
    return request.param


@pytest.fixture(scope="module")
def dbname(server, encoding):
    name = f"pgq_test_{secrets.token_hex(6)}"
    with server.admin() as admin:
        admin.execute(
            f"create database {name} owner {server.owner}"
            f" template template0 encoding '{encoding}' locale 'C'"
        )
        try:
            install(server.dsn(name, server.owner))
            yield name
        finally:
            admin.execute(f"drop database {name} with (force)")


@pytest.fixture
def dsn(server, dbname):
    return server.dsn(dbname, server.owner)


@pytest.fixture
def client(dsn):
    with Client(dsn) as opened:
        yield opened


@pytest.fixture
def queue(client):
    name = secrets.token_hex(4)
    client.create_queue(name, keep_done=timedelta(hours=1), max_attempts=1)
    return name


@pytest.fixture
def text(encoding):
    return NATIVE[encoding]


@pytest.fixture
def stored_emoji(encoding):
    return "😀" if encoding in UNICODE else "\\U0001f600"


def run_worker(client, handlers):
    return Worker(client, handlers, worker="😀" * 40).run(until_idle=True)


@pytest.mark.parametrize("run", [run_worker, drain])
def test_handler_text(client, queue, text, stored_emoji, encoding, run):
    def handle(job):
        if job.payload == "fail":
            raise DeadLetter(text + "😀")
        return "😀" if job.payload == "emoji" else job.payload

    ids = [client.enqueue(queue, payload).job_id for payload in ("fail", "emoji", text)]
    report = run(client, {queue: handle})
    assert (report.acked, report.dead) == (2, 1)
    failed, emoji, supported = map(client.get_job, ids)
    assert failed.last_error == text + stored_emoji
    assert emoji.result == ("😀" if encoding in UNICODE else None)
    assert supported.result == text


@pytest.mark.parametrize("driver", [psycopg, psycopg2])
@pytest.mark.parametrize("client_encoding", ["LATIN1", "SQL_ASCII", "UTF8"])
def test_callers_connection(client, dsn, queue, encoding, stored_emoji, driver, client_encoding):
    text = NATIVE[encoding]
    if client_encoding == "LATIN1":
        client_encoding = {"WIN1252": "WIN1252", "EUC_JP": "SJIS"}.get(encoding, "LATIN1")
    with closing(driver.connect(dsn, client_encoding=client_encoding)) as app_conn:
        client.enqueue_many(queue, [text, text], conn=app_conn)
        job, second = client.claim(queue, "😀", 2, conn=app_conn)
        assert job.payload == second.payload == text
        client.heartbeat(job.job_id, job.token, progress=["\\😀"], conn=app_conn)
        assert client.get_job(job.job_id, conn=app_conn).progress == ["\\" + stored_emoji]
        client.retry_many([job.job_id], [job.token], [text + "😀"], conn=app_conn)
        assert client.enqueue(queue, dedup_key=text, group_key=text, conn=app_conn).job_id
        cursor = app_conn.cursor()
        cursor.execute("select pg_client_encoding() = %s", [client_encoding])
        assert cursor.fetchone() == (True,)
        app_conn.commit()
    assert client.get_job(job.job_id).last_error == text + stored_emoji


def test_async(dsn, queue, text):
    async def main():
        app_conn = await asyncpg.connect(dsn)
        async with AsyncClient(dsn) as client:
            for conn in (None, app_conn):
                await client.enqueue(queue, text, conn=conn)
                assert (await client.claim(queue, "😀", conn=conn))[0].payload == text
        await app_conn.close()

    asyncio.run(main())


@pytest.mark.skipif(PROGRAM is None, reason="pgbouncer is not installed")
def test_pool_behind_pgbouncer(server, dbname, queue, text):
    options, seen = {"prepare_threshold": None}, Record()
    with (
        Pgbouncer(server, size=1) as bouncer,
        ConnectionPool(bouncer.dsn(dbname), min_size=1, kwargs=options) as pool,
        Client(pool) as client,
    ):
        client.enqueue(queue, text)
        run_worker(client, {queue: seen})
    assert seen.payloads == [text]


def test_long_error_stays_readable_for_other_clients(client, dsn, queue, text):
    client.enqueue(queue)
    (job,) = client.claim(queue, "w")
    error = "x" + text * 9000
    client.retry(job.job_id, job.token, error)
    with psycopg.connect(dsn, client_encoding="utf8") as other:
        ((stored,),) = other.execute("select last_error from pgq_sql.get_job(%s)", [job.job_id])
    assert stored
    assert error.startswith(stored)


def test_exception_class(client, queue, text, stored_emoji):
    def fail(job):
        raise type(text + "😀", (Exception,), {"__module__": "shop"})

    job_id = client.enqueue(queue, max_attempts=1).job_id
    assert drain(client, {queue: fail}).dead == 1
    assert client.get_job_errors(job_id)[0].details == {"exception": f"shop.{text}{stored_emoji}"}


@pytest.mark.parametrize("dumps", [None, json.dumps])
def test_payload_is_stored_unchanged_or_rejected(dsn, queue, encoding, dumps):
    payload = '😀 \\u65e5 \\ä "\x01'
    with Client(dsn, dumps=dumps) as client:
        if encoding in UNICODE:
            assert client.get_job(client.enqueue(queue, payload).job_id).payload == payload
        else:
            with pytest.raises(InvalidArgument, match=f'no equivalent in encoding "{encoding}"'):
                client.enqueue(queue, payload)


@pytest.mark.parametrize("run", [run_worker, drain])
def test_undecodable_bytes_fail_only_their_job(client, dsn, queue, text, encoding, run):
    if encoding not in UNDECODABLE:
        pytest.skip("all stored text has a Unicode equivalent, or the server converts it")
    raw = f"convert_from('\\x{UNDECODABLE[encoding].hex()}', '{encoding}')"
    with psycopg.connect(dsn) as other:
        ((bad,),) = other.execute(f"select job_id from pgq_sql.enqueue('{queue}', to_jsonb({raw}))")
        other.execute(f"select from pgq_sql.enqueue('{queue}', '1', group_key => {raw})")
    client.enqueue(queue, text)
    seen = Record()
    assert run(client, {queue: seen}).acked == 2
    assert {(job.payload, job.group_key) for job in seen.jobs} == {(1, "\ufffd"), (text, None)}
    escapes = UNDECODABLE[encoding].decode("ascii", "backslashreplace")
    assert client.get_job(bad).payload.text == f'"{escapes}"'
    assert "cannot decode the payload" in client.get_job(bad).last_error


def test_cli(client, dsn, queue, text):
    client.schedule(text, queue, cron="@yearly", payload=text)
    assert text in str(pgq_json(dsn, "schedules"))


@pytest.mark.parametrize(
    "charset",
    [
        "EUC_JP",
        *(pytest.param(name, marks=pytest.mark.lab) for name in ("EUC_KR", "EUC_CN", "WIN1252")),
    ],
)
def test_the_server_accepts_what_is_not_escaped(conn, charset):
    conn.execute("""
        create function pg_temp.encoded(c text, charset name) returns bytea language plpgsql as $$
        begin return convert_to(c, charset);
        exception when untranslatable_character then return null;
        end $$""")
    rows = conn.execute(
        "select chr(n), code, convert_from(code, %(e)s)"
        " from (select n from generate_series(1, 65535) n"
        "   where n not between 55296 and 57343 offset 0) s, pg_temp.encoded(chr(n), %(e)s) code",
        {"e": charset},
    )
    for character, code, returned in rows:
        if can_store(character, charset):
            assert code is not None, ascii(character)
            assert returned == character
            assert charset.startswith("EUC") or code.decode(codec_of(charset)) == character
        else:
            assert code is None or charset.startswith("EUC")


def test_a_celery_retry_keeps_its_arguments_and_escapes_its_error(client, encoding):
    tasks, received = Tasks(client), []

    @App(tasks).task(bind=True, queue="celery", max_retries=1)
    def fetch(self, text):
        received.append(text)
        self.update_state(state="PROGRESS", meta="😀")
        self.retry(args=[["😀\\", NATIVE[encoding]]], exc=OSError("😀"), countdown=0)

    tasks.create_queues()
    handle = fetch.delay("first")
    drain(client, tasks)

    assert received == ["first", ["😀\\", NATIVE[encoding]]]
    assert repr(handle.result) == repr(OSError("😀" if encoding in UNICODE else "\\U0001f600"))
