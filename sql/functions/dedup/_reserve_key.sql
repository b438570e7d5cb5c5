-- _reserve_key: makes a job about to be inserted the holder of a dedup key, or says who holds it.
--
-- Locks:  the key: another transaction that has taken it is waited for. With to_replace the key's
--         row also if a job holds it, before that job: so no two producers replace it at once, and
--         a batch can take all its keys, in order, before it locks a job.
-- Raises: 40001 above READ COMMITTED, if the key was taken since the snapshot.
-- Notes:  Answers null if the key is the caller's now: insert the job and call _assign_key. A holder
--         that is gone does not count, unless its window is open: its row is taken over.
--         Who opens a window (windowed) looks before it inserts: most such calls find one open, and
--         that needs no waiting and no look at the dead entries of the key. Others insert at once,
--         and so wait for whoever is just ending the job. Two bounds and `order by` make it a scan
--         from the end, where the newest version is.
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
  looks boolean := windowed;
  seen record;
begin
  loop
    if not looks then
      insert into dedup (queue_id, key, job_id) values (_reserve_key.queue_id, _reserve_key.key, 0)
      on conflict do nothing;
      if found then
        return null;
      end if;
    end if;
    if to_replace then
      select d.ctid, d.job_id, d.until into seen
      from dedup d
      where d.queue_id = _reserve_key.queue_id
        and d.key >= _reserve_key.key collate "C"
        and d.key <= _reserve_key.key collate "C"
      order by d.key desc limit 1
      for update;
    else
      select d.ctid, d.job_id, d.until into seen
      from dedup d
      where d.queue_id = _reserve_key.queue_id
        and d.key >= _reserve_key.key collate "C"
        and d.key <= _reserve_key.key collate "C"
      -- test point: dedup key order
      order by d.key desc limit 1;
    end if;
    if found and (seen.until is not null or not looks) then
      if coalesce(seen.until > _now(), exists (select from job j where j.id = seen.job_id)) then
        return seen.job_id;
      end if;
      update dedup d set job_id = 0 where d.ctid = seen.ctid and d.job_id = seen.job_id;
      if found then
        return null;
      end if;
    end if;
    looks := false;
  end loop;
end
$$;

comment on function _reserve_key is
  'Takes a dedup key of a queue: null if the caller has it now, else the job that holds it. '
  'Private.';
