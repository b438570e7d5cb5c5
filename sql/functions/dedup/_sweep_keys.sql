-- _sweep_keys: visits up to n dedup keys whose sweep_at has passed, and returns the count. It
-- deletes each key, unless its job is still live.
--
-- Locks:  the rows, skipping those that a producer is reusing.
-- Notes:  A producer can commit a key whose sweep_at the watermark has already passed. Sweeps miss
--         that key, but _release_keys deletes it when its job ends.
create or replace function _sweep_keys(queue_id bigint, n integer, whole boolean)
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  watermark_id constant bigint := _key_cursor_id(queue_id);
  start timestamptz;
  first_remaining timestamptz;
  due tid[];
begin
  -- 1. Lock the due keys. Starting at a watermark avoids the dead index entries that an old
  -- snapshot retains. `whole` ignores the watermark, in case the clock was set back.
  select k.head into start from _watermark(watermark_id) k;
  if whole or start is null or start > clock then
    start := '-infinity';
  end if;
  due := array(
    select x.ctid from dedup x
    where x.queue_id = _sweep_keys.queue_id and x.sweep_at between start and clock
    order by x.sweep_at
    limit n
    for update skip locked
  );
  if cardinality(due) > 0 then
    -- 2. Delete them, except those whose job is live. The update gives such a row a new ctid, so
    -- the delete does not find it. `offset 0` keeps the lookup of each job by id.
    update dedup d
    set sweep_at = null
    where d.ctid = any (due)
      and exists (select from job j where j.id = d.job_id offset 0);
    delete from dedup d where d.ctid = any (due);

    -- 3. Advance the watermark, but not past a due key that was locked or beyond the limit.
    select x.sweep_at into first_remaining
    from dedup x
    where x.queue_id = _sweep_keys.queue_id and x.sweep_at between start and clock
    order by x.sweep_at
    limit 1;
    insert into mark (lane_id, head, head_id, tail, tail_id, made_at, sweep_at, busy)
    values (
      watermark_id, coalesce(first_remaining, clock), 0, coalesce(first_remaining, clock), 0,
      clock, clock, false);
    -- Watermarks are appended instead of updated, so the old ones must be deleted.
    delete from mark k
    where k.ctid = any (array(
      select m.ctid
      from mark m
      where m.lane_id = watermark_id and m.made_at < clock - interval '10 seconds'
      order by m.seq
      limit 1000
      for update skip locked
    ));
  end if;
  return cardinality(due)::bigint;
end
$$;
