-- _unpark_dependents: unparks the jobs that are parked or held on one of the given jobs.
--
-- Locks:  as _unpark_waiting_jobs.
-- Notes:  It unparks one batch, plus one job for each given job, so that a large ack_many defers no
--         parent. It reads the other dependents once, to defer them in their own queues.
create or replace function _unpark_dependents(ended bigint[])
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set enable_hashjoin = off
set enable_mergejoin = off
set jit = off
as $$
begin
  perform _unpark_waiting_jobs(
    array(
      select distinct w.id
      from unnest(array(
        select l.job_id from link l where l.on_id = any (ended) and l.on_id > 0)) w (id)
      where w.id > 0
      order by w.id),
    ended, _unpark_batch() + coalesce(cardinality(ended), 0));
end
$$;
