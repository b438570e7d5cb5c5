-- _dead_letter_expired: dead-letters as many of these expired jobs as the budget allows, and
-- returns their number.
--
-- Locks:  as _add_to_series and _dead_letter_jobs. The caller has locked the job rows.
create or replace function _dead_letter_expired(ids bigint[])
returns bigint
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
  ids := _jobs_within_budget('expiry', ids);
  if ids is null then
    return 0::bigint;
  end if;
  perform _add_to_series(_queue_of(j.lane_id), clock, jsonb_build_object('dead', count(*)))
  from job j
  where j.id = any (ids)
  group by _queue_of(j.lane_id);
  return _dead_letter_jobs(ids, 'expired');
end
$$;
