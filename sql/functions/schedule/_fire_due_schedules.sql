-- _fire_due_schedules: enqueues up to n jobs for due schedules. A null queue_id means all queues.
-- unfinished is true if it stopped at n or at the call's budget, unless every schedule that it
-- tried timed out on a lock.
--
-- Locks:  rows of schedule, skipping those that another transaction is firing.
-- Raises: nothing, because claims call this. A lock timeout leaves the tick to the next call. Any
--         other error is stored in the schedule's row, and the tick is retried a minute later.
-- Notes:  Requires READ COMMITTED, to see a row that another transaction advanced.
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
  -- Include the ticks of the next 50 ms, because claims may not run maintenance again for that
  -- long.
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
  -- Only one branch returns rows. They are separate so that the generic plan of the first can look
  -- up the queue in the index.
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
      -- A schedule can have several due ticks. Allow those that fit into the remaining bytes and
      -- one more, so that a payload larger than the budget is still enqueued.
      fired := _fire_schedule(
        due, until, least(n - enqueued, (allowed.bytes - spent) / size + 1)::integer);
      enqueued := enqueued + fired;
      spent := spent + fired * size;
    exception
    when lock_not_available then
      -- An enqueue can wait for the dedup key of an uncommitted producer. Claims must not block, so
      -- lock_timeout ends the wait and leaves the tick to the next call.
      blocked := blocked + 1;
    when others then
      get stacked diagnostics detail = pg_exception_detail;
      update schedule s
      set due_at = until + interval '1 minute',
        last_error = left(concat_ws(': ', sqlerrm, nullif(detail, '')), 8192)
      where s.name = due.name;
    end;
  end loop;
  -- A schedule that enqueued nothing has still cost work.
  perform _spend_budget('schedules', greatest(tried, enqueued), spent);
  -- If n is 0, no schedule was examined. If all were blocked, a call at once would be blocked too.
  unfinished := n = 0
    or (greatest(tried, enqueued) >= n or spent >= allowed.bytes) and blocked < tried;
end
$$;
