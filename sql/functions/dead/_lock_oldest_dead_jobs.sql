-- _lock_oldest_dead_jobs: locks the oldest n dead jobs of a queue that are not among `skipped`, and
-- returns their sorted ids. A null n selects all.
--
-- Locks:  rows of dead_job, skipping those that another transaction has locked.
-- Raises: JQ001 no such queue; the warning 01JQ1 if the queue has dead letters instead of dead
--         jobs.
-- Notes:  A dropped queue can be named until its name is reused, so that its dead jobs can be
--         discarded. Ties in dead_at are not broken by id, which would read all tied rows.
create or replace function _lock_oldest_dead_jobs(queue text, n integer, skipped bigint[])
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
  target constant bigint := (_queue_ids(queue))[1];
  ids bigint[];
begin
  if target is null then
    perform _find_queue(queue);
  end if;
  select coalesce(array_agg(x.id order by x.id), '{}') into ids
  from (
    select d.id
    from dead_job d
    -- A subquery is hashed, whereas `<> all` would search the array for each row.
    where d.queue_id = target and d.id not in (select unnest(skipped))
    order by d.dead_at
    limit n
    for update skip locked
  ) x;
  -- Dead letters are live jobs, so a caller that means them gets nothing.
  if ids = '{}' and skipped = '{}' and n is distinct from 0 then
    perform _warn_of_dead_letters(target);
    if exists (select from _scan_dead_letters(target, 1) l where l.origin is not null) then
      raise warning 'queue "%" holds dead letters, which are not dead jobs', queue
        using errcode = '01JQ1',
          hint = 'Call redrive_queue to replay them, or change_jobs to cancel them.';
    end if;
  end if;
  return ids;
end
$$;
