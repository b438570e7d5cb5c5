-- _fire_schedules: enqueues up to n jobs for due schedules, and returns the count. A null queue_id
-- means all queues.
--
-- Locks:  rows of schedule, skipping those that another transaction is firing.
-- Raises: nothing, because claims call this. An error is stored in the schedule's row, and the tick
--         is retried a minute later.
-- Notes:  Includes the ticks of the next 50 ms, because claims may not run _maintain_queue again
--         for that long. Requires READ COMMITTED, to see a row that another transaction advanced.
--         An enqueue may block on the dedup key of an uncommitted producer. Claims must not block,
--         so lock_timeout leaves that tick to the next call.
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
  enqueued bigint := 0::bigint;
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
    exit when enqueued >= n;
    begin
      enqueued := enqueued + _fire_schedule(due, until, n - enqueued::integer);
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
  return enqueued;
end
$$;
