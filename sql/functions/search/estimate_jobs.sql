-- estimate_jobs: estimates the numbers of jobs from about 100 pages of each table.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  It divides each table into runs of `stride` pages and reads one page of each run. Unlike
--         TABLESAMPLE, this cannot miss a long series of similar jobs.
create or replace function estimate_jobs(history boolean default false)
returns table (
  queue text, task text, group_key text, state text, substate text, jobs bigint, large boolean
)
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set jit = off
as $$
#variable_conflict use_column
declare
  clock constant timestamptz := _now();
  letter_queues constant bigint[] := array(select distinct q.dead_letter_queue_id from queue q);
begin
  return query
  -- 1. Choose a stride for each table that yields about 100 pages. Each page number is read in
  -- every partition. The stride therefore uses the total size of the partitions, and the page
  -- numbers end at the last page of the largest.
  with tables as (
    select t.name, max(s.pages) as largest_pages, div(sum(s.pages), 100)::bigint + 1 as stride,
      sum(sum(s.pages)) over () as pages_of_all_tables
    from unnest('{job,dead_job,done_job}'::text[]) t (name)
    -- pg_partition_tree returns no row for a table that is not partitioned.
    left join pg_partition_tree(t.name) p on true,
      lateral (select pg_relation_size(coalesce(p.relid, t.name::regclass))
        / current_setting('block_size')::integer) s (pages)
    where t.name <> 'done_job' or estimate_jobs.history
    group by t.name
  ),
  -- 2. Read one page of each run. Each job on that page stands for `stride` jobs.
  sampled as (
    select x.queue_id, _tracked_task(x.task) as task, x.group_key, x.state, x.substate,
      sum(t.stride)::bigint as jobs, t.name = 'done_job' as is_history
    from tables t,
      -- Small tables need no estimate. The end of the series is then null, so it has no rows.
      generate_series(
        0, case when t.pages_of_all_tables > 1000 then t.largest_pages end, t.stride) run_start,
      -- A hash chooses the page, so that all callers read the same ones. The mask clears its sign.
      lateral (select run_start + (hashint8(run_start) & _max_integer()) % t.stride) p (page),
      -- The rows of a page are numbered from 1, so they lie strictly between these two values.
      -- `offset 0` computes the values once for each page.
      lateral (
        select format('(%s,0)', page)::tid, format('(%s,0)', page + 1)::tid offset 0
      ) bounds (page_start, page_end),
      -- Only the branch for t.name runs. `offset 0` keeps the union out of the join, so that the
      -- branch is a TID range scan of one page.
      lateral (
        select _queue_of(j.lane_id), _task_of(j, _queue_of(j.lane_id) = any (letter_queues)),
          j.group_key, _live_state(j, clock),
          case when _may_have_substate(j, clock) then _substate(j.id, clock) end
        from job j where t.name = 'job' and j.ctid > page_start and j.ctid < page_end
        union all
        select d.queue_id, d.headers -> 'task', d.group_key, 'dead', null
        from dead_job d where t.name = 'dead_job' and d.ctid > page_start and d.ctid < page_end
        union all
        select d.queue_id, d.headers -> 'task', d.group_key, replace(outcome, 'acked', 'done'), null
        from done_job d
        where t.name = 'done_job' and d.ctid > page_start and d.ctid < page_end
          and d.keep_until > clock
        offset 0
      ) x (queue_id, task, group_key, state, substate)
    group by 1, 2, 3, 4, 5, 7
  ),
  -- 3. Add the size of each queue. Its history has a separate size.
  sized as (
    select s.*, sum(s.jobs) over (partition by s.queue_id, s.is_history) as queue_size
    from sampled s
  )
  select q.name::text, nullif(s.task, ''), s.group_key collate "default",
    -- As in queue_stats, a ready job counts as waiting while its group is paused or at its rate.
    case when s.state = 'ready' and s.group_key is not null and (
      select l.held_until is not null from _group_limits(q, s.group_key, clock) l)
    then 'waiting' else s.state end,
    s.substate, s.jobs,
    -- `large` compares a running total, from the smallest queue up and with history last. Rows that
    -- sort equally share one total, so the limit never divides a queue or its history.
    sum(s.jobs) over (order by s.is_history, s.queue_size, s.queue_id) > 150000
  from sized s
  join queue q on q.id = s.queue_id and q.current;
end
$$;

comment on function estimate_jobs is $comment$
Estimates the numbers of jobs by queue, task, group, state and substate, from a sample.

It reads about 100 pages each of live jobs, dead jobs and history, so it can miss a kind of job that
is below 1% of its table. It returns no rows if the tables that it would read have at most 1,000
pages together.

`large` is false for the smallest queues, up to 150,000 jobs in total, which are cheap enough to
count exactly. A queue's history is ranked separately, after the other jobs of all queues.

Arguments:
  history: Whether to include done and cancelled jobs. Null means false.

Example:
  select count(*) from pgq_sql.estimate_jobs();
  -- 0
$comment$;
