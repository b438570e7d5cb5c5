-- _key_holders: returns the jobs that hold a dedup key in these queues, or in all if none is given.
create or replace function _key_holders(key text, queue_ids bigint[])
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
    select k.job_id
    from unnest(coalesce(
      nullif(queue_ids, '{}'), array(select q.id from queue q where q.current))) u (id)
    cross join lateral _key_row(u.id, key) k
    where (k.until <= _now()) is not true);
end
$$;
