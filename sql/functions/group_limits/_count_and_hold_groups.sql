-- _count_and_hold_groups: updates the locked groups after a round of a claim has leased its jobs.
-- `started` has the group of each attempt that began at `clock`.
--
-- Locks:  the previous rows of group_throttle (SKIP LOCKED); as _hold_group and
--         _unpark_group_jobs. The caller holds the group locks.
-- Notes:  1. Count the attempts. Those in the same hundredth of the interval share a bucket, and
--            count until the last of them stops counting. The buckets stay in ascending order if
--            the clock is set back.
--         2. Hold the groups that are paused or exhausted, about 1,000 jobs in all.
--         3. Unpark jobs of the others. After a hold, only one job of a group is in its lane, and
--            the remaining slots must not wait until that job ends.
--         A group whose only slot was just taken needs neither step 2 nor step 3.
--         `limits_moved_jobs` means that step 2 or 3 changed a job, so another round may find more.
--         `backlog_hides_groups` means that a held group has more due jobs than this call parked.
create or replace function _count_and_hold_groups(
  target queue,
  states group_state[],
  started text[],
  clock timestamptz,
  write_limit bigint,
  out limits_moved_jobs boolean,
  out backlog_hides_groups boolean
)
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  held text[];
  others text[];
  free loose_end[];
  key text;
  share integer;
begin
  limits_moved_jobs := false;
  backlog_hides_groups := false;
  -- test point: record group starts
  with state as materialized (
    select l.*, cardinality(array_positions(coalesce(started, '{}'), l.group_key)) as n,
      cardinality(l.starts) as last,
      l.started_at[cardinality(l.starts)] >= date_bin(
        l.rate_interval / 100, clock, timestamptz '2000-01-01 00:00:00+00') as shared
    from unnest(states) l
  ), superseded as (
    delete from group_throttle t
    where t.ctid = any (array(
      select x.ctid from group_throttle x
      where x.ctid = any (array(select s.usage from state s where s.n > 0))
      for update skip locked))
  ), recorded as (
    insert into group_throttle (queue_id, group_key, counted_until, started_at, starts)
    select target.id, s.group_key,
      greatest(clock + s.rate_interval, s.counted_until + interval '1 microsecond'),
      case when s.shared then s.started_at[1:s.last - 1] || greatest(clock, s.started_at[s.last])
        else s.started_at || clock end,
      case when s.shared then s.starts[1:s.last - 1] || (s.starts[s.last] + s.n)
        else s.starts || s.n end
    from state s
    where s.n > 0 and s.rate_limit is not null
  )
  select array_agg(s.group_key) filter (where s.allowance <= s.n),
    array_agg(s.group_key) filter (where (s.allowance <= s.n) is not true)
  into held, others
  from state s
  where s.n = 0 or s.slots > 1;

  if others is not null then
    select array_agg(_slot_item(target.id, g.key)) into free
    from unnest(others) g (key)
    where case when (select * from _has_parked_jobs(target.id, g.key))
      then _free_slots(target, g.key) > 0 end;
  end if;
  foreach key in array coalesce(held, '{}') loop
    if _writes_until(write_limit) > 0 then
      share := greatest(1000 / cardinality(held), 20);
    else
      -- A group that started no job is still in its lane, where the next claim finds it. The others
      -- need a postponed job now.
      continue when limits_moved_jobs and (key = any (started)) is not true;
      share := 1;
    end if;
    if _hold_group(target, key, share) then
      limits_moved_jobs := true;
      backlog_hides_groups := backlog_hides_groups or _has_queued_jobs(target.id, key, clock);
    elsif key = any (started) then
      -- The limits may have been lifted since the claim read them.
      free := free || _slot_item(target.id, key);
    end if;
  end loop;
  if free is not null and _unpark_group_jobs(free) > 0 then
    limits_moved_jobs := true;
  end if;
end
$$;
