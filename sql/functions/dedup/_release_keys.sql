-- _release_keys: deletes the dedup keys of deleted jobs.
--
-- Locks:  rows of dedup. Skips a row that a producer has locked: that producer is transferring the
--         key or has found its window open.
-- Raises: nothing.
-- Notes:  An open window outlives a job that is done or dead, but not one that was cancelled or
--         purged (undone).
create or replace function _release_keys(items loose_end[], undone boolean)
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
  clock constant timestamptz := _now();
begin
  delete from dedup d
  where d.ctid = any (array(
    select x.ctid
    from unnest(items) e
    cross join lateral (
      select k.ctid from dedup k
      where k.queue_id = e.queue_id
        and k.key = e.dedup_key
        and k.job_id = e.job_id
        and (undone or k.until is null or k.until <= clock)
      for update skip locked
    ) x
  ));
end
$$;
