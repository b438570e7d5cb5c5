-- _advance_tail: appends the watermark that ends a lane sweep, and prunes old watermarks.
--
-- Locks:  watermark rows older than 10 seconds (SKIP LOCKED); as _record_passed_producers.
-- Notes:  last is the watermark that the sweep used, and clock its start time.
create or replace function _advance_tail(
  lane_id bigint,
  last mark,
  horizon timestamptz,
  clock timestamptz,
  unfinished boolean
)
returns void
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
  oldest timestamptz;
  oldest_id bigint;
begin
  -- The tail advances to the oldest live job, but not past the head.
  select j.run_at, j.id into oldest, oldest_id
  from job j
  where j.lane_id = _advance_tail.lane_id
    and j.lane_id > 0
    and (j.run_at, j.id) >= (last.tail, last.tail_id)
    and (j.run_at, j.id) < (last.head, last.head_id)
  order by j.run_at, j.id
  limit 1;
  if not found then
    oldest := last.head;
    oldest_id := last.head_id;
  end if;
  insert into mark (lane_id, head, head_id, tail, tail_id, made_at, sweep_at, busy)
  values (
    -- An open producer can still commit jobs from the horizon on.
    lane_id, last.head, last.head_id, least(oldest, horizon),
    case when oldest <= horizon then oldest_id else 0 end, clock,
    -- Sweeps become slow while a producer stays open, or while a long job runs under a held
    -- snapshot. The pause limits them to about a twentieth of the time.
    case when unfinished then '-infinity'
      else _now() + greatest(interval '1 second', 20 * (_now() - clock)) end,
    coalesce(last.busy, false)
  );
  -- After a long idle time, the head can have passed this producer without testing its bucket.
  if horizon < last.head then
    perform _record_passed_producers(_advance_tail.lane_id, horizon, horizon);
  end if;
  delete from mark k
  where k.ctid = any (array(
    select m.ctid
    from mark m
    where m.lane_id = _advance_tail.lane_id
      and m.made_at < clock - interval '10 seconds'
    order by m.seq
    limit 1000
    for update skip locked
  ));
end
$$;
