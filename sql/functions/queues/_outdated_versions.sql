-- _outdated_versions: returns the queue versions whose _job_settings are not the current ones.
--
-- Notes:  An empty array stands for all queues.
create or replace function _outdated_versions(queue_ids bigint[])
returns bigint[]
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return array(
    select v.version
    from queue q
    cross join lateral (
      select o.version from queue o
      where o.id = q.id and not o.current and _job_settings(o) <> _job_settings(q)
      offset 0
    ) v
    where q.current and (queue_ids = '{}' or q.id = any (queue_ids)));
end
$$;
