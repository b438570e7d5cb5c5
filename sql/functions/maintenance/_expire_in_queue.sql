-- _expire_in_queue: dead-letters up to n expired jobs for one queue and returns their number.
--
-- Locks:  the job rows (SKIP LOCKED), oldest first; as _dead_letter_expired.
-- Notes:  `whole` is true for sweep_queue, which expires only the queue's own jobs and can search
--         all of each lane. A claim also expires jobs of other queues.
create or replace function _expire_in_queue(queue_id bigint, n integer, whole boolean)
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
  checked_at constant timestamptz :=
    case when whole then '-infinity' else _expiry_checked_at(queue_id, clock) end;
  entries constant bigint := case when whole then greatest(10::bigint * n, 100) else 100 end;
  ids bigint[];
  others bigint[];
  expired_others bigint := 0::bigint;
  crowded boolean;
  expired bigint := 0::bigint;
begin
  -- All queues share the index job_expires, so the search reads only its latest entries.
  select coalesce(array_agg(x.id) filter (where x.own), '{}'),
    array_agg(x.id) filter (where not x.own and not whole), count(*) > entries
  into ids, others, crowded
  from (
    -- A claim also prefers the jobs that become dead letters in its queue.
    select j.id, _queue_of(j.lane_id) = queue_id or not whole and (queue_id = (
      select q.dead_letter_queue_id from queue q where q.id = _queue_of(j.lane_id) and q.current
    )) is true as own
    from job j
    where j.expires_at between checked_at - _expiry_overlap() and clock
    order by j.expires_at desc
    limit entries + 1
  ) x;
  -- If the index has more entries, the queue's lanes are searched too. A claim also does so once a
  -- minute, for jobs that had expired before they were committed.
  if cardinality(ids) < n and (crowded or isfinite(checked_at)
    and date_bin('1 minute', clock, 'epoch') > checked_at)
  then
    -- IS TRUE keeps the planner from using job_expires.
    ids := ids || array(
      select e.id
      from (
        select distinct i.id from lane i
        where i.id between _first_lane(queue_id) and _last_lane(queue_id)
      ) l
      -- A claim searches between tail and head, where _advance_heads leaves expired jobs.
      left join _watermark(l.id) m on not whole
      cross join lateral (
        select j.id from job j
        where j.lane_id = l.id
          and j.lane_id > 0
          and (j.run_at, j.id) >= (coalesce(m.tail, '-infinity'), coalesce(m.tail_id, 0))
          and (j.run_at, j.id)
            < (coalesce(m.head, 'infinity'), coalesce(m.head_id, 9223372036854775807))
          and (j.expires_at <= clock) is true
        order by j.run_at, j.id
        limit n
      ) e
      where whole or m.head is not null
      limit n);
  end if;
  if cardinality(ids) > 0 then
    expired := _dead_letter_expired(array(
      select j.id from job j
      where j.id = any (ids) and (j.expires_at <= clock) is true
      order by j.expires_at, j.id
      limit n
      for update skip locked));
  end if;
  if crowded and expired > 0 and not whole then
    -- More may lie beyond the head, so the next claim must continue.
    perform _spend_budget('expiry', n);
    return expired;
  end if;
  -- The rest of the budget goes to the other entries, because their queues may have no consumer.
  if others is not null and (_budget_left('expiry')).n > 0 then
    expired_others := _dead_letter_expired(array(
      select j.id from job j
      where j.id = any (others) and (j.expires_at <= clock) is true
      order by j.expires_at, j.id
      limit n - expired
      for update skip locked));
  end if;
  -- The next search starts from the recorded time, so it stays while this one may have left jobs.
  if (_budget_left('expiry')).n > 0 and not (crowded and expired_others > 0) then
    perform _record_expiry_check(queue_id, clock);
  end if;
  return expired + expired_others;
end
$$;
