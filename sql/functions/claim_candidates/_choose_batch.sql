-- _choose_batch: returns the ctids of the jobs that claim_group should claim.
--
-- Locks:  as _try_lock_ready and _lock_group_batch.
-- Notes:  The first candidate that can be locked selects the group. If it has no group, or none can
--         be locked, the batch consists of the ungrouped jobs.
create or replace function _choose_batch(
  target queue,
  candidates tid[],
  ungrouped bigint[],
  n integer,
  tail timestamptz,
  clock timestamptz
)
returns tid[]
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  leader constant tid[] := _try_lock_ready(candidates, 1, clock);
  key constant text := (select j.group_key from job j where j.ctid = leader[1]);
begin
  if key is null then
    return _merge_candidates(ungrouped, '{}');
  end if;
  return _lock_group_batch(target, key, tail, n);
end
$$;
