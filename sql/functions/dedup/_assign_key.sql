-- _assign_key: records the job that holds a dedup key, and opens its window at `since`.
--
-- Locks:  the key's row.
-- Raises: nothing.
-- Notes:  An open window is kept, because it began with the job that this one replaces.
--         A key with windows is found by a backward scan, as in _reserve_key. For other keys a
--         plain lookup is faster.
create or replace function _assign_key(
  queue_id bigint,
  key text,
  job_id bigint,
  since timestamptz,
  dedup_for interval
)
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
  ends constant timestamptz := since + _fixed_interval(dedup_for);
begin
  if ends is null then
    update dedup d
    set job_id = _assign_key.job_id,
      until = case when d.until > since then d.until end,
      sweep_at = case when d.until > since then d.sweep_at end
    where d.queue_id = _assign_key.queue_id and d.key = _assign_key.key collate "C";
  else
    update dedup d
    set job_id = _assign_key.job_id,
      until = case when d.until > since then d.until else ends end,
      sweep_at = case when d.until > since then d.sweep_at
        else date_bin('1 minute', ends, 'epoch') + interval '1 minute' end
    where d.ctid = any (array(
      select x.ctid
      from dedup x
      where x.queue_id = _assign_key.queue_id
        and x.key >= _assign_key.key collate "C"
        and x.key <= _assign_key.key collate "C"
      order by x.key desc limit 1));
  end if;
end
$$;
