-- _lock_dead_jobs: locks the given dead jobs, or the oldest n of a queue, and returns sorted ids.
--
-- Locks:  rows of dead_job in id order; for a whole queue, skips locked rows.
-- Raises: 22023 unless exactly one of dead_ids and queue is given, for nulls in dead_ids, for n < 0
--         and for n without a queue; JQ001 no such queue; JQ003 if one of dead_ids is not dead; the
--         warning 01JQ1 if the queue has dead letters instead of dead jobs.
-- Notes:  A dropped queue can be named until its name is reused, so that its dead jobs can be
--         discarded. Ties in dead_at are not broken by id, which would read all tied rows.
create or replace function _lock_dead_jobs(dead_ids bigint[], queue text, n integer)
returns bigint[]
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  ids bigint[];
  target bigint;
  missing bigint;
begin
  if num_nonnulls(dead_ids, queue) <> 1 then
    raise exception 'exactly one of dead_ids and queue is required' using errcode = '22023';
  end if;
  if exists (select from unnest(dead_ids) u (id) where u.id is null) then
    raise exception 'dead_ids must not contain nulls' using errcode = '22023';
  end if;
  if n < 0 then
    raise exception 'n must not be negative'
      using errcode = '22023', detail = format('n = %s', n);
  end if;
  if n is not null and queue is null then
    raise exception 'n is not allowed with dead_ids' using errcode = '22023';
  end if;
  if queue is not null then
    target := (_queue_ids(queue))[1];
    if target is null then
      perform _find_queue(queue);
    end if;
    select coalesce(array_agg(x.id order by x.id), '{}') into ids
    from (
      select d.id
      from dead_job d
      where d.queue_id = target
      order by d.dead_at
      limit n
      for update skip locked
    ) x;
    -- Dead letters are live jobs, so a caller that means them gets nothing.
    if ids = '{}' and n is distinct from 0 then
      perform _warn_of_dead_letters(target);
      if exists (select from _scan_dead_letters(target, 1) l where l.origin is not null) then
        raise warning 'queue "%" holds dead letters, which are not dead jobs', queue
          using errcode = '01JQ1',
            hint = 'Call redrive_queue to replay them, or change_jobs to cancel them.';
      end if;
    end if;
    return ids;
  end if;
  select coalesce(array_agg(x.id), '{}') into ids
  from (
    select d.id from dead_job d where d.id = any (dead_ids) order by d.id for update
  ) x;
  select * into missing from (select unnest(dead_ids) except select unnest(ids)) u limit 1;
  if found then
    raise exception 'no such dead job'
      using errcode = 'JQ003',
        detail = format('job %s', missing),
        hint = coalesce(
          'The job is in a dead-letter queue. Replay its dead letter, job ' || _letter_of(missing),
          'The job may have been redriven, discarded or purged') || '. No job was changed.';
  end if;
  return ids;
end
$$;
