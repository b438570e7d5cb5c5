"""Tenants and declared schedules lose and repeat nothing while schema and package are replaced.

A *service* is a process with a worker and a producer. Two of the previous package run while the
schema is upgraded, and then one of the current package joins them and takes over.
"""

import subprocess
from contextlib import ExitStack, contextmanager
from datetime import timedelta

import psycopg
import pytest

from support.install import plain_sql
from support.install.install_methods import INSTALL_METHODS, NEWEST, psql
from support.install.releases import MAIN, PREVIOUS_PACKAGE, installation
from support.install.upgrade import PREVIOUS, column, value
from support.postgres.servers import wait_until
from support.worker.workers import PROGRAM_TIMEOUT

SLOTS = 3
SCHEDULES = ("same", "grouped", "changed", "latest")
"""The packages declare `changed` with different arguments. Only `latest` may skip missed ticks."""
JOBS_PER_PHASE, TICKS_PER_PHASE = 100, 3

SETUP = f"""
create table producing as select;
create table sent (job_id bigint, failures integer);
create table run (
  job_id bigint, attempt integer, service text, tenant text, schedule text, tick timestamptz,
  began timestamptz default clock_timestamp(), ended timestamptz);
select pgq_sql.create_queue('tenants', group_limit => {SLOTS}, keep_done => '1 hour',
  visibility_timeout => '1 hour', retry_backoff => 'fixed', retry_delay => '200 ms',
  options => jsonb_build_object('group_order', 'ORDER'));
select pgq_sql.create_queue('ticks', keep_done => '1 hour', visibility_timeout => '1 hour');
"""

SERVICE = """
import os, random, signal, sys, threading, time
from datetime import timedelta
from importlib.metadata import version

import psycopg
from pgq_sql import Client
from pgq_sql.tasks import Tasks, current_job

service, dsn = sys.argv[1:]
second = timedelta(seconds=1)
tasks = Tasks(Client(dsn))
log = psycopg.connect(dsn, autocommit=True)

def record(seconds):
    job = current_job()
    key, headers = [job.job_id, job.attempt], job.headers
    values = [*key, service, job.group_key, headers.get("schedule"), headers.get("tick")]
    log.execute("insert into run values (%s, %s, %s, %s, %s, %s)", values)
    time.sleep(seconds)
    log.execute("update run set ended = clock_timestamp() where (job_id, attempt) = (%s, %s)", key)

@tasks.task(queue="tenants")
def work(failures: int) -> None:
    record(0.03)
    if current_job().attempt <= failures:
        raise RuntimeError("planned failure")

@tasks.task(queue="ticks")
def tick(package: str = "") -> None:
    record(0)

tasks.schedule(tick.prepare(), name="same", every=second, misfire="all")
tasks.schedule(tick.using(group_key="g").prepare(), name="grouped", every=second, misfire="all")
tasks.schedule(tick.prepare(version("pgq_sql")), name="changed", every=second, misfire="all")
tasks.schedule(tick.prepare(), name="latest", every=second)

def produce():
    chance = random.Random(service)
    with psycopg.connect(dsn) as conn:
        while not stopping.wait(0.04):
            # A slow machine must not build a backlog that outlasts the test.
            backlog = conn.execute("select count(*) from pgq_sql.jobs").fetchone()[0]
            if backlog < 150 and conn.execute("select from producing for share").rowcount:
                failures = chance.choice([0, 0, 1, 2])
                tenant, priority = chance.choice("aaabbcde"), chance.choice([0, 0, 1, 5])
                job = work.using(conn=conn, group_key=tenant, priority=priority).enqueue(failures)
                conn.execute("insert into sent values (%s, %s)", [job.job_id, failures])
            conn.commit()

worker = tasks.worker(concurrency=8, report_interval=second)
stopping = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: (stopping.set(), worker.stop()))
threading.excepthook = lambda error: (print(repr(error.exc_value), flush=True), os._exit(1))
threading.Thread(target=produce).start()
worker.run()
"""

# On the previous schema, these retries hold all slots of their tenant, with a backlog behind them.
BLOCK_A_TENANT = f"""
insert into sent
select job_id, 0
from generate_series(1, 30 + {SLOTS}), lateral pgq_sql.enqueue('tenants', '{{"failures": 0}}',
  headers => jsonb_build_object('task', 'work', 'n', generate_series), group_key => 'blocked');
with retried as (
  select job_id, pgq_sql.retry(job_id, token, 'down', '1 day')
  from pgq_sql.claim('tenants', 'w', {SLOTS}))
delete from sent using retried where sent.job_id = retried.job_id;
"""

