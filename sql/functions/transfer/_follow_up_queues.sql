-- _follow_up_queues: returns the ids of the queues that the on_failure of an exported job, dead
-- letter or schedule names.
create or replace function _follow_up_queues(queue_ids bigint[], clock timestamptz)
returns bigint[]
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  names constant text[] := array(
    select h.on_failure ->> 'queue'
    from _exported_jobs(queue_ids, clock) x
    cross join lateral (select * from failure_hook k where k.job_id = x.id offset 0) h
    where x.outcome is distinct from 'acked'
    union
    select j.payload #>> '{options,on_failure,queue}'
    from unnest(queue_ids) q (id)
    cross join lateral (
      select r.payload from job r
      where r.lane_id between _first_lane(q.id) and _last_lane(q.id) and r.lane_id > 0
      offset 0
    ) j
    where q.id in (select v.dead_letter_queue_id from queue v) and _is_dead_letter(j.payload)
    union
    select s.options #>> '{on_failure,queue}' from _exported_schedules(queue_ids) s);
begin
  return array(select q.id from queue q where q.name = any (names collate "C") and q.current);
end
$$;
