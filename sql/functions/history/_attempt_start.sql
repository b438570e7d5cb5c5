-- _attempt_start: returns one row with the time of the claim that gave a job its lease. The time is
-- null if the job has no lease or the time is unknown.
--
-- Notes:  A claim stores no start time. The lease ends one visibility timeout after the claim, or
--         at the attempt's deadline. Whatever gives a lease another end must call _record_start
--         or _note_custom_lease. pop, whose worker label is 'pop', calls neither.
--         Call it as _history_row is called, so that the planner inlines it.
create or replace function _attempt_start(j job)
returns table (started_at timestamptz)
language sql
stable
as $$
  select case when j.lease_until is not null then nullif(coalesce(
    (select coalesce(s.started_at, 'infinity')
      from attempt_start s where s.job_id = j.id and s.token = j.token),
    (select r.deadline - r.max_run_time
      from run_limit r where r.job_id = j.id and r.token = j.token),
    case when j.worker <> 'pop'
      and not exists (
        select from custom_lease c
        where c.queue_id = _queue_of(j.lane_id)
          and j.lease_until between c.ends_from and c.ends_until
        offset 0)
      then j.lease_until - coalesce(j.visibility_timeout,
        (select q.visibility_timeout from queue q where q.version = j.settings)) end),
    'infinity') end
$$;
