-- _transfer_key: takes a dedup key from a live job and reserves it for a new job. Returns false if
-- the job or key no longer exists, and null if the key's window is open.
--
-- Locks:  the key's row. Other producers of the key wait; the running job does not, because
--         _release_keys skips the row.
-- Notes:  A window admits one job, so the key stays with that job once it runs.
create or replace function _transfer_key(queue_id bigint, key text, holder bigint)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  if exists (
    select from _key_row(queue_id, key) k where k.job_id = holder and k.until > _now())
  then
    return null;
  end if;
  if not exists (select from job j where j.id = holder) then
    return false;
  end if;
  update dedup d
  set job_id = _no_job()
  where d.ctid = (select k.row_id from _key_row(_transfer_key.queue_id, _transfer_key.key) k)
    and d.job_id = holder;
  return found;
end
$$;
