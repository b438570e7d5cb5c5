-- _apply_group_limits: updates the locked groups after a round of a claim has leased its jobs.
-- `candidates` has the ids of the jobs that the round tried to lease at `clock`.
--
-- Locks:  as _record_group_starts, _hold_group and _unpark_group_jobs. The caller holds the group
--         locks, so no other claim can have leased a candidate.
-- Raises: nothing.
-- Notes:  1. Count the attempts that started.
--         2. Hold the groups that are paused or exhausted, within a budget of about 1,000 jobs.
--         3. Unpark jobs of the others. After a hold, only one job of a group is in its lane, and
--            the remaining slots must not wait until that job ends.
--         A group whose only slot was just taken needs neither step 2 nor step 3.
--         `changed` means that another round may find more jobs, and `crowded` that a held group
--         has more due jobs than this call could park.
create or replace function _apply_group_limits(
  target queue,
  groups text[],
  candidates bigint[],
  clock timestamptz,
  out changed boolean,
  out crowded boolean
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
  started constant text[] := array(
    select j.group_key from job j
    where j.id = any (candidates) and j.lease_until is not null and j.group_key = any (groups));
  held text[];
  free loose_end[];
  key text;
begin
  changed := false;
  crowded := false;
  -- test point: record group starts
  perform _record_group_starts(target, started, clock) where started <> '{}';
  select array_agg(g.key) filter (where l.held_until is not null),
    array_agg(_slot_item(target.id, g.key)) filter (where case
      when l.held_until is null and (select * from _has_parked_jobs(target.id, g.key))
      then _free_slots(target, g.key) > 0 end)
  into held, free
  from unnest(groups) g (key)
  cross join lateral _group_limits(target, g.key, clock) l
  where g.key <> all (started)
    or coalesce((
      select s.group_limit from group_setting s where s.queue_id = target.id and s.group_key = g.key
    ), target.group_limit) > 1;

  foreach key in array coalesce(held, '{}') loop
    if _hold_group(target, key, greatest(1000 / cardinality(held), 20)) then
      changed := true;
      crowded := crowded or _has_queued_jobs(target.id, key, clock);
    elsif key = any (started) then
      -- The limits may be changing. A later claim holds the unparked job.
      free := free || _slot_item(target.id, key);
    end if;
  end loop;
  if free is not null and _unpark_group_jobs(free) > 0 then
    changed := true;
  end if;
end
$$;
