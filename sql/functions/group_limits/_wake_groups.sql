-- _wake_groups: makes the jobs that _hold_group has postponed due again, after a change of the
-- limits. If `key` is null, it does so for all groups of the queue.
--
-- Locks:  the queue's lock of group limits, exclusive; the job rows, in id order; as
--         _register_job_lanes and _unpark_group_jobs.
-- Raises: nothing.
-- Notes:  The lock waits for claims that have postponed jobs under the old limits, and no claim
--         postpones any until this transaction ends. The next claim holds a group again if it is
--         still paused or exhausted.
create or replace function _wake_groups(target queue, key text)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock timestamptz;
  postponed postponed_job[];
  ids bigint[];
  stamp timestamptz;
begin
  -- test point: wake groups lock
  perform pg_advisory_xact_lock(_group_limits_lock_key(target.id));
  clock := _now();
  if key is null then
    postponed := array(
      select p from postponed_job p where p.queue_id = target.id and p.run_at > clock);
  else
    postponed := array(
      select p from postponed_job p
      where p.queue_id = target.id and p.group_key = key and p.run_at > clock);
  end if;
  ids := array(
    select j.id
    from (select * from unnest(postponed) u order by u.job_id) p
    cross join lateral (
      select x.id from job x
      where x.id = p.job_id and x.run_at = p.run_at and x.resume_at < x.run_at
      for no key update
    ) j);
  -- While this call waited for a job, reschedule may have given it the same time.
  ids := array(
    select u.job_id
    from unnest(postponed) u
    where u.job_id = any (ids)
      and exists (
        select from postponed_job p
        where p.queue_id = u.queue_id and p.group_key = u.group_key and p.run_at = u.run_at
          and p.job_id = u.job_id
        offset 0));
  if ids <> '{}' then
    stamp := _register_job_lanes(ids);
    update job j set run_at = stamp where j.id = any (ids);
  end if;
  if key is null then
    perform _defer_group_unparks(target);
  elsif _free_slots(target, key) > 0
    -- A held group that was full has no postponed job. A claim must meet it to postpone one.
    or ids = '{}' and (select l.held_until is not null from _group_limits(target, key, clock) l)
  then
    perform _unpark_group_jobs(array[_slot_item(target.id, key)]);
  end if;
  perform _notify_if_idle(target.id);
end
$$;
