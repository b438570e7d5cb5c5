-- _reserve_key: reserves a dedup key and returns null, or returns the job that holds the key.
--
-- Locks:  the key; waits for another transaction that has reserved it. With to_replace, also locks
--         the row of a held key, before any job. This serializes replacements, and lets a batch
--         lock all its keys in order first.
-- Raises: 40001 above READ COMMITTED if the key was reserved after the snapshot.
-- Notes:  After reserving, the caller inserts the job and calls _assign_key. The row of a deleted
--         job is reused unless its window is open.
--         A windowed call reads before it inserts: it usually finds an open window, and so avoids
--         waiting and visiting dead index entries. Other calls insert first, which waits for a
--         transaction that is finishing the holder.
--         The two bounds with `order by` force a backward scan, which finds the newest row version
--         first.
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
  reads_first boolean := windowed;
  existing record;
begin
  loop
    if not reads_first then
      insert into dedup (queue_id, key, job_id) values (_reserve_key.queue_id, _reserve_key.key, 0)
      on conflict do nothing;
      if found then
        return null;
      end if;
    end if;
    if to_replace then
      select d.ctid, d.job_id, d.until into existing
      from dedup d
      where d.queue_id = _reserve_key.queue_id
        and d.key >= _reserve_key.key collate "C"
        and d.key <= _reserve_key.key collate "C"
      order by d.key desc limit 1
      for update;
    else
      select d.ctid, d.job_id, d.until into existing
      from dedup d
      where d.queue_id = _reserve_key.queue_id
        and d.key >= _reserve_key.key collate "C"
        and d.key <= _reserve_key.key collate "C"
      -- test point: dedup key order
      order by d.key desc limit 1;
    end if;
    if found and (existing.until is not null or not reads_first) then
      if coalesce(existing.until > _now(), exists (select from job j where j.id = existing.job_id))
      then
        return existing.job_id;
      end if;
      update dedup d set job_id = 0 where d.ctid = existing.ctid and d.job_id = existing.job_id;
      if found then
        return null;
      end if;
    end if;
    reads_first := false;
  end loop;
end
$$;
