-- preview_cancel: returns what would become of jobs and their dependents after a cancellation.
--
-- Raises: 22023 for null.
create or replace function preview_cancel(job_ids bigint[])
returns table (job_id bigint, outcome text)
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  perform _check_not_null('job_ids', job_ids);
  return query
  with recursive given as (
    select j.id, j.keep_done from job j where j.id = any (job_ids)
  ), down (id) as (
    select g.id from given g
    union
    select l.job_id
    from down p
    cross join lateral (
      select x.job_id, x.child from link x
      where x.on_id = p.id and x.on_id > 0 and not _is_predecessor_link(x.child, x.result)
      offset 0
    ) l
    cross join lateral (select x.on_dead from job x where x.id = l.job_id offset 0) j
    -- Without on_dead, only a failed dependency cancels a job, as in _failed_dependency.
    where coalesce(j.on_dead in ('cancel', 'declared'), not l.child)
  ), cancelled as (
    select w.id from down w where w.id <> all (job_ids) limit _unpark_batch()
  )
  select g.id, case when g.keep_done is null then 'deleted' else 'kept' end from given g
  union all
  select w.id, 'dependent' from cancelled w
  union all
  (
    select distinct l.job_id, 'runs'
    from (select g.id from given g union all table cancelled) p
    cross join lateral (
      select x.job_id, x.child from link x
      where x.on_id = p.id and x.on_id > 0 and not _is_predecessor_link(x.child, x.result)
      offset 0
    ) l
    cross join lateral (select x.on_dead from job x where x.id = l.job_id offset 0) j
    where coalesce(j.on_dead = 'run', l.child)
      and l.job_id <> all (job_ids) and l.job_id not in (table cancelled)
    limit _unpark_batch()
  )
  order by 1;
end
$$;

comment on function preview_cancel is $comment$
Returns what would become of live jobs and their dependents if the jobs were cancelled.

Each given job that is live has the outcome `kept` if it could be restored during its `keep_done`,
or else `deleted`. Up to 1,000 other jobs have the outcome `dependent`: `on_dead` would cancel them,
because they wait for a given job, directly or through each other. Up to 1,000 have the outcome
`runs`: they wait for one of all these jobs, and `on_dead` lets them run without it. The rows are in
id order.

Arguments:
  job_ids: The jobs to cancel.

Errors: 22023.

Example:
  select pgq_sql.enqueue('emails', depends_on => array[2]);
  select job_id from pgq_sql.preview_cancel(array[2]) where outcome = 'dependent';
  -- 5
$comment$;
