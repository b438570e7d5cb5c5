-- estimate_jobs: estimates the numbers of jobs from about 100 pages of each table.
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
  -- 1. Choose the pages.
  with pages as (
    select t.name, p.*
    from unnest('{job,dead_job,done_job}'::text[]) t (name), _sample_pages(t.name::regclass) p
    where t.name <> 'done_job' or estimate_jobs.history
  ),
  tables as (select distinct p.name, p.table_pages from pages p),
  -- 2. Read them. Each job on a page stands for `stride` jobs.
  sampled as (
    select x.queue_id, _tracked_task(x.task) as task, x.group_key, x.state, x.substate,
      sum(t.stride)::bigint as jobs, t.name = 'done_job' as is_history
    from pages t,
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
    -- Small tables need no estimate.
    where (select sum(s.table_pages) from tables s) > 1000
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

It can miss a kind of job that is below 1% of the live jobs, the dead jobs or history. It returns no
rows if the tables that it would read have at most 1,000 pages together.

`large` is false for the smallest queues, up to 150,000 jobs in total, which are cheap enough to
count exactly. A queue's history is ranked separately, after the other jobs of all queues.

Arguments:
  history: Whether to include done and cancelled jobs. Null means false.

Example:
  select count(*) from pgq_sql.estimate_jobs();
  -- 0
$comment$;
