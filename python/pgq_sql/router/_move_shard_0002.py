"""Stands in for the SQL functions of a move on a shard of release 0002, which lacks them.

Package 0.2 moves queues between such shards, and this package must do the same: it may be installed
before the shards are migrated, and it stays after a downgrade. The public functions of 0002 can
neither lock a queue's jobs nor copy a schedule's next tick, so this module, and no other, names
private tables. That release is frozen, so the tables cannot change.
"""

from __future__ import annotations

from ..errors import InvalidState
from ._move_shard import MoveShard, Schedules, value

_SPLIT_DEAD_LETTERS = """
    select format('queue "%%s" has used the dead-letter queue "%%s"', q.name, d.name)
    from queue q join queue d on d.id = q.dead_letter_queue_id and d.current
    where (q.id = any (%s)) <> (d.id = any (%s))
      and (q.current or q.id = any (%s) or q.version in (select settings from job))"""
_LOCK_SCHEDULES = """
    select from schedule
    where queue in (select name from queue where id = any (%(ids)s) and current) for update"""
# The hash is that of _job_digest, because a shard can be migrated before a move is recovered.
_LOCK_JOBS = """
    with dead as (
        select id, enqueued_at, dedup_key, run_at, headers, payload
        from dead_job where queue_id = any (%(ids)s) order by id for update),
      live as (
        select id, enqueued_at, dedup_key, coalesce(resume_at, run_at), headers, payload
        from job where _queue_of(lane_id) = any (%(ids)s) order by id for update)
    select hashtextextended(concat_ws(' ', id, extract(epoch from enqueued_at), case
      when dedup_key is not null then concat(extract(epoch from run_at), headers, payload) end), 0),
      id
    from (table dead union all table live) u"""
_EXPORT_SCHEDULES = """
    with moved as (select s.name, s::text as line from schedule s where s.queue = any (%s))
    select jsonb_build_object('schedule', array(select line from moved), 'schedule_option', array(
      select o::text from schedule_option o where o.schedule in (select name from moved)))"""
_IMPORT_SCHEDULES = (
    "insert into schedule select (r::schedule).* from unnest(%(schedule)s::text[]) r",
    """insert into schedule_option
    select (r::schedule_option).* from unnest(%(schedule_option)s::text[]) r""",
    """update schedule s
    set last_job_id = (
      select max(j.job_id) from jobs j
      where j.queue = s.queue and j.headers ->> 'schedule' = s.name)
    where s.name in (select (r::schedule).name from unnest(%(schedule)s::text[]) r)""",
)
_DETACH = (
    """select unschedule(name) from schedule
    where queue in (select name from queue where id = any (%(ids)s) and current)""",
    """select pg_advisory_xact_lock(_lane_lock_key(id))
    from lane where _queue_of(id) = any (%(ids)s)""",
    "update queue set dead_letter_queue_id = null where id = any (%(ids)s)",
)
_DELETE_JOBS = """
    with live as (delete from job where id = any (%(jobs)s::bigint[]) returning id),
      dead as (delete from dead_job where id = any (%(jobs)s::bigint[]) returning id),
      done as (delete from done_job where queue_id = any (%(ids)s) returning id),
      legacy as (delete from done_job_legacy where queue_id = any (%(ids)s)),
      unfinished as (table live union all table dead),
      links as (delete from link where job_id in (table unfinished)),
      errors as (delete from job_error where job_id in (table unfinished union all table done)),
      names as (delete from job_external_id where queue_id = any (%(ids)s))
    select count(*) from unfinished"""
_DROP = (
    """select _dead_letter_jobs(array(
      select id from job where _queue_of(lane_id) = any (%(ids)s) order by id for update),
      'queue dropped')""",
    "select drop_queue(name) from queue where id = any (%(ids)s) and current",
)


class MoveShard0002(MoveShard):
    """A shard of release 0002. It stores no owners of schedules and no ids of moved jobs."""

    def check(self, queues: list[str]) -> list[int]:
        self.conn.execute("select _lock_queue_table()")
        ids = [value(self.conn, "select (_find_queue(%s)).id", queue) for queue in queues]
        if split := value(self.conn, _SPLIT_DEAD_LETTERS, ids, ids, ids):
            raise InvalidState(split, hint="Move both queues together.")
        return ids

    def lock(self, ids: list[int]) -> list[int]:
        self.conn.execute(_LOCK_SCHEDULES, {"ids": ids})
        return [digest for digest, _ in self.conn.execute(_LOCK_JOBS, {"ids": ids})]

    def export_schedules(self, queues: list[str]) -> Schedules:
        return dict(value(self.conn, _EXPORT_SCHEDULES, queues))

    def import_schedules(self, schedules: Schedules) -> None:
        for statement in _IMPORT_SCHEDULES:
            self.conn.execute(statement, schedules)

    def delete(self, ids: list[int], copied: list[int], new_shard: int | None) -> tuple[int, int]:
        del new_shard
        values = {"ids": ids}
        for statement in _DETACH:
            self.conn.execute(statement, values)
        job_ids = dict(self.conn.execute(_LOCK_JOBS, values).fetchall())
        values["jobs"] = [job_ids[digest] for digest in copied if digest in job_ids]
        ((deleted,),) = self.conn.execute(_DELETE_JOBS, values)
        for statement in _DROP:
            self.conn.execute(statement, values)
        kept = value(self.conn, "select count(*) from dead_job where queue_id = any (%s)", ids)
        return deleted, kept
