-- get_waits: returns the waits of a job, with the properties that get_steps lacks.
--
-- Raises: as get_steps.
create or replace function get_waits(job_id bigint)
returns table (name text, outcome text, signals text[], sleep boolean, deadline timestamptz)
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
  return query
  select s.name, s.outcome, coalesce(w.signals collate "default", array[s.signal]),
    w.sleep is true, s.deadline
  from get_steps(get_waits.job_id) s
  left join lateral (
    select x.signals, x.sleep from job_wait x
    where x.job_id = get_waits.job_id and x.depth = 0 and x.name = s.name collate "C"
    offset 0) w on true
  where s.kind = 'wait'
  order by s.created_at, s.name collate "C";
end
$$;

comment on function get_waits is $comment$
Returns the waits and sleeps of a live, dead or done job, oldest first.

`outcome` is `waiting`, `signalled` or `timed out`. `signals` has all signals that can end the wait.
`sleep` says whether it began with the option `sleep` of `wait_for_any`.

Arguments:
  job_id: The id of the job.

Errors: 22023.

Example:
  select pgq_sql.wait_for_any(job_id => 1, token => 1, name => 'review', signals => '{yes,no}');
  select name, outcome, cardinality(signals) from pgq_sql.get_waits(job_id => 1);
  -- review | waiting | 2
$comment$;
