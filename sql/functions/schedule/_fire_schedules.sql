-- _fire_schedules: makes the jobs of schedules whose tick has come: those of a queue, or all.
--
-- Locks:  their rows, skipping those that others hold: somebody is just making these jobs.
-- Raises: nothing: what goes wrong with a schedule is written into its row, and it is tried again a
--         minute later. Claims call this.
-- Notes:  Ticks of the next 50 ms count as well: for so long a claim may not look again
--         (_maintain_queue). Only under READ COMMITTED, where a row that another has moved on meanwhile
--         is seen as it is now.
--         In a queue with a policy a job may have to wait for a producer that is open. Claims wait
--         for nobody: then the tick is left to the next look.
create or replace function _fire_schedules(n integer, queue_id bigint default null)
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
set lock_timeout = '20 ms'
as $$
declare
  until constant timestamptz := _now() + interval '50 ms';
  due schedule;
  made bigint := 0::bigint;
  detail text;
begin
  for due in
    select s.*
    from schedule s
    where s.due_at <= until
      and s.queue = any (array(
        select q.name from queue q where q.id = _fire_schedules.queue_id and q.current
        union all
        select distinct a.queue from schedule a where _fire_schedules.queue_id is null))
    order by s.due_at
    limit n
    for update of s skip locked
  loop
    exit when made >= n;
    begin
      made := made + _fire_schedule(due, until, n - made::integer);
    exception
    when lock_not_available then
      null;
    when others then
      get stacked diagnostics detail = pg_exception_detail;
      update schedule s
      set due_at = until + interval '1 minute',
        last_error = left(concat_ws(': ', sqlerrm, nullif(detail, '')), 8192)
      where s.name = due.name;
    end;
  end loop;
  return made;
end
$$;

comment on function _fire_schedules is
  'Makes at most n jobs of schedules that are due, of one queue or of all; answers how many. '
  'Private.';
