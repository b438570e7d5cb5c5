-- _await_predecessor: parks a newly inserted job on its predecessor, if it has one.
--
-- Locks:  the job's row, which the caller has inserted; as _add_lane, _flag_linked and
--         _cancel_if_queued.
-- Raises: as _flag_linked.
-- Notes:  A job that is suspended, or parked on a dependency, stays so. A claim evaluates it later.
create or replace function _await_predecessor(job_id bigint, lane_id bigint)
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
  predecessor_id constant bigint := (
    select l.on_id from link l
    where l.job_id = _await_predecessor.job_id and _is_predecessor_link(l.child, l.result));
begin
  if predecessor_id is null then
    return;
  end if;
  perform _add_lane(lane_id, linked => true);
  update job j
  set linked = true,
    children = null,
    turn = case when j.run_at < 'infinity' then _turn_parked_dependency()
      else coalesce(j.turn, _turn_queued()) end,
    waits_for = case when j.run_at < 'infinity' then predecessor_id else j.waits_for end,
    resume_at = _time_to_resume(j, _now()),
    run_at = 'infinity'
  where j.id = job_id;
  -- The trigger link_committed does the rest, unless this transaction has locked the predecessor or
  -- the trigger has fired before the job existed.
  if (predecessor_id = any (_pending_link_flags())) is not true then
    perform _flag_linked(array[predecessor_id]);
    perform _cancel_if_queued(predecessor_id);
  end if;
end
$$;
