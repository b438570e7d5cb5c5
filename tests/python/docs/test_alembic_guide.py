"""Runs the recipes of alembic.md in an application's Alembic project."""

import os
import re
import shlex
from contextlib import ExitStack
from textwrap import indent

import psycopg
import pytest
from sqlalchemy import NullPool, create_engine

from support.commands.forked import start_module
from support.fixtures import dbname_of
from support.install.install_methods import NEWEST, alembic, run
from support.pages import code, text_of
from support.postgres.pgbouncer import PROGRAM, Pgbouncer
from support.postgres.servers import psql, wait_until
from support.postgres.sql import scalar

PAGE = "docs/howto/alembic.md"
TENANTS = f"{PAGE}#Revisions that run once per tenant"

INSTALL = re.search(r"(?s)```python\n(.*?)```", text_of(PAGE))[1]
CONFIGURE = code(f"{PAGE}#Configure `env.py`", "python")
QUEUES = code(f"{PAGE}#Create queues in a revision", "python")
LOCK = code(f"{PAGE}#Migrate from several replicas", "python")
KEEP = "\ndef downgrade() -> None:\n    pass\n"

ENV = """\
import os

import psycopg
from alembic import context
from sqlalchemy import create_engine

target_metadata = None
if context.is_offline_mode():
    context.configure(dialect_name="postgresql")
    with context.begin_transaction():
        context.run_migrations()
else:
    dsn = os.environ["PGQ_DSN"]
    engine = create_engine("postgresql+psycopg://", creator=lambda: psycopg.connect(dsn))
    with engine.connect() as connection:
{}
        with context.begin_transaction():
            context.run_migrations()
    engine.dispose()
"""

SELECT_TENANT = """\
tenant = context.get_x_argument(as_dictionary=True)["tenant"]
connection.exec_driver_sql(f"create schema if not exists {tenant}")
connection.exec_driver_sql(f"set search_path = {tenant}, public")
connection.commit()
"""

# A replica that waits for its turn leaves a file.
REPORT_WAITING = """\
import pathlib, time

def sleep(_, original=time.sleep):
    pathlib.Path(f"waiting-{os.getpid()}").touch()
    original(0.05)

time.sleep = sleep
"""

TIMEOUT = 120


def revision(upgrade, downgrade="pass"):
    return f"def upgrade():\n{indent(upgrade, '    ')}\ndef downgrade():\n    {downgrade}\n"


ORDERS = revision("op.execute('create table orders (id int)')", "op.drop_table('orders')")
GATE = revision("op.execute('select pg_advisory_xact_lock(1)')")
INDEX = revision(
    "with op.get_context().autocommit_block():\n"
    "    op.execute('create index concurrently on orders (id)')"
)


def write_environment(folder, configure, *revisions):
    """Write env.py and the revisions, which are named r1, r2 and so on."""
    (folder / "versions").mkdir(parents=True, exist_ok=True)
    (folder / "env.py").write_text(ENV.format(indent(configure, " " * 8)))
    for number, text in enumerate(revisions, 1):
        names = f"r{number}", f"r{number - 1}" if number > 1 else None
        head = f"from alembic import op\nrevision, down_revision = {names}\n"
        (folder / f"versions/r{number}.py").write_text(head + text)


@pytest.fixture
def project(tmp_path):
    (tmp_path / "alembic.ini").write_text("[alembic]\nscript_location = app\n")
    return tmp_path


@pytest.fixture
def target(empty_database):
    """A connection to a database without the schema."""
    with psycopg.connect(empty_database, autocommit=True) as conn:
        yield conn


def blocked_sessions(conn):
    return scalar(
        conn,
        "select count(*) from pg_stat_activity"
        " where datname = current_database() and pg_blocking_pids(pid) <> '{}'",
    )


@pytest.fixture
def replicas(project, empty_database, target):
    """Starts three upgrades. The first stops in the revision GATE until the test unlocks it."""
    with ExitStack() as stack:

        def start(name):
            (project / name).mkdir()
            env = {**os.environ, "PGQ_DSN": empty_database}
            return stack.enter_context(
                start_module("alembic", ["upgrade", "head"], project / name, cwd=project, env=env)
            )

        def start_all():
            target.execute("select pg_advisory_lock(1)")
            first = start("first")
            wait_until(lambda: blocked_sessions(target) == 1, TIMEOUT)
            return [first, start("second"), start("third")]

        yield start_all


def finish(processes, conn):
    conn.execute("select pg_advisory_unlock(1)")
    for process in processes:
        process.join(TIMEOUT)
    return [process.exitcode for process in processes]


def output(project, replica="*"):
    return "".join(path.read_text() for path in project.glob(f"{replica}/std*"))


