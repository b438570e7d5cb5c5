-- _release_to_wait: releases a job until a deadline. It returns `waiting`, or `lost` if the lease
-- has just expired.
--
-- Locks:  as release, _unpark_group_jobs and _yield_slot_to_children. The caller has locked the
--         job's row.
-- Notes:  Without a deadline the job is due in 100 years, because infinity would suspend it.
--         In a group with one slot the job keeps that slot, so that the group stays in order,
--         unless its children need it. In other groups it frees its slot, and joins the group again
--         when it is due.
--         A parent that was woken before its children had ended is evaluated again.
--         A job with a successor is cancelled. Its handler must stop as for any other wait.
create or replace function _release_to_wait(job_id bigint, token bigint, deadline timestamptz)
returns text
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
  delay constant interval := greatest(coalesce(deadline - clock, '36525 days'), '0');
  item loose_end;
begin
  if release(job_id, token, delay) not in ('released', 'cancelled') then
    return 'lost';
  end if;
  update job j
  set children = null, turn = coalesce(j.turn, _turn_queued())
  where j.id = _release_to_wait.job_id and j.children = 0
    and exists (select from link l where l.job_id = j.id and l.child offset 0);
  select (_cleanup_item(j.id, j.lane_id, null, j.group_key, j.awaited)).* into item
  from job j
  cross join lateral (
    select * from queue v where v.id = _queue_of(j.lane_id) and v.current offset 0) q
  cross join lateral _group_limits(q, j.group_key, clock) l
  where j.id = job_id and j.group_key is not null and l.slots > 1;
  if found then
    update job j set turn = _turn_queued(), resume_at = null, awaited = null where j.id = job_id;
    perform _unpark_group_jobs(array[item]);
  else
    perform _yield_slot_to_children(job_id);
  end if;
  return 'waiting';
end
$$;
