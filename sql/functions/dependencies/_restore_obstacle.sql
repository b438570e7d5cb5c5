-- _restore_obstacle: returns why a cancelled job cannot return to its queue, as an outcome of
-- change_jobs, or null. The jobs in `redriven` count as live.
--
-- Notes:  It does not examine the dedup key.
create or replace function _restore_obstacle(ended done_job, redriven bigint[])
returns text
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return case
    when not exists (select from queue q where q.id = ended.queue_id and q.current)
      then 'queue dropped'
    when ended.parent_id is not null and ended.parent_id <> all (redriven)
      and (_linked_parent(ended.id) is null
        or exists (select from dead_job p where p.id = ended.parent_id))
      then 'parent ended'
    when _is_superseded(ended.id) then 'duplicate'
  end;
end
$$;
