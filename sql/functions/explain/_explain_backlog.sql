-- _explain_backlog: returns how many due jobs precede a job in claim order, and the first.
--
-- Notes:  Stops at 1,000 jobs. Some of them may have to wait for their own group or prerequisites.
--         Under round robin, only higher priorities are certain to precede a job with a group.
create or replace function _explain_backlog(subject job, clock timestamptz)
returns table (reason text, detail text, blocking_job_id bigint, until timestamptz)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  rotating constant boolean := subject.group_key is not null and exists (
    select from queue_option o
    where o.queue_id = _queue_of(subject.lane_id)
      and o.name = 'group_order'
      and o.value = '"round_robin"');
  ahead constant bigint[] := array(
    select r.id
    from _lane_heads(_queue_of(subject.lane_id), clock) l
    cross join lateral (
      select j.id, j.run_at
      from _due_in_lane(
        l.id, l.head, l.head_id,
        case when l.id = subject.lane_id then subject.run_at else clock end) j
      where j.lease_until is null
      limit 1000
    ) r
    where l.id >= subject.lane_id
      and (l.id > subject.lane_id
        or not rotating and (r.run_at, r.id) < (subject.run_at, subject.id))
    limit 1000);
begin
  return query select case when ahead = '{}' then 'ready' else 'backlog' end,
    case cardinality(ahead)
      when 0 then case when rotating then 'the job runs when round robin reaches its group'
        else 'the job is first in the queue' end
      when 1 then '1 job is ahead in the queue'
      when 1000 then 'at least 1000 jobs are ahead in the queue'
      else cardinality(ahead) || ' jobs are ahead in the queue'
    end,
    ahead[1], null::timestamptz;
end
$$;
