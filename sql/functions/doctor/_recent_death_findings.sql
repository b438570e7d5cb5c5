-- _recent_death_findings: returns doctor's findings about queues whose jobs are dying now.
--
-- Notes:  death_count has a few rows for each queue, and includes the dead letters that a consumer
--         has already taken.
create or replace function _recent_death_findings()
returns table (severity text, finding text, subject text, detail text, hint text)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
begin
  return query
  select 'warning', 'jobs are dying', format('queue "%s"', q.name),
    format('the latest job died %s ago', date_trunc('second', clock - d.last_at)),
    format('Fix the cause, then redrive the jobs. To count them by error, run: '
      'select * from %I.count_dead_by_error(%L);', current_schema(), q.name)
  from (
    select c.queue, max(c.last_at) as last_at from death_count c
    where c.last_at between clock - interval '10 minutes' and clock
    group by c.queue
  ) d
  cross join lateral (select v.name from queue v where v.name = d.queue and v.current offset 0) q
  order by q.name;
end
$$;
