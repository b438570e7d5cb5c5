-- estimate_jobs: estimates the numbers of jobs from about 100 pages of each table.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  It reads one page of every `step`. Unlike TABLESAMPLE, this cannot miss a long run of
--         similar jobs. A hash chooses the page, so that all callers read the same ones.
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
  with sizes as (
    select t.name, max(s.pages) as pages, div(sum(s.pages), 100)::bigint + 1 as step,
      sum(sum(s.pages)) over () as total
    from unnest('{job,dead_job,done_job}'::text[]) t (name)
    left join pg_partition_tree(t.name) p on true,
      lateral (select pg_relation_size(coalesce(p.relid, t.name::regclass))
        / current_setting('block_size')::integer) s (pages)
    where t.name <> 'done_job' or estimate_jobs.history
    group by t.name
  ), sampled as (
    select x.queue_id, _tracked_task(x.task) as task, x.group_key, x.state, x.substate,
      sum(s.step)::bigint as jobs, s.name = 'done_job' as history
    from sizes s, generate_series(0, case when s.total > 1000 then s.pages end, s.step) g,
      -- The mask clears the sign of the hash.
      lateral (select g + (hashint8(g) & _max_integer()) % s.step) p (page),
      lateral (
        select format('(%s,0)', page)::tid, format('(%s,0)', page + 1)::tid offset 0) r (low, high),
      lateral (
        select _queue_of(j.lane_id), _task_of(j, _queue_of(j.lane_id) = any (letter_queues)),
          j.group_key, _live_state(j, clock),
          case when _may_have_substate(j, clock) then _substate(j.id, clock) end
        from job j where s.name = 'job' and j.ctid > low and j.ctid < high
        union all
        select d.queue_id, d.headers -> 'task', d.group_key, 'dead', null
        from dead_job d where s.name = 'dead_job' and d.ctid > low and d.ctid < high
        union all
        select d.queue_id, d.headers -> 'task', d.group_key, replace(outcome, 'acked', 'done'), null
        from done_job d
        where s.name = 'done_job' and d.ctid > low and d.ctid < high and d.keep_until > clock
        offset 0
      ) x (queue_id, task, group_key, state, substate)
    group by 1, 2, 3, 4, 5, 7
  ), parts as (
    select s.*, sum(s.jobs) over (partition by s.queue_id, s.history) as size from sampled s
  )
  select q.name::text, nullif(p.task, ''), p.group_key collate "default",
    case when p.state = 'ready' and p.group_key is not null and (
      select l.held_until is not null from _group_limits(q, p.group_key, clock) l)
    then 'waiting' else p.state end,
    p.substate, p.jobs, sum(p.jobs) over (order by p.history, p.size, p.queue_id) > 150000
  from parts p
  join queue q on q.id = p.queue_id and q.current;
end
$$;

comment on function estimate_jobs is $comment$
Estimates the numbers of jobs by queue, task, group, state and substate, from a sample.

It reads about 100 pages each of live jobs, dead jobs and history, so it can miss a kind of job that
is below 1% of its table. It returns no rows if these tables have at most 1,000 pages together.

`large` is false for the smallest queues, up to 150,000 jobs in total, which are cheap enough to
count exactly. A queue's history is ranked separately, after the other jobs of all queues.

Arguments:
  history: Whether to include done and cancelled jobs. Null means false.

Example:
  select count(*) from pgq_sql.estimate_jobs();
  -- 0
$comment$;
