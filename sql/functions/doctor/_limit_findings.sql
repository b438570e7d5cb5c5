-- _limit_findings: returns doctor's findings about named limits that are unused or paused without
-- end, and jobs that cost more than a whole limit.
create or replace function _limit_findings()
returns table (severity text, finding text, subject text, detail text, hint text)
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
declare
  clock constant timestamptz := _now();
begin
  return query
  select 'info', 'unused limit', format('limit "%s"', l.name),
    format('no queue uses the limit of %s per %s, so it holds no job', l.amount, l.per),
    'Name it in the option limits of its queues, or drop it with drop_limit.'
  from list_limits() l
  where l.queues = '{}';

  return query
  select 'info', 'paused limit', format('limit "%s"', l.name),
    format('the limit of %s per %s is paused without end, and holds queue "%s"%s',
      l.amount, l.per, l.queues[1],
      ' and ' || nullif(cardinality(l.queues) - 1, 0) || ' more'),
    format('If the reason for the pause has ended, run: select %I.pause_limit(%L, ''0'');',
      current_schema(), l.name)
  from list_limits() l
  where l.paused and l.paused_until is null and l.queues <> '{}';

  return query
  select 'warning', 'oversized job', format('queue "%s"', q.name),
    format('job %s costs %s, but limit "%s" is %s per %s', o.id, o.cost, o.name, o.amount, o.per),
    'Such a job runs alone in an empty window, and exceeds the limit. Split its work, correct its '
      'cost, or raise the limit with set_limit.'
  from queue q
  cross join lateral _queue_limits(q.id) u (names)
  cross join lateral (
    select j.id, _job_cost(j.headers -> 'cost', n.name) as cost, n.name, n.amount, n.per
    from (select * from named_limit x where x.name = any (u.names) offset 0) n
    cross join lateral _queue_lanes(q.id, clock) l
    cross join lateral _first_jobs(l.id, l.tail, 'infinity', _lane_sample_size()) j
    where _job_cost(j.headers -> 'cost', n.name) > n.amount
    limit 1
  ) o
  where q.current
  order by q.name;
end
$$;
