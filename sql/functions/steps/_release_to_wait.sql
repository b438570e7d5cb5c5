-- _release_to_wait: releases a job until a deadline. It returns `waiting`, or `lost` if the lease
-- has just expired.
--
-- Locks:  as release and _yield_slot_to_children. The caller has locked the job's row.
-- Notes:  Without a deadline the job is due in 100 years, because infinity would suspend it.
--         The job of a sequence keeps its slot, unless its children need it.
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
begin
  if release(job_id, token, delay) not in ('released', 'cancelled') then
    return 'lost';
  end if;
  update job j
  set children = null, turn = coalesce(j.turn, _turn_queued())
  where j.id = _release_to_wait.job_id and j.children = 0
    and exists (select from link l where l.job_id = j.id and l.child offset 0);
  perform _yield_slot_to_children(job_id);
  return 'waiting';
end
$$;
