-- _add_to_series: adds figures to a queue's time series. Their keys are columns of queue_minute.
--
-- Locks:  one row of the minute, and expired rows (both SKIP LOCKED).
-- Raises: nothing under READ COMMITTED.
-- Notes:  Each new row deletes up to 1,000 expired ones, which bounds the table.
create or replace function _add_to_series(queue_id bigint, clock timestamptz, figures jsonb)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  this_minute constant timestamptz := date_bin('1 minute', clock, 'epoch');
  target tid;
begin
  select m.ctid into target
  from queue_minute m
  where m.minute = this_minute and m.queue_id = _add_to_series.queue_id
  limit 1
  for update skip locked;
  if not found then
    delete from queue_minute m
    where m.ctid = any (array(
      select o.ctid from queue_minute o
      where o.minute < this_minute - interval '25 hours'
      order by o.minute desc
      limit 1000
      for update skip locked));
    insert into queue_minute (minute, queue_id) values (this_minute, _add_to_series.queue_id)
    returning ctid into target;
  end if;
  update queue_minute m
  set completed = m.completed + coalesce(figures['completed']::bigint, 0),
    retried = m.retried + coalesce(figures['retried']::bigint, 0),
    completed_at = case when figures['completed']::bigint > 0
      then greatest(m.completed_at, clock) else m.completed_at end,
    retried_since = case when figures['completed']::bigint > 0 then 0
      else m.retried_since + coalesce(figures['retried']::bigint, 0) end,
    dead = m.dead + coalesce(figures['dead']::bigint, 0),
    waits = m.waits + coalesce(figures['waits']::bigint, 0),
    wait_seconds = m.wait_seconds + coalesce(round(figures['wait_seconds']::numeric, 9), 0),
    runs = m.runs + coalesce(figures['runs']::bigint, 0),
    run_seconds = m.run_seconds + coalesce(round(figures['run_seconds']::numeric, 9), 0),
    max_wait_seconds = greatest(m.max_wait_seconds, round(figures['max_wait_seconds']::numeric, 6)),
    max_run_seconds = greatest(m.max_run_seconds, round(figures['max_run_seconds']::numeric, 6)),
    backlog = greatest(m.backlog, figures['backlog']::bigint),
    oldest_ready = greatest(m.oldest_ready, (figures ->> 'oldest_ready')::interval)
  where m.ctid = target;
end
$$;
