-- _import_keys: assigns the dedup keys of an import to their jobs.
--
-- Locks:  as _reserve_key, by key.
-- Raises: JQ004 if another job holds the key of a live job.
-- Notes:  A key that is in use is skipped if its job has ended or expired, or its window has ended.
--         A live job takes over the window that its original has left. Such a window survives a
--         purge if the job was redriven, or if a producer had the key locked.
create or replace function _import_keys()
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  clock constant timestamptz := _now();
  wanted record;
  holder bigint;
begin
  for wanted in
    select l.line, r.key, r.job_id as old_id,
      r.job_id in (select j.id from import_line j where j.type = 'job') as live,
      r.job_id in (
        select j.id from import_line j
        where j.type = 'job' and (j.fields ->> 'expires_at')::timestamptz <= clock) as expired,
      _imported_id(r.job_id) as job_id, r.until,
      (select q.id from queue q where q.name = l.fields ->> 'queue' and q.current) as queue_id,
      case when r.until is not null
        then date_trunc('minute', greatest(r.until, clock)) + interval '2 min' end as sweep_at
    from import_line l, jsonb_populate_record(null::dedup, l.fields) r
    where l.type = 'dedup_key'
    order by queue_id, r.key
  loop
    insert into dedup (queue_id, key, job_id, until, sweep_at)
    values (wanted.queue_id, wanted.key, wanted.job_id, wanted.until, wanted.sweep_at)
    on conflict do nothing;
    continue when found;
    update dedup d
    set job_id = wanted.job_id
    where d.queue_id = wanted.queue_id and d.key = wanted.key
      and wanted.live and d.job_id = wanted.old_id and d.until = wanted.until
      and not exists (select from job j where j.id = wanted.old_id);
    continue when found;
    holder := _reserve_key(wanted.queue_id, wanted.key, to_replace => false, windowed => false);
    continue when holder is not null
      and (wanted.expired or not wanted.live or wanted.until <= clock);
    if holder is not null then
      raise exception 'line %: job % already holds the dedup key', wanted.line, holder
        using errcode = 'JQ004', hint = 'Import again when the key is free.';
    end if;
    update dedup d
    set job_id = wanted.job_id, until = wanted.until, sweep_at = wanted.sweep_at
    where d.queue_id = wanted.queue_id and d.key = wanted.key;
  end loop;
end
$$;
