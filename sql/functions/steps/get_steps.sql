-- get_steps: returns the steps, waits and signals of a job.
--
-- Raises: 22023 if job_id is null.
-- Notes:  The rows of a deleted job remain until a sweep, and are not returned.
create or replace function get_steps(job_id bigint)
returns table (
  kind text,
  name text,
  outcome text,
  value jsonb,
  signal text,
  deadline timestamptz,
  created_at timestamptz,
  ended_at timestamptz
)
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
begin
  perform _check_not_null('job_id', get_steps.job_id);
  return query
  select r.kind, r.name collate "default", r.outcome, r.value, r.signal collate "default",
    r.deadline, r.created_at, r.ended_at
  from (
    select case when s.is_signal then 'signal' when s.signal is null then 'step' else 'wait' end,
      s.name,
      coalesce(
        s.outcome,
        case when s.is_signal then 'stored' when s.signal is null then 'saved' else 'waiting' end),
      case when s.outcome = 'signalled' then (
        select x.value from job_step x
        where x.job_id = s.job_id and x.depth = 0 and x.is_signal and x.name = s.signal)
        else s.value end,
      s.signal, s.deadline, s.created_at, s.ended_at
    from job_step s
    where s.job_id = get_steps.job_id and s.depth = 0
    union all
    select 'failure', f.name, 'failed', _step_failure_value(f), null, null, f.failed_at, null
    from step_failure f
    where f.job_id = get_steps.job_id and f.depth = 0 and f.is_final
  ) r (kind, name, outcome, value, signal, deadline, created_at, ended_at)
  where exists (select from job j where j.id = get_steps.job_id)
    or exists (select from dead_job d where d.id = get_steps.job_id)
    or exists (select from done_job d where d.id = get_steps.job_id and d.keep_until > _now())
  order by r.created_at, r.name;
end
$$;

comment on function get_steps is $comment$
Returns the steps, waits and signals of a live, dead or done job, oldest first.

`outcome` depends on `kind`:

* A `step` is `saved`.
* A `failure` is a step that has `failed` for good. Its `value` is as in `fail_step`.
* A `wait` is `waiting`, `signalled` or `timed out`. A signalled wait has the `value` of its signal.
* A `signal` is `stored` or `delivered`.

The columns `signal` and `deadline` are set only for a wait. `ended_at` is set once a wait has ended
or a signal is delivered. Of several signals, `signal` is the one that ended the wait, or else the
first. `get_waits` lists them all.

Arguments:
  job_id: The id of the job.

Errors: 22023.

Example:
  select pgq_sql.save_step(job_id => 1, token => 1, name => 'render', value => '"Hello"');
  select kind, name, outcome, value from pgq_sql.get_steps(job_id => 1);
  -- step | render | saved | "Hello"
$comment$;