WRONG_ATTEMPTS = """
select job_id, failures, attempts, state
from sent
  full join (
    select job_id, array_agg(attempt order by attempt) as attempts
    from run where schedule is null group by job_id) as runs using (job_id)
  left join pgq_sql.all_jobs using (job_id)
where attempts is distinct from array(select generate_series(1, failures + 1))
  or state is distinct from 'done'"""

MOST_AT_ONCE = """
select max(running)
from (
  select sum(change) over (partition by tenant order by at, change) as running
  from run, lateral (values (began, 1), (ended, -1)) as event (at, change)
  where schedule is null) as counts"""

TICK_DISTANCES = """
select distinct tick - lag(tick) over (order by tick)
from run where schedule = %s and tick <= %s"""


def by_alembic(dsn, folder):
    INSTALL_METHODS["application, psycopg"].migrate(dsn, PREVIOUS, NEWEST, folder)


def by_plain_file(dsn, _):
    psql(dsn, "--single-transaction", "-f", "-", text=plain_sql.upgrade().decode())


@pytest.mark.lab
@pytest.mark.parametrize("release", [PREVIOUS])
@pytest.mark.parametrize(
    ("upgrade", "order"), [(by_alembic, "fifo"), (by_plain_file, "round_robin")]
)
def test_no_job_or_tick_is_lost_or_repeated(old_database, release, order, upgrade, tmp_path):
    running = set()

    @contextmanager
    def service(name, package):
        command = [installation(package).python, "-c", SERVICE, name, old_database]
        log = tmp_path / f"{name}.log"
        with (
            log.open("w") as file,
            subprocess.Popen(command, cwd=tmp_path, stdout=file, stderr=file) as process,
        ):
            try:
                running.add(name)
                yield
                running.remove(name)
                process.terminate()
                assert process.wait(PROGRAM_TIMEOUT) == 0, log.read_text()[-2000:]
            finally:
                process.kill()

    def await_progress():
        """Wait until each service has run further jobs, and each schedule has ticked again."""
        since = value(conn, "select clock_timestamp()")
        jobs = "select count(*) from run where service = %s and began > %s"
        ticks = "select count(*) from run where schedule = %s and tick > %s"
        wait_until(
            lambda: (
                all(value(conn, jobs, name, since) >= JOBS_PER_PHASE for name in running)
                and all(value(conn, ticks, name, since) >= TICKS_PER_PHASE for name in SCHEDULES)
            ),
            PROGRAM_TIMEOUT,
            message=f"jobs and ticks in {running}",
        )

    def await_no_jobs(condition):
        query = f"select count(*) from pgq_sql.jobs where {condition}"
        wait_until(lambda: not value(conn, query), PROGRAM_TIMEOUT, message=f"jobs: {condition}")

    with psycopg.connect(old_database, autocommit=True) as conn:
        conn.execute((SETUP.replace("ORDER", order) + BLOCK_A_TENANT).encode())
        with ExitStack() as new, ExitStack() as old:
            old.enter_context(service("old 1", PREVIOUS_PACKAGE))
            old.enter_context(service("old 2", PREVIOUS_PACKAGE))
            await_progress()
            assert value(conn, "select count(*) from run where tenant = 'blocked'") == 0

            upgrade(old_database, tmp_path)
            assert value(conn, "select pgq_sql.schema_version()") == NEWEST
            await_progress()
            await_no_jobs("group_key = 'blocked' and job_id in (select job_id from sent)")

            new.enter_context(service("new", MAIN))
            await_progress()
            old.close()
            await_progress()

            conn.execute("delete from producing")
            await_no_jobs("job_id in (select job_id from sent)")
            # Of the later ticks, the workers can leave any one behind when they stop.
            last_tick = value(conn, "select clock_timestamp() - interval '1 second'")
            await_no_jobs(f"(headers ->> 'tick')::timestamptz <= '{last_tick}'")

        assert conn.execute(WRONG_ATTEMPTS).fetchall() == []
        assert value(conn, MOST_AT_ONCE) == SLOTS
        for name in SCHEDULES:
            distances = set(column(conn, TICK_DISTANCES, name, last_tick)) - {None}
            assert (min if name == "latest" else max)(distances) == timedelta(seconds=1), name
            assert timedelta(0) not in distances, name
