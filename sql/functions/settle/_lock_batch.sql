-- _lock_batch: locks the jobs of a batch in id order before it is settled in slices.
--
-- Locks:  only the rows with a valid lease, so a stale item never waits.
create or replace function _lock_batch(job_ids bigint[], tokens bigint[])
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
  batch constant record := _sort_batch(job_ids);
begin
  perform
  from job j
  where j.id = any (batch.ids)
    and j.token = tokens[_input_index(j.id, batch.ids, batch.indexes)]
    and j.lease_until > _now()
  order by j.id
  for update;
end
$$;
