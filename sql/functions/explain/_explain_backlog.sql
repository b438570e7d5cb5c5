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
    from (
      select distinct l.id
      from lane l
      where l.id between subject.lane_id and _last_lane(_queue_of(subject.lane_id))
      order by l.id desc
    ) lane
    left join _watermark(lane.id) m on m.head <= clock
    cross join lateral (
      select j.id, j.run_at
      from job j
      where j.lane_id = lane.id
        and j.lane_id > 0
        and (j.run_at, j.id) >= (coalesce(m.head, '-infinity'), coalesce(m.head_id, 0))
        and j.run_at <= case when lane.id = subject.lane_id then subject.run_at else clock end
        and j.lease_until is null
      order by j.run_at, j.id
      limit 1000
    ) r
    where lane.id > subject.lane_id
      or not rotating and (r.run_at, r.id) < (subject.run_at, subject.id)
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
