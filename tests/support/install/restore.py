"""Copies a queue that is in use with pg_dump, and checks that the copy works.

The checks run as ordinary roles: the owner of the schema and a worker.
"""

from __future__ import annotations

import shutil
import subprocess
import tempfile
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Literal

import psycopg
from psycopg import sql
from psycopg.conninfo import conninfo_to_dict

from support.install.upgrade import UNEXPECTED_FINDINGS
from support.postgres.servers import Choice, embedded_bindir, install, wait_until
from support.postgres.sql import scalar

if TYPE_CHECKING:
    from support.postgres.servers import Connection, Server

Form = Literal["plain", "custom"]

LIFE = """
select create_queue('letters'), create_queue('ticks'), create_queue('paused');
select create_queue('q', max_attempts => 2, keep_done => '3 days', visibility_timeout => '1 hour',
  dead_letter_queue => 'letters');
select alter_queue('q', retry_delay => '0', max_attempts => 3, reset => '{dead_letter_queue}');
select create_queue('limited', max_running => 1, visibility_timeout => '1 hour');
select pause_queue('paused') from enqueue('paused');
select subscribe('a.*', 'q'), schedule('often', 'ticks', every => '1 s');
-- Its next tick is about twelve hours away, so that it adds no job during the test.
select schedule('daily', 'q', to_char(t, '30 FMHH24 * * *'), timezone => 'Europe/Berlin',
  payload => '{"ü": "''"}')
from timezone('Europe/Berlin', now() + interval '12 h') t;

select enqueue('q', '"done"', dedup_key => 'w', dedup_for => '1 hour');
select enqueue('q', '"dead"'), enqueue('q', '"again"');
select ack(job_id, token, '"result"') from claim('q', 'w');
select dead_letter(job_id, token, 'broken') from claim('q', 'w');
select retry(job_id, token, 'once more') from claim('q', 'w');
select cancel(job_id) from enqueue('q');
select enqueue('q', '"later"', delay => '1 day', dedup_key => 'k');
select enqueue('q', '"one"', group_key => 'g'), enqueue('q', '"two"', group_key => 'g');
do $$
begin
  if schema_version() >= '0003' then
    perform pause_group('q', 'idle'), set_group_limits('q', 'g', rate_limit => 1000);
  end if;
end $$;
select enqueue('limited', '"a"'), enqueue('limited', '"b"');
select enqueue_tree('{"queue": "q", "payload": "parent", "children": [{"payload": "child"}]}');
"""
"""Creates one example of each kind of stored data."""

CLAIM = "select payload, job_id, token from pgq_sql.claim(%s, 'w', 100)"
VIEWS = ("queues", "subscriptions", "dedup_keys", "schedules", "all_jobs")

Lease = tuple[int, int]


@dataclass(frozen=True)
class Before:
    """The state that a client remembers from before the dump."""

    leases: dict[str, Lease]
    """A worker's (job id, token) pairs, by payload."""
    highest: int
    """The highest job id."""


def populate(conn: Connection, worker: str) -> Before:
    """Fill a new installation with sample data, and lease some jobs."""
    conn.execute("set search_path = pgq_sql")
    conn.execute(LIFE.encode())
    conn.execute("select grant_access(%s, 'worker')", [worker])
    leases = claim(conn, "q") | claim(conn, "limited")
    assert {*leases} == {"again", "one", "child", "a"}
    highest = scalar(conn, "select max(job_id) from all_jobs")
    assert isinstance(highest, int)
    return Before(leases, highest)


def login(dsn: str) -> tuple[str, str]:
    """The role that a URI names, and its password."""
    parts = conninfo_to_dict(dsn)
    return str(parts["user"]), str(parts["password"])


def claim(conn: Connection, queue: str) -> dict[str, Lease]:
    rows = conn.execute(CLAIM, [queue]).fetchall()
    return {str(payload): (int(str(job)), int(str(token))) for payload, job, token in rows}


def programs(choice: Choice) -> Path | None:
    """Return the folder of a server's pg_dump; for an external server, the one on PATH."""
    if choice.bindir is not None:
        return choice.bindir
    found = shutil.which("pg_dump")
    return Path(found).parent if found else embedded_bindir()


