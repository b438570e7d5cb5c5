-- _expire_in_queue: dead-letters up to n expired jobs for one queue and returns their number.
--
-- Locks:  the job rows (SKIP LOCKED), oldest first; as _dead_letter_expired.
-- Raises: nothing.
-- Notes:  All queues share the index job_expires, so the function reads only its latest entries:
--         100, or 10 * n with `whole`. If there are more, it also searches the queue's own lanes.
--         A claim searches between tail and head, where _advance_heads leaves expired jobs. It
--         also does so once a minute, for jobs that had expired before they were committed.
--         A claim also expires the jobs that become its queue's dead letters (_expires_for). With
--         the rest of its budget, it expires the other entries that it has read, because their
--         queues may have no consumer. Those do not make the next claim continue at once.
--         `whole` searches all of each lane, and ignores _expiry_checked_at.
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
  select coalesce(array_agg(x.id) filter (where x.own), '{}'),
    array_agg(x.id) filter (where not x.own and not whole), count(*) > entries
  into ids, others, crowded
  from (
    select j.id, case when whole then _queue_of(j.lane_id) = queue_id
      else _expires_for(queue_id, j.lane_id) end as own
    from job j
    where j.expires_at between checked_at - interval '3 seconds' and clock
    order by j.expires_at desc
    limit entries + 1
  ) x;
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
  if others is not null and (_budget_left('expiry')).n > 0 then
    expired_others := _dead_letter_expired(array(
      select j.id from job j
      where j.id = any (others) and (j.expires_at <= clock) is true
      order by j.expires_at, j.id
      limit n - expired
      for update skip locked));
  end if;
  if (_budget_left('expiry')).n > 0 and not (crowded and expired_others > 0) then
    perform _record_expiry_check(queue_id, clock);
  end if;
  return expired + expired_others;
end
$$;
