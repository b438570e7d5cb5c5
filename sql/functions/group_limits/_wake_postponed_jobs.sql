-- _wake_postponed_jobs: makes the jobs due that _hold_group has postponed beyond `after`. If `key`
-- is null, it does so for all groups of the queue. Returns whether it found any.
--
-- Locks:  the job rows (SKIP LOCKED); as _register_job_lanes.
-- Notes:  The group of a locked job is recorded in passed_over.
create or replace function _wake_postponed_jobs(queue_id bigint, key text, after timestamptz)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  postponed postponed_job[];
  locked bigint[];
  ids bigint[];
  stamp timestamptz;
begin
  if key is null then
    postponed := array(
      select p from postponed_job p where p.queue_id = queue_id and p.run_at > after);
  else
    postponed := array(
      select p from postponed_job p
      where p.queue_id = queue_id and p.group_key = key and p.run_at > after);
  end if;
  if postponed = '{}' then
    return false;
  end if;
  locked := array(
    select j.id
    from unnest(postponed) u
    cross join lateral (
      select x.id from job x
      where x.id = u.job_id and x.run_at = u.run_at
      for no key update skip locked
    ) j);
  -- Read postponed_job again, because reschedule may have given a job the same time meanwhile.
  with waiting as (
    select u.job_id, u.group_key, u.job_id = any (locked) as is_locked
    from unnest(postponed) u
    where exists (
        select from job x
        where x.id = u.job_id and x.run_at = u.run_at and x.resume_at < x.run_at
        offset 0)
      and exists (
        select from postponed_job p
        where p.queue_id = u.queue_id and p.group_key = u.group_key and p.run_at = u.run_at
          and p.job_id = u.job_id
        offset 0)
  ), recorded as (
    insert into passed_over
    select distinct queue_id, w.group_key from waiting w where not w.is_locked
  )
  select array_agg(w.job_id) into ids from waiting w where w.is_locked;
  if ids is null then
    return false;
  end if;
  stamp := _register_job_lanes(ids);
  update job j set run_at = stamp where j.id = any (ids);
  perform _notify_if_idle(queue_id);
  return true;
end
$$;
