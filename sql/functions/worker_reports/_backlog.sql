-- _backlog: counts a queue's ready jobs, up to `bound` per lane, and returns the age of the oldest.
--
-- Notes:  The figures are those of queue_stats, without the cost of its other counts. It skips at
--         most 1,000 jobs of paused or exhausted groups in each lane.
create or replace function _backlog(
  queue_id bigint,
  bound integer,
  clock timestamptz,
  out backlog bigint,
  out oldest_ready interval
)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  if (select * from _has_group_limits(queue_id)) then
    select coalesce(sum(least(r.ready, bound)), 0)::bigint, clock - min(r.oldest)
    into backlog, oldest_ready
    from queue q
    cross join (
      select distinct i.id from lane i
      where i.id between _first_lane(queue_id) and _last_lane(queue_id)
    ) l
    cross join lateral _ready_in_lane(q, l.id, bound + 1000::bigint, clock) r
    where q.id = queue_id and q.current;
    return;
  end if;
  select count(*), clock - min(r.since) into backlog, oldest_ready
  from _ready_jobs(queue_id, bound, clock) r;
end
$$;
