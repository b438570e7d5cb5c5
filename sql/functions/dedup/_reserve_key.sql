-- _reserve_key: reserves a dedup key and returns null, or returns the job that holds the key.
--
-- Locks:  the key; waits for another transaction that has reserved it. With to_replace, also locks
--         the row of a held key, before any job. This serializes replacements, and lets a batch
--         lock all its keys in order first.
-- Raises: 40001 above READ COMMITTED if the key was reserved after the snapshot.
-- Notes:  After reserving, the caller inserts the job and calls _assign_key. The row of a deleted
--         job is reused unless its window is open. So is that of a job that can no longer run,
--         except with to_replace, because a replacement lets the job run again.
--         The function reads before it inserts, because an insert visits every dead version of the
--         key. If another transaction may be finishing the holder, the insert waits for it. A
--         windowed call that finds a window does not wait.
create or replace function _reserve_key(
  queue_id bigint,
  key text,
  to_replace boolean,
  windowed boolean
)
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
  waited boolean := false;
  existing record;
  held boolean;
begin
  loop
    select * into existing from _key_row(queue_id, key);
    if found and (
      waited or not existing.touched or existing.job_id = _no_job()
      or windowed and existing.until is not null)
    then
      if to_replace or existing.job_id = _no_job() then
        perform from dedup d where d.ctid = existing.row_id and d.job_id = existing.job_id
        for update;
        continue when not found;
        exit when existing.job_id = _no_job();
      end if;
      held := existing.until > _now();
      if to_replace and held is not true then
        -- After its window, a live job still becomes the predecessor of the new one.
        held := exists (select from job j where j.id = existing.job_id);
      elsif held is null then
        held := _can_run(existing.job_id);
      end if;
      if held then
        return existing.job_id;
      end if;
      update dedup d set job_id = _no_job()
      where d.ctid = existing.row_id and d.job_id = existing.job_id;
    else
      insert into dedup (queue_id, key, job_id)
      values (_reserve_key.queue_id, _reserve_key.key, _no_job())
      on conflict do nothing;
      waited := true;
    end if;
    exit when found;
  end loop;
  return null;
end
$$;
