"""The role and the settings of a job's transaction do not reach later jobs."""

import asyncio
from contextlib import ExitStack, suppress

import psycopg
import pytest
from psycopg.conninfo import make_conninfo
from psycopg_pool import ConnectionPool

from pgq_sql import AsyncClient, AsyncWorker, Client, Worker
from support.fixtures import dbname_of
from support.postgres.pgbouncer import PROGRAM, Pgbouncer

STATE = """select current_setting('role'), current_setting('search_path'),
    current_setting('application_name'), current_setting('client_encoding'),
    current_setting('TimeZone')"""
CHANGE = """select
    set_config('role', session_user, false), set_config('search_path', 'acme', false),
    set_config('application_name', 'acme', false), set_config('TimeZone', 'Asia/Tokyo', false)"""
TABLES = """
create schema acme;
create table public.entry (n integer);
create function public.check_entry() returns trigger language plpgsql as $$ begin
  assert current_setting('search_path') = 'acme';
  if new.n < 0 then raise check_violation; end if;
  return null;
end $$;
create constraint trigger checked after insert on public.entry initially deferred
  for each row execute function public.check_entry();
"""


@pytest.fixture(params=["direct", "pgbouncer"])
def dsn(request, server, database, conn, client):
    conn.execute(TABLES)
    client.create_queue("resets")
    with ExitStack() as stack:
        if request.param == "pgbouncer":
            if PROGRAM is None:
                pytest.skip("pgbouncer is not installed")
            database = stack.enter_context(Pgbouncer(server, size=2)).dsn(dbname_of(database))
        yield make_conninfo(database, application_name="shop")


def enqueue(client, *payloads):
    return [client.enqueue("resets", one, max_attempts=1).job_id for one in payloads]


@pytest.mark.parametrize("in_step", [False, True])
@pytest.mark.parametrize("end", ["commit", "trigger fails", "raise", "own commit"])
def test_a_later_job_has_the_first_settings(dsn, client, conn, end, in_step):
    seen = []

    def work(own, changes):
        seen.append(own.execute(STATE).fetchone())
        if changes:
            own.execute(CHANGE)
            own.execute("insert into public.entry values (%s)", [-(end == "trigger fails")])
            if end == "own commit":
                own.execute("commit; begin")
            if end in ("raise", "own commit"):
                raise ValueError

    def handle(job):
        if in_step:
            job.transactional_step("work", lambda own: work(own, job.payload))
        else:
            with job.transaction() as own:
                work(own, job.payload)

    first, *_ = enqueue(client, True, False, False)
    with Client(dsn) as own_client:
        Worker(own_client, {"resets": handle}, concurrency=1).run(until_idle=True)
    assert seen == [seen[0]] * 3
    assert seen[0][2:4] == ("shop", "UTF8")
    found = client.get_job(first)
    assert found.state == ("done" if end == "commit" else "dead")
    assert ("CheckViolation" in (found.last_error or "")) == (end == "trigger fails")
    assert conn.execute("select from public.entry").rowcount == end.endswith("commit")
    with psycopg.connect(dsn) as one, psycopg.connect(dsn) as other:  # both of a pooler's sessions
        assert one.execute(STATE).fetchone()[:2] == seen[0][:2]
        assert other.execute(STATE).fetchone()[:2] == seen[0][:2]


def test_coroutines(dsn, client, conn):
    seen = []

    async def handle(job):
        with suppress(psycopg.errors.CheckViolation):
            async with job.transaction() as own:
                seen.append(await (await own.execute(STATE)).fetchone())
                await own.execute(CHANGE)
                await own.execute("insert into public.entry values (%s)", [job.payload])

    async def main():
        async with AsyncClient(dsn) as own_client:
            await AsyncWorker(own_client, {"resets": handle}, concurrency=1).run(until_idle=True)

    enqueue(client, 1, -1, 2)
    asyncio.run(main())
    assert seen == [seen[0]] * 3
    assert conn.execute("select n from public.entry order by n").fetchall() == [(1,), (2,)]


def test_a_pool_keeps_its_settings(database, client):
    def configure(own):
        own.execute("set search_path = acme")
        own.commit()

    def handle(job):
        with job.transaction() as own:
            seen.append(own.execute(STATE).fetchone()[1])

    seen = []
    client.create_queue("resets")
    enqueue(client, 1, 2)
    with ConnectionPool(database, min_size=1, configure=configure) as pool:
        Worker(Client(pool), {"resets": handle}, concurrency=1).run(until_idle=True)
    assert seen == ["acme", "acme"]
