-- _skipping_schedules: returns the schedules that have skipped their last three ticks, and have not
-- enqueued a job for a minute.
--
-- Notes:  The ticks since the last run are computed, because a schedule stores only its last skip.
--         The planner inlines this function, so the caller's settings apply.
create or replace function _skipping_schedules(clock timestamptz)
returns table (name text, queue text, last_job_id bigint, duration interval)
language sql
stable
as $$
  select s.name, s.queue, s.last_job_id, clock - r.since
  from schedule s
  cross join lateral (select coalesce(s.last_run_at, s.changed_at)) r (since)
  where case when not s.paused and s.last_skip_at > r.since + interval '1 minute'
    then s.last_skip_at >= _next_tick(s.times, s.every, s.timezone,
      _next_tick(s.times, s.every, s.timezone, _next_tick(s.times, s.every, s.timezone, r.since)))
    end
    and s.due_at < 'infinity'
$$;
