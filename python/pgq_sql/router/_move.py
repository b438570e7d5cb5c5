"""Moves queues to another shard.

Three transactions commit in this order: the copy on the target, the route, and the deletion on the
source. The route therefore always names a complete queue. Both copies are paused until the end, so
an interrupted move runs no job twice.
"""

from __future__ import annotations

import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from datetime import timedelta
from typing import Any, LiteralString

import psycopg
from psycopg import sql

from .._db._conninfo import Connection
from .._schema._install import SCHEMA
from ..client import Client
from ..errors import InvalidArgument, InvalidState
from ._admin import _connect_shard, _router
from ._catalog import set_path
from ._generate import PORTABLE_FORMATS

_SPLIT_DEAD_LETTERS = """
    select format('queue "%%s" has used the dead-letter queue "%%s"', q.name, d.name)
    from queue q join queue d on d.id = q.dead_letter_queue_id and d.current
    where (q.id = any (%(ids)s)) <> (d.id = any (%(ids)s))
      and (q.current or q.id = any (%(ids)s) or q.version in (select settings from job))"""
_RUNNING = """
    select count(*) from job where _queue_of(lane_id) = any (%(ids)s) and lease_until > _now()"""
_LOCK_JOBS = """
    with live as (select from job where _queue_of(lane_id) = any (%(ids)s) order by id for update),
      dead as (select from dead_job where queue_id = any (%(ids)s) order by id for update)
    select (select count(*) from live) + (select count(*) from dead)"""
_TAKE_SCHEDULES = {
    "schedule_option": b"""
        delete from schedule_option o using schedule s
        where s.name = o.schedule and s.queue = any (%s) returning o::text""",
    "schedule_owner": b"""
        delete from schedule_owner o using schedule s
        where s.name = o.schedule and s.queue = any (%s) returning o::text""",
    "schedule": b"delete from schedule s where s.queue = any (%s) returning s::text",
}
_HAS_TABLE = "select to_regclass(%(table)s) is not null"
# The new shard may remember a pruned schedule of the same name.
_FORGET_PRUNED = b"""
    delete from schedule_owner where schedule = (%s::schedule_owner).schedule
      and state = 'pruned'"""
# A schedule that skips overlapping ticks needs the new id of its last job.
_FIND_LAST_JOBS = """
    update schedule s
    set last_job_id = (
      select max(j.job_id) from jobs j
      where j.queue = s.queue and j.headers ->> 'schedule' = s.name)
    where s.queue = any (%s)"""
_DELETE_JOBS = """
    with live as (delete from job where _queue_of(lane_id) = any (%(ids)s) returning id),
      dead as (delete from dead_job where queue_id = any (%(ids)s) returning id),
      done as (delete from done_job where queue_id = any (%(ids)s) returning id),
      legacy as (delete from done_job_legacy where queue_id = any (%(ids)s)),
      unfinished as (table live union all table dead),
      links as (delete from link where job_id in (table unfinished)),
      errors as (delete from job_error where job_id in (table unfinished union all table done)),
      names as (delete from job_external_id where queue_id = any (%(ids)s))
    select count(*) from unfinished"""


def move(
    dsn: str,
    queues: Sequence[str],
    shard: int,
    *,
    timeout: timedelta = timedelta(minutes=1),
    schema: str = SCHEMA,
) -> dict[str, int]:
    """Move queues of one shard to `shard`, with their jobs, schedules and subscriptions.

    Calls through the router wait during the copy, and the jobs get new ids. `timeout` limits the
    wait for running jobs and for each lock. Return the counts of `import_jobs`.
    """
    if isinstance(queues, str) or not queues:
        raise InvalidArgument("queues must be a list of at least one name")
    if not timedelta(milliseconds=1) <= timeout <= timedelta(days=1):
        raise InvalidArgument("timeout must be between 1 ms and 1 day")
    names = sorted(set(queues))
    with _router(dsn, schema) as guard, _router(dsn, schema) as router:
        router.execute("select _require_owner()")
        if not _value(guard, "select pg_try_advisory_xact_lock(hashtext('pgq_sql router'))"):
            raise InvalidState("another move or an upgrade of the router is in progress")
        for conn in (guard, router):
            _limit_lock_waits(conn, timeout)
        origin = _value(router, "select _route_all(%(names)s, null)", names=names)
        if origin == shard:
            raise InvalidState(f'queue "{names[0]}" is already routed to shard {shard}')
        source, target = (
            _Shard(_value(router, "select _conninfo(%(n)s::integer)", n=n), schema, timeout)
            for n in (origin, shard)
        )
        with source.client, target.client:
            return _Move(router, source, target, names).run(shard, guard)


class _Shard:
    """Connects to a shard as the owner of its schema."""

    def __init__(self, dsn: str, schema: str, timeout: timedelta) -> None:
        self.dsn, self.timeout = dsn, timeout
        self.client = Client(dsn, schema=schema)

    @contextmanager
    def transaction(self) -> Iterator[Connection]:
        with _connect_shard(self.dsn, "See `pgq router shards`.") as conn:
            conn.execute("set transaction isolation level read committed")
            conn.execute(set_path(self.client.schema).encode())
            for name, value in PORTABLE_FORMATS.values():
                conn.execute("select set_config(%s, %s, true)", [name, value])
            _limit_lock_waits(conn, self.timeout)
            yield conn


