-- _unblock_dead_jobs: starts the retention of up to n dead jobs that blocked a group of a dropped
-- queue.
--
-- Locks:  the dead_job rows (SKIP LOCKED).
-- Notes:  Sweeps do this instead of drop_queue, because a job can die during the drop or be
--         imported after it.
create or replace function _unblock_dead_jobs(queue_id bigint, n integer)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  ids constant bigint[] := array(
    select d.id from dead_job d
    where d.queue_id = _unblock_dead_jobs.queue_id and d.blocks
    order by d.group_key
    limit n
    for update skip locked);
begin
  if cardinality(ids) > 0 then
    update dead_job d set blocks = false where d.id = any (ids);
    perform _start_dead_retention(ids);
    perform _spend_budget('dead', cardinality(ids));
  end if;
end
$$;