VERSION_TABLE = pytest.mark.parametrize("has_version_table", [False, True], ids=["new", "migrated"])


@VERSION_TABLE
@pytest.mark.lab
def test_replicas_fail_without_the_lock(
    project, replicas, empty_database, target, has_version_table
):
    earlier = [ORDERS] if has_version_table else []
    write_environment(project / "app", CONFIGURE, *earlier, GATE, INSTALL)
    if earlier:
        alembic(empty_database, "upgrade", "r1", cwd=project)

    processes = replicas()
    wait_until(lambda: blocked_sessions(target) == 3, TIMEOUT)

    assert [status == 0 for status in finish(processes, target)] == [True, False, False]
    for name in ("second", "third"):
        assert "alembic_version" in output(project, name)


@VERSION_TABLE
def test_replicas_take_turns(project, replicas, empty_database, target, has_version_table):
    first = [ORDERS, GATE] if has_version_table else [GATE, ORDERS]
    configure = REPORT_WAITING + LOCK + CONFIGURE
    write_environment(project / "app", configure, *first, INSTALL, INDEX, QUEUES)
    if has_version_table:
        alembic(empty_database, "upgrade", "r1", cwd=project)

    processes = replicas()
    wait_until(lambda: len(list(project.glob("waiting-*"))) == 2, TIMEOUT)

    assert finish(processes, target) == [0, 0, 0], output(project)
    assert target.execute("table public.alembic_version").fetchall() == [("r5",)]
    assert scalar(target, "select pgq_sql.schema_version()") == NEWEST
    assert scalar(target, "select count(*) from pg_indexes where tablename = 'orders'") == 1


def test_a_replica_continues_after_another_has_died(project, replicas, target):
    write_environment(project / "app", REPORT_WAITING + LOCK + CONFIGURE, ORDERS, GATE)
    first, *others = replicas()
    wait_until(lambda: len(list(project.glob("waiting-*"))) == 2, TIMEOUT)

    first.kill()
    first.join()

    assert finish(others, target) == [0, 0], output(project)
    assert target.execute("table alembic_version").fetchall() == [("r2",)]


@pytest.mark.lab
def test_a_lock_that_waits_deadlocks_with_a_concurrent_index(project, replicas, target):
    waiting = LOCK.replace("pg_try_advisory_lock", "true from pg_advisory_lock")
    write_environment(project / "app", waiting + CONFIGURE, GATE, ORDERS, INDEX)
    processes = replicas()
    wait_until(lambda: blocked_sessions(target) == 3, TIMEOUT)

    finish(processes, target)

    assert "deadlock detected" in output(project)


def test_nothing_is_committed_without_the_last_commit(project, empty_database, target):
    lock = LOCK.removesuffix("connection.commit()\n")
    write_environment(project / "app", lock + CONFIGURE, ORDERS)

    alembic(empty_database, "upgrade", "head", cwd=project)

    assert scalar(target, "select to_regclass('orders')") is None


def engine_of(dsn):
    return create_engine(
        "postgresql+psycopg://",
        creator=lambda: psycopg.connect(dsn, prepare_threshold=None),
        poolclass=NullPool,
    )


def test_closing_the_connection_releases_the_lock(empty_database, target):
    held = """select exists (select from pg_locks l join pg_database d on d.oid = l.database
        where locktype = 'advisory' and datname = current_database())"""
    engine = engine_of(empty_database)

    with engine.connect() as connection:
        exec(LOCK, {"connection": connection})
        assert scalar(target, held)

    wait_until(lambda: not scalar(target, held), TIMEOUT)


@pytest.mark.skipif(PROGRAM is None, reason="pgbouncer is not installed")
def test_a_transaction_pooler_gives_two_replicas_the_lock(server, empty_database):
    with Pgbouncer(server, size=1) as pooler:
        engine = engine_of(pooler.dsn(dbname_of(empty_database)))
        with engine.connect() as first, engine.connect() as second:
            for connection in (first, second):
                exec(LOCK.replace("time.sleep(1)", "assert False"), {"connection": connection})


@pytest.mark.parametrize("offline", [False, True], ids=["online", "offline"])
@pytest.mark.parametrize("exists", [False, True], ids=["new queue", "existing queue"])
def test_revision_that_creates_queues(project, database, conn, offline, exists):
    def migrate(command, start, end):
        if offline:
            conn.execute(alembic(None, command, f"{start}:{end}", "--sql", cwd=project).out)
        else:
            alembic(database, command, end, cwd=project)

    def queues():
        return conn.execute("select queue from pgq_sql.queues").fetchall()

    write_environment(project / "app", CONFIGURE, QUEUES, QUEUES + KEEP)
    if exists:
        conn.execute("select pgq_sql.create_queue('mails')")

    migrate("upgrade", "base", "r1")
    assert queues() == [("mails",)]

    conn.execute("select pgq_sql.enqueue('mails')")
    migrate("upgrade", "r1", "r2")
    assert queues() == [("mails",)]
    migrate("downgrade", "r2", "r1")

    refused = alembic(database, "downgrade", "base", cwd=project, fails=True)
    assert "the queue has jobs" in refused.err
    assert scalar(conn, "select count(*) from pgq_sql.pop('mails')") == 1

    migrate("downgrade", "r1", "base")
    assert queues() == []


