-- count_jobs: counts jobs by queue and state.
--
-- Raises: JQ001 no such queue; 22023 unknown state.
create or replace function count_jobs(queue text default null, state text default null)
returns setof job_count
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_custom_plan
set jit = off
as $$
begin
  perform _check_filter(count_jobs.queue, count_jobs.state);
  if count_jobs.queue is null then
    return query
    select a.queue, a.state, count(*)
    from all_jobs a
    where count_jobs.state is null or (a.state = count_jobs.state
      -- retry_backoff is a null constant for done jobs, so the other states skip history. The
      -- custom plan then omits its partitions.
      and (a.retry_backoff is not null or count_jobs.state in ('done', 'cancelled')))
    group by a.queue, a.state
    order by a.queue, a.state;
  else
    return query
    select count_jobs.queue, s.job_state, count(*)
    from _scan_jobs(jsonb_build_object('queue', queue, 'state', state)) s
    where s.matches
    group by s.job_state
    order by s.job_state;
  end if;
end
$$;

comment on function count_jobs is $comment$
Returns the exact number of jobs for each queue and state that has any.

It reads every job that it counts, so use `queue_stats` for frequent polling.

Arguments:
  queue: The queue to count. Null means all queues.
  state: `ready`, `scheduled`, `waiting`, `suspended`, `running`, `dead`, `done` or `cancelled`.
    Null means all states.

Errors: JQ001, 22023.

Example:
  select * from pgq_sql.count_jobs('emails', state => 'ready');
  -- emails | ready | 1
$comment$;