def copy(source: str, target: str, form: Form, dumps: Path, restores: Path, *options: str) -> None:
    """Dump a database with pg_dump's `options` and restore it. Any message counts as an error."""
    with tempfile.TemporaryDirectory(prefix="pgq-dump-") as folder:
        file = Path(folder) / "dump"
        _run(dumps / "pg_dump", f"--format={form}", f"--file={file}", *options, source)
        if form == "plain":
            psql = (restores / "psql", "-Xqo", "/dev/null", "-v", "ON_ERROR_STOP=1")
            _run(*psql, "-f", file, target)
        else:
            _run(restores / "pg_restore", "--exit-on-error", f"--dbname={target}", file)


def _run(*command: str | Path) -> None:
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode or done.stderr:
        raise RuntimeError(f"{Path(command[0]).name} failed:\n{done.stdout}{done.stderr}")


def move(old: Server, dumps: Path, new: Server, restores: Path) -> None:
    """Copy a queue to another server, using the old server's pg_dump."""
    worker, password = old.create_role()
    with new.admin() as admin:
        for role in (old.owner, worker):
            admin.execute(
                sql.SQL("create role {} login password {}").format(
                    sql.Identifier(role), sql.Literal(password)
                )
            )
    try:
        with old.database() as there, new.database() as here:
            with new.admin() as admin:
                admin.execute(
                    sql.SQL("alter database {} owner to {}").format(
                        sql.Identifier(here), sql.Identifier(old.owner)
                    )
                )
            source, target = old.dsn(there, old.owner), new.dsn(here, old.owner, password)
            install(source)
            with psycopg.connect(source, autocommit=True) as conn:
                before = populate(conn, worker)
                copy(source, target, "custom", dumps, restores)
                with psycopg.connect(target, autocommit=True) as restored:
                    same_rows(restored, conn)
                    assert_queues_work(restored, new.dsn(here, worker, password), before)
            new.drop_role(worker, here)
            old.drop_role(worker, there)
    finally:
        new.drop_role(old.owner)


def same_rows(restored: Connection, conn: Connection) -> None:
    """Assert that the views of two databases return the same rows."""
    for view in VIEWS:
        query = f"select to_jsonb(v) from pgq_sql.{view} v order by to_jsonb(v)".encode()
        found = restored.execute(query).fetchall()
        assert found == conn.execute(query).fetchall()
        assert found


def assert_queues_work(conn: Connection, worker: str, before: Before) -> None:
    """Assert that leases settle, pending jobs run, and no id or token is issued twice."""
    conn.execute("set search_path = pgq_sql")
    assert conn.execute(UNEXPECTED_FINDINGS).fetchall() == []
    with psycopg.connect(worker, autocommit=True) as held:
        assert claim(held, "limited") == {}, "one runs, and only one may"
        for job_id, token in before.leases.values():
            assert scalar(held, "select pgq_sql.ack(%s, %s)", job_id, token - 1) == "lost"
            assert scalar(held, "select pgq_sql.ack(%s, %s)", job_id, token) == "acked"
        assert {*claim(held, "q")} == {"two", "parent"}
        assert {*claim(held, "limited")} == {"b"}
        assert claim(held, "paused") == {}
        wait_until(lambda: claim(held, "ticks"))

        key = "select outcome from enqueue('q', dedup_key => %s)"
        assert [scalar(conn, key, held) for held in ("k", "w")] == ["existing", "existing"]
        assert scalar(conn, "select publish('a.b', '\"new\"')") == 1
        scalar(conn, "select redrive(array(select job_id from dead_jobs))")
        given = claim(held, "q")
        assert {*given} == {"dead", "new"}
        assert given["dead"][1] == 2, "its token goes on"
        assert given["new"][0] > before.highest

    assert scalar(conn, "select create_queue('new') and alter_queue('q', max_attempts => 9)")
    assert scalar(conn, "select count(*) = count(distinct id) from queue where current")
    scalar(conn, "select count(*) from sweep()")
    assert scalar(conn, "select count(*) from done_jobs where queue = 'q'") == 2 + 3