@pytest.mark.parametrize("offline", [False, True], ids=["online", "offline"])
def test_the_schema_is_removed_only_without_live_and_dead_jobs(project, database, conn, offline):
    def downgrade(fails):
        if not offline:
            return alembic(database, "downgrade", "-1", cwd=project, fails=fails).err
        # Without ON_ERROR_STOP, psql sends the rest of the script after an error.
        script = alembic(None, "downgrade", "r1:base", "--sql", cwd=project).out
        return run(psql(), "-Xq", database, text=script).err

    if offline and not psql():
        pytest.skip("psql is not installed")
    write_environment(project / "app", CONFIGURE, INSTALL)
    conn.execute("select pgq_sql.create_queue('q'), pgq_sql.enqueue('q', delay => '1 day')")
    alembic(database, "upgrade", "head", cwd=project)

    for next_state in ("dead_letter_job(1)", "discard_dead(queue => 'q')"):
        assert "would delete live or dead jobs" in downgrade(fails=True)
        assert scalar(conn, "select count(*) from pgq_sql.all_jobs") == 1
        conn.execute(f"select pgq_sql.{next_state}")

    downgrade(fails=False)
    assert scalar(conn, "select to_regclass('pgq_sql.jobs')") is None


def test_a_colon_without_a_space_is_a_parameter(project, database):
    options = """'mails', options => '{\\"max_backlog\\":6}')"""
    write_environment(project / "app", CONFIGURE, QUEUES.replace("'mails')", options, 1))

    failed = alembic(database, "upgrade", "head", cwd=project, fails=True)

    assert "bind parameter '6'" in failed.err


def upgrade_tenants(project, dsn, conn, *revisions):
    """Upgrade two tenants, and enqueue a job for one of them."""
    write_environment(project / "app", SELECT_TENANT + CONFIGURE, ORDERS, *revisions)
    for tenant in ("north", "south"):
        alembic(dsn, "-x", f"tenant={tenant}", "upgrade", "head", cwd=project)
    conn.execute("table north.orders; table south.orders")
    conn.execute("""select pgq_sql.create_queue('mails'), pgq_sql.enqueue('mails', '"north"')""")


def roll_back_one_tenant(project, dsn, conn, *revisions):
    upgrade_tenants(project, dsn, conn, *revisions)

    alembic(dsn, "-x", "tenant=south", "downgrade", "base", cwd=project)

    conn.execute("table north.orders")
    assert scalar(conn, "select to_regclass('south.orders')") is None


@pytest.mark.lab
def test_a_tenant_removes_the_shared_queue_only_if_it_is_empty(project, empty_database, target):
    upgrade_tenants(project, empty_database, target, INSTALL)
    downgrade = (empty_database, "-x", "tenant=south", "downgrade", "base")

    alembic(*downgrade, cwd=project, fails=True)
    acked = "select pgq_sql.ack(job_id, token) from pgq_sql.claim('mails', 'w')"
    assert scalar(target, acked) == "acked"

    alembic(*downgrade, cwd=project)
    assert scalar(target, "select to_regclass('pgq_sql.jobs')") is None


def test_a_shared_environment_keeps_the_jobs(project, empty_database, target):
    init, upgrade = map(shlex.split, re.findall(r"(?m)^\$ alembic (.*)", code(TENANTS, "console")))
    option = re.search(r"`(version_table=.*?)`", text_of(TENANTS))[1]
    alembic(None, *init, cwd=project)
    configure = CONFIGURE.replace("=True", f"=True, {option}")
    write_environment(project / "shared", configure, INSTALL, QUEUES)
    alembic(empty_database, *upgrade, cwd=project)

    roll_back_one_tenant(project, empty_database, target)

    assert scalar(target, "select payload from pgq_sql.claim('mails', 'w')") == "north"


def test_empty_downgrades_keep_the_jobs(project, empty_database, target):
    roll_back_one_tenant(project, empty_database, target, INSTALL + KEEP, QUEUES + KEEP)

    assert scalar(target, "select payload from pgq_sql.claim('mails', 'w')") == "north"
