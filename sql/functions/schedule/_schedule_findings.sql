-- _schedule_findings: returns the findings of doctor about schedules.
--
-- Locks:  none.
-- Raises: nothing.
create or replace function _schedule_findings()
returns table (severity text, finding text, subject text, detail text, hint text)
language plpgsql
volatile
set search_path from current
as $$
declare
  clock constant timestamptz := _now();
begin
  return query
  select 'error', 'schedule fails', format('schedule "%s"', s.name),
    coalesce(s.last_error, format('no such queue: queue "%s"', s.queue)),
    'The tick is retried every minute. Fix the cause or call unschedule.'
  from schedule s
  where s.last_error is not null
    or not exists (select from queue q where q.name = s.queue and q.current);

  return query
  select 'error', 'nobody makes the jobs of schedules', format('queue "%s"', s.queue),
    format('due at %s: %s', min(s.due_at), string_agg(s.name, ', ' order by s.name)),
    'Run a Python worker with sweeps on, claim from the queue under READ COMMITTED, or call '
    'sweep() every minute.'
  from schedule s
  where s.due_at < clock - interval '2 minutes'
  group by s.queue;
end
$$;
