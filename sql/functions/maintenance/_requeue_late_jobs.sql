-- _requeue_late_jobs: gives jobs that were committed below their lane's head a new run_at above it,
-- where claims find them.
--
-- Locks:  as _register_producer. The caller has locked the jobs.
create or replace function _requeue_late_jobs(lane_id bigint, ids bigint[])
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  -- The clock is read after this call, so that no watermark has passed the new run_at.
  perform _register_producer(lane_id);
  update job j
  set run_at = _now(),
    -- The tail can now pass the job's position, and the search for queued jobs starts there. A job
    -- between attempts keeps its slot.
    turn = case when j.turn <> _turn_holds_slot() then _turn_unparked() else j.turn end,
    -- A job keeps its position if it has a group or becomes unparked.
    resume_at = case when j.group_key is not null or j.turn <> _turn_holds_slot()
      then _group_position(j) end,
    -- Jobs of its group may be parked behind it.
    awaited = j.awaited or j.turn is not null
  where j.id = any (ids);
end
$$;
