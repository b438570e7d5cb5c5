-- _assign_key: records the job that holds a dedup key, and opens its window at `since`.
--
-- Locks:  the key's row.
-- Notes:  An open window is kept, because it began with the job that this one replaces.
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
  update dedup d
  set job_id = _assign_key.job_id,
    until = case when d.until > since then d.until else ends end,
    sweep_at = case
      when d.until > since then d.sweep_at
      when ends is null then _keep_key_until(_assign_key.job_id, d.sweep_at)
      else date_bin('1 minute', ends, 'epoch') + interval '1 minute'
    end
  where d.ctid = (select k.row_id from _key_row(_assign_key.queue_id, _assign_key.key) k);
end
$$;
