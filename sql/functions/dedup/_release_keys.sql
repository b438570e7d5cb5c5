-- _release_keys: lets go of the dedup keys that jobs held which have been removed; null for none.
--
-- Locks:  rows of dedup, skipping those that a producer holds: it is passing the key on to a
--         successor, or has found its window open.
-- Raises: nothing.
-- Notes:  A window that is open outlives a job that is done or dead. Where the job was taken away
--         before that (undone), its window goes with it.
create or replace function _release_keys(ends loose_end[], undone boolean)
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
    from unnest(ends) e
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

comment on function _release_keys is 'Removes the dedup keys of removed jobs. Private.';
