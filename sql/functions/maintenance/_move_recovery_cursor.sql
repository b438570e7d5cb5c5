-- _move_recovery_cursor: records the position from which the next sweep of a lane searches for jobs
-- to recover. With a null position, that sweep starts at the tail.
--
-- Locks:  the cursor's previous row (SKIP LOCKED).
create or replace function _move_recovery_cursor(lane_id bigint, run_at timestamptz, job_id bigint)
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
  cursor_id constant bigint := _recovery_cursor_id(lane_id);
  clock constant timestamptz := _now();
begin
  delete from mark k
  where k.ctid = any (array(
    select m.ctid from mark m where m.lane_id = cursor_id for update skip locked));
  insert into mark (lane_id, head, head_id, tail, tail_id, made_at, sweep_at, busy)
  select cursor_id, run_at, job_id, run_at, job_id, clock, clock, false
  where job_id is not null;
end
$$;
