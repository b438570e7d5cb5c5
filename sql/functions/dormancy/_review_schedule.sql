-- _review_schedule: decides whether a schedule is dormant, after its last declarer has stopped or
-- become silent. With prune, it deletes a dormant schedule.
--
-- Locks:  the row of declared_schedule, if it changes (SKIP LOCKED); as _revive_schedule and
--         _delete_dormant_schedules.
-- Notes:  A restart looks like a removal if another service serves the same queues. The schedule
--         therefore stops at once, but keeps its ticks until restart_until.
create or replace function _review_schedule(
  declared declared_schedule,
  prune boolean,
  clock timestamptz
)
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  declarers record;
begin
  -- Any declarer that has not stopped is live, or else silent after a crash or an outage.
  select count(*) > 0 as any_left, coalesce(bool_or(w.silent_at > clock), false) as any_live
  into declarers
  from (
    select r.silent_at from schedule_report r
    where not r.stopped and r.schedules ? declared.schedule
    union all
    -- A worker that started later would have revived the schedule by declaring it.
    select u.silent_at from _unreported_declarers(declared) u
    where u.first_seen_at <= coalesce(declared.dormant_since, 'infinity')
  ) w;

  if declarers.any_live then
    perform
    from declared_schedule d
    join schedule s on s.name = d.schedule
    where d.schedule = declared.schedule and d.dormant_since is not null
    for update skip locked;
    -- In the select list above, the call would precede the locks, and could wait for them.
    if found then
      perform _revive_schedule(declared.schedule);
    end if;
    return;
  end if;

  if declared.dormant_since is null and (_has_successor(declared, clock) or not exists (
    select from unnest(declared.queues) q
    where not exists (
      -- A worker without regular reports may have crashed long ago.
      select from schedule_report r
      where r.silent_at > clock and isfinite(r.silent_at) and _serves_queue(r.queues, q))))
  then
    update declared_schedule d
    set dormant_since = clock,
      restart_until = clock + _restart_period(declared, declarers.any_left, clock)
    where d.schedule = (
      -- A worker may have declared the schedule since the caller read the row.
      select u.schedule from declared_schedule u
      where u.schedule = declared.schedule and u is not distinct from declared
      for update skip locked);
  end if;

  if prune and (not declarers.any_left or declared.restart_until <= clock) then
    perform _delete_dormant_schedules(array[declared.schedule]);
  end if;
end
$$;
