-- queue_stats: returns the statistics of a queue at a bounded cost.
--
-- Raises: JQ001 no such queue; 22023 for nulls and bound < 1.
-- Notes:  The function is stable, so all figures come from one snapshot.
create or replace function queue_stats(queue text, bound integer default 10000)
returns queue_state
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  target constant queue := _find_queue(queue_stats.queue);
  clock constant timestamptz := _now();
  has_group_limits constant boolean := (select * from _has_group_limits(target.id));
  lane bigint;
  tail timestamptz;
  counts record;
  due record;
  postponed bigint := 0::bigint;
  oldest timestamptz;
  stats queue_state;
begin
  perform _check_bound(bound);
  stats.queue := target.name;
  stats.paused := target.paused;
  stats.ready := 0;
  stats.scheduled := 0;
  stats.waiting := 0;
  stats.suspended := 0;
  stats.running := 0;
  stats.exact := true;

  -- Count the live jobs in three ranges of run_at in each lane.
  for lane, tail in select l.id, l.tail from _queue_lanes(target.id, clock) l loop
    -- 1. Due jobs are running or ready. Running jobs lie between the tail watermark and the ready
    -- jobs, so the first `bound` rows include them all unless more than that are running.
    select count(*) as total, count(x.since) filter (where x.free) as ready,
      min(x.since) filter (where x.free) as oldest
    into counts
    from (
      select coalesce(j.lease_until, j.run_at) as since,
        j.lease_until is null or j.lease_until <= clock as free
      from _first_jobs(lane, tail, clock, bound) j
    ) x;
    stats.running := stats.running + counts.total - counts.ready;
    -- The due jobs of a held group count as waiting. Finding them takes a second scan.
    if has_group_limits then
      due := _ready_in_lane(target, lane, counts.ready, clock);
      stats.ready := stats.ready + due.ready;
      stats.waiting := stats.waiting + due.held;
      oldest := least(oldest, due.oldest);
    else
      stats.ready := stats.ready + counts.ready;
      oldest := least(oldest, counts.oldest);
    end if;
    stats.exact := stats.exact and counts.total < bound;

    -- 2. Future jobs are scheduled, except that those which _hold_group postponed are waiting.
    select count(*) as total into counts
    from (
      select from job j
      where j.lane_id = lane and j.lane_id > 0 and j.run_at > clock and j.run_at < 'infinity'
      limit bound
    ) x;
    if has_group_limits then
      select count(*) into postponed
      -- The bounds are inclusive, so a date in the last valid year excludes infinity.
      from _first_jobs(lane, clock + interval '1 microsecond', '294276-01-01Z', bound) x
      where x.group_key is not null
        and (select * from _is_postponed(target.id, x.group_key, x.run_at, x.id));
    end if;
    stats.scheduled := stats.scheduled + counts.total - postponed;
    stats.waiting := stats.waiting + postponed;
    stats.exact := stats.exact and counts.total < bound;

    -- 3. Jobs at infinity are waiting if they are parked, and otherwise suspended.
    select count(*) as total, count(*) filter (where _is_parked(x.turn)) as waiting into counts
    from _first_jobs(lane, 'infinity', 'infinity', bound) x;
    stats.waiting := stats.waiting + counts.waiting;
    stats.suspended := stats.suspended + counts.total - counts.waiting;
    stats.exact := stats.exact and counts.total < bound;
  end loop;

  -- Count the dead jobs, latest first, so that the bound omits old ones. As in the view dead_jobs,
  -- they include the jobs of dropped queues that had the same name.
  select count(*), count(*) filter (where x.dead_at > clock - interval '1 minute')
  into stats.dead, stats.dead_last_minute
  from (
    select d.dead_at
    from unnest(_queue_ids(target.name)) q (id)
    cross join lateral (
      select r.dead_at from dead_job r where r.queue_id = q.id order by r.dead_at desc limit bound
    ) d
    limit bound
  ) x;
  -- A queue without keep_done has no complete history, so done_last_minute stays null.
  if target.keep_done is not null then
    select count(*) into stats.done_last_minute
    from (
      select from done_job d
      where d.queue_id = target.id and d.done_at > clock - interval '1 minute'
      limit bound
    ) x;
  end if;
  stats.exact := stats.exact and stats.dead < bound and coalesce(stats.done_last_minute, 0) < bound;
  stats.oldest_ready := clock - oldest;
  return stats;
end
$$;

comment on function queue_stats is $comment$
Returns the statistics of a queue as one row of `queue_state`.

Jobs that wait for the end of a group's pause or for its rate count as waiting, although the view
`jobs` and filters can show them as ready or scheduled. The jobs of a paused queue count as ready.
Use `count_dead_letters` for the jobs that went to a dead-letter queue.

Arguments:
  queue: The name of the queue.
  bound: How many rows each count may read per priority, at least 1. A count that reaches this limit
    is a lower bound, and `exact` is then false.

Errors: JQ001, 22023.

Example:
  select ready, running, dead, exact from pgq_sql.queue_stats('emails');
  -- 1 | 1 | 1 | t
$comment$;
