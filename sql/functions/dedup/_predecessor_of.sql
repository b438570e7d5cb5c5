-- _predecessor_of: returns the live job with the same dedup key for which a job waits, or null.
--
-- Notes:  The link is an ordinary one if the producer has named that job in depends_on.
create or replace function _predecessor_of(job_id bigint, queue_id bigint, key text)
returns bigint
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return (
    select max(j.id)
    from link l
    cross join lateral (
      select x.id, x.lane_id, x.dedup_key from job x where x.id = l.on_id offset 0) j
    where l.job_id = _predecessor_of.job_id
      and not l.child
      and _queue_of(j.lane_id) = queue_id
      and j.dedup_key = key collate "C");
end
$$;
