-- _lock_dead_jobs: locks the given dead jobs, or the oldest n of a queue, and returns sorted ids.
--
-- Locks:  the given rows of dead_job, in id order; as _lock_oldest_dead_jobs.
-- Raises: as _check_dead_selection and _lock_oldest_dead_jobs; JQ003 if one of dead_ids is not
--         dead.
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
  missing bigint;
begin
  perform _check_dead_selection(dead_ids, queue, n);
  if queue is not null then
    return _lock_oldest_dead_jobs(queue, n, skipped => '{}');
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
