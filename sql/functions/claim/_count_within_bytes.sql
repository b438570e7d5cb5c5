-- _count_within_bytes: returns how many of a queue's next n jobs it takes to exceed
-- max_bytes, or n. A queue with groups returns n, because _trim_to_bytes limits it.
--
-- Notes:  This is an estimate, because concurrent claims can change which jobs come next. Releasing
--         the excess after a claim would be exact, but would reorder the queue.
create or replace function _count_within_bytes(queue_id bigint, n integer, max_bytes bigint)
returns integer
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
begin
  -- The first job is claimed whatever its size.
  if n = 1 then
    return n;
  end if;
  return coalesce((
    select x.jobs
    from (
      select row_number() over w as jobs, sum(ready.bytes) over w as bytes
      from _lane_heads(queue_id, clock) l
      cross join lateral (
        select j.bytes from _due_in_lane(l.id, l.head, l.head_id, clock) j
        where j.ready and j.turn is null
        limit n
      ) ready
      where not exists (
        select from lane g
        where g.id between _first_lane(queue_id) and _last_lane(queue_id) and g.ordered)
      window w as (rows unbounded preceding)
      limit n
    ) x
    where x.bytes > max_bytes
    limit 1)::integer, n);
end
$$;
