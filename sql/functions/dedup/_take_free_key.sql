-- _take_free_key: assigns a free dedup key, without a window, to a new job id and returns the id.
-- Returns null if the key may be held; the caller then uses _resolve_key.
--
-- Locks:  the key; waits for another transaction that is taking it.
-- Raises: 40001 above READ COMMITTED if the key was taken after the snapshot.
-- Notes:  The caller must insert a job with that id.
create or replace function _take_free_key(queue_id bigint, key text)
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
  existing record;
  id bigint;
begin
  select k.row_id, k.job_id into existing from _key_row(queue_id, key) k;
  if not found then
    id := _next_job_id();
    insert into dedup (queue_id, key, job_id, sweep_at)
    values (_take_free_key.queue_id, _take_free_key.key, id, _keep_key_until(id, null))
    on conflict do nothing;
  elsif existing.job_id = _no_job() then
    id := _next_job_id();
    update dedup d
    set job_id = id, until = null, sweep_at = _keep_key_until(id, d.sweep_at)
    where d.ctid = existing.row_id and d.job_id = _no_job();
  end if;
  return case when found then id end;
end
$$;
