-- _fire_due_schedules: enqueues up to n jobs for due schedules. A null queue_id means all queues.
-- unfinished is true if it stopped at n or at the call's budget, unless every tick was blocked.
--
-- Locks:  rows of schedule, skipping those that another transaction is firing.
-- Raises: nothing, because claims call this. An error is stored in the schedule's row, and the tick
--         is retried a minute later.
-- Notes:  Includes the ticks of the next 50 ms, because claims may not run maintenance again
--         for that long. Requires READ COMMITTED, to see a row that another transaction advanced.
--         An enqueue may block on the dedup key of an uncommitted producer. Claims must not block,
--         so lock_timeout leaves that tick to the next call.
create or replace function _fire_due_schedules(
  n integer,
  queue_id bigint default null,
  out enqueued bigint,
  out unfinished boolean
)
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
  tried integer := 0;
  blocked integer := 0;
  allowed constant record := _budget_left('schedules');
  spent bigint := 0::bigint;
  size bigint;
  fired bigint;
  detail text;
begin
  n := least(n, allowed.n);
  enqueued := 0::bigint;
  for due in
    select * from (
      select s.*
      from schedule s
      where s.due_at <= until
        and s.queue = (
          select q.name from queue q where q.id = _fire_due_schedules.queue_id and q.current)
      order by s.due_at
      limit n
      for update of s skip locked
    ) one_queue
    union all
    select * from (
      select s.*
      from schedule s
      where s.due_at <= until
        and _fire_due_schedules.queue_id is null
      order by s.due_at
      limit n
      for update of s skip locked
    ) all_queues
  loop
    exit when enqueued >= n or spent >= allowed.bytes;
    tried := tried + 1;
    size := _json_bytes(due.payload)::bigint + coalesce(_json_bytes(due.headers), 0);
    begin
      fired := _fire_schedule(
        due, until, least(n - enqueued, (allowed.bytes - spent) / size + 1)::integer);
      enqueued := enqueued + fired;
      spent := spent + fired * size;
    exception
    when lock_not_available then
      blocked := blocked + 1;
    when others then
      get stacked diagnostics detail = pg_exception_detail;
      update schedule s
      set due_at = until + interval '1 minute',
        last_error = left(concat_ws(': ', sqlerrm, nullif(detail, '')), 8192)
      where s.name = due.name;
    end;
  end loop;
  perform _spend_budget('schedules', greatest(tried, enqueued), spent);
  unfinished := n = 0
    or (greatest(tried, enqueued) >= n or spent >= allowed.bytes) and blocked < tried;
end
$$;
