-- _cancel_older_holder: cancels the job that holds the dedup key of a returning job, if it has a
-- lower id and has returned too. Returns cancelled, locked, or duplicate if the holder stays.
--
-- Locks:  as _reserve_key; the holder's row (SKIP LOCKED); as _cancel_dependent.
-- Notes:  The later request wins, whichever batch restores it. The holder ends as if it had stayed
--         cancelled, so its redriven children still run. A running holder counts as locked.
--         A replacement keeps the id of an older job, but has a later enqueued_at.
create or replace function _cancel_older_holder(ended done_job)
returns text
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  holder_id constant bigint := _reserve_key(ended.queue_id, ended.dedup_key, true, false);
  holder job;
begin
  if holder_id is null then
    return 'cancelled';
  elsif not exists (
    select from job j
    where j.id = holder_id and j.id < ended.id and j.enqueued_at <= ended.enqueued_at
      -- `debounce` keeps enqueued_at, but replaces the links. A restored job has a dependency that
      -- has returned, or a child that is older than the returning job or that a run has added.
      and exists (
        select from link l
        where l.job_id = holder_id and case when l.child then l.on_id < ended.id or j.token > 0
          else l.error is not null end
        offset 0))
  then
    return 'duplicate';
  end if;
  select * into holder from job j where j.id = holder_id and j.lease_until is null
  for update skip locked;
  if not found then
    return 'locked';
  end if;
  perform _cancel_dependent(holder, ended.id);
  return 'cancelled';
end
$$;
