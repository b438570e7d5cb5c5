-- count_children: counts the children of jobs by state.
--
-- Raises: 22023 for null.
create or replace function count_children(job_ids bigint[])
returns table (
  job_id bigint,
  total bigint,
  unfinished bigint,
  suspended bigint,
  dead bigint,
  cancelled bigint
)
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set enable_hashjoin = off
set enable_mergejoin = off
set jit = off
as $$
#variable_conflict use_column
begin
  perform _check_not_null('job_ids', job_ids);
  return query
  select l.job_id, count(*), count(*) filter (where l.outcome is null),
    count(*) filter (where j.run_at = 'infinity' and _is_parked(j.turn) is not true),
    count(*) filter (where l.outcome = 'dead'), count(*) filter (where l.outcome = 'cancelled')
  from link l
  left join lateral (
    select x.run_at, x.turn from job x where x.id = l.on_id offset 0
  ) j on l.outcome is null
  where l.job_id = any (job_ids) and l.child
  group by l.job_id
  order by l.job_id;
end
$$;

comment on function count_children is $comment$
Counts the children of jobs by state.

Returns one row for each given job that has children, until that job ends. `unfinished` includes
suspended children. The children that no other column counts have succeeded.

The counts cover one level. If a grandchild dies, `on_dead` usually cancels the child that waits for
it, so `cancelled` shows the failure of a chain of jobs.

Arguments:
  job_ids: The parents.

Errors: 22023.

Example:
  select pgq_sql.enqueue('emails', parent_id => 2);
  select job_id, total, unfinished from pgq_sql.count_children(array[1, 2]);
  -- 2 | 1 | 1
$comment$;
