-- _park_group_jobs: parks the due jobs of one group and returns whether there were any.
--
-- Locks:  the job rows (SKIP LOCKED). The caller holds the group lock.
-- Notes:  Parks the first n queued jobs, the first n unparked ones, and the slot holders in excess.
--         The caller must ensure that something will unpark them (_park_blocked_groups).
create or replace function _park_group_jobs(
  target queue,
  key text,
  excess bigint[],
  n integer,
  tail timestamptz,
  clock timestamptz
)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  highest bigint;
  ids bigint[];
begin
  -- test point: park group jobs
  with parked as (
    update job j
    set turn = _turn_parked_group(), resume_at = _group_position(j), run_at = 'infinity'
    where j.id = any (array(
        select x.id
        from job x
        where _queue_of(x.lane_id) = target.id
          and x.group_key = key
          and x.turn = _turn_queued()
          and _group_position(x) >= tail
          and _group_position(x) <= clock
          and x.run_at <= clock
          and x.lease_until is null
        order by _group_position(x), x.id
        limit n
        for update skip locked
      ) || array(
        select x.id
        from job x
        where _queue_of(x.lane_id) = target.id
          and x.group_key = key
          and x.turn = _turn_unparked()
          and x.run_at <= clock
          and x.lease_until is null
        order by _group_position(x), x.id
        limit n
        for update skip locked
      ) || array(
        select x.id
        from job x
        where x.id = any (excess)
          and x.turn = _turn_holds_slot()
          and x.run_at <= clock
          and x.lease_until is null
        for update skip locked
      ))
    returning j.id, j.lane_id
  )
  select array_agg(p.id), max(p.lane_id) into ids, highest from parked p;
  -- This test spares a queue with one priority the search for its jobs.
  perform _record_parked_ranks(ids)
  where exists (select from lane l where l.id between _first_lane(target.id) and highest - 1);
  return ids is not null;
end
$$;