class _Move:
    """The steps of one move."""

    def __init__(
        self, router: Connection, source: _Shard, target: _Shard, queues: list[str]
    ) -> None:
        self.router, self.source, self.target, self.queues = router, source, target, queues
        self.ids: list[int] = []

    def run(self, shard: int, guard: Connection) -> dict[str, int]:
        """`guard` is a second transaction on the router, for the lock that outlasts the first."""
        with self.source.transaction() as old, self.target.transaction() as new:
            self._check(old, new)
            paused = [q for q in self.queues if self.source.client.pause_queue(q, conn=old)]
        with ExitStack() as undo:
            for queue in paused:
                undo.callback(self.source.client.resume_queue, queue)
            with self.source.transaction() as old, self.target.transaction() as new:
                self._wait_for_running_jobs(old)
                guard.execute("select pg_advisory_xact_lock(_move_lock_key())")
                for queue in self.queues:
                    self.router.execute("select place_queue(%s, %s::integer, true)", [queue, shard])
                counts = self._transfer(old, new)
                undo.pop_all()
                with _reporting_interruption():
                    for conn in (new, self.router, old):
                        conn.commit()
                    for queue in paused:
                        self.target.client.resume_queue(queue)
        return counts

    def _check(self, old: Connection, new: Connection) -> None:
        self.ids = [_value(old, "select (_find_queue(%(q)s)).id", q=q) for q in self.queues]
        if split := _value(old, _SPLIT_DEAD_LETTERS, ids=self.ids):
            raise InvalidState(split, hint="Move both queues together.")
        if taken := _value(
            new, "select queue from queues where queue = any (%(q)s)", q=self.queues
        ):
            raise InvalidState(
                f'queue "{taken}" already exists on the target shard',
                hint="If an interrupted move left it there, remove that copy.",
            )

    def _wait_for_running_jobs(self, old: Connection) -> None:
        deadline = time.monotonic() + self.source.timeout.total_seconds()
        while running := _value(old, _RUNNING, ids=self.ids):
            if time.monotonic() > deadline:
                raise InvalidState(
                    f"nothing was moved because jobs are still running ({running})",
                    hint="Use a longer timeout, or stop the workers.",
                )
            time.sleep(0.1)

    def _lock_jobs(self, old: Connection) -> int:
        """Lock and count the live and dead jobs. A claim from before the pause may commit late."""
        while True:
            with old.transaction():
                locked: int = _value(old, _LOCK_JOBS, ids=self.ids)
                if not _value(old, _RUNNING, ids=self.ids):
                    return locked
                raise psycopg.Rollback
            self._wait_for_running_jobs(old)

    def _transfer(self, old: Connection, new: Connection) -> dict[str, int]:
        for conn in (old, new):
            conn.execute("select _lock_queue_table()")
        self._check(old, new)
        # A tick that fired after this would be missing from the export.
        old.execute("select from schedule where queue = any (%s) for update", [self.queues])
        locked = self._lock_jobs(old)
        with old.cursor("pgq_move") as export:
            export.execute("select export_jobs(%s)", [self.queues])
            counts = self.target.client.import_jobs((line for (line,) in export), conn=new)
        self._move_schedules(old, new)
        subscriptions = "select pattern, queue from subscriptions where queue = any (%s)"
        for pattern, queue in old.execute(subscriptions, [self.queues]):
            self.target.client.subscribe(pattern=pattern, queue=queue, conn=new)
        self._drop(old, locked)
        return counts

    def _move_schedules(self, old: Connection, new: Connection) -> None:
        """Copy the rows, because `schedule()` would not keep the next tick."""
        for table, statement in _TAKE_SCHEDULES.items():
            if not all(_value(conn, _HAS_TABLE, table=table) for conn in (old, new)):
                continue
            insert = sql.SQL("insert into {0} select (%s::{0}).*").format(sql.Identifier(table))
            rows = old.execute(statement, [self.queues]).fetchall()
            if table == "schedule_owner":
                new.cursor().executemany(_FORGET_PRUNED, rows)
            new.cursor().executemany(insert, rows)
        new.execute(_FIND_LAST_JOBS, [self.queues])

    def _drop(self, old: Connection, copied: int) -> None:
        # Wait for open transactions that have enqueued without the router.
        old.execute(
            "select pg_advisory_xact_lock(_lane_lock_key(id))"
            " from lane where _queue_of(id) = any (%s)",
            [self.ids],
        )
        if _value(old, _DELETE_JOBS, ids=self.ids) != copied:
            raise InvalidState(
                "nothing was moved because jobs were added on the shard during the copy",
                hint="Stop the producers that do not use the router.",
            )
        old.execute("update queue set dead_letter_queue_id = null where id = any (%s)", [self.ids])
        for queue in self.queues:
            self.source.client.drop_queue(queue, conn=old)


@contextmanager
def _reporting_interruption() -> Iterator[None]:
    try:
        yield
    except (psycopg.Error, KeyboardInterrupt) as error:
        raise InvalidState(
            "the move was interrupted and the queues are paused",
            detail=str(error),
            hint="The shard that queue_shard() returns has every job. Remove the copy on the other"
            " shard, if any, and resume the queues.",
        ) from error


def _limit_lock_waits(conn: Connection, timeout: timedelta) -> None:
    milliseconds = timeout // timedelta(milliseconds=1)
    conn.execute("select set_config('lock_timeout', %s, true)", [str(milliseconds)])


def _value(conn: Connection, query: LiteralString, **values: object) -> Any:
    row = conn.execute(query, values).fetchone()
    return row[0] if row else None
