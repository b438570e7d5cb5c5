-- _skip_stored_jobs: removes from an import the jobs that their queue still has or that an earlier
-- import has added, and returns their number.
--
-- Notes:  A record describes a stored job if the queue, id, enqueued_at, settings, payload and
--         headers are equal. Fewer would not do: the jobs of a batch have the same enqueued_at, and
--         in an export of their copies they can have each other's ids. A live record is imported
--         nevertheless if the stored job has been cancelled.
--         A job that has ended without a row is recognized by the external id of its successor. A
--         dedup window proves nothing, because it can survive a purge; see _import_keys.
--         A job that is linked to an imported job is imported too, so that no tree is split. Its
--         dedup key and external ids stay with the stored job.
create or replace function _skip_stored_jobs()
returns bigint
language plpgsql
volatile
set search_path from current
set enable_bitmapscan = off
set jit = off
as $$
declare
  stored bigint[];
  skipped bigint[];
begin
  stored := array(
    select l.id
    from import_line l
    cross join lateral (
      select v.id from queue v where v.name = l.fields ->> 'queue' and v.current offset 0) q
    where l.id is not null and exists (
      select
      from (
        select _queue_of(j.lane_id), j.enqueued_at, j.settings, j.payload, j.headers, false
        from job j
        where j.id = l.id
        union all
        select d.queue_id, d.enqueued_at, d.settings, d.payload, d.headers, false
        from dead_job d
        where d.id = l.id
        union all
        select d.queue_id, d.enqueued_at, d.settings, d.payload, d.headers, d.outcome <> 'acked'
        from done_job d
        where d.id = l.id and d.keep_until > _now()
        offset 0
      ) s (queue_id, enqueued_at, settings, payload, headers, cancelled)
      where s.queue_id = q.id
        and s.enqueued_at = (l.fields ->> 'enqueued_at')::timestamptz
        and s.settings = (l.fields ->> 'settings')::bigint
        and s.payload = l.fields -> 'payload'
        and s.headers is not distinct from l.fields -> 'headers'
        and not (s.cancelled and l.type = 'job'))
    union
    select k.old_id
    from _jobs_to_import() k
    where exists (
      select from imported_job i
      where (i.queue_id, i.old_id, i.digest) = (k.queue_id, k.old_id, k.digest)
      offset 0)
    union
    select r.job_id
    from import_line l
    cross join lateral (
      select v.id from queue v where v.name = l.fields ->> 'queue' and v.current offset 0) q
    cross join jsonb_to_record(l.fields) r (job_id bigint, external_id text)
    where l.type = 'external_id'
      and _external_id_holder(q.id, r.external_id) = _successor(r.job_id));
  if cardinality(stored) = 0 then
    return 0::bigint;
  end if;

  skipped := array(
    with recursive unfinished as materialized (
      select l.id from import_line l where l.type in ('job', 'dead_job')
    ), edge as materialized (
      select e.a, e.b
      from import_line l, jsonb_to_record(l.fields) r (job_id bigint, on_id bigint),
        lateral (values (r.job_id, r.on_id), (r.on_id, r.job_id)) e (a, b)
      where l.type = 'link' and e.b in (table unfinished)
    ), imported (id) as (
      (table unfinished except select unnest(stored))
      union
      select e.b from imported i join edge e on e.a = i.id
    )
    select unnest(stored)
    intersect
    select l.id from import_line l where l.type in ('job', 'dead_job', 'done_job')
    except
    table imported);
  delete from import_line l
  where l.type in ('dedup_key', 'external_id')
    and (l.fields ->> 'job_id')::bigint in (select unnest(stored));
  delete from import_line l
  where coalesce(l.id, (l.fields ->> 'job_id')::bigint) in (select unnest(skipped));
  return cardinality(skipped)::bigint;
end
$$;
