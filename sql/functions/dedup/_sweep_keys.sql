-- _sweep_keys: removes dedup keys whose window has ended and that nobody has used since, at most n.
--
-- Locks:  the rows, skipping those that a producer is just taking over.
-- Raises: nothing.
-- Notes:  Starts where the last one stopped, and so does not meet what that has removed, however
--         long a snapshot is held: a queue's windows have marks like a lane, under minus its id.
--         Nothing comes up behind a mark: a job that was committed after its window had ended takes
--         the key along when it ends (_release_keys). `whole` starts from the bottom all the same, for
--         a clock that was set back.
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
  place constant bigint := -queue_id;
  start timestamptz;
  rest timestamptz;
  removed bigint;
begin
  select k.head into start from _watermark(place) k;
  if whole or start is null or start > clock then
    start := '-infinity';
  end if;
  delete from dedup d
  where d.ctid = any (array(
    select x.ctid from dedup x
    where x.queue_id = _sweep_keys.queue_id and x.sweep_at between start and clock
    order by x.sweep_at
    limit n
    for update skip locked
  ));
  get diagnostics removed = row_count;
  if removed > 0 then
    select x.sweep_at into rest
    from dedup x
    where x.queue_id = _sweep_keys.queue_id and x.sweep_at between start and clock
    order by x.sweep_at
    limit 1;
    insert into mark (lane_id, head, head_id, tail, tail_id, made_at, sweep_at, busy)
    values (place, coalesce(rest, clock), 0, coalesce(rest, clock), 0, clock, clock, false);
    delete from mark k
    where k.ctid = any (array(
      select m.ctid
      from mark m
      where m.lane_id = place and m.made_at < clock - interval '10 seconds'
      order by m.seq
      limit 1000
      for update skip locked
    ));
  end if;
  return removed;
end
$$;

comment on function _sweep_keys is
  'Removes dedup keys of a queue whose window has ended; answers how many. Private.';
