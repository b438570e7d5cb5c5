-- _yield_slot_to_children: frees the group slot of a job in a wait if its children cannot end
-- without that slot, and returns whether it did. The job joins its group again when it is due.
--
-- Locks:  the job's row (SKIP LOCKED); as _unpark_group_jobs.
-- Notes:  The children need the slot if one of them, or a job that they wait for at any depth, is
--         in the group. The wait may be for a signal from that job, and would then never end.
--         A search that reaches its limit also frees the slot.
create or replace function _yield_slot_to_children(job_id bigint)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  max_searched constant integer := 10000;
  clock constant timestamptz := _now();
  holder record;
begin
  select _queue_of(j.lane_id) as queue_id, j.group_key into holder
  from job j
  where j.id = job_id and j.linked and j.lease_until is null
    -- A CASE keeps the planner from using the indexes of groups and lanes.
    and case when j.turn = _turn_holds_slot() and j.run_at > clock then _is_in_wait(j.id) end
  for no key update skip locked;
  if not found then
    return false;
  end if;
  if not exists (
    with recursive prerequisites (id, in_group) as (
      select job_id, false
      union
      select x.id, _queue_of(x.lane_id) = holder.queue_id and x.group_key = holder.group_key
      from prerequisites p
      cross join lateral (
        select k.on_id from link k where k.job_id = p.id and k.outcome is null offset 0) l
      cross join lateral (
        select j.id, j.lane_id, j.group_key from job j where j.id = l.on_id offset 0) x
    )
    select
    from (select p.in_group, row_number() over () as number from prerequisites p) s
    where s.in_group or s.number > max_searched)
  then
    return false;
  end if;
  update job j set turn = _turn_queued(), resume_at = null, awaited = null where j.id = job_id;
  perform _unpark_group_jobs(array[_slot_item(holder.queue_id, holder.group_key)]);
  return true;
end
$$;
