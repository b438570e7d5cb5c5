-- _group_may_start: returns whether a claim could lease a job of a group now.
--
-- Locks:  as _evaluate_next_in_groups. It tries the group lock and one job row, and releases both.
-- Notes:  The result is an estimate; _next_in_groups decides under the group lock. The first test
--         is a cheap one for the usual reasons. The row is tested under the group lock, because
--         another claim would take the group for blocked. Only the first job counts, even in a
--         tenant, because the claim may select no other.
create or replace function _group_may_start(
  target queue,
  key text,
  tail timestamptz,
  write_limit bigint
)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock timestamptz := _now();
  can_start boolean := false;
begin
  if target.group_limit < unlimited() and exists (
      select from _holders_in_group(target.id, key, tail) h
      where h.lease_until is not null or h.run_at > clock and target.group_limit = 1
      offset target.group_limit - 1)
    or exists (
      select from dead_job d
      where d.queue_id = target.id and d.group_key = key and d.blocks
      offset 0)
  then
    return false;
  end if;
  perform _evaluate_next_in_groups(target, array[key], write_limit);
  begin
    if pg_try_advisory_xact_lock(_group_lock_key(target.id, key)) then
      clock := _now();
      can_start := '{}' <> _try_lock_ready(
        (_next_in_groups(target, array[key], '{10}', tail, clock, null))[1:1], 1, clock);
    end if;
    -- Only a rollback releases the locks.
    raise exception 'the test of the group has ended' using errcode = 'JQ004';
  exception when sqlstate 'JQ004' then
    return can_start;
  end;
end
$$;
