-- _held_groups: returns the groups of a queue whose jobs have waited for 15 minutes while failing
-- jobs held all their slots. job_id is the one that began to fail last.
--
-- Notes:  It examines up to 10 slots of each group that _parked_groups finds.
create or replace function _held_groups(target queue, clock timestamptz)
returns table (key text, job_id bigint, duration interval)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  latest_start constant timestamptz := clock - interval '15 minutes';
begin
  -- Most queues have no group, which one probe shows.
  if _is_paused(target.id, target.paused) or not exists (
    select from job j
    where _queue_of(j.lane_id) = target.id and j.group_key is not null
      and j.turn = _turn_holds_slot())
  then
    return;
  end if;
  return query
  select g.key collate "default", holder.id, clock - greatest(g.since, holder.failing_since)
  from (select * from _parked_groups(target, 1000, clock) p where p.since < latest_start offset 0) g
  cross join lateral (
    select s.id,
      case when s.last_error is null then null
        -- A running job may have recovered from one or two failures, and simply take long.
        when s.lease_until > clock and s.runs > _failure_threshold()
          or (s.lease_until > clock) is not true and _substate(s.id, clock) = 'retrying'
        then (
          select min(f.failed_at)
          from _latest_failures(s.id, s.runs - (s.lease_until is not null)::integer) f)
      end as failing_since
    from (
      select j.id, j.run_at, j.last_error, j.lease_until,
        _failed_runs(j.id, j.attempt, j.last_error) as runs
      from job j
      where j.id = any (array(
        select h.id from _holders_in_group(target.id, g.key collate "C", '-infinity') h limit 10))
    ) s
    -- A job that is not failing comes first, because the group advances in its slot.
    order by 2 desc nulls first, s.run_at
    limit 1
  ) holder
  where holder.failing_since < latest_start;
end
$$;
